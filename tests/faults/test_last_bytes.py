"""Consumers drain a backlog from a disk that another program has filled."""

import contextlib
import itertools
import time

import pytest
from harness import mounts
from harness.faults import command
from harness.resident import LIMIT, LIMIT_FLAGS, MIB, peak
from harness.rukun_cluster import wait_until

pytestmark = pytest.mark.embedded("the backlog is in Redis")

SIZE = 16 << 10


def take_inodes(disk):
    command("mount", "-o", "remount,nr_inodes=2000", disk.path)
    with contextlib.suppress(OSError):
        for number in itertools.count():
            (disk.path / f"other{number}").touch()


def rejection(node):
    response = node.post("/queue/publish", {"topic": "other", "data": 1})
    return response["detail"] if response.status == 507 else ""


def take_bytes(disk):
    """The other program also takes the reserve, and what the node frees at first."""
    for _ in range(12):
        disk.fill(keep=MIB)
        time.sleep(0.2)


@pytest.mark.parametrize("take, lacking", [
    pytest.param(take_bytes, "disk space", marks=pytest.mark.slow),
    pytest.param(take_inodes, "inodes", marks=pytest.mark.full)])
def test_a_backlog_drains_without_moving_into_memory(take, lacking):
    """Priorities make the segments sparse, which causes compactions."""
    mounts.need_mounts()
    count = 300 if take is take_bytes else 60
    with mounts.DiskCluster(size=1, megabytes=700, flags=LIMIT_FLAGS) as cluster:
        node = cluster.wait_ready()["n1"]
        batch = [{"data": bytes(SIZE), "priority": k % 5} for k in range(MIB // SIZE)]
        with node.connect() as rpc:
            for _ in range(count):
                rpc.call("queue.publish", topic="jobs", messages=batch)
            take(cluster.disk(node))
            wait_until(lambda: f"is low on {lacking}" in rejection(node))
            left = count * len(batch)
            while left:
                messages = rpc.call("queue.consume", topic="jobs", max=32)["messages"]
                rpc.call("queue.ack", ids=[message["id"] for message in messages])
                left -= len(messages)
        assert peak(node) < 0.7 * LIMIT
        wait_until(lambda: not rejection(node), 60, "publishes are accepted")
