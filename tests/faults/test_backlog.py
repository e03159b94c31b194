"""Backlogs that are larger than memory: capacity, restarts, disk use and repair."""

import concurrent.futures
import shutil
import tempfile
import time

import pytest
from harness.backlog_load import Backlog, body, disk_bytes, leader, resident_bytes, segments
from harness.rukun_cluster import wait_until
from harness.waiting import SCALE

pytestmark = pytest.mark.embedded("messages are in Redis")

LIMIT = 64 << 20  # the lowest that a node accepts
SMALL = ["--memory-bytes", str(LIMIT)]
DISK_CONSTANT = (136 << 20) + LIMIT // 2  # see docs/operations/sizing.md
LOG_CONSTANT = 256 << 20  # for the write-ahead log and the snapshots


def check_memory(nodes, limit):
    peaks = {node.name: resident_bytes(node.process.pid, "VmHWM") for node in nodes}
    print("peak resident bytes:", peaks)
    assert max(peaks.values()) <= limit, peaks


def is_voter(cluster, node):
    members = cluster.leader().map()["nodes"]
    return node.is_ready() and all(member["role"] == "voter" for member in members)


def replace(cluster, node, backlog):
    """Replaces a follower, while the backlog grows at one end and is consumed at the other."""
    first = leader(cluster)
    node.kill()
    node.wipe()
    assert first.post("/cluster/replace", {"name": node.name}).status == 200
    node.start()
    with first.connect() as rpc, concurrent.futures.ThreadPoolExecutor(1) as pool:
        joined = pool.submit(wait_until, lambda: is_voter(cluster, node), 900, "the replacement")
        while True:
            backlog.publish(rpc, 200)
            backlog.drain(rpc, 200)
            if concurrent.futures.wait([joined], 0.05).done:
                return joined.result()


@pytest.mark.parametrize("limit, count", [
    (LIMIT, 100_000),
    pytest.param(256_000_000, 1_000_000 * min(SCALE, 5), marks=pytest.mark.slow)])
@pytest.mark.full
def test_a_backlog_larger_than_memory_survives_kills_and_a_replacement(fresh, limit, count):
    needed, free = 3 * (count * 1200 + 4 * limit), shutil.disk_usage(tempfile.gettempdir()).free
    if free < needed:
        pytest.skip(f"needs {needed / 1e9:.1f} GB of free disk space in {tempfile.gettempdir()}, "
                    f"which has {free / 1e9:.1f} GB; set TMPDIR to use another directory")
    cluster, backlog = fresh(flags=["--memory-bytes", str(limit)]), Backlog("jobs")
    began = time.monotonic()

    def report(step):
        print(f"{step} after {time.monotonic() - began:.1f} s; retries: {dict(backlog.retries)}")
        check_memory(cluster.running(), limit)

    with leader(cluster).connect() as rpc:
        backlog.publish(rpc, count)
    report("published")
    assert backlog.retries["full"] == 0

    for node in cluster:
        node.kill()
    cluster.start()
    first = leader(cluster)
    assert first.post("/queue/info", {"topic": "jobs"})["ready"] == count
    report("restarted")

    new = next(node for node in cluster if node is not first)
    replace(cluster, new, backlog)
    report("replaced")

    # The new node leads, so the delivered bodies come from its copies.
    wait_until(lambda: new.post("/cluster/transfer", {"to": new.name}).status == 200
               and leader(cluster) is new, 60, "the new node leads")
    with new.connect() as rpc:
        assert backlog.drain(rpc) == count
        assert rpc.call("queue.consume", topic="jobs", max=1)["messages"] == []
        assert rpc.call("queue.info", topic="jobs")["in_flight"] == 0
    report("drained")


@pytest.mark.full
def test_consumers_that_keep_up_create_no_segment(fresh):
    """The topic carries several times the bytes at which a node starts to spill."""
    node, backlog = leader(fresh(size=1, flags=SMALL)), Backlog("jobs", size=10_000, batch=25)
    with node.connect() as rpc:
        for _ in range(40):
            backlog.publish(rpc, 100)
            assert segments(node) == []
            backlog.drain(rpc)
        assert node.metric("rukun_backlog_written_bytes_total") == 0
        backlog.publish(rpc, 4000)
    wait_until(lambda: segments(node), what="a segment for a real backlog")


@pytest.mark.slow
def test_disk_space_returns_when_one_message_in_a_thousand_remains(fresh):
    cluster, count = fresh(flags=SMALL), 600_000
    node, kept = leader(cluster), []
    with node.connect() as rpc:
        Backlog("jobs", batch=500, producers=1).publish(rpc, count)
        full = disk_bytes(node.data / "backlog")
        assert full > count * 1024 * 0.9
        # Deleted in place, so that the survivors stay in their segments until a compaction.
        cursor = {}
        for first in range(0, count, 1000):
            ids = []
            while len(ids) < 1000:
                page = rpc.call("queue.peek", topic="jobs", limit=1000 - len(ids), **cursor)
                ids += [message["id"] for message in page["messages"]]
                cursor = {"after": page.get("after")}
            assert rpc.call("queue.delete", ids=ids[:-1])["deleted"]
            kept.append(body(first + 999))
        live = rpc.call("queue.info", topic="jobs")["bytes"]
        allowed = 2 * live + DISK_CONSTANT
        assert allowed < full / 3
        wait_until(lambda: all(disk_bytes(each.data / "backlog") <= allowed for each in cluster),
                   120, f"at most {allowed} bytes of segments on each node")
        print("bytes in the data directories:", [disk_bytes(each.data) for each in cluster])
        assert all(disk_bytes(each.data) <= allowed + LOG_CONSTANT for each in cluster)
    for each in cluster:
        each.kill()
    cluster.start()
    with leader(cluster).connect() as rpc:
        messages = rpc.call("queue.consume", topic="jobs", max=1000)["messages"]
    assert [message["message"] for message in messages] == kept


def flip_bit(path):
    """Corrupts a message in the middle of the file. Returns the original contents."""
    original = path.read_bytes()
    with open(path, "r+b") as file:
        file.seek(len(original) // 2)
        file.write(bytes([original[len(original) // 2] ^ 0x10]))
    return original


def common_segments(cluster):
    """The paths, relative to a data directory, of the segments that all nodes have."""
    return sorted(set.intersection(*({path.relative_to(node.data) for path in segments(node)}
                                     for node in cluster)))


@pytest.mark.full
def test_a_consumer_never_receives_a_corrupt_message(fresh):
    """Each node has a different corrupt segment, and no scrub finds it before the consumer."""
    cluster = fresh(flags=[*SMALL, "--snapshot-verify-seconds", "0"])
    backlog = Backlog("jobs", size=10_000, batch=25)
    with leader(cluster).connect() as rpc:
        backlog.publish(rpc, 4000)
        wait_until(lambda: len(common_segments(cluster)) >= 6, what="six segments")
        for node, path in zip(cluster, common_segments(cluster)[2:]):
            flip_bit(node.data / path)
        backlog.drain(rpc)
    wait_until(lambda: all(node.metric("rukun_backlog_corruptions_total") >= 1 for node in cluster),
               what="all nodes report the corruption")
    assert all(node.is_running for node in cluster)


@pytest.mark.slow
def test_the_scrub_repairs_idle_segments(fresh):
    cluster = fresh(flags=[*SMALL, "--snapshot-verify-seconds", "2"])
    backlog = Backlog("jobs", size=10_000, batch=25)
    first = leader(cluster)
    follower = next(node for node in cluster if node is not first)
    with first.connect() as rpc:
        backlog.publish(rpc, 4000)
        wait_until(lambda: len(common_segments(cluster)) >= 6, what="six segments")
        # The leader and a follower lose the same segment, so only the third node has it.
        paths = [node.data / common_segments(cluster)[3] for node in (first, follower)]
        originals = {path: flip_bit(path) for path in paths}

        def is_repaired(path):
            try:
                return path.read_bytes() == originals[path]
            except FileNotFoundError:
                return False

        wait_until(lambda: all(map(is_repaired, paths)), 60, "the repair of both copies")
        backlog.drain(rpc)


@pytest.mark.slow
def test_dead_segments_that_are_small_beside_the_state_are_deleted_too(fresh):
    node = leader(fresh(size=1, flags=[*SMALL, "--groups", "1"]))
    with node.connect() as rpc:
        for number in range(24):
            rpc.call("cache.put", key=str(number), value=bytes(1_000_000))
        while len(segments(node)) < 2:
            rpc.call("queue.publish", topic="jobs", data=bytes(100_000))
        assert node.get("/snapshot").status == 200
        rpc.call("queue.purge", topic="jobs")
    wait_until(lambda: not segments(node), 60, "the segments are deleted")
