"""Caches with the policy "none" reject writes instead of evicting."""

import pytest
from harness.rukun_cluster import Cluster, wait_until
from api.backup.test_backup import ok, prepare, rukun

GROUP_LIMIT = 64 << 10
VALUE = "v" * 5000


def fill(node, cache, value=VALUE, **fields):
    """Puts entries until one is rejected. Returns the stored keys and the rejection."""
    for number in range(5000):
        put = {"cache": cache, "key": f"k{number}", "value": value, **fields}
        if (answer := node.post("/cache/put", put)).status != 200:
            return [f"k{stored}" for stored in range(number)], answer
    raise AssertionError("no write was rejected")


def limit(node, cache):
    groups = len(node.raft()["groups"]) - 1
    ok(node, "/cache/configure", cache=cache, policy="none", bytes_max=groups * GROUP_LIMIT)


def assert_kept(node, cache, keys):
    assert keys
    assert all(ok(node, "/cache/get", cache=cache, key=key)["found"] for key in keys)
    assert ok(node, "/cache/stats", cache=cache)["evicted"] == 0


def test_every_node_reports_the_policy(cluster):
    ok(cluster["n1"], "/cache/configure", cache="reported", policy="none", ttl_ms=600000)
    ok(cluster["n1"], "/cache/put", cache="reported", key="k", value=1)
    assert ok(cluster["n2"], "/cache/get", cache="reported", key="k")["ttl_ms"] > 0
    for node in cluster:
        assert ok(node, "/cache/stats", cache="reported")["policy"] == "none"
    assert "policy" not in ok(cluster["n1"], "/cache/stats")
    shown = rukun("cache", "stats", "--cache", "reported", cluster=cluster)
    assert ["policy", "none"] in map(str.split, shown.splitlines())


@pytest.mark.embedded("maxmemory is the only limit")
def test_a_full_cache_names_itself_and_the_remedy(cluster):
    limit(cluster["n1"], "results")
    keys, answer = fill(cluster["n2"], "results")
    assert (answer.status, answer["code"], answer["outcome"]) == (507, "full", "not_done")
    assert 'cache "results" is full' in answer["detail"] and "bytes_max" in answer["detail"]
    assert_kept(cluster["n3"], "results", keys)
    ok(cluster["n2"], "/cache/delete", cache="results", keys=keys)
    ok(cluster["n2"], "/cache/put", cache="results", key=f"k{len(keys)}", value=VALUE)


@pytest.mark.embedded("maxmemory is the only limit")
def test_expiry_frees_space_without_reads(cluster):
    node = cluster["n1"]
    limit(node, "brief")
    keys, _ = fill(node, "brief")
    for key in keys:
        ok(node, "/cache/touch", cache="brief", key=key, ttl_ms=1)
    rejected = {"cache": "brief", "key": f"k{len(keys)}", "value": VALUE}
    wait_until(lambda: node.post("/cache/put", rejected).status == 200)


@pytest.mark.slow
@pytest.mark.embedded("caches are in Redis")
def test_full_memory_rejects_writes_and_evicts_only_other_caches():
    value = "v" * 120000
    with Cluster(size=1, flags=["--memory-bytes", "68000000"]) as cluster:
        node = cluster.wait_ready()["n1"]
        for number in range(200):
            ok(node, "/cache/put", cache="ordinary", key=f"k{number}", value=value)
        ok(node, "/cache/configure", cache="kept", policy="none")
        keys, answer = fill(node, "kept", value)
        assert answer.status == 507 and "--memory-bytes" in answer["detail"]
        wait_until(lambda: ok(node, "/cache/stats", cache="ordinary")["evicted"] > 0)
        assert_kept(node, "kept", keys)
        ok(node, "/lock/acquire", resource="r", owner="o")
        ok(node, "/cache/invalidate", cache="kept")
        wait_until(lambda: node.post("/queue/publish", {"topic": "t", "data": 1}).status == 200)


@pytest.mark.slow
@pytest.mark.embedded("Redis has its own backups")
def test_the_policy_survives_a_restart_and_a_restore(fresh, tmp_path):
    old = fresh(size=1).wait_ready()
    limit(old["n1"], "results")
    keys, _ = fill(old["n1"], "results")
    rukun("snapshot", "save", tmp_path / "backup", cluster=old)
    old["n1"].restart()
    new = fresh(size=1, start=False)
    prepare(new, tmp_path / "backup")
    new.start()
    for cluster in old, new:
        node = cluster.wait_ready()["n1"]
        again, answer = fill(node, "results")
        assert (again, answer.status) == (keys, 507)
        assert_kept(node, "results", keys)
