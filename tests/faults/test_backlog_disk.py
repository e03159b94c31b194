"""A backlog on a small file system: publishes are rejected, draining works and frees the space."""

import time

from harness import mounts
import pytest
from harness.backlog_load import Backlog, body, leader, segments
from harness.rukun_cluster import RpcError, wait_until

pytestmark = [pytest.mark.embedded("messages are in Redis"), pytest.mark.slow]

SIZE = 16_000


def open_cluster(size, disk_mib, memory_mib):
    mounts.need_mounts()
    return mounts.DiskCluster(size, megabytes=disk_mib,
                              flags=["--memory-bytes", str(memory_mib << 20)])


def try_publish(rpc, backlog):
    """Publishes one batch. Returns the error, or None."""
    first = backlog.published[0]
    messages = [{"data": body(first + i, SIZE)} for i in range(backlog.batch)]
    try:
        rpc.call("queue.publish", topic=backlog.topic, messages=messages)
    except RpcError as error:
        assert error.code == "full", error
        return error
    backlog.published[0] += backlog.batch
    return None


def fill(rpc, backlog):
    """Publishes until the disk is the reason for a rejection."""
    while "disk space" not in str(try_publish(rpc, backlog)):
        assert len(backlog) * SIZE < 1 << 30, "the disk never filled up"


def check_recovery(cluster, rpc, backlog):
    backlog.drain(rpc)
    wait_until(lambda: not any(map(segments, cluster)), 30, "the segments are deleted")
    wait_until(lambda: try_publish(rpc, backlog) is None, 30, "publishing resumes")
    assert backlog.drain(rpc) == backlog.batch


@pytest.mark.parametrize("size, disk_mib, memory_mib", [(1, 160, 64), (3, 400, 256)])
def test_a_backlog_stops_before_the_disk_is_full(size, disk_mib, memory_mib):
    backlog = Backlog("jobs", size=SIZE, batch=25, producers=1)
    with open_cluster(size, disk_mib, memory_mib) as cluster:
        with leader(cluster).connect() as rpc:
            # The level can end again while the node writes what it had in memory.
            wait_until(lambda: fill(rpc, backlog)
                       or any(node.metric("rukun_disk_full") == 1 for node in cluster), 60)
            rpc.call("lock.acquire", resource="r", owner="o", lease_ms=1000)
        print(f"{len(backlog) * SIZE >> 20} MiB of messages;",
              [cluster.disk(node).free() >> 20 for node in cluster], "MiB free")
        assert len(backlog) * SIZE > (disk_mib << 20) // 4
        assert any("disk is almost full" in node.log_text() for node in cluster)
        for node in cluster:
            assert node.metric("rukun_backlog_write_failures_total") == 0
            node.kill()
        cluster.start()
        with leader(cluster).connect() as rpc:
            backlog.drain(rpc, len(backlog) // 2)
            wait_until(lambda: try_publish(rpc, backlog) is None, 30, "publishing resumes")
            fill(rpc, backlog)
            check_recovery(cluster, rpc, backlog)
        for node in cluster:
            assert node.metric("rukun_snapshot_failures_total") == 0


def test_a_backlog_drains_when_another_program_fills_the_disk():
    backlog = Backlog("jobs", size=SIZE, batch=25, producers=1)
    with open_cluster(1, 256, 64) as cluster:
        node = leader(cluster)
        with node.connect() as rpc:
            backlog.publish(rpc, 6000)
            cluster.disk(node).fill()
            fill(rpc, backlog)
            check_recovery(cluster, rpc, backlog)


@pytest.mark.parametrize("free_mib", [10, 30])
def test_consumers_do_not_wait_for_a_log_that_cannot_shrink(free_mib):
    """The log has begun a file of 64 MiB. With 10 MiB free, segment writes can fail too. If
    every consume waited for the log, this would take 1,000 s."""
    backlogs = [Backlog(f"t{i}", size=400_000, batch=1, producers=1) for i in range(9)]
    with open_cluster(1, 512, 12288) as cluster:
        node = leader(cluster)
        with node.connect() as rpc:
            for number in range(200):
                backlogs[number % 9].publish(rpc, 1)
            log_bytes = node.metric("rukun_log_space_bytes")
            cluster.disk(node).fill(keep=free_mib << 20)
            # Timing decides how many messages fit on the disk, and whether the log shrinks.
            wait_until(lambda: log_bytes > 2 * node.metric("rukun_log_space_limit_bytes"), 30,
                       "messages leave memory, which lowers the log's limit")

            def take_one():
                return not any(backlog.drain(rpc, 1) for backlog in backlogs)
            wait_until(take_one, 150, "the topics are drained", pause=0)
            check_recovery(cluster, rpc, Backlog("jobs", size=SIZE, batch=25, producers=1))


def test_a_large_fan_out_leaves_the_disk_to_others():
    """The copies of one publish take a fortieth of the disk."""
    with open_cluster(1, 320, 64) as cluster, leader(cluster).connect() as rpc:
        for number in range(40):
            rpc.call("queue.subscribe", topic="fan", to=f"leaf{number}")
        with pytest.raises(RpcError, match="a copy for each subscriber"):
            for _ in range(40):
                rpc.call("queue.publish", topic="fan", data=b"x" * 200_000)
                wait_until(lambda: not rpc.call("queue.outbox", topic="fan")["outboxes"])
                assert leader(cluster).post("/cache/put", {"key": "k", "value": 1}).status == 200


def test_a_team_that_stores_little_is_served_while_the_disk_is_low():
    backlog = Backlog("a/jobs", size=SIZE, batch=25, producers=1)
    with open_cluster(1, 256, 64) as cluster, leader(cluster).connect() as rpc:
        node = leader(cluster)
        for team in "ab":
            rpc.call("quota.set", prefix=f"{team}/", bytes_max=100 << 20)
        backlog.publish(rpc, 3000)
        wait_until(lambda: segments(node))

        def keep_low():
            """Halfway between low and tight. The node frees space as it compacts its log."""
            disk, size = cluster.disk(node), int(node.metric("rukun_disk_bound_bytes")) + (36 << 20)
            with open(disk.path / "other", "ab") as other:
                other.write(bytes(max(0, disk.free() - size)))

        keep_low()
        fill(rpc, backlog)
        assert node.post("/cache/put", {"key": "k", "value": 1}).status == 507
        for number in range(200):
            rpc.call("cache.put", cache="b/pages", key=str(number % 10), value=bytes(1000))
            rpc.call("queue.publish", topic="b/jobs", data=bytes(1000))

        # The team's share is 4 MiB / 3, however many topics it uses.
        with pytest.raises(RpcError, match="disk space"):
            for number in range(150):
                keep_low()
                rpc.call("queue.publish", topic=f"b/more{number}", data=bytes(10_000))
        assert number > 50
        for topic in rpc.call("queue.list", prefix="b/", limit=1000)["topics"]:
            rpc.call("queue.drop", topic=topic["topic"])
        check_recovery(cluster, rpc, backlog)


def test_a_busy_node_keeps_up_with_its_free_space():
    """A fast consumer that creates dead letters can fill the last margin in under a second."""
    with open_cluster(1, 400, 128) as cluster, leader(cluster).connect() as rpc:
        node = cluster["n1"]
        disk = cluster.disk(node)
        for step in range(1, 6):
            (disk.path / f"other{step}").write_bytes(bytes(40 << 20))
            time.sleep(0.02)  # longer than the least interval between two measurements
            for _ in range(2):  # the second write follows the measurement after the first
                rpc.call("cache.put", key="k", value=step)
            assert node.metric("rukun_disk_free_bytes") < disk.free() + (30 << 20)
