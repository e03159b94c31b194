"""The fields of GET /cluster by which clients recognize an outage and a restore."""

import json
import subprocess
import time

import pytest
from harness.rukun_cluster import RUKUND, wait_until


def test_quorum_follows_the_majority(fresh):
    cluster = fresh().wait_ready()
    survivor, *others = cluster.nodes
    wait_until(lambda: all(node.map()["quorum"] is True for node in cluster), what="a quorum")
    for node in others:
        node.kill()
    wait_until(lambda: survivor.map()["quorum"] is False, what="the loss of the quorum")
    others[0].start()
    wait_until(lambda: survivor.map()["quorum"] is True, what="the return of the quorum")


@pytest.mark.embedded("Redis is backed up by its own tools")
def test_a_restored_cluster_names_its_origin_and_time(fresh, tmp_path):
    old = fresh(size=1).wait_ready()
    before, backup = old["n1"].map(), tmp_path / "backup"
    assert "restored_at" not in before
    backup.write_bytes(old["n1"].get("/snapshot").body)

    began, new = int(time.time()), fresh(start=False)
    for node in new:
        subprocess.run([RUKUND, "restore", backup, "--data", node.data], check=True,
                       capture_output=True)
    new.start()
    new.wait_ready()
    new["n2"].restart()
    documents = [node.map() for node in new.wait_ready()]
    ((cluster_id, restored_at),) = {(each["cluster"], each["restored_at"]) for each in documents}
    assert cluster_id[:16] == before["cluster"][:16] and cluster_id != before["cluster"]
    assert began <= restored_at <= time.time() + 1


def test_a_request_can_name_its_cluster(fresh):
    node = fresh().wait_ready()["n1"]
    cluster_id = node.map()["cluster"]
    for number, (expected, status) in enumerate(
            [(cluster_id, 200), ("nodes=3", 200), ("nodes=4", 503), ("0" * 32, 503)]):
        lock = {"resource": f"r{number}", "owner": "a"}
        response = node.post("/lock/acquire", lock | {"ttl_ms": 60000},
                             headers={"Rukun-Cluster": expected})
        assert response.status == status
        assert response.headers["Rukun-Cluster"] == f"{cluster_id};nodes=3;restored_at=0"
        assert json.loads(node.post("/lock/check", lock).body)["held"] == (status == 200)
