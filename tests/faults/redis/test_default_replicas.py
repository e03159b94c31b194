"""Without `wait` in the URL, a failover loses no acknowledged write."""

import contextlib
import time

import pytest
from faults.redis.defaults import (await_more, await_reason, default_durability,  # noqa: F401
                                   nodes_on, ordering, publish, stored)
from harness.redis_server import Cluster, Redis, Sentinels, wait_until
from harness.rukun_cluster import Node
from harness.stores import documented_rights

pytestmark = pytest.mark.nightly


def await_count(node: Node, count: int) -> None:
    wait_until(lambda: f" wait={count} " in node.get("/cluster")["durability"], 30,
               f"writes wait for {count} replicas")


def test_a_planned_sentinel_failover() -> None:
    with Sentinels(aof=True) as group, nodes_on(group.url()) as nodes:
        node, old = nodes.wait_ready()["n1"], group.master()
        await_count(node, 2)
        with ordering(node) as accepted:
            group.order_failover(is_careful=False)
            new = group.wait_failover(old)
            wait_until(lambda: f"connected to the master {new.address}" in node.log_text(), 30)
            await_more(accepted)
        assert accepted <= stored(node)


def test_a_node_that_starts_while_a_replica_is_promoted() -> None:
    """The old master no longer lists that replica, but the Sentinels do."""
    with Sentinels(aof=True, down_after_ms=30_000) as group, nodes_on(group.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        node.stop()
        group.data[1]("REPLICAOF", "NO", "ONE")
        node.start()
        await_reason(node, "does not respond")
        await_count(node, 2)
        assert publish(node, 1, deadline_ms=500).status != 200


@pytest.mark.parametrize("fault, repair", [("kill", "start"), ("pause", "resume")])
def test_the_sentinels_decide_when_a_replica_stops_counting(fault: str, repair: str) -> None:
    with Sentinels(aof=True, down_after_ms=4000) as group, nodes_on(group.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        await_count(node, 2)
        for sentinel in group.sentinels[1:]:
            sentinel("SENTINEL", "SET", group.name, "down-after-milliseconds", 600_000)
        getattr(group.data[1], fault)()
        await_reason(node, "lower down-after-milliseconds and repl-timeout")
        assert publish(node, 1, deadline_ms=8000).status == 503  # a minority is not enough
        group.sentinels[1]("SENTINEL", "SET", group.name, "down-after-milliseconds", 4000)
        assert publish(node, 2, deadline_ms=20_000).status == 200
        await_count(node, 1)
        getattr(group.data[1], repair)()
        await_count(node, 2)


def test_a_restarted_replica_that_cannot_link_stops_counting() -> None:
    with Sentinels(aof=True, down_after_ms=4000) as group, nodes_on(group.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        await_count(node, 2)
        group.data[0]("ACL", "SETUSER", "default", "-psync", "-sync")
        group.data[1].restart()
        assert publish(node, 1, deadline_ms=20_000).status == 200
        await_count(node, 1)


def test_a_replica_that_the_sentinels_omit_still_counts() -> None:
    with Sentinels(aof=True, down_after_ms=600_000) as group, nodes_on(group.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        await_count(node, 2)
        group.data[1]("CONFIG", "SET", "replica-announced", "no")
        wait_until(lambda: all(len(sentinel("SENTINEL", "REPLICAS", group.name)) == 1
                               for sentinel in group.sentinels), 30, "an omitted replica")
        group.data[1].pause()
        assert publish(node, 1, deadline_ms=9000).status != 200


def test_the_sentinel_user_needs_to_list_replicas() -> None:
    with Sentinels(aof=True) as group:
        for sentinel in group.sentinels:
            sentinel("ACL", "SETUSER", "rukun", "on", ">secret", "&*", "+@all",
                     "-sentinel|replicas")
        with nodes_on(group.url(query="sentinel-user=rukun&sentinel-password=secret")) as nodes:
            node = nodes.wait_ready()["n1"]
            await_count(node, 2)
            group.data[1].kill()
            await_reason(node, "+sentinel|replicas")
            for sentinel in group.sentinels:
                sentinel("ACL", "SETUSER", "rukun", "+sentinel|replicas")
            assert publish(node, 1, deadline_ms=20_000).status == 200


def test_the_documented_sentinel_user_follows_a_failover() -> None:
    with Sentinels(aof=True) as group:
        for sentinel in group.sentinels:
            sentinel("ACL", "SETUSER", "rukun", *documented_rights("rukun-sentinel"))
        with nodes_on(group.url(query="sentinel-user=rukun&sentinel-password=secret")) as nodes:
            node = nodes.wait_ready()["n1"]
            await_count(node, 2)
            group.data[0].kill()
            wait_until(lambda: publish(node, 1, deadline_ms=20_000).status == 200, 90)
        assert [sentinel("ACL", "LOG") for sentinel in group.sentinels] == [[]] * 3


def test_a_cluster_master_dies_while_its_replica_lags() -> None:
    with Cluster(aof=True, node_timeout_ms=3000) as redis, nodes_on(redis.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        await_count(node, 1)  # a new replica counts from its first acknowledgement
        with ordering(node) as accepted:
            master = next(one for one in redis.masters() if one("KEYS", "q:{orders}*"))
            replica = next(one for one in redis.servers
                           if one.info("master_port") == str(master.port))
            replica.pause()
            master("CLIENT", "KILL", "TYPE", "replica")
            time.sleep(1.5)
            master.kill()
            replica.resume()
            await_more(accepted)
        assert accepted <= stored(node)


def test_a_dead_cluster_replica_pauses_writes_for_the_node_timeout() -> None:
    with Cluster(aof=True, node_timeout_ms=3000) as redis, nodes_on(redis.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        await_count(node, 1)
        for replica in set(redis.servers) - set(redis.masters()):
            replica.kill()
        began = time.monotonic()
        assert publish(node, 1, deadline_ms=20_000).status == 200
        assert time.monotonic() - began > 3


@pytest.mark.parametrize("query, least_s", [("", 3), ("wait=0", 0)])
def test_a_replica_of_a_single_server(query: str, least_s: int) -> None:
    with contextlib.ExitStack() as stack:
        master = stack.enter_context(Redis(aof=True))
        node = stack.enter_context(nodes_on(master.url(query=query))).wait_ready()["n1"]
        replica = stack.enter_context(Redis(replicaof=f"127.0.0.1 {master.port}"))
        wait_until(lambda: replica.info("master_link_status") == "up")
        await_count(node, 0 if query else 1)
        replica.pause()
        began = time.monotonic()
        assert publish(node, 1, deadline_ms=20_000).status == 200
        assert least_s <= time.monotonic() - began < least_s + 6
        replica.resume()
        await_count(node, 0 if query else 1)
        replica.kill()
        assert publish(node, 2, deadline_ms=3000).status == 200


def test_a_server_that_rejects_wait() -> None:
    with Redis(aof=True) as master, Redis(replicaof=f"127.0.0.1 {master.port}"), \
            nodes_on(master.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        master("ACL", "SETUSER", "default", "-wait")
        await_reason(node, "add wait=0 to the URL")
        assert publish(node, 1, deadline_ms=500)["outcome"] == "not_done"
        master("ACL", "SETUSER", "default", "+wait")
        assert publish(node, 2, deadline_ms=5000).status == 200


def test_a_resynchronization_pauses_no_write() -> None:
    with Redis(aof=True) as master, nodes_on(master.url()) as nodes, \
            Redis(key_load_delay=3_000_000) as replica:
        node = nodes.wait_ready()["n1"]
        assert publish(node, 0).status == 200
        master("SET", "padding", "x" * 100_000)
        replica("CONFIG", "SET", "loading-process-events-interval-bytes", 1024)
        replica("REPLICAOF", "127.0.0.1", master.port)
        wait_until(lambda: "state=online" in (master.info("slave0") or ""))
        for number in range(10):
            time.sleep(0.25)
            assert publish(node, number, deadline_ms=900).status == 200
        assert "offset=0" in master.info("slave0")
