"""Leader placement on real nodes. tests/unit/host/test_placement.c covers the rules."""

import json
import subprocess

import pytest

from harness.rukun_cluster import BUILD, SPREAD, wait_until

RUKUN = BUILD / "clients" / "cli" / "rukun"


def leaders(cluster):
    return {group["leader"] for group in cluster["n1"].map()["groups"]}


def has_placement(cluster, placement, leader_count):
    names = leaders(cluster)
    return ("" not in names and len(names) == leader_count and
            all(node.map()["placement"] == placement for node in cluster))


def test_leaders_start_together(fresh):
    cluster = fresh().wait_ready()
    wait_until(lambda: has_placement(cluster, "together", 1), 40, "one node leads all groups")
    assert [node.metric("rukun_leaders_spread") for node in cluster] == [0, 0, 0]


def test_the_setting_of_one_node_is_reported_by_all(fresh):
    cluster = fresh(start=False)
    cluster["n2"].extra = SPREAD
    cluster.start()
    cluster.wait_ready()
    wait_until(lambda: all(node.metric("rukun_leaders_spread") == 1 for node in cluster))
    reason = "a member has --leader-placement spread"
    assert f"leader placement is now spread: {reason}" in cluster["n1"].log_text()
    info = subprocess.run([RUKUN, "--endpoints", cluster["n3"].rpc, "cluster", "info"],
                          capture_output=True, text=True, check=True)
    assert f"spread ({reason})" in info.stdout


@pytest.mark.slow
@pytest.mark.embedded("the Redis engine has no data groups")
def test_load_spreads_the_leaders_and_they_gather_afterwards(fresh):
    """Local reads use only the leader's CPU. The low threshold leaves CPU for the others."""
    cluster = fresh(flags=["--leader-spread-percent", "15", "--groups", "2"]).wait_ready()
    wait_until(lambda: has_placement(cluster, "together", 1), 40, "one node leads all groups")
    leader = cluster.leader(0)
    value = json.dumps(list(range(20000)))
    assert leader.post("/cache/put", {"k": "k", "v": value}).status == 200

    def is_spread_after_reads():
        for _ in range(200):
            assert leader.request("POST", "/cache/get", b'{"k": "k", "consistency": "local"}',
                                  {"Content-Type": "application/json"}).status == 200
        return has_placement(cluster, "spread", 3)

    wait_until(is_spread_after_reads, 180, "every node leads a group")
    assert "did not have enough CPU" in leader.map()["placement_reason"]
    wait_until(lambda: has_placement(cluster, "together", 1), 180, "the leaders gather")
    assert leader.post("/cache/get", {"k": "k"})["value"] == value
