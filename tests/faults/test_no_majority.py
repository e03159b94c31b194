"""Where too few nodes have valid data, the messages advise steps that work in that state."""

import subprocess

import pytest
from harness import damage
from harness.rukun_cluster import RUKUND, wait_until

pytestmark = pytest.mark.embedded("a restored cluster needs another Redis prefix")
ADVICE = "troubleshooting.md#no-majority"


def wipe(node):
    node.wipe()
    node.start()


def corrupt(node):
    damage.flip(node.data / "wal" / "id", 17)
    node.start()
    node.wait_exit(1)


@pytest.mark.parametrize("size, harm", [(3, wipe), (2, wipe), (3, corrupt)])
def test_the_survivor_becomes_a_new_cluster(fresh, tmp_path, size, harm):
    cluster = fresh(size=size, flags=["--groups", "1"]).wait_ready()
    survivor, *lost = cluster
    assert survivor.post("/queue/publish", {"topic": "orders", "data": 1}).status == 200
    wait_until(lambda: survivor.post("/queue/stats", {"topic": "orders"})["ready"] == 1)
    for node in lost:
        node.kill()
    for node in lost:
        harm(node)
    for node in lost:
        wait_until(lambda: ADVICE in node.log_text(), what="the advice")
    wait_until(lambda: ADVICE in str(survivor.get("/diagnosis").data), what="a finding")

    for node in cluster:
        node.kill()
    backup = tmp_path / "rukun.backup"
    directories = [node.data for node in cluster if node is survivor or harm is corrupt]
    subprocess.run([RUKUND, "recover", *directories, "--to", backup], check=True)
    for node in cluster:
        node.wipe()
        subprocess.run([RUKUND, "restore", backup, "--data", node.data], check=True)
    cluster.start()
    cluster.wait_ready()
    assert lost[0].post("/queue/stats", {"topic": "orders"})["ready"] == 1
