"""One slow disk slows nobody: a majority of the others is enough."""

import pytest
from harness.slow_disk import HANGS_MS, SlowDisks
from harness.rukun_cluster import Cluster, wait_until

pytestmark = pytest.mark.embedded("requests write to Redis instead of the log")


def led_by(cluster: Cluster, name: str) -> list[int]:
    return [group["id"] for group in cluster[name].raft()["groups"] if group["role"] == "leader"]


def test_the_others_commit_without_a_leader_whose_disk_hangs() -> None:
    """It answers what two others have on disk, hands over, and is level again when its disk is."""
    with Cluster(start=False) as cluster:
        disks = SlowDisks(cluster)
        cluster.start()
        cluster.wait_ready()
        leader = cluster.leader(0)
        disks.delay(leader, HANGS_MS)
        for number in range(30):
            fields = {"resource": f"r{number}", "owner": "o", "lease_ms": 600000}
            assert leader.post("/lock/acquire", fields).status == 200
            assert leader.post("/cache/put", {"k": f"k{number}", "v": number}).status == 200
        wait_until(lambda: not led_by(cluster, leader.name), what="it leads nothing any more")
        assert "transferring leadership to" in leader.log_text()
        disks.delay(leader, 0)
        for number in range(30):
            held = {"resource": f"r{number}", "owner": "other"}
            assert leader.post("/lock/acquire", held).status == 409
            assert leader.post("/cache/get", {"k": f"k{number}"})["value"] == number

        def is_level() -> bool:
            groups = [node.raft()["groups"] for node in cluster]
            return all(len({(one["commit"], one["applied"]) for one in same}) == 1
                       for same in zip(*groups))

        wait_until(is_level, what="all nodes have applied the same")


def test_what_only_a_hanging_disk_would_have_is_not_answered() -> None:
    """With two disks of three that hang no majority has anything."""
    with Cluster(start=False) as cluster:
        disks = SlowDisks(cluster)
        cluster.start()
        cluster.wait_ready()
        leader = cluster.leader(0)
        other = next(node for node in cluster if node is not leader)
        for node in (leader, other):
            disks.delay(node, HANGS_MS)
        answer = leader.post("/lock/acquire", {"resource": "r", "owner": "o"},
                             headers={"Rukun-Deadline-Ms": "700"})
        assert answer.status >= 500, answer
        for node in (leader, other):
            disks.delay(node, 0)
        cluster.wait_ready()
