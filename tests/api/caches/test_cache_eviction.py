"""Eviction and statistics take account of the node that serves a read."""

import pytest
from harness.rukun_cluster import Rpc, wait_until

pytestmark = pytest.mark.embedded("caches in Redis do not evict, and their counters are shared")


def test_keys_that_are_read_on_a_follower_stay(fresh):
    cluster = fresh(flags=["--groups", "1"]).wait_ready()
    with Rpc(cluster.nodes[0].rpc) as rpc:
        name = wait_until(lambda: rpc.call("cluster.info")["groups"][1]["leader"], 20, "a leader")
    follower = next(node for node in cluster if node.name != name)
    with Rpc(follower.rpc) as rpc:
        def put(key):
            return rpc.call("cache.put", cache="c", key=key, value="x" * 1000)

        def index():
            return rpc.call("cache.get", cache="other", key="k")["position"]

        rpc.call("cache.configure", cache="c", bytes_max=64 << 10, policy="lru")
        put("popular")
        for round_ in range(5):  # the cache holds 48 entries
            for number in range(30):
                put(f"once/{round_}/{number}")
            before = index()
            wait_until(lambda: rpc.call("cache.get", cache="c", key="popular")["found"] and
                       index() != before, 10, "the read of the popular key reaches the log")
        assert not rpc.call("cache.get", cache="c", key="once/0/0")["found"]


def test_stats_name_the_node_whose_reads_they_count(cluster):
    reader = cluster.nodes[1]
    with Rpc(reader.rpc) as rpc:
        rpc.call("cache.put", cache="counted", key="k", value=1)
        rpc.call("cache.get", cache="counted", key="k")
    for node in cluster:
        with Rpc(node.rpc) as rpc:
            stats = rpc.call("cache.stats", cache="counted")
        assert (stats["node"], stats["hits"]) == (node.name, int(node is reader))


def test_counters_are_evicted_only_under_a_chosen_policy(fresh):
    cluster = fresh(size=1, flags=["--groups", "1"]).wait_ready()
    node = cluster["n1"]

    def add(key):
        return node.post("/cache/add", {"cache": "c", "key": key, "delta": 1})

    def churn():
        for number in range(200):
            node.post("/cache/put", {"cache": "c", "key": f"page/{number}", "value": "x" * 1000})

    assert node.post("/cache/configure", {"cache": "c", "bytes_max": 64 << 10}).status == 200
    assert node.post("/cache/put", {"cache": "c", "key": "logins", "value": 10}).status == 200
    assert (add("logins")["value"], add("reset")["value"]) == (11, 1)
    assert node.post("/cache/put", {"cache": "c", "key": "reset", "value": 50}).status == 200
    churn()
    assert (add("logins")["value"], add("reset")["value"]) == (12, 51)

    rejected = next(answer for number in range(200) if (answer := add(f"n{number}")).status != 200)
    assert (rejected.status, rejected["outcome"]) == (507, "not_done")
    assert "set a policy" in rejected["detail"]
    assert node.post("/cache/delete", {"cache": "c", "key": "n0"}).status == 200
    assert add("another")["value"] == 1
    churn()
    node.restart()
    cluster.wait_ready()
    assert add("logins")["value"] == 13

    assert node.post("/cache/configure", {"cache": "c", "policy": "s3fifo"}).status == 200
    churn()
    assert add("logins")["value"] == 1
