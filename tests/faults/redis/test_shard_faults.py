"""Each master of a Redis Cluster fails in turn, while SDK traffic continues on the others.

RUKUN_TEST_SEED repeats the order and the variants of the faults in a run."""

import contextlib
import itertools
import os
import pathlib
import random
import time
from collections.abc import Callable, Iterator

import pytest
import rukun
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.valkey import use_valkey
from faults.redis.shard_traffic import Jobs, Locks, Traffic, name_in, proceed, slot_of

MAXMEMORY = 24 << 20
BUDGET_S = 300 * float(os.environ.get("RUKUN_TEST_SCALE", 1))


class World:
    """Three masters with replicas, three nodes and a client. Only the test starts failovers."""

    def __init__(self, stack: contextlib.ExitStack, seed: int, wait: int = 1) -> None:
        self.random = random.Random(seed)
        self.redis = stack.enter_context(Cluster(
            node_timeout_ms=120_000, cluster_require_full_coverage="no", maxmemory=MAXMEMORY))
        self.shards = [range(first, last + 1)
                       for first, last, *_ in sorted(self.redis.servers[0]("CLUSTER", "SLOTS"))]
        url = self.redis.url(f"wait={wait}&check-ms=500&reserve=1")
        self.nodes = stack.enter_context(Nodes(3, flags=[
            "--engine", "redis", "--redis-url", url, "--redis-lock-grace-ms", "1000"]))
        self.nodes.wait_ready()
        self.client = stack.enter_context(rukun.Client(",".join(one.rpc for one in self.nodes)))
        self.rounds = self.fence = 0

    def servers_of(self, slots: range) -> tuple[Redis, Redis]:
        master = self.redis.owner(slots[0])
        [replica] = [one for one in self.redis.servers
                     if one.info("master_port") == str(master.port)]
        return master, replica

    def use_lock(self) -> None:
        with self.client.lock("ledger", wait=60) as lock:
            assert lock.fence > self.fence
            self.fence = lock.fence

    def lists(self, topics: list[str]) -> bool:
        return all(topic in str(self.client.call("queue.list", prefix=topic)) for topic in topics)

    def wait_missing(self, master: Redis, reason: str = "") -> None:
        wait_until(lambda: all(any(shard["address"] == master.address and reason in shard["reason"]
                                   for shard in node.get("/health")["missing_shards"])
                               for node in self.nodes), what="the nodes name the shard")

    def grant_pauses(self) -> int:
        return sum(node.log_text().count("pausing grants") for node in self.nodes)

    def is_whole(self) -> bool:
        return (self.redis.is_whole() and len(self.redis.masters()) == 3
                and all(node.get("/health")["missing_shards"] == [] for node in self.nodes))


# A fault yields at each stage in which the other shards must serve, and then repairs its shard.
Fault = Callable[[World, range], Iterator[None]]


def killed(world: World, slots: range) -> Iterator[None]:
    master, replica = world.servers_of(slots)
    master.kill()
    yield
    replica("CLUSTER", "FAILOVER", "TAKEOVER")
    yield
    master.start()


def paused(world: World, slots: range) -> Iterator[None]:
    master, _ = world.servers_of(slots)
    master.pause()
    yield
    world.wait_missing(master)
    yield
    master.resume()


def emptied(world: World, slots: range) -> Iterator[None]:
    master, _ = world.servers_of(slots)
    if world.random.random() < 0.5:
        master("FLUSHALL")
    else:
        master.kill()
        (master.folder / "dump.rdb").unlink(missing_ok=True)
        master.start()
    yield


def rolled_back(world: World, slots: range) -> Iterator[None]:
    master, _ = world.servers_of(slots)
    master("SAVE")
    yield
    master.restart()
    yield


def filled(world: World, slots: range) -> Iterator[None]:
    master, _ = world.servers_of(slots)
    queue = world.client.queue(name_in(slots, "ballast"))
    size = world.random.choice([100, 1000, 20_000])
    with pytest.raises(rukun.Full):
        for _ in range(2000):
            queue.publish_many(["x" * size] * min(500, 100_000 // size))
    yield
    for _ in range(30):
        jobs = world.client.call("queue.consume", topic=name_in(slots, "ballast"), max=1000)
        if ids := [job["id"] for job in jobs["messages"]]:
            world.client.call("queue.nack", ids=ids, delay_ms=600_000)
    # Redis does not count the buffers of its replicas toward maxmemory.
    used = int(master.info("used_memory")) - int(master.info("mem_not_counted_for_evict"))
    print(f"memory with messages of {size} bytes: {used / MAXMEMORY:.2f} of maxmemory")
    assert used <= 1.2 * MAXMEMORY
    queue.purge()
    wait_until(lambda: int(master.info("used_memory")) < 0.8 * MAXMEMORY, what="free memory")


def replica_removed(world: World, slots: range) -> Iterator[None]:
    master, replica = world.servers_of(slots)
    replica.kill()
    yield
    world.wait_missing(master, "replicas")
    replica.start()


def replica_frozen(world: World, slots: range) -> Iterator[None]:
    master, replica = world.servers_of(slots)
    replica.pause()
    yield
    world.wait_missing(master, "replicas")
    replica.resume()


def evicting(world: World, slots: range) -> Iterator[None]:
    master, _ = world.servers_of(slots)
    policy = world.random.choice(["allkeys-lru", "volatile-ttl"])
    master("CONFIG", "SET", "maxmemory-policy", policy)
    world.wait_missing(master, policy)
    yield
    master("CONFIG", "SET", "maxmemory-policy", "noeviction")


def failed_over(world: World, slots: range) -> Iterator[None]:
    master, replica = world.servers_of(slots)
    # A master ignores the request until gossip has told it that the sender is a replica.
    address = f"{replica.address}@"
    wait_until(lambda: all(any(address in line and "slave" in line
                               for line in one("CLUSTER", "NODES").splitlines())
                           for one in world.redis.masters()), 90, "the masters know the replica")
    replica("CLUSTER", "FAILOVER")
    wait_until(lambda: master.info("role") == "slave", what="the planned failover")
    yield


OUTAGES = [killed, paused, emptied, rolled_back, filled]
IMPAIRMENTS = [replica_removed, replica_frozen, evicting, failed_over]


def run_impairment(world: World, fault: Fault, slots: range) -> None:
    """The shard loses no data and no node restarts, so no job or lock may be lost either."""
    world.rounds += 1
    print(f"round {world.rounds}: {fault.__name__}, {slots}")
    others = [shard for shard in world.shards if shard != slots]
    pauses = world.grant_pauses()
    with contextlib.closing(Jobs(world.client, world.shards, f"jobs{world.rounds}")) as jobs, \
            contextlib.closing(Locks(world.client, f"lock{world.rounds}")) as locks:
        jobs.add(slots, 200)
        jobs.start()
        for _ in fault(world, slots):
            for shard in others:
                jobs.add(shard, 200)
            jobs.wait_for(others)
            if slot_of("lock") not in slots:
                locks.proceed()
        wait_until(world.is_whole, 60, "the shard returns")
        jobs.add(slots, 10)
        jobs.wait_for(world.shards)
        locks.proceed()
    assert world.grant_pauses() == pauses


def run_round(world: World, fault: Fault, slots: range) -> None:
    world.rounds += 1
    print(f"round {world.rounds}: {fault.__name__}, {slots}")
    with contextlib.ExitStack() as stack:
        def start(shard: range, stem: str) -> Traffic:
            traffic = Traffic(world.client, shard, f"{stem}{world.rounds}.{shard[0]}")
            return stack.enter_context(contextlib.closing(traffic))

        affected = start(slots, "affected")
        others = [start(shard, "other") for shard in world.shards if shard != slots]
        proceed([affected, *others], 1)
        for _ in fault(world, slots):
            proceed(others)
            world.nodes.wait_ready()
            if slot_of("lock") not in slots:
                world.use_lock()
            if world.random.random() < 0.25:
                world.random.choice(list(world.nodes)).restart()
                world.nodes.wait_ready()
        affected.is_stopping.set()
        wait_until(world.is_whole, 60, "the shard returns")
        traffics = [start(slots, "returned"), *others]
        proceed(traffics, 5)
        world.use_lock()
        for traffic in traffics:
            traffic.finish()
            wait_until(lambda: world.lists(traffic.topics), what="the index has all topics")


@pytest.mark.full
def test_the_master_of_the_topic_index_is_rolled_back() -> None:
    with contextlib.ExitStack() as stack:
        world = World(stack, 0, wait=0)
        [slots] = [shard for shard in world.shards if slot_of("q:topics") in shard]
        run_round(world, rolled_back, slots)


@pytest.mark.slow
def test_nodes_start_while_the_master_of_the_owner_record_is_frozen() -> None:
    """The URL has only that master and a replica, so the nodes must ask a third server."""
    with contextlib.ExitStack() as stack:
        world = World(stack, 0)
        [slots] = [shard for shard in world.shards if slot_of("rukun:meta") in shard]
        master, replica = world.servers_of(slots)
        flags = world.nodes.flags
        flags[flags.index("--redis-url") + 1] = \
            f"redis+cluster://{master.address},{replica.address}"
        master.pause()
        stack.callback(master.resume)
        for node in world.nodes:
            node.restart()
        world.nodes.wait_ready()


@pytest.mark.slow
@pytest.mark.parametrize("server", ["redis", "valkey"])
def test_each_master_fails_in_each_way(monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path,
                                       server: str) -> None:
    seed = int(os.environ.get("RUKUN_TEST_SEED", random.randrange(1 << 30)))
    print(f"RUKUN_TEST_SEED={seed}")
    if server == "valkey":
        use_valkey(monkeypatch, tmp_path)
    with contextlib.ExitStack() as stack:
        world, end = World(stack, seed), time.monotonic() + BUDGET_S
        plan = list(itertools.product(OUTAGES + IMPAIRMENTS, world.shards))
        world.random.shuffle(plan)
        for fault, slots in itertools.takewhile(lambda _: time.monotonic() < end, plan):
            (run_round if fault in OUTAGES else run_impairment)(world, fault, slots)
        print(f"{world.rounds} of {len(plan)} rounds fit the budget")
