"""The situations. Each one is a generator: it begins, yields while it lasts, and ends."""

import dataclasses
import shutil
import signal
import subprocess
import time
from collections.abc import Callable

from kit import wait_until
from world import Failure

OUTAGE_S = 6  # longer than a node trusts its permissions
SMALL = "--memory-bytes", "68000000"
BOTH = "embedded", "redis"


def healthy(world):
    time.sleep(12)  # until the next diagnosis
    yield


def no_quorum(world):
    for node in world.nodes[:-1]:
        node.stop(signal.SIGKILL)
    time.sleep(OUTAGE_S)
    yield
    world.cluster.start()


def paused_node(world):
    world.node.process.send_signal(signal.SIGSTOP)
    time.sleep(OUTAGE_S)
    world.node.process.send_signal(signal.SIGCONT)
    yield


def slow_election(world):
    world.nodes[0].process.send_signal(signal.SIGSTOP)
    time.sleep(1)
    world.retry("lock.acquire", resource="elected", owner="operator")
    for number in range(8):  # enough for every group
        world.retry("cache.put", key=f"elected{number}", value=1)
    yield
    world.nodes[0].process.send_signal(signal.SIGCONT)


def redis_down(world):
    world.redis.kill()
    time.sleep(OUTAGE_S)
    yield
    world.redis.start()


def full_memory(world):
    world.admin("cache.configure", cache="app/kept", policy="none")
    for turn, size in enumerate((300_000, 50_000, 50_000, 5000, 5000)):
        time.sleep(1)  # A node frees some memory after it has become full.
        world.fill("cache.put", lambda n: {"cache": "app/kept", "key": f"{turn}/{n}", "value": "x" * size})
    yield
    world.retry("cache.drop", cache="app/kept")


def full_quota(world):
    world.admin("quota.set", prefix="app/", bytes_max=3_000_000)
    time.sleep(2)
    world.fill("queue.publish", lambda n: {"topic": "app/backlog", "data": "x" * 20_000})
    # Otherwise the probes race for the bytes that their acks and deletes free.
    world.admin("quota.set", prefix="app/", bytes_max=2_800_000)
    time.sleep(2)
    yield
    world.retry("queue.purge", topic="app/backlog")


def full_cache(world):
    if world.redis:
        world.redis("CONFIG", "SET", "maxmemory", "32mb")
        time.sleep(3)
    for number in range(200):
        if world.redis and int(world.redis.info("used_memory")) > 0.8 * (32 << 20):
            break
        world.retry("cache.put", cache="app/pages", key=str(number), value="x" * 300_000)
    time.sleep(4)
    yield


def full_redis(world):
    """A backlog has taken Redis above its limit, as it does when its jobs fail."""
    for _ in range(100):
        world.admin("queue.publish", topic="app/backlog", data="x" * 30_000)
    world.redis("CONFIG", "SET", "maxmemory", int(int(world.redis.info("used_memory")) / 1.3))
    world.fill("queue.publish", lambda n: {"topic": "app/backlog", "data": 1})
    time.sleep(3)
    yield
    world.redis("CONFIG", "SET", "maxmemory", 0)


def restored_volumes(world):
    """The volumes' snapshots have different ages, and the cluster has gone on since."""
    for node in world.nodes:
        node.process.send_signal(signal.SIGSTOP)
        shutil.copytree(node.data, f"{node.data}.copy")
        node.process.send_signal(signal.SIGCONT)
        for number in range(20):
            world.retry("cache.put", key=f"later{number}", value=node.name)
            world.retry("lock.acquire", resource=f"later/{node.name}/{number}", owner="operator")
    for node in world.nodes:
        node.stop(signal.SIGKILL)
    for node in world.nodes:
        shutil.rmtree(node.data)
        shutil.move(f"{node.data}.copy", node.data)
    start_or_fail(world)
    yield


def recovered_node(world):
    node, damaged, backup = world.node, world.cluster.folder / "damaged", world.cluster.folder / "recovered"
    node.stop(signal.SIGKILL)
    shutil.move(node.data, damaged)
    for command in ["recover", damaged, "--to", backup], ["restore", backup, "--data", node.data]:
        if subprocess.run([world.rukund, *command], capture_output=True).returncode != 0:
            raise Failure(f"{command[0]} has failed")
    start_or_fail(world)
    yield


def start_or_fail(world):
    for node in world.nodes:
        node.start()
    try:
        wait_until(lambda: all(node.is_ready() for node in world.nodes), 20)
    except (RuntimeError, TimeoutError):
        raise Failure("the cluster does not start") from None


@dataclasses.dataclass
class Situation:
    run: Callable
    engines: tuple[str, ...] = BOTH
    size: int = 3
    flags: tuple[str, ...] = ()
    leader: str = "n1"  # of every group
    metrics_delay: float = 0  # seconds; after a start, the metrics of topics may be that late


SITUATIONS = {
    "healthy": Situation(healthy),
    "no-quorum": Situation(no_quorum),
    "no-quorum-at-leader": Situation(no_quorum, ("embedded",), leader="n3"),
    "paused-node": Situation(paused_node),
    "slow-election": Situation(slow_election, flags=("--election-timeout-ms", "6000")),
    "redis-down": Situation(redis_down, ("redis",)),
    "full-memory": Situation(full_memory, ("embedded",), 1, SMALL),
    "full-quota": Situation(full_quota, size=1),
    "full-cache": Situation(full_cache, size=1, flags=SMALL),
    "full-redis": Situation(full_redis, ("redis",), 1),
    "restored-volumes": Situation(restored_volumes, metrics_delay=2),
    "recovered-node": Situation(recovered_node, ("embedded",), 1),
}
