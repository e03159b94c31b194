"""Notifications and invalidations follow changes that the nodes are not told about."""

import pytest
from faults.redis.test_notifications import LAYOUT, assert_notified, call, start_nodes
from harness.notifications import wait_sharded
from harness.redis_server import Cluster, Redis, Tap, wait_until

pytestmark = pytest.mark.full


def pubsub_count(server: Redis) -> int:
    return len(server("CLIENT", "LIST", "TYPE", "pubsub").splitlines())


@pytest.mark.parametrize("lost", ["normal", "pubsub"])
@pytest.mark.parametrize("info", ["+info", "-info"])
def test_both_connections_follow_an_address(lost: str, info: str) -> None:
    """The old server stays a master, and closes only one of the connections."""
    with Redis() as old, Redis() as new, Tap(old) as address:
        for server in old, new:
            server("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", info)
        with start_nodes(address.url().replace("//", "//app:secret@"), 1) as nodes:
            node = nodes.wait_ready()["n1"]
            assert_notified(node, node, "before")
            address.redis = new
            old("CLIENT", "KILL", "TYPE", lost, "USER", "app")
            wait_until(lambda: "user=app" not in old("CLIENT", "LIST") and pubsub_count(new) == 1,
                       5, "both connections have moved")
            assert_notified(node, node, "after")
            assert new("EXISTS", "cache:{after}") == 1


def test_a_lost_subscription_on_the_same_server_leaves_the_data_connection() -> None:
    with Redis() as redis, start_nodes(redis.url(), 1) as nodes:
        node = nodes.wait_ready()["n1"]
        assert_notified(node, node, "before")
        redis("CLIENT", "KILL", "TYPE", "pubsub")
        wait_until(lambda: pubsub_count(redis) == 1)
        assert_notified(node, node, "after")
        assert node.log_text().count("connected to the master") == 1


def test_an_invalidation_reaches_a_new_master() -> None:
    with Cluster(layout=LAYOUT, node_timeout_ms=600_000) as redis:
        added = redis.spare()
        redis.add_master(added)
        with start_nodes(redis.url(), 1) as nodes:
            node = nodes.wait_ready()["n1"]
            wait_sharded(redis.servers[:2], nodes)
            call(node, "cache.put", cache="c", key="moved", value=1)
            redis.move_slot(redis.slot("moved"), added)
            assert call(node, "cache.invalidate", cache="c")["count"] == 1
            assert added("EXISTS", "cache:c:{moved}") == 0


def test_a_clear_needs_no_broadcast() -> None:
    """The sweep of a task announces it on a shard channel, which needs no link of the bus."""
    with Cluster(layout=LAYOUT, node_timeout_ms=600_000) as redis, \
            start_nodes(redis.url(), 1) as nodes:
        wait_sharded(redis.servers, nodes.wait_ready())
        owner = redis.owner(redis.slot("{cache:names}"))
        with owner.connect() as listener:
            channels = [name for name in owner("PUBSUB", "SHARDCHANNELS") if "cache" in name]
            for name in channels:
                listener("SSUBSCRIBE", name)
            owner("EVAL", "redis.call('HSET', KEYS[1], 'cache:{k', cmsgpack.pack('1', 0, '', 'k'))",
                  1, "{cache:names}:clears")
            assert '"op":"clear"' in listener.read()[2]
