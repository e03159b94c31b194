"""An archive of a running node can have an older or a newer snapshot than its log names."""

import shutil
import subprocess

import pytest
from harness.rukun_cluster import RUKUND, wait_until

pytestmark = pytest.mark.embedded("Redis holds the cache entries itself")

FLAGS = ["--groups", "1", "--snapshot-threshold-bytes", "65536"]


def snapshots(node):
    return {path.name for path in (node.data / "snap").glob("00001-*.snap")}


def put(node, key, size=1):
    assert node.post("/cache/put", {"key": key, "value": "x" * size}).status == 200


def replace_snapshot(node):
    earlier = snapshots(node)

    def is_replaced():
        put(node, "padding", 20_000)
        return (now := snapshots(node)) and not now & earlier

    wait_until(is_replaced, what="a new snapshot")


def archive(cluster, part, target):
    (node,) = cluster
    node.stop()
    shutil.copytree(node.data / part, target / part)
    node.start()
    cluster.wait_ready()


def recovered(fresh, directory, *options):
    backup = directory.parent / "recovered.backup"
    done = subprocess.run([RUKUND, "recover", directory, "--to", backup, *options],
                          capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    (node,) = cluster = fresh(size=1, flags=FLAGS, start=False)
    subprocess.run([RUKUND, "restore", backup, "--data", node.data], check=True)
    cluster.start()
    cluster.wait_ready()
    return done.stdout, {key for key in ("first", "second")
                         if node.post("/cache/get", {"key": key}).data.get("value") == "x"}


@pytest.mark.parametrize("has_snapshot", [True, False], ids=["later_snapshot", "first_snapshot"])
@pytest.mark.parametrize("order", [("snap", "wal"), ("wal", "snap")], ids="_then_".join)
def test_recover_continues_the_snapshot_in_the_archive(fresh, tmp_path, order, has_snapshot):
    (node,) = cluster = fresh(size=1, flags=FLAGS).wait_ready()
    put(node, "first")
    if has_snapshot:
        replace_snapshot(node)
    archive(cluster, order[0], tmp_path / "archive")
    put(node, "second")
    replace_snapshot(node)
    archive(cluster, order[1], tmp_path / "archive")
    report, keys = recovered(fresh, tmp_path / "archive")
    assert "group 1: complete" in report
    assert keys == ({"first", "second"} if has_snapshot or order[0] == "snap" else {"first"})


@pytest.mark.full
def test_recover_keeps_the_older_snapshot_if_the_log_has_moved_on(fresh, tmp_path):
    (node,) = cluster = fresh(size=1, flags=FLAGS).wait_ready()
    put(node, "first")
    replace_snapshot(node)
    archive(cluster, "snap", tmp_path / "archive")
    put(node, "second")
    for _ in range(120):  # several log segments
        put(node, "padding", 500_000)
    archive(cluster, "wal", tmp_path / "archive")
    shutil.copytree(node.data / "snap", tmp_path / "archive/snap", dirs_exist_ok=True,
                    ignore=shutil.ignore_patterns("00001-*"))
    report, keys = recovered(fresh, tmp_path / "archive", "--drop-corrupt")
    assert "group 1: INCOMPLETE" in report and keys == {"first"}
