"""Data that an earlier release wrote and could not open again: tests/compat/released/defects."""

import lzma
import pathlib
import tarfile

import pytest
from harness.rukun_cluster import ROOT
from api.backup.test_backup import ok, prepare, rukun

STORED = ROOT / "tests/compat/released" / "defects"
pytestmark = pytest.mark.embedded("the data are those of the embedded engine")


def open_node(fresh, name):
    cluster = fresh(size=1, flags=["--groups", "1"], start=False)
    with tarfile.open(STORED / f"{name}.tar.xz") as archive:
        archive.extractall(cluster.folder)
    cluster.start()
    node = cluster.wait_ready()["n1"]
    assert ok(node, "/cache/get", key="before")["value"] == "kept"
    return node


def check_redriven(node):
    messages = ok(node, "/queue/consume", topic="mail", max=10)["messages"]
    assert [message["message"] for message in messages] == ["first", "parked"]
    assert ok(node, "/queue/ack", ids=[message["id"] for message in messages])["ack"]


def test_a_log_with_the_fatal_lock_request(fresh):
    node = open_node(fresh, "lowered_semaphore")
    holders = ok(node, "/lock/info", resource="second")["holders"]
    assert [holder["owner"] for holder in holders] == ["c", "d"]


def test_a_log_with_the_fatal_ack(fresh):
    node = open_node(fresh, "large_ack")
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    assert int(status.split("VmHWM:")[1].split()[0]) < 300_000  # KiB; it took a gigabyte
    stats = ok(node, "/queue/stats", topic="jobs")
    assert (stats["acked"], stats["in_flight"], stats["ready"]) == (1000, 0, 0)


def test_a_snapshot_with_a_redriven_unique_key(fresh):
    check_redriven(open_node(fresh, "redriven_unique"))


def test_a_backup_with_a_redriven_unique_key(fresh, tmp_path):
    backup = tmp_path / "backup"
    backup.write_bytes(lzma.decompress((STORED / "backup.xz").read_bytes()))
    rukun("snapshot", "verify", backup)
    cluster = fresh(size=1, flags=["--groups", "1"], start=False)
    prepare(cluster, backup)
    cluster.start()
    check_redriven(cluster.wait_ready()["n1"])
