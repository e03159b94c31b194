"""With default settings, a node uses only a Redis that cannot forget."""

import contextlib
import re
import time

import pytest
from faults.redis.defaults import (await_reason, default_durability, doctor,  # noqa: F401
                                   nodes_on, publish, stored)
from harness.redis_server import Cluster, Redis, Sentinels, Tap, wait_until
from harness.rukun_cluster import Node

pytestmark = pytest.mark.nightly
STOCK = {"appendfsync": "everysec", "save": "3600 1 300 100 60 10000"}
UNCHECKED = ["--redis-durability", "unchecked"]
ORDERS = set(range(100))


def fill(node: Node) -> None:
    assert {publish(node, number).status for number in ORDERS} == {200}


def claim_by_hand(redis: Redis | Cluster, reason: str) -> None:
    """Runs the command that the error names."""
    command = re.findall(r"run in Redis: (HSET \S+ cluster \w+)", reason)[0].split()
    (redis if isinstance(redis, Redis) else redis.owner(redis.slot(command[1])))(*command)


@pytest.mark.parametrize("options, advice", [
    (STOCK, "CONFIG SET appendonly yes"),
    ({"aof": True, "appendfsync": "everysec"}, "CONFIG SET appendfsync always"),
    ({"aof": True, "no_appendfsync_on_rewrite": "yes"}, "no-appendfsync-on-rewrite no"),
    ({"aof": True, "rename_command": 'CONFIG ""'}, "+config|get")],
    ids=["stock", "everysec", "rewrite", "managed"])
def test_a_redis_that_can_forget_needs_the_waiver(options: dict[str, object], advice: str) -> None:
    with Redis(**options) as redis, nodes_on(redis.url()) as nodes:
        node = nodes["n1"]
        assert await_reason(node, advice).endswith("--redis-durability unchecked")
        rejected = publish(node, 1)
        assert (rejected.status, rejected["outcome"]) == (503, "not_done")
        assert node.post("/cache/put", {"key": "k", "value": 1}).status == 503
        lock = {"resource": "r", "owner": "a", "deadline_ms": 1000}
        assert node.post("/lock/acquire", lock).status == 503
        wait_until(lambda: advice in " ".join(doctor(node).stdout.split()), 10, "doctor advises")
        assert doctor(node).returncode != 0
        assert redis("DBSIZE") == 0
        node.extra = UNCHECKED
        node.restart()
        nodes.wait_ready()
        assert publish(node, 1).status == 200


def test_the_upgrade_step_loses_nothing() -> None:
    """The manual of 0.7.0 asked only for noeviction."""
    with Redis(**STOCK) as redis, nodes_on(redis.url()) as nodes:
        node = nodes["n1"]
        node.extra = UNCHECKED
        node.restart()
        fill(nodes.wait_ready()["n1"])
        node.extra = []
        node.restart()
        await_reason(node, "an earlier restart empties Redis")
        redis("CONFIG", "SET", "rdb-key-save-delay", 60_000_000)
        redis("CONFIG", "SET", "appendfsync", "always")
        redis("CONFIG", "SET", "appendonly", "yes")
        await_reason(node, "Wait for the rewrite")
        redis("CONFIG", "SET", "rdb-key-save-delay", 0)
        redis("CONFIG", "SET", "appendonly", "no")  # ends the slow rewrite
        redis("CONFIG", "SET", "appendonly", "yes")
        nodes.wait_ready()
        redis("CONFIG", "REWRITE")
        assert publish(node, "late").status == 200
        redis.restart()
        assert stored(node) == ORDERS | {"late"}


@pytest.mark.parametrize("has_snapshot", [False, True])
def test_a_setting_that_was_not_made_permanent(has_snapshot: bool) -> None:
    with Redis(aof=True) as redis, nodes_on(redis.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        if has_snapshot:
            redis("SAVE")
        fill(node)
        durable = redis.config.read_text()
        redis.config.write_text(durable.replace("appendonly yes", "appendonly no"))
        node.kill()
        redis.restart()
        node.start()
        await_reason(node, "Do not use CONFIG SET")
        assert publish(node, "lost").status == 503
        redis.config.write_text(durable)
        redis.restart()
        assert stored(node) == ORDERS


def test_the_address_leads_to_another_empty_redis() -> None:
    with Redis(aof=True) as ours, Redis(aof=True) as theirs, Tap(ours) as address, \
            nodes_on(address.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        fill(node)
        address.redis = theirs
        ours.kill()
        await_reason(node, "lacks this cluster's data")
        assert publish(node, "stray").status == 503
        node.restart()
        await_reason(node, "lacks this cluster's data")
        assert theirs("DBSIZE") == 0
        address.redis = ours.start()
        assert stored(node) == ORDERS


def test_caches_alone_notice_an_emptied_redis() -> None:
    with Redis(aof=True) as redis, nodes_on(redis.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        addition = {"key": "invoice", "delta": 1, "deadline_ms": 200}
        assert node.post("/cache/add", addition).status == 200
        redis("FLUSHALL")
        wait_until(lambda: node.post("/cache/add", addition).status != 200, 5, "a rejection")


def test_a_node_that_joins_claims_no_empty_redis() -> None:
    with Redis(aof=True) as redis, nodes_on(redis.url()) as nodes:
        nodes.wait_ready()
        redis.restart_empty()
        joined = nodes.grow("n2")
        added = nodes["n1"].post("/cluster/add", {"name": "n2", "peer": joined.peer})
        assert added.status == 200, added
        joined.start()
        await_reason(joined, "lacks this cluster's data")
        time.sleep(2)
        assert redis("DBSIZE") == 0


@pytest.mark.parametrize("kind", ["single", "sentinel", "cluster"])
def test_a_replaced_disk_takes_the_named_command(kind: str) -> None:
    with contextlib.ExitStack() as stack:
        redis = stack.enter_context({
            "single": lambda: Redis(aof=True),
            "sentinel": lambda: Sentinels(aof=True, down_after_ms=30_000),
            "cluster": lambda: Cluster(layout=Cluster.even_layout(2), aof=True)}[kind]())
        servers = [redis] if kind == "single" else \
            redis.data if kind == "sentinel" else redis.servers
        nodes = stack.enter_context(nodes_on(redis.url(query="prefix=app:")))
        node = nodes.wait_ready()["n1"]
        fill(node)
        for server in servers:
            server.kill()
        for server in servers:
            server.restart_empty()
        reason = await_reason(node, "lacks this cluster's data")
        assert publish(node, "early").status == 503
        claim_by_hand(servers[0] if kind == "sentinel" else redis, reason)
        wait_until(lambda: publish(node, "late").status == 200, 30)
        assert stored(node) == {"late"}


@pytest.mark.parametrize("scripts_have_info", [True, False])
def test_a_hidden_maxmemory_needs_the_setting(scripts_have_info: bool) -> None:
    renamed = {} if scripts_have_info else {"rename_command": "INFO OWNI"}
    with Redis(aof=True, maxmemory="32mb", **renamed) as redis, Tap(redis) as cloud:
        cloud.edit_reply = lambda data: data.replace(b"\nmaxmemory:", b"\nunwritten:")
        if not scripts_have_info:
            cloud.edit = lambda data: data.replace(b"$4\r\nINFO\r\n", b"$4\r\nOWNI\r\n")
        with nodes_on(cloud.url()) as nodes:
            node = nodes.wait_ready()["n1"]
            report = doctor(node)
            assert report.returncode != 0 and "--redis-maxmemory" in report.stdout
            node.extra = ["--redis-maxmemory", "16MiB"]
            node.restart()
            nodes.wait_ready()
            assert "--redis-maxmemory" not in doctor(node).stdout
            count = next(number for number in range(2000) if node.post(
                "/cache/put", {"key": f"page/{number}", "value": "x" * 30_000}).status != 200)
            assert 300 < count < (16 << 20) // 30_000
            fill(node)


def test_an_empty_master_can_be_added() -> None:
    with Cluster(layout=Cluster.even_layout(2), node_timeout_ms=15_000, aof=True) as redis, \
            nodes_on(redis.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        fill(node)
        added = redis.spare()
        redis.add_master(added)
        for key in "rukun:meta", "orders":
            redis.move_slot(redis.slot(key), added)
        assert publish(node, "late", deadline_ms=10_000).status == 200
        node.restart()
        assert stored(nodes.wait_ready()["n1"]) == ORDERS | {"late"}
