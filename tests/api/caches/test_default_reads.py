"""Which cache reads a node serves without a quorum. The simulator covers leader changes."""

import pytest
import rukun

from harness.rukun_cluster import RpcError, wait_until

pytestmark = pytest.mark.embedded("a default read goes to Redis; see api/redis/test_caches.py")


@pytest.fixture
def cluster(fresh):
    cluster = fresh(flags=["--groups", "1"]).wait_ready()
    cluster.wait_version()
    return cluster


def test_a_lease_saves_the_rounds_of_default_reads_only(cluster):
    leader = cluster.leader(1)
    with leader.connect() as rpc:
        position = rpc.call("cache.put", key="k", value=1)["position"]

        def rounds(**fields):
            before = leader.metric("rukun_read_rounds_total")
            for _ in range(200):
                assert rpc.call("cache.get", key="k", **fields)["value"] == 1
            return leader.metric("rukun_read_rounds_total") - before

        assert rounds(position=position) < 100
        assert rounds(position=position, consistency="linearizable") >= 200
        assert rounds() >= 200


def test_a_cut_off_leader_serves_only_reads_that_allow_stale_values(cluster):
    leader = cluster.leader(1)
    with leader.connect() as rpc:
        position = rpc.call("cache.put", key="k", value=1)["position"]

        def read(**fields):
            try:
                return rpc.call("cache.get", key="k", deadline_ms=100, **fields)["value"]
            except RpcError as error:
                return error.problem["code"]

        assert read(position=position) == 1
        for node in cluster:
            if node is not leader:
                node.kill()
        wait_until(lambda: read(position=position) == "unavailable", what="the lease's end")
        assert read(position=position, consistency="position") == 1
        assert read(consistency="position") == "unavailable"
    headers = {"Rukun-Position": position}
    assert leader.post("/cache/get", {"key": "k"}, headers=headers)["value"] == 1


def test_librukun_sends_a_stale_read_to_a_surviving_follower(cluster):
    leader = cluster.leader(1)
    survivor = next(node for node in cluster if node is not leader)
    with rukun.Client([node.rpc for node in cluster], stale_reads=True, deadline=5) as client:
        client.cache().put("k", 1)
        local = {"key": "k", "consistency": "local"}
        wait_until(lambda: survivor.post("/cache/get", local).data.get("found"))
        for node in cluster:
            if node is not survivor:
                node.kill()
        assert client.cache().get("k") == 1
