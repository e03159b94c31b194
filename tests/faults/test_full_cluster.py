"""A node with little memory slows the writers that fill it, and recovers when they stop."""

import contextlib
import http.client
import json

import pytest

from harness import mounts
from harness.backlog_load import leader, resident_bytes
from harness.rukun_cluster import Cluster, RpcError, wait_until

pytestmark = pytest.mark.embedded("the data is in Redis")

MEMORY = 128 << 20
FLAGS = ["--memory-bytes", str(MEMORY)]


@pytest.fixture
def node():
    with Cluster(1, FLAGS) as cluster:
        yield (only := leader(cluster))
        assert resident_bytes(only.process.pid, "VmHWM") <= MEMORY


def drain(rpc, topic, count):
    def batch():
        return rpc.call("queue.consume", topic=topic, max=200, wait_ms=500).get("messages")

    while count > 0:
        messages = wait_until(batch, 60, f"{count} more messages of {topic}")
        rpc.call("queue.ack", ids=[message["id"] for message in messages])
        count -= len(messages)
    assert count == 0


@pytest.mark.full
def test_follow_ups_for_a_full_topic_move_to_disk(node):
    count, size = 1500, 100_000
    with node.connect() as rpc:
        rpc.call("queue.configure", topic="parse", messages_max=50)
        for _ in range(count // 500):
            rpc.call("queue.publish", topic="fetch", messages=[{"data": 1}] * 500)
        for _ in range(count // 20):
            jobs = rpc.call("queue.consume", topic="fetch", max=20)["messages"]
            follow_up = [{"topic": "parse", "data": bytes(size)}]
            for call in [rpc.send("queue.ack", id=job["id"], publish=follow_up) for job in jobs]:
                rpc.wait(call)
        assert rpc.call("lock.acquire", resource="r", owner="o")["granted"]
        drain(rpc, "parse", count)


@pytest.mark.full
def test_a_burst_to_many_subscribers_is_slowed(node):
    subscribers, batches, size = 50, 40, 400
    # The last batch waits for all earlier copies, which take several seconds of CPU time.
    with node.connect(timeout=300) as rpc:
        for number in range(subscribers):
            rpc.call("queue.subscribe", topic="events", to=f"service{number}")
        calls = [rpc.send("queue.publish", topic="events", messages=[{"data": 1}] * size,
                          deadline_ms=300000) for _ in range(batches)]
        accepted = 0
        for call in calls:
            try:
                accepted += len(rpc.wait(call)["ids"])
            except RpcError as error:
                assert (error.code, error.problem["outcome"]) == ("full", "not_done")
        assert accepted > 0
        rpc.call("queue.publish", topic="other", data=1)
        drain(rpc, f"service{subscribers - 1}", accepted)


def work_with_keys(node, jobs, batch):
    """Publishes, consumes and acks jobs of 10 KB over HTTP, each request with a new key."""
    def post(operation, key, **fields):
        connection.request("POST", f"/queue/{operation}", json.dumps(fields),
                           {"Content-Type": "application/json", "Idempotency-Key": key})
        response = connection.getresponse()
        body = json.loads(response.read())
        assert response.status == 200, (key, body)
        return body

    with contextlib.closing(http.client.HTTPConnection(node.http, timeout=60)) as connection:
        for number in range(0, jobs, batch):
            post("publish", f"p{number}", topic="jobs", messages=[{"data": "x" * 10000}] * batch)
            messages = post("consume", f"c{number}", topic="jobs", max=batch)["messages"]
            assert len(messages) == batch
            post("ack", f"a{number}", ids=[message["id"] for message in messages])


@pytest.mark.full
def test_a_keyed_worker_retains_no_messages(node):
    work_with_keys(node, 14_000, batch=80)


@pytest.mark.slow
def test_a_keyed_worker_finishes_50000_jobs(node):
    work_with_keys(node, 50_000, batch=1)


@pytest.mark.full
def test_progress_reports_slow_only_their_team(node):
    with node.connect() as rpc:
        rpc.call("quota.set", prefix="a/", bytes_max=16 << 20)
        rpc.call("queue.configure", topic="a/jobs", keep_ms=600_000, visibility_ms=600_000)
        with pytest.raises(RpcError, match='job records of prefix "a/"'):
            for _ in range(40):
                rpc.call("queue.publish", topic="a/jobs", messages=[{"data": 1}] * 1000)
                jobs = rpc.call("queue.consume", topic="a/jobs", max=1000)["messages"]
                for call in [rpc.send("queue.progress", id=job["id"], value="x" * 4000)
                             for job in jobs]:
                    rpc.wait(call)
        rpc.call("queue.publish", topic="b/jobs", data=1)


def report_result(rpc):
    job = rpc.call("queue.consume", topic="kept")
    rpc.call("queue.ack", id=job["id"], value=bytes(100_000))


def report_failures(rpc):
    jobs = rpc.call("queue.consume", topic="failing", max=100)["messages"]
    rpc.call("queue.nack", ids=[job["id"] for job in jobs], dead=True, reason="x" * 1000)


@pytest.mark.slow
@pytest.mark.parametrize("work", [report_result, report_failures])
def test_workers_cannot_exhaust_a_full_disk(work):
    mounts.need_mounts()
    with mounts.DiskCluster(1, megabytes=200, flags=FLAGS) as cluster:
        with leader(cluster).connect() as rpc:
            rpc.call("queue.configure", topic="kept", keep_ms=600_000)
            for topic in ["kept"] + ["failing"] * 100:
                rpc.call("queue.publish", topic=topic, messages=[{"data": 1}] * 1000)
            count = 0
            with pytest.raises(RpcError, match="disk space"):
                while count < 5000:
                    rpc.call("queue.publish", topic="jobs", data=bytes(100_000))
                    count += 1
            for _ in range(1000):
                work(rpc)
            drain(rpc, "jobs", count)


@pytest.mark.slow
@pytest.mark.parametrize("memory", ["256MiB", "4GiB"])
def test_results_alone_cannot_fill_a_disk(memory):
    """Without a backlog, the node reports no low disk before the disk is full."""
    mounts.need_mounts()
    with mounts.DiskCluster(1, megabytes=200, flags=["--memory-bytes", memory]) as cluster:
        node = leader(cluster)
        with node.connect() as rpc:
            rpc.call("queue.configure", topic="kept", keep_ms=600_000)
            for _ in range(5):
                rpc.call("queue.publish", topic="kept", messages=[{"data": 1}] * 1000)
            for _ in range(5000):
                report_result(rpc)
                rpc.call("lock.acquire", resource="r", owner="o")
        assert "snapshot failed" not in node.log_text()


@pytest.mark.slow
def test_dead_lettering_a_full_disk_keeps_it_usable():
    """Priorities leave a third of each segment dead, while the dead letters need new ones."""
    mounts.need_mounts()
    with mounts.DiskCluster(1, megabytes=600, flags=[*FLAGS, "--groups", "1"]) as cluster:
        with leader(cluster).connect() as rpc:
            messages = [{"data": bytes(1 << 17), "priority": n % 3} for n in range(24)]
            count = 0
            with pytest.raises(RpcError, match="disk space"):
                while count < 10_000:
                    count += len(rpc.call("queue.publish", topic="jobs", messages=messages)["ids"])
            for _ in range(count // 8):
                jobs = rpc.call("queue.consume", topic="jobs", max=8)["messages"]
                rpc.call("queue.nack", ids=[job["id"] for job in jobs], dead=True)
                rpc.call("lock.acquire", resource="r", owner="o")
            left = rpc.call("queue.stats", topic="jobs")
            drain(rpc, "jobs", left["ready"])
            drain(rpc, "jobs/dead", count - left["ready"])
            wait_until(lambda: cluster["n1"].metric("rukun_disk_full") == 0, 60, "disk space")
            rpc.call("queue.publish", topic="jobs", messages=messages)
