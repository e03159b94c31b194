"""Three teams keep a small cluster overloaded while its nodes restart. A fourth team notices
nothing, no node exceeds its memory limit, and consumers drain everything afterwards."""

import collections
import concurrent.futures
import contextlib
import itertools
import random
import threading
import time

import pytest

from harness import mounts
from harness.backlog_load import resident_bytes, segments
from harness.rukun_cluster import RpcError, wait_until
from harness.secure_cluster import SecureCluster
from harness.signing import ROOT_TOKEN
from harness.waiting import soak_seconds

pytestmark = [pytest.mark.embedded("the data is in Redis"), pytest.mark.slow]

MIB = 1 << 20
MEMORY, DISK_MIB = 256 * MIB, 1024
QUOTAS = {"a": 96 * MIB, "b": 40 * MIB, "c": 1024 * MIB, "d": MIB}  # c has only caches
SUBSCRIBERS = [f"a/sub{number}" for number in range(20)]
TOPICS = ["a/fetch", "a/parse", "a/failed", *SUBSCRIBERS, "b/jobs", "b/keyed", "d/jobs"]
NO_LEADER = ("unavailable", "unknown_outcome", "cancelled")


class Team:
    """One connection with a token. It repeats a request, with its ID, only after a failover."""

    clients = itertools.count()

    def __init__(self, cluster, token, counts):
        self.cluster, self.token, self.counts = cluster, token, counts
        self.client, self.seq, self.rpc = f"c{next(self.clients)}", 0, None
        self.rng = random.Random(self.client)

    def must(self, method, **fields):
        self.seq += 1
        fields = {"client": self.client, "seq": self.seq, "first_unanswered": self.seq, **fields}
        return wait_until(lambda: self.attempt(method, fields), 60, method)[0]

    def attempt(self, method, fields):
        try:
            self.rpc = self.rpc or self.rng.choice(self.cluster.nodes).connect(token=self.token)
            return [self.rpc.call(method, **fields)]
        except RpcError as error:
            if error.code not in NO_LEADER:
                raise
        except OSError:
            pass
        self.close()
        return None

    def may(self, method, **fields):
        """An empty response if a limit rejects the request, or its delivery has timed out."""
        try:
            return self.must(method, **fields)
        except RpcError as error:
            if error.code not in ("full", "busy", "stale", "gone"):
                raise
            self.counts[f"{method} {error.code}"] += 1
            time.sleep(0.02)
            return {}

    def take(self, topic, **fields):
        return self.may("queue.consume", topic=topic, **fields).get("messages", [])

    def close(self):
        if self.rpc:
            self.rpc.close()
        self.rpc = None


def fan_out(team):
    size = team.rng.choice((10, 1000, 30000))
    team.may("queue.publish", topic="a/events",
             messages=[{"data": bytes(size)}] * min(400, 300_000 // size))
    if messages := team.take(team.rng.choice(SUBSCRIBERS), max=1000):
        team.may("queue.ack", ids=[message["id"] for message in messages])


def pipeline(team):
    team.may("queue.publish", topic="a/fetch", messages=[{"data": bytes(20000)}] * 20)
    for job in team.take("a/fetch", max=10):
        if team.rng.random() < 0.3:
            team.may("queue.nack", id=job["id"], dead=True, reason="failed")
        else:
            follow_up = {"topic": "a/parse", "data": bytes(50000)}
            team.may("queue.ack", id=job["id"], publish=[follow_up])
    if team.rng.random() < 0.002:
        team.may("queue.purge", topic=team.rng.choice(("a/parse", "a/failed")))


def stalled_consumer(team):
    team.may("queue.publish", topic="b/jobs", messages=[{"data": bytes(60000)}] * 10)
    messages = team.take("b/jobs", max=10, visibility_ms=30000)
    if messages and team.rng.random() < 0.3:
        team.may("queue.ack", ids=[message["id"] for message in messages])


def retained_records(team):
    """Publish IDs, and responses that their clients never confirm."""
    once = {"client": f"k{next(team.clients)}", "seq": 1, "first_unanswered": 0}
    messages = [{"data": 1, "publish_id": f"{once['client']}-{n}"} for n in range(200)]
    team.may("queue.publish", topic="b/keyed", messages=messages, **once)
    if taken := team.take("b/keyed", max=200, **{**once, "seq": 2}):
        team.may("queue.ack", ids=[message["id"] for message in taken])


def growing_values(team):
    size = (200, 4000, 60000, 500000)[int(time.monotonic() / 15) % 4]
    team.may("cache.put", cache="c/pages", key=str(team.rng.random()), value=bytes(size))


def light_use(team):
    key = str(team.rng.randrange(10))
    team.must("queue.publish", topic="d/jobs", data=key)
    for message in team.must("queue.consume", topic="d/jobs", max=5).get("messages", []):
        team.must("queue.ack", id=message["id"])
    assert team.must("lock.acquire", resource="d/report", owner="o", lease_ms=120000)["granted"]
    team.must("cache.put", cache="d/cache", key=key, value=key)
    team.must("lock.release", resource="d/report", owner="o")
    team.counts["rounds of the fourth team"] += 1
    time.sleep(0.05)


WORK = [("a", fan_out), ("a", pipeline), ("b", stalled_consumer), ("b", retained_records),
        ("c", growing_values), ("d", light_use)]


def set_up(admin):
    tokens = {}
    for name, quota in QUOTAS.items():
        rules = [f"{area}.* {name}/" for area in ("queue", "cache", "lock")]
        admin.must("role.set", name=name, rules=rules)
        tokens[name] = admin.must("token.create", name=name, role=name)["token"]
        admin.must("quota.set", prefix=f"{name}/", bytes_max=quota)
    for topic in SUBSCRIBERS:
        admin.must("queue.subscribe", topic="a/events", to=topic)
    admin.must("queue.configure", topic="a/parse", messages_max=50)
    admin.must("queue.configure", topic="a/failed", messages_max=50)
    admin.must("queue.configure", topic="a/fetch", dead_topic="a/failed")
    admin.must("queue.configure", topic="b/jobs", deliveries_max=0)
    return tokens


def repeat(work, team, stop):
    with contextlib.closing(team):
        while not stop.is_set():
            work(team)


def note_peak(node, peaks):
    peaks.append(resident_bytes(node.process.pid, "VmHWM"))
    assert peaks[-1] <= MEMORY, f"{node.name} used {peaks[-1] / MIB:.0f} MiB"


def overload(cluster, tokens, counts, peaks):
    stop, rng = threading.Event(), random.Random(1)
    end = time.monotonic() + soak_seconds(180)
    with concurrent.futures.ThreadPoolExecutor(len(WORK)) as pool:
        running = [pool.submit(repeat, work, Team(cluster, tokens[name], counts), stop)
                   for name, work in WORK]
        try:
            while time.monotonic() < end:
                if concurrent.futures.wait(running, 25, concurrent.futures.FIRST_COMPLETED).done:
                    break
                node = rng.choice(cluster.nodes)
                note_peak(node, peaks)
                rng.choice((node.kill, node.stop))()
                time.sleep(rng.choice((0, 3, 15)))
                node.start()
                cluster.wait_ready(timeout=120)
                counts["restarts"] += 1
        finally:
            stop.set()
    for future in running:
        future.result()


def is_drained(admin):
    for topic in TOPICS + [f"{topic}/dead" for topic in TOPICS]:
        while messages := admin.take(topic, max=1000):
            admin.may("queue.ack", ids=[message["id"] for message in messages])
    left = admin.must("queue.stats")
    return not any(left.get(kind) for kind in ("ready", "delayed", "in_flight", "dead", "outbox"))


def segment_bytes(node):
    with contextlib.suppress(FileNotFoundError):
        return sum(path.stat().st_size for path in segments(node))
    return DISK_MIB * MIB


@contextlib.contextmanager
def small_cluster(directory):
    with contextlib.ExitStack() as stack:
        cluster = SecureCluster(directory, ["--memory-bytes", str(MEMORY)])
        for node in cluster:
            disk = mounts.Mount(directory / f"disk-{node.name}", "tmpfs", DISK_MIB)
            stack.callback(disk.remove)
            node.data = disk.path / "data"
        yield stack.enter_context(cluster)


def test_three_teams_overload_a_cluster_and_a_fourth_is_served(tmp_path):
    mounts.need_mounts()
    counts, peaks = collections.Counter(), []
    with small_cluster(tmp_path) as cluster, \
            contextlib.closing(Team(cluster, ROOT_TOKEN, counts)) as admin:
        try:
            overload(cluster, set_up(admin), counts, peaks)
            assert counts["rounds of the fourth team"] > 0 and counts["restarts"] > 0
            assert any(name.startswith("queue.publish") for name in counts), "no limit was reached"
            wait_until(lambda: is_drained(admin), 600, "every topic is empty")
            # A dead segment stays the longer, the smaller it is beside the data in memory.
            admin.must("cache.drop", cache="c/pages")
            wait_until(lambda: all(segment_bytes(node) < MIB for node in cluster), 120,
                       "the segments are deleted")
            for topic in ("a/events", "a/fetch", "b/jobs"):
                admin.must("queue.publish", topic=topic, data=bytes(1000))
            for node in cluster:
                note_peak(node, peaks)
        finally:
            print(f"peak resident memory: {max(peaks, default=0) / MIB:.0f} MiB;", dict(counts))
