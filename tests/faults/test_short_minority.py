"""A learner, or a member that is catching up, falls behind alone when it is short of memory or
disk space. It catches up once the data fits again."""

import itertools
import time

import pytest
from harness import mounts
from harness.backlog_load import segments
from harness.resident import LIMIT, LIMIT_FLAGS, MIB, peak, pipeline
from harness.rukun_cluster import Cluster, RpcError, wait_until

pytestmark = pytest.mark.embedded("the data is in Redis")

PAUSED = "stops replicating and falls behind"
NAMES = itertools.count()


def store(rpc, mebibytes, size=20_000):
    """Adds cache entries that are never evicted."""
    rpc.call("cache.configure", cache="c", policy="none", bytes_max=1 << 30)
    pipeline(rpc, (("cache.put", {"cache": "c", "key": f"k{next(NAMES)}", "value": b"x" * size})
                   for _ in range(mebibytes * MIB // size)), window=50)


def publish(rpc, topic, mebibytes):
    for _ in range(mebibytes):
        rpc.call("queue.publish", topic=topic, messages=[{"data": b"x" * (MIB // 4)}] * 4)


def check_accepts_writes(rpc):
    rpc.call("queue.publish", topic="other", data=1)
    rpc.call("lock.acquire", resource=f"r{next(NAMES)}", owner="me")


def follower_of(cluster):
    leader = cluster.leader(1)
    return leader, next(node for node in cluster if node is not leader)


@pytest.mark.full
def test_a_learner_with_too_little_memory_falls_behind_alone():
    with Cluster(size=1, flags=["--groups", "2"]) as cluster:
        leader = cluster.wait_ready()["n1"]
        learner = cluster.grow("n2")
        learner.extra = LIMIT_FLAGS
        learner.start()
        assert leader.post("/cluster/add", {"name": "n2", "peer": learner.peer}).status == 200
        cluster.wait_ready()
        with leader.connect() as rpc:
            store(rpc, 150)
            wait_until(lambda: PAUSED in learner.log_text(), 30, "the learner pauses")
            check_accepts_writes(rpc)
            assert not learner.is_ready()
            rpc.call("cache.drop", cache="c")
            rpc.call("cache.put", key="last", value=1)
        cluster.wait_ready(timeout=90)
        assert learner.post("/cache/get", {"key": "last"})["value"] == 1
        assert peak(learner) < LIMIT


def stays_short(node):
    """Whether its memory level stays raised for many reads, which wait until it has caught up."""
    for _ in range(300):
        node.post("/cache/stats", {})
        if node.metric("rukun_memory_level") == 0:
            return False
    return True


@pytest.mark.full
def test_a_learner_that_is_short_of_memory_is_not_promoted():
    with Cluster(size=1, flags=["--groups", "2"]) as cluster:
        leader = cluster.wait_ready()["n1"]
        learner = cluster.grow("n2")
        learner.extra = LIMIT_FLAGS
        learner.start()
        assert leader.post("/cluster/add", {"name": "n2", "peer": learner.peer}).status == 200
        cluster.wait_ready()
        with leader.connect() as rpc:
            # Buffers can raise the level for a moment, so the data itself has to fill the memory.
            while not stays_short(learner):
                store(rpc, 1)
            store(rpc, 2)
            assert leader.post("/cluster/promote", {"name": "n2"}).status == 200
            for _ in range(200):
                check_accepts_writes(rpc)
                learner.post("/cache/stats", {})
            assert all(group["voters"] == 1 for group in leader.raft()["groups"])
            rpc.call("cache.drop", cache="c")
        wait_until(lambda: all(group["voters"] == 2 for group in leader.raft()["groups"]), 60,
                   "the learner is promoted")


@pytest.mark.full
def test_a_follower_frees_its_old_state_before_it_loads_a_snapshot():
    flags = [*LIMIT_FLAGS, "--groups", "1", "--snapshot-threshold-bytes", "16MiB"]
    with Cluster(flags=flags) as cluster:
        leader, follower = follower_of(cluster.wait_ready())
        with leader.connect() as rpc:
            store(rpc, 60)
            follower.post("/cache/stats", {})
            follower.stop()
            missed = leader.raft()["groups"][1]["last_index"] + 1
            # Either of the others may lead when the follower returns.
            while any(node.raft()["groups"][1]["first_index"] <= missed
                      for node in cluster.running()):
                rpc.call("cache.put", key="k", value=b"x" * 500_000)
            entries = rpc.call("cache.stats", cache="c")["entries"]
        follower.start()
        cluster.wait_ready()
        assert "installed snapshot" in follower.log_text()
        assert follower.post("/cache/stats", {"cache": "c"})["entries"] == entries
        assert peak(follower) < LIMIT


@pytest.mark.full
def test_a_follower_with_a_full_disk_falls_behind_alone():
    mounts.need_mounts()
    with mounts.DiskCluster(flags=["--groups", "1"]) as cluster:
        leader, follower = follower_of(cluster.wait_ready())
        with leader.connect() as rpc:
            follower.stop()
            store(rpc, 12)
            cluster.disk(follower).fill(keep=MIB)
            follower.start()
            wait_until(lambda: PAUSED in follower.log_text(), 30, "the follower pauses")
            for _ in range(50):
                check_accepts_writes(rpc)
            assert follower.is_running and not follower.is_ready()
            cluster.disk(follower).make_space()
            cluster.wait_ready()

            # Now that it is up to date, its shortage limits writes again.
            def is_rejected():
                try:
                    rpc.call("queue.publish", topic="other", data=1)
                except RpcError as error:
                    return error.code == "full"
                return False

            cluster.disk(follower).fill(keep=MIB)
            wait_until(is_rejected, 30, "publishes are rejected")


@pytest.mark.full
def test_a_leader_whose_disk_stays_full_falls_behind_alone():
    mounts.need_mounts()
    with mounts.DiskCluster(megabytes=192, flags=["--groups", "1"]) as cluster:
        leader, follower = follower_of(cluster.wait_ready())
        cluster.disk(leader).fill()
        wait_until(lambda: PAUSED in leader.log_text(), 30, "the leader pauses")
        wait_until(lambda: follower.post("/cache/put", {"key": "k", "value": 1}).status == 200)
        with follower.connect() as rpc:
            store(rpc, 24)
            # The pause must hold across several status messages, which come once a second.
            for _ in range(500):
                check_accepts_writes(rpc)
                time.sleep(0.01)
        assert "replicating again" not in leader.log_text(), "".join(
            node.log_text() for node in cluster)
        cluster.disk(leader).make_space()
        cluster.wait_ready(timeout=60)
        assert leader.post("/cache/get", {"key": "k"})["value"] == 1


@pytest.mark.full
def test_a_follower_deletes_obsolete_segments_to_make_space_for_new_ones():
    """Either backlog takes less than half of a disk."""
    mounts.need_mounts()
    with mounts.DiskCluster(megabytes=320, flags=[*LIMIT_FLAGS, "--groups", "1"]) as cluster:
        leader, follower = follower_of(cluster.wait_ready())
        with leader.connect() as rpc:
            publish(rpc, "monday", 140)
            assert follower.get("/snapshot", timeout=60).status == 200
            follower.stop()
            rpc.call("queue.purge", topic="monday")
            wait_until(lambda: not any(map(segments, cluster.running())), 60, "no segments")
            publish(rpc, "tuesday", 140)
            follower.start()
            wait_until(lambda: check_accepts_writes(rpc) or follower.is_ready(), 60, "caught up")
        assert "makes obsolete" in follower.log_text()
        assert follower.metric("rukun_backlog_corrupt_segments") == 0
        assert follower.post("/queue/peek", {"topic": "tuesday", "limit": 2}).status == 200
