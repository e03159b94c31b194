"""An invalidation removes every earlier entry, also if notifications are late or lost."""

import concurrent.futures
import re
import signal

import pytest
from api.redis.test_key_index import World, start
from harness.notifications import wait_sharded
from harness.redis_server import wait_until

pytestmark = [pytest.mark.nightly, pytest.mark.sanitize]
KEYS = [f"user/{number}" for number in range(40)]
PUBLISH_PACKET = 4


@pytest.mark.parametrize("kind", ["single", "cluster"])
def test_writes_while_the_node_is_not_subscribed(kind: str) -> None:
    with start(kind) as world:
        world.load_index()
        world.allow("+scan")
        for server in world.servers:
            server("CLIENT", "KILL", "TYPE", "pubsub")
            for key in KEYS:  # the node cannot have heard of these
                if kind == "single" or world.store.owner(world.store.slot(key)) is server:
                    server("HSET", f"cache:c:{{{key}}}", "value", 1, "version", 1)
        assert world.invalidate("user/") == len(KEYS)
        world.load_index()


@pytest.mark.parametrize("kind", ["single", "cluster"])
def test_a_request_that_overtakes_the_notifications(kind: str) -> None:
    with start(kind) as world:
        world.load_index()
        world.allow("+scan")
        process = world.nodes["n1"].process
        process.send_signal(signal.SIGSTOP)
        try:
            world.put([f"other:{number}".ljust(400, "x") for number in range(1500)])
            world.put(KEYS)
            sent = world.rpc.send("cache.invalidate", cache="c", prefix="user/")
        finally:
            process.send_signal(signal.SIGCONT)
        assert world.rpc.wait(sent)["count"] == len(KEYS)


@pytest.mark.parametrize("kind", ["single", "cluster"])
def test_requests_share_their_scans_while_the_node_cannot_subscribe(kind: str) -> None:
    with start(kind) as world:
        world.load_index()
        world.allow("+scan", "-subscribe", "-ssubscribe")
        for server in world.servers:
            server("CLIENT", "KILL", "TYPE", "pubsub")
        world.put(KEYS)
        for server in world.servers:
            server("CONFIG", "RESETSTAT")
        sent = [world.rpc.send("cache.invalidate", cache="c", prefix=f"user/{number}")
                for number in range(10, 110)]
        assert sum(world.rpc.wait(one)["count"] for one in sent) == 30
        assert int(re.findall(r"cmdstat_scan:calls=(\d+)", server("INFO", "commandstats"))[0]) < 50


def test_broadcasts_that_the_bus_loses() -> None:
    with start("cluster") as world:
        world.load_index()
        world.allow("-spublish")
        for server in world.servers:
            server("DEBUG", "DROP-CLUSTER-PACKET-FILTER", PUBLISH_PACKET)
        world.put(KEYS)
        assert world.invalidate("user/") == len(KEYS)


def test_writes_on_a_master_that_the_node_does_not_know() -> None:
    with start("cluster") as world:
        added = world.store.spare()
        world.store.add_master(added)
        world.load_index()
        world.allow("+scan")
        for server in world.servers:
            server("DEBUG", "DROP-CLUSTER-PACKET-FILTER", PUBLISH_PACKET)
        world.store.move_slot(world.store.slot("moved"), added)
        world.put(["moved"])
        assert world.invalidate("moved") == 1


def exercise(world: World, rounds: int) -> None:
    for _ in range(rounds):
        world.put(KEYS)
        assert world.invalidate("user/") == len(KEYS)


def test_slots_that_move_with_their_channels() -> None:
    with start("cluster") as world, concurrent.futures.ThreadPoolExecutor() as pool:
        def move() -> None:
            for slot in [0, *map(world.store.slot, KEYS[:4]), 128, 8192]:
                owner = world.store.owner(slot)
                world.store.move_slot(slot, next(one for one in world.servers if one is not owner))
        wait_sharded(world.servers, world.nodes)
        exercise(world, 3)
        moving = pool.submit(move)
        wait_until(lambda: exercise(world, 1) or moving.done(), 120, pause=0)
        moving.result()
        world.load_index()
        exercise(world, 3)
