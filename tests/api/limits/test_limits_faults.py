"""Limits on delivery, rate limiters, quotas and consuming from several topics under kills, pauses
and partitions, and after a restore. Partitions go through proxies on loopback, so they work with
Redis too."""

import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import select
import socket
import threading
import time

import pytest

from harness import faults
from harness.rukun_cluster import SPREAD, free_ports, wait_until
from api.backup.test_backup import ok, prepare, rukun

RATE, BURST = 5, 100
OBJECTS_MAX, BATCH = 160, 4
TOPICS = [f"team/{number}" for number in range(3)]
LIMITERS = [f"limiter-{number}" for number in range(4)]
# Each of these settings has a topic of the same name.
DELIVERY_LIMITS = {"in_flight_max": 5, "tenant_in_flight_max": 2, "rate_max": 10,
                   "tenant_rate_max": 4}
TENANTS = "abc"

# The engine delivered between `asked` and `received`, and took the ack after `acked`.
Delivery = collections.namedtuple("Delivery", "tenant asked received acked")


class PeerProxies:
    """Carries the peer links of a cluster, and drops those from and to the isolated node."""

    def __init__(self, cluster):
        self.isolated = None
        self.dropped = 0
        self.listeners = []
        addresses = []
        for node, port in zip(cluster, free_ports(len(cluster.nodes))):
            self.listeners.append(socket.create_server(("127.0.0.1", port)))
            node.extra += ["--advertise-peer", f"127.0.0.1:{port}"]
            addresses.append(f"{node.name}=127.0.0.1:{port}")
            threading.Thread(target=self.accept, args=(self.listeners[-1], node),
                             daemon=True).start()
        cluster.peers = ",".join(addresses)

    def accept(self, listener, node):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.carry, args=(listener.accept()[0], node),
                                 daemon=True).start()

    def carry(self, near, node):
        host, port = node.peer.split(":")
        with contextlib.suppress(OSError), near, socket.create_connection((host, port)) as far:
            for end in (near, far):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            hello = near.recv(4096)  # it has the names of both nodes
            far.sendall(hello)
            is_cut = False
            while True:
                source = select.select([near, far], [], [])[0][0]
                data = source.recv(1 << 16)
                if data and self.isolated is not None and self.isolated.encode() in hello:
                    is_cut = True
                    self.dropped += 1
                elif not data or is_cut:
                    return
                else:
                    (far if source is near else near).sendall(data)

    def isolate(self, run):
        """A fault: cuts off the leader of a random group."""
        self.isolated = run.leader(run.rng.randrange(3)).name
        run.sleep(3)
        self.isolated = None
        run.cluster.wait_ready()

    def close(self):
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()


def attempt(node, path, fields):
    """The response to a successful request, or None."""
    try:
        answer = node.post(path, {**fields, "deadline_ms": 1000}, timeout=2)
    except (OSError, http.client.HTTPException):
        time.sleep(0.05)
        return None
    return answer if answer.status == 200 else None


class Load:
    def __init__(self, cluster):
        self.cluster = cluster
        self.is_over, self.is_drained = threading.Event(), threading.Event()
        self.granted = {name: [] for name in LIMITERS}
        self.published, self.consumed = set(), set()
        self.most_objects = 0

    def take(self, node):
        for name in itertools.cycle(LIMITERS):
            if self.is_over.wait(0.005):
                return
            answer = attempt(node, "/limit/take",
                             {"name": name, "rate": RATE, "burst": BURST, "cost": 5})
            if answer is not None and answer["allowed"]:
                self.granted[name].append(answer.headers["Rukun-Position"])

    def publish(self, node):
        for number in itertools.count():
            if self.is_over.wait(0.005):
                return
            names = [f"{node.name}-{number}-{index}" for index in range(BATCH)]
            if attempt(node, "/queue/publish", {"topic": TOPICS[number % len(TOPICS)],
                                                "messages": [{"data": one} for one in names]}):
                self.published.update(names)

    def on_any_node(self, path, fields):
        nodes = itertools.cycle(self.cluster.nodes)
        return wait_until(lambda: attempt(next(nodes), path, fields), 60, path)

    def consume(self):
        """Only this thread removes messages, so it sees each peak of the usage."""
        for seq in itertools.count(1):
            if self.is_drained.wait(0 if self.is_over.is_set() else 0.1):
                return
            usage = self.on_any_node("/queue/table", {"prefix": "team/"})["topics"]
            self.most_objects = max(self.most_objects,
                                    sum(one["ready"] + one["in_flight"] for one in usage))
            messages = self.on_any_node("/queue/consume", {
                "topics": TOPICS, "order": "round_robin", "max": 7, "wait_ms": 200,
                "visibility_ms": 30000, "client": "consumer", "seq": seq})["messages"]
            assert len(messages) <= 7
            self.consumed.update(one["message"] for one in messages)
            if messages:
                self.on_any_node("/queue/ack", {"ids": [one["id"] for one in messages]})


def terms(cluster):
    return {group["id"]: group["term"] for group in cluster.leader().raft()["groups"]}


@pytest.mark.slow
def test_no_limit_is_exceeded_beyond_its_allowance(fresh):
    cluster = fresh(start=False, flags=SPREAD)
    with contextlib.closing(PeerProxies(cluster)) as proxies:
        cluster.start()
        ok(cluster.wait_ready()["n1"], "/quota/set", prefix="team/", objects_max=OBJECTS_MAX)
        wait_until(lambda: all(ok(node, "/quota/list")["quotas"] for node in cluster))

        load, first_terms, started = Load(cluster), terms(cluster), time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            writers = [pool.submit(work, node) for node in cluster
                       for work in (load.take, load.publish)]
            consumer = pool.submit(load.consume)
            try:
                faults.Run(cluster).repeat(25, faults.kill_leader, faults.pause_one,
                                           proxies.isolate, faults.hand_over)
                load.is_over.set()
                for writer in writers:
                    writer.result()
                seconds = time.monotonic() - started
                wait_until(lambda: consumer.done() or load.published <= load.consumed, 90,
                           "every accepted message is consumed")
            finally:
                load.is_over.set()
                load.is_drained.set()
            consumer.result()
        last_terms = terms(cluster)

    assert proxies.dropped > 0 and len(load.published) > 2 * OBJECTS_MAX
    assert OBJECTS_MAX - 2 * BATCH <= load.most_objects <= OBJECTS_MAX + 2 * OBJECTS_MAX // 16
    for positions in load.granted.values():
        group = int(positions[0].split(":")[1].split("=")[0])
        leaders = 1 + last_terms[group] - first_terms[group]
        assert BURST < 5 * len(positions) <= BURST * leaders + RATE * seconds


def work(cluster, topic, number, is_over):
    """Consumes and acks until the end. Each retry goes to the next node, with the same ID."""
    nodes, deliveries = itertools.cycle(cluster.nodes[number:] + cluster.nodes[:number]), []

    def call(path, seq, **fields):
        fields.update(client=f"{topic}-{number}", seq=seq)
        return wait_until(lambda: attempt(next(nodes), path, fields), 60, path)

    for seq in itertools.count(1, 2):
        if is_over.is_set():
            break
        asked = time.monotonic()
        messages = call("/queue/consume", seq, topic=topic, max=4, wait_ms=300,
                        visibility_ms=600_000)["messages"]
        received = time.monotonic()
        if messages:
            time.sleep(0.1)
            acked = time.monotonic()
            results = call("/queue/ack", seq + 1, ids=[one["id"] for one in messages])["results"]
            # A paused node that resumes returns the messages of an attempt that we abandoned,
            # although the retry may have received them.
            deliveries += [Delivery(one["tenant"], asked, received, acked)
                           for one, result in zip(messages, results) if result.get("ack")]
    return deliveries


def most_in_flight(deliveries):
    return max(sum(other.received <= one.received < other.acked for other in deliveries)
               for one in deliveries)


def largest_burst(deliveries, rate):
    """The most by which the deliveries within any interval exceed the rate."""
    deliveries = sorted(deliveries, key=lambda one: one.received)
    return max(count - rate * (last.received - first.asked) for first in deliveries
               for count, last in enumerate(
                   (one for one in deliveries if one.asked >= first.asked), 1))


@pytest.mark.slow
def test_no_limit_on_delivery_is_exceeded(fresh):
    cluster, is_over = fresh(start=False), threading.Event()
    with contextlib.closing(PeerProxies(cluster)) as proxies:
        cluster.start()
        node = cluster.wait_ready()["n1"]
        for topic, limit in DELIVERY_LIMITS.items():
            ok(node, "/queue/configure", topic=topic, **{topic: limit})
            for tenant in TENANTS * 3:
                ok(node, "/queue/publish", topic=topic,
                   messages=[{"data": 1, "tenant": tenant}] * 1000)
        with concurrent.futures.ThreadPoolExecutor(3 * len(DELIVERY_LIMITS)) as pool:
            workers = {topic: [pool.submit(work, cluster, topic, number, is_over)
                               for number in range(3)] for topic in DELIVERY_LIMITS}
            try:
                faults.Run(cluster).repeat(25, faults.kill_leader, faults.pause_leader,
                                           proxies.isolate, faults.kill_all, faults.hand_over)
            finally:
                is_over.set()

    assert proxies.dropped > 0
    for topic, limit in DELIVERY_LIMITS.items():
        deliveries = [one for worker in workers[topic] for one in worker.result()]
        for tenants in TENANTS if topic.startswith("tenant") else [TENANTS]:
            counted = [one for one in deliveries if one.tenant in tenants]
            assert len(counted) > 5 * limit, (topic, tenants)
            if topic.endswith("in_flight_max"):
                assert most_in_flight(counted) == limit, (topic, tenants)
            else:  # one more for the difference between the clocks
                assert largest_burst(counted, limit) <= limit + 1, (topic, tenants)


@pytest.mark.embedded("a backup of the Redis engine has no queues")
def test_quotas_survive_backup_and_restore(fresh, tmp_path):
    old = fresh(size=1).wait_ready()
    ok(old["n1"], "/quota/set", prefix="team/", bytes_max=10**6, objects_max=2)
    ok(old["n1"], "/queue/publish", topic="team/t", data=1)
    ok(old["n1"], "/cache/put", key="team/k", value=1)
    before = ok(old["n1"], "/quota/list")["quotas"]
    rukun("snapshot", "save", tmp_path / "backup", cluster=old)
    new = fresh(size=1, start=False)
    prepare(new, tmp_path / "backup")
    new.start()
    node = new.wait_ready()["n1"]
    assert "2 of 2 objects" in node.post("/queue/publish", {"topic": "team/t", "data": 2})["detail"]
    assert ok(node, "/quota/list")["quotas"] == before
