"""Adds and removes Redis Cluster masters as docs/operations/redis-engine.md describes, while
applications use queues, locks and caches through librukun."""

import collections
import contextlib
import itertools
import os
import re
import subprocess
import threading
import time

import pytest
import rukun
from api.redis.probe import Probe
from harness.paths import script_environment
from harness.redis_server import ROOT, Cluster, wait_until

from harness.rukun_cluster import Cluster as Nodes

GROUPS = 3
BACKLOG_MAX = 600  # Producers are faster than consumers, and the backlog must drain in the end.
KEYS = [f"key-{n}" for n in range(24)]
OTHER_KEYS = ["ledger", "lock", "q:topics", "cache:names", "rukun:meta"]


class Applications:
    """Producers, consumers, lock holders and a cache user. Only the errors that the docs name
    for a slot migration are retried. Any other fails the test."""

    def __init__(self, nodes, topics):
        self.client = rukun.Client(",".join(node.rpc for node in nodes))
        self.topics = topics
        self.published = collections.defaultdict(list)  # by topic and ordering group
        self.delivered = collections.defaultdict(list)
        self.fences = []
        self.cached = {}
        self.steps = collections.Counter()
        self.longest = collections.defaultdict(float)  # seconds of a call with its retries
        self.retried, self.failures = [], []
        self.is_stopping, self.is_drained = threading.Event(), threading.Event()
        self.writers = [self._start(self._produce, self.is_stopping, topics[0::2]),
                        self._start(self._produce, self.is_stopping, topics[1::2]),
                        self._start(self._hold_lock, self.is_stopping),
                        self._start(self._hold_lock, self.is_stopping),
                        self._start(self._use_cache, self.is_stopping)]
        self.consumers = [self._start(self._consume, self.is_drained) for _ in range(3)]

    def _start(self, step, until, *args):
        def run():
            try:
                for number in itertools.count():
                    step(number, *args)
                    self.steps[step.__name__] += 1
                    if until.wait(0.002):
                        return
            except BaseException as error:
                self.failures.append(error)
        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def _retry(self, call, *args, **options):
        began = time.monotonic()
        while True:
            try:
                result = call(*args, **options)
                name = call.__name__
                self.longest[name] = max(self.longest[name], time.monotonic() - began)
                return result
            except (rukun.Unavailable, rukun.OutcomeUnknown) as error:
                self.retried.append(error)
                if self.is_drained.is_set():
                    raise

    def _backlog(self):
        return (sum(map(len, list(self.published.values())))
                - sum(map(len, list(self.delivered.values()))))

    def _produce(self, number, topics):
        while self._backlog() > BACKLOG_MAX:
            if self.is_stopping.wait(0.02):
                return
        topic, group = topics[number % len(topics)], f"g{number // len(topics) % GROUPS}"
        self._retry(self.client.queue(topic).publish, [group, number], group=group, id=str(number))
        self.published[topic, group].append(number)

    def _consume(self, _):
        queues = self.client.queues(*self.topics, order="round_robin")
        for job in self._retry(queues.take, wait=0.2):
            group, number = job.data
            self.delivered[job.topic, group].append(number)
            self._retry(job.ack)

    def _hold_lock(self, _):
        with self.client.lock("ledger", wait=60) as lock:
            count = len(self.fences)
            self._retry(self.client.cache().put, "ledger", count, fence=lock.fence)
            assert len(self.fences) == count, "two threads held the lock"
            self.fences.append(lock.fence)

    def _use_cache(self, number):
        key = KEYS[number % len(KEYS)]
        assert self._retry(self.client.cache().get, key) == self.cached.get(key)
        self._retry(self.client.cache().put, key, number)
        self.cached[key] = number

    def _wait(self, check, what):
        wait_until(lambda: self.failures or check(), 60, what, pause=0.01)
        if self.failures:
            raise self.failures[0]

    def make_progress(self):
        """Waits until every topic and key was used again."""
        goals = {"_produce": 2 * len(self.topics), "_consume": len(self.topics), "_hold_lock": 4,
                 "_use_cache": len(KEYS) + 1}
        goals = {name: self.steps[name] + count for name, count in goals.items()}
        self._wait(lambda: all(self.steps[name] >= goal for name, goal in goals.items()),
                   f"the applications make progress; retried: {self.retried[-3:]}")

    def finish(self):
        """Stops the writers, drains the topics and checks everything that was observed."""
        self.is_stopping.set()
        self._wait(lambda: not any(thread.is_alive() for thread in self.writers), "writers stop")
        self._wait(lambda: all(self.delivered[stream][-1:] == numbers[-1:]
                               for stream, numbers in self.published.items()), "topics drain")
        self.is_drained.set()
        self._wait(lambda: not any(thread.is_alive() for thread in self.consumers), "reads stop")
        assert self.delivered == self.published
        assert self.fences == sorted(set(self.fences))
        assert {key: self.client.cache().get(key) for key in KEYS} == self.cached
        print(f"steps: {dict(self.steps)}, retried errors: {self.retried}")

    def close(self):
        self.is_stopping.set()
        self.is_drained.set()
        self.client.close()


def start_nodes(stack, redis, count, folder):
    """The URL names only the first master, so the nodes must discover all others."""
    flags = ["--engine", "redis", "--redis-url", f"redis+cluster://{redis.servers[0].address}"]
    return stack.enter_context(Nodes(count, flags=flags, folder=folder))


def start_applications(stack, nodes, topics):
    applications = stack.enter_context(contextlib.closing(Applications(nodes.wait_ready(), topics)))
    applications.make_progress()
    return applications


def topic_count(server):
    return len(server("KEYS", "q:{*}:info"))


def slot_count(redis, server):
    return sum(last - first + 1 for first, last, master, *_ in redis.servers[-1]("CLUSTER", "SLOTS")
               if master[1] == server.port)


@pytest.fixture
def stack():
    with contextlib.ExitStack() as made:
        yield made


@pytest.mark.full
@pytest.mark.sanitize
def test_replace_a_master_under_load(stack, tmp_path):
    """The first master has only the slots that are in use, so that few have to move."""
    topics = [f"topic-{n}" for n in range(8)]
    layout = Cluster.layout_apart([*topics, *KEYS, *OTHER_KEYS])
    redis = stack.enter_context(Cluster(layout=layout, node_timeout_ms=15000, wait=False))
    old, large = redis.servers
    new = stack.enter_context(redis.spare())
    stack.enter_context(old)
    nodes = start_nodes(stack, redis, 1, tmp_path)
    applications = start_applications(stack, nodes, topics)

    redis.add_master(new)
    used, unused = map(len, layout)
    redis.rebalance({old: used // 2, new: used - used // 2, large: unused})
    applications.make_progress()
    assert topic_count(old) > 0 and topic_count(new) > 0

    redis.rebalance({old: 0, new: used, large: unused})
    redis.remove(old)
    applications.make_progress()
    applications.finish()
    assert old("DBSIZE") == 0
    assert topic_count(new) + topic_count(large) == len(topics)


@pytest.mark.slow
@pytest.mark.parametrize("first_count", [1, 3])
def test_grow_to_six_masters_and_shrink_under_load(stack, tmp_path, first_count):
    """A seventh master keeps the unused slots, which would take most of an hour to move."""
    topics = [f"topic-{n}" for n in range(60)]
    used, unused = map(sorted, Cluster.layout_apart([*topics, *KEYS, *OTHER_KEYS]))
    layout = [*(used[start::first_count] for start in range(first_count)), unused]
    redis = stack.enter_context(Cluster(layout=layout, node_timeout_ms=15000))
    first, large = stack.enter_context(redis.servers[0]), redis.servers[-1]
    spares = [stack.enter_context(redis.spare()) for _ in range(6 - first_count)]
    masters = [*redis.servers[:-1], *spares]
    applications = start_applications(stack, start_nodes(stack, redis, 3, tmp_path), topics)

    def shares(servers):
        return {server: len(used[start::len(servers)]) for start, server in enumerate(servers)}

    for spare in spares:
        redis.add_master(spare)
    redis.rebalance(shares(masters) | {large: len(unused)})
    applications.make_progress()
    for server in masters:
        assert slot_count(redis, server) == pytest.approx(len(used) / 6, abs=2)
        assert topic_count(server) >= 3

    redis.rebalance(shares(masters[1:]) | {first: 0, large: len(unused)})
    redis.remove(first)
    applications.make_progress()
    applications.finish()
    assert sum(map(topic_count, redis.servers)) == len(topics)


@pytest.mark.slow
def test_a_full_rebalance_from_three_masters_to_four(stack, tmp_path):
    """A quarter of all slots moves, one of them with 20,000 publish IDs and finished jobs."""
    redis = stack.enter_context(Cluster(layout=Cluster.even_layout(3), node_timeout_ms=15000,
                                        maxmemory="1gb"))
    new, nodes = stack.enter_context(redis.spare()), start_nodes(stack, redis, 3, tmp_path)
    topics = [f"topic-{n}" for n in range(40)]
    busy = min(topics, key=redis.slot)  # each master gives its first slots away
    rpc = stack.enter_context(nodes.wait_ready()["n1"].connect())
    meta = redis.owner(redis.slot("rukun:meta"))
    wait_until(lambda: meta("HGET", "rukun:meta", "format") == "13")
    rpc.call("queue.configure", topic=busy, keep_ms=3600000, dedup_ms=3600000)
    for batch in range(20):
        messages = [{"data": 0, "publish_id": f"{batch}.{n}"} for n in range(1000)]
        ids = rpc.call("queue.publish", topic=busy, messages=messages)["ids"]
        taken = rpc.call("queue.consume", topic=busy, max=1000)["messages"]
        rpc.call("queue.ack", ids=[message["id"] for message in taken], value="result")
    applications = start_applications(stack, nodes, topics)

    redis.add_master(new)
    applications.longest.clear()
    began = time.monotonic()
    redis.rebalance()
    print(f"the rebalance took {time.monotonic() - began:.0f} s")
    applications.make_progress()
    applications.finish()
    print("longest stalls in ms:",
          {name: round(1000 * seconds) for name, seconds in applications.longest.items()})
    assert all(abs(slot_count(redis, server) - 4096) <= 2 for server in redis.servers)
    assert 0 < new("CLUSTER", "COUNTKEYSINSLOT", redis.slot(busy)) < 120
    assert rpc.call("queue.publish", topic=busy, messages=messages)["ids"] == ids
    assert rpc.call("queue.job", id=ids[0])["result"] == "result"


@pytest.mark.slow
def test_a_removed_master_does_not_erase_the_slot_map(stack):
    """An idle client still gets its slot map from the removed server, the only one in its URL."""
    redis = stack.enter_context(Cluster(layout=Cluster.layout_apart(["key"]),
                                        node_timeout_ms=15000))
    old = stack.enter_context(redis.servers[0])
    probe = stack.enter_context(Probe(f"redis+cluster://{old.address}"))
    probe.wait_up()
    redis.rebalance({old: 0})
    redis.remove(old)
    time.sleep(2)  # before that, the client would ask another server
    assert probe.send("SET", "key", "value", deadline=5000)["status"] == "ok"
    assert redis.servers[0]("GET", "key") == "value"


@pytest.mark.slow
def test_a_large_backlog_moves_once_redis_accepts_its_size(stack, tmp_path):
    """MIGRATE sends each key as one argument, which proto-max-bulk-len limits."""
    redis = stack.enter_context(Cluster(layout=Cluster.layout_apart(["large"]),
                                        node_timeout_ms=15000, proto_max_bulk_len="1mb",
                                        cluster_allow_replica_migration="no"))
    source, target = redis.servers
    node = start_nodes(stack, redis, 1, tmp_path).wait_ready()["n1"]
    queue = stack.enter_context(rukun.Client(node.rpc)).queue("large")
    messages = [os.urandom(64).hex() for _ in range(50000)]
    for first in range(0, len(messages), 1000):
        queue.publish_many(messages[first:first + 1000])

    with pytest.raises(AssertionError, match="ERR"):
        redis.rebalance({source: 0})
    with pytest.raises((rukun.Unavailable, rukun.OutcomeUnknown)), rukun.deadline(0.5):
        queue.publish("rejected")

    target("CONFIG", "SET", "proto-max-bulk-len", "512mb")
    redis.move_keys(redis.slot("large"), source, target)
    redis.end_move(redis.slot("large"), target)
    assert (topic_count(source), topic_count(target)) == (0, 1)
    taken = []
    while jobs := queue.take(max=1000, visibility=600, wait=0):
        taken += [job.data for job in jobs]
    assert taken == messages


def scaleout(*options):
    return subprocess.check_output([ROOT / "tests" / "bench" / "scaleout", *options], text=True,
                                   timeout=300, env=script_environment())


@pytest.mark.slow
def test_the_benchmark_compares_each_cycle_with_a_stream_and_the_plain_one():
    text = scaleout("--rounds", "1", "--seconds", "0.3", "--deep", "8000")
    spread = r"[0-9.,]+ \([0-9.,]+ to [0-9.,]+\) \| "
    rows = re.findall(rf"^\| This build \| (\w+) \| (?:{spread}){{2}}[0-9.]+ \| {spread}", text,
                      re.MULTILINE)
    assert rows == ["plain", "priorities", "TTL", "tenants"], text
    assert int(re.search(r"^\| This build \| (\d+) \(", text, re.MULTILINE)[1]) > 128, text


@pytest.mark.slow
def test_the_benchmark_has_a_cost_for_each_master():
    text = scaleout("--sizing", "--backlog", "2000", "--masters", "3", "--seconds", "0.3",
                    "--move", "2000")
    costs = r"[0-9.]+, [0-9.]+, [0-9.]+"
    rows = re.findall(rf"^\| [\w ]+ \| 3 \| {costs} \| {costs} \|$", text, re.MULTILINE)
    assert len(rows) == 3, text
    assert re.search(r"^\| 2,000 \|( [0-9,]+ \|){3}$", text, re.MULTILINE), text
