"""With default settings, no series of failovers, crashes and poor links loses a write."""

import contextlib
import threading
import time

import pytest
from faults.redis.defaults import (await_more, await_reason, default_durability,  # noqa: F401
                                   nodes_on, ordering, publish, stored)
from harness.redis_server import Redis, Sentinels, Tap, wait_until

pytestmark = pytest.mark.nightly


def is_rewriting(redis):
    return "1" in (redis.info("aof_rewrite_in_progress"), redis.info("aof_rewrite_scheduled"))


def follow(replica, master):
    replica("REPLICAOF", "127.0.0.1", master.port)
    wait_until(lambda: replica.info("master_link_status") == "up")


@pytest.mark.parametrize("host, turns", [("127.0.0.1", 3), ("localhost", 2)])
def test_failovers_with_a_crash_after_each(host, turns):
    """The third is a failback. Sentinels list a named master twice, and cannot promote it again."""
    with Sentinels(aof=True, host=host, down_after_ms=5000) as group, \
            nodes_on(group.url()) as nodes:
        node, accepted = nodes.wait_ready()["n1"], set()
        for turn, target in enumerate([*group.data[1:], group.data[0]][:turns]):
            for server in group.data:
                server("CONFIG", "SET", "replica-priority", int(server is target))
            wait_until(lambda: is_chosen(group, target), 30, "the Sentinels know the priorities")
            old = group.master()
            with ordering(node, f"turn{turn}") as orders:
                group.order_failover(is_careful=False)
                assert group.wait_failover(old) is target
                group.wait_whole()
                await_more(orders)
                target.restart()
                await_more(orders)
            accepted |= {(turn, order) for order in orders}
            node.restart()
            nodes.wait_ready()
            wait_until(lambda: publish(node, 1, deadline_ms=5000).status == 200, 30)
            group.wait_whole()
        assert accepted <= {(turn, order) for turn in range(turns)
                            for order in stored(node, f"turn{turn}")}


def test_writes_wait_for_the_former_master_if_it_is_the_only_replica():
    with Sentinels(aof=True) as group, nodes_on(group.url()) as nodes:
        node, old = nodes.wait_ready()["n1"], group.master()
        group.data[2].kill()
        await_count(node, 1)
        group.order_failover(is_careful=False)
        wait_until(lambda: f"connected to the master {group.data[1].address}" in node.log_text())
        await_count(node, 1)
        wait_until(lambda: publish(node, 1).status == 200, 60)
        assert old.info("role") == "slave"


def is_chosen(group, target):
    listed = [dict(zip(line[::2], line[1::2]))
              for line in group.sentinels[0]("SENTINEL", "REPLICAS", group.name)]
    return {int(one["port"]) for one in listed if one["slave-priority"] != "0"} == {target.port}


@pytest.mark.parametrize("is_failback", [False, True])
def test_a_replica_is_promoted_during_its_first_rewrite(is_failback):
    with Redis(aof=True) as first, Redis(aof=True) as second, Tap(first) as address, \
            nodes_on(address.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        assert publish(node, "early").status == 200
        old, new = (second, first) if is_failback else (first, second)
        if is_failback:
            follow(second, first)
            wait_until(lambda: not is_rewriting(second))
            second("REPLICAOF", "NO", "ONE")
            first("SET", "diverged", 1)  # so that it needs a full synchronization
            address.redis = second
            first("CLIENT", "KILL", "TYPE", "normal")
            wait_until(lambda: publish(node, "between").status == 200 and
                       "between" in stored(node), 30)
        new("CONFIG", "SET", "rdb-key-save-delay", 4_000_000 // old("DBSIZE"))
        follow(new, old)
        new("REPLICAOF", "NO", "ONE")
        address.redis = new
        old.kill()
        wait_until(lambda: publish(node, "late", deadline_ms=500).status == 200, 30)
        new.restart()
        assert {"early", "late"} <= stored(node)


@contextlib.contextmanager
def far_replica(master):
    """Yields the link, whose before_reply delays what the master sends."""
    with Tap(master) as link, Redis(replicaof=f"127.0.0.1 {link.port}") as replica:
        wait_until(lambda: replica.info("master_link_status") == "up")
        yield link


def await_count(node, count):
    wait_until(lambda: f" wait={count} " in node.get("/cluster")["durability"], 30)


@pytest.mark.parametrize("delay_s", [20, 600], ids=["slow", "deaf"])
def test_a_replica_that_falls_behind_pauses_writes_like_a_dead_one(delay_s):
    repaired = threading.Event()
    with Redis(aof=True) as master, nodes_on(master.url()) as nodes, far_replica(master) as link:
        node = nodes.wait_ready()["n1"]
        await_count(node, 1)
        link.before_reply = lambda _: repaired.wait(delay_s)
        began = time.monotonic()
        assert publish(node, 1, deadline_ms=20_000).status == 200
        assert 3 < time.monotonic() - began < 10
        repaired.set()
        await_count(node, 1)


def test_a_slow_replica_that_keeps_up_still_counts():
    with Redis(aof=True) as master, nodes_on(master.url()) as nodes, far_replica(master) as link:
        node = nodes.wait_ready()["n1"]
        await_count(node, 1)
        link.before_reply = lambda _: time.sleep(0.3)
        for number in range(15):
            began = time.monotonic()
            assert publish(node, number, deadline_ms=20_000).status == 200
            assert time.monotonic() - began >= 0.3


@pytest.mark.parametrize("source", [{"topic": "orders"}, {"topics": ["orders", "other"]}])
def test_a_late_copy_of_a_consume_requeues_nothing(source):
    repaired = threading.Event()
    with Redis(aof=True) as master, nodes_on(master.url()) as nodes, far_replica(master) as link:
        node = nodes.wait_ready()["n1"]
        await_count(node, 1)
        assert publish(node, 1).status == 200
        consume = {**source, "max": 1, "visibility_ms": 600_000, "client": "worker", "seq": 1}
        (job,) = node.post("/queue/consume", consume)["messages"]
        link.before_reply = lambda _: repaired.wait(60)
        assert node.post("/queue/consume", {**consume, "deadline_ms": 2000}).status == 504
        repaired.set()
        assert not node.post("/queue/consume", {**source, "max": 1, "wait_ms": 3000})["messages"]
        assert node.post("/queue/ack", {"id": job["id"]})["ack"]


def test_a_planned_failover_does_not_advise_to_stop_waiting():
    with Redis(aof=True) as old, Redis(aof=True) as new, Tap(old) as address, \
            nodes_on(address.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        follow(new, old)
        await_count(node, 1)
        with ordering(node) as accepted:
            old("FAILOVER")
            wait_until(lambda: new.info("role") == "master")
            await_reason(node, "replica")
            address.redis = new
            await_more(accepted)
        assert accepted <= stored(node)
        assert "wait=0" not in node.log_text()
