"""A node restarts on a disk without a free byte, after its reserve is used up."""

import contextlib
import re

import pytest
from harness import mounts
from harness.backlog_load import Backlog, leader, segments
from harness.resident import MIB
from harness.rukun_cluster import wait_until

pytestmark = pytest.mark.embedded("messages are in Redis")


@pytest.fixture
def cluster():
    mounts.need_mounts()
    flags = ["--memory-bytes", "64MiB", "--groups", "1"]
    with mounts.DiskCluster(1, flags=flags) as nodes:
        yield nodes


def take_all_space(cluster, node):
    (node.data / "reserve").unlink(missing_ok=True)
    cluster.disk(node).fill()


def use_up_log(cluster, node, timeout):
    """Sends requests that add no data until the node exits or one of them times out."""
    node.pause()  # or a snapshot could use the space of the deleted reserve
    take_all_space(cluster, node)
    node.resume()
    with contextlib.suppress(OSError, EOFError), node.connect() as rpc:
        rpc.sock.settimeout(timeout)
        while True:
            cluster.disk(node).fill()
            keys = [f"{n:0500}" for n in range(100)]
            for number in [rpc.send("cache.delete", key=key) for key in keys]:
                rpc.wait(number)


def exhaust_log(cluster, node):
    node.process.allow_exit(70)
    use_up_log(cluster, node, timeout=60)
    node.wait_exit(70)
    cluster.disk(node).fill()


@contextlib.contextmanager
def failing_snapshots(node):
    """A file takes the place of the snapshot directory, which must still be empty."""
    directory = node.data / "snap"
    directory.rmdir()
    directory.touch()
    yield
    directory.unlink()
    directory.mkdir()


def check_space_returns(cluster, node):
    wait_until(lambda: not segments(node), 60, "the segments are deleted")
    # A deleted file loses its name before its space is free.
    wait_until(lambda: cluster.disk(node).free() > MIB, 10, "their space is free")
    assert node.is_running


@pytest.mark.full
def test_a_purge_frees_space_with_the_help_of_the_preallocated_log(cluster):
    node = leader(cluster)
    with node.connect() as rpc:
        Backlog("jobs", size=16_000, batch=25).publish(rpc, 600)
    wait_until(lambda: segments(node), 30, "messages move to disk")
    assert node.get("/snapshot").status == 200
    node.stop()
    take_all_space(cluster, node)
    node.start()
    assert leader(cluster).post("/queue/purge", {"topic": "jobs"}).status == 200
    check_space_returns(cluster, node)


@pytest.mark.full
def test_consumers_free_space_after_the_log_was_exhausted(cluster):
    node, backlog = leader(cluster), Backlog("jobs", size=16_000, batch=25)
    # The node makes space by deleting segments, which it can only while no snapshot needs them.
    with failing_snapshots(node):
        with node.connect() as rpc:
            backlog.publish(rpc, 750)
        wait_until(lambda: len(segments(node)) > 1, 30, "messages move to disk")
        wait_until(lambda: "snapshot failed" in node.log_text(), 30, "a snapshot is due")
        exhaust_log(cluster, node)
    node.start()
    with leader(cluster).connect() as rpc:
        assert backlog.drain(rpc) == 750
    check_space_returns(cluster, node)


def test_the_log_waits_for_space_that_returns(cluster):
    """The filler stands for a snapshot that takes all space, fails and is deleted."""
    node = leader(cluster)
    assert node.post("/cache/put", {"key": "kept", "value": 1}).status == 200
    use_up_log(cluster, node, timeout=0.5)
    cluster.disk(node).make_space()
    assert node.is_running, node.log_text()
    assert node.post("/cache/delete", {"key": "other"}).status == 200
    assert node.post("/cache/get", {"key": "kept"})["value"] == 1


@pytest.mark.full
def test_a_node_says_how_much_space_it_needs(cluster):
    node = leader(cluster)
    assert node.post("/cache/put", {"key": "kept", "value": 1}).status == 200
    exhaust_log(cluster, node)
    advice = re.search(r"free at least (\d+) MiB", node.log_text())
    assert advice and int(advice[1]) < 16, node.log_text()
    cluster.disk(node).make_space()
    cluster.disk(node).fill(keep=int(advice[1]) * MIB)
    node.start()
    assert leader(cluster).post("/cache/get", {"key": "kept"})["value"] == 1
