"""An impaired node does no more harm than a dead one. tests/model/sim has the larger version."""

import contextlib
import itertools
import os
import signal
import subprocess
import threading
import time

import pytest
from harness import mounts, paths
from harness.resident import LIMIT_FLAGS, MIB
from harness.rukun_cluster import Cluster, wait_until
from harness.slow_disk import HANGS_MS, SlowDisks

FLAGS = [*LIMIT_FLAGS, "--groups", "1"]
NAMES = itertools.count()
needs_log = pytest.mark.embedded("requests write to Redis instead of the log")


def view(asked, node):
    return next(line for line in asked.get("/cluster")["nodes"] if line["name"] == node.name)


def serves(node):
    key = f"shop/k{next(NAMES)}"
    requests = [("/queue/publish", {"topic": "shop/orders", "data": 1}),
                ("/cache/put", {"key": key, "value": "x" * 50_000}),
                ("/cache/get", {"key": key}),
                ("/lock/acquire", {"resource": key, "owner": "me"})]
    return all(node.post(path, fields).status == 200 for path, fields in requests)


def prepare(cluster):
    """Returns the leader, which is to be impaired, and the other nodes."""
    leader = cluster.wait_ready().leader(1)
    assert leader.post("/quota/set", {"prefix": "shop/", "bytes_max": 8 * MIB}).status == 200
    return leader, [node for node in cluster if node is not leader]


def check_contained(node, others, health):
    def is_set_aside():
        serves(others[0])
        line = view(others[0], node)
        leaders = {group["leader"] for group in others[0].get("/cluster")["groups"]}
        return line.get("impaired") and line["health"] == health and node.name not in leaders

    wait_until(is_set_aside, 60, "it is set aside")
    assert not node.is_ready()
    for _ in range(20):
        assert all(map(serves, others))
    wait_until(lambda: all(other.is_ready() for other in others))
    assert not view(others[0], others[1])["can_stop"]


def cached_bytes(node):
    return node.post("/cache/stats", {})["bytes"]


@needs_log
@pytest.mark.parametrize("delay_ms, health", [
    pytest.param(HANGS_MS, "disk_hung", marks=pytest.mark.full),
    pytest.param(400, "disk_slow", marks=pytest.mark.slow)])
def test_a_slow_disk(delay_ms, health):
    with Cluster(flags=FLAGS, start=False) as cluster:
        disks = SlowDisks(cluster)
        cluster.start()
        node, others = prepare(cluster)
        with node.connect() as rpc:
            for number in range(900):
                rpc.call("cache.put", key=f"page{number}", value=bytes(100_000))
        before = cached_bytes(node)
        disks.delay(node, delay_ms)
        check_contained(node, others, health)
        assert cached_bytes(others[0]) > before / 2
        # Clients that have no other address are served through the leader.
        wait_until(lambda: serves(node), 60)
        if health == "disk_hung":
            others[1].kill()
            wait_until(lambda: view(node, others[1])["health"] == "down")
            wait_until(lambda: not any(one.get("/cluster")["quorum"] for one in (node, others[0])))
            others[1].start()
        disks.delay(node, 0)
        cluster.wait_ready(timeout=60)


@needs_log
@pytest.mark.slow
def test_slow_disks_on_all_nodes_set_nobody_aside():
    with Cluster(flags=FLAGS, start=False) as cluster:
        disks = SlowDisks(cluster)
        cluster.start()
        leader, _ = prepare(cluster)
        for node in cluster:
            disks.delay(node, 300)
        for _ in range(8):
            assert serves(leader)
        assert not any("set aside" in node.log_text() for node in cluster)


@contextlib.contextmanager
def throttled(node, seconds):
    def stall():
        while not done.wait(seconds / 20):
            os.kill(node.process.pid, signal.SIGSTOP)
            time.sleep(seconds)
            os.kill(node.process.pid, signal.SIGCONT)

    done, thread = threading.Event(), threading.Thread(target=stall)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [0.1, 0.4])
def test_a_throttled_node(seconds):
    with Cluster(flags=FLAGS) as cluster:
        node, others = prepare(cluster)
        with throttled(node, seconds):
            check_contained(node, others, "throttled")
        cluster.wait_ready(timeout=60)


@needs_log
@pytest.mark.full
def test_a_low_disk():
    mounts.need_mounts()
    with mounts.DiskCluster(megabytes=600, flags=FLAGS) as cluster:
        node, others = prepare(cluster)
        with node.connect() as rpc:
            for _ in range(30):
                rpc.call("queue.publish", topic="later", messages=[{"data": bytes(MIB // 4)}] * 4)
        cluster.disk(node).fill(keep=60 * MIB)
        check_contained(node, others, "disk_low")
        doctor = subprocess.run(
            [paths.BUILD / "clients/cli/rukun", "--endpoints", others[0].rpc, "doctor"],
            capture_output=True, text=True, timeout=60)
        assert "redundancy is reduced" in " ".join(doctor.stdout.split())

        # The others cannot do without it any more.
        others[1].stop()
        wait_until(node.is_ready, 30, "it is needed")
        cluster.disk(node).make_space()
        wait_until(lambda: serves(node) and view(node, node)["health"] == "ok", 60)
