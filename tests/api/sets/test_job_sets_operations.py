"""Job sets with permissions, metrics, SQS, restarts and backups, and at full size."""

import collections
import multiprocessing
import pathlib
import time

import pytest

from harness import resident
from harness.rukun_cluster import Cluster, RpcError, wait_until
from harness.sqs_client import Client, SqsCluster
from api.backup.test_backup import prepare, rukun
from api.access.test_job_permissions import caller, lacks
from api.sets.test_job_sets import WAIT_MS, JobSet
from api.access.test_rights import FLAGS, admin, guard


def test_a_token_sees_and_reaches_only_its_own_topics() -> None:
    with Cluster(size=1, flags=FLAGS) as nodes:
        team = caller(guard(nodes.wait_ready()), "team", "jobset.* a/", "jobset.* c/", "queue.* a/")
        for topic in ("a/1", "b/1", "c/1"):
            admin(nodes, "jobset.open", topic=topic, name="a/s")
        for step in ("on_complete", "on_success", "on_abort"):
            own, foreign = ({step: {"topic": topic, "data": 1}} for topic in ("a/2", "b/2"))
            assert lacks(team("jobset.open", topic="a/1", name=step, **foreign),
                         "queue.publish b/2")
            assert team("jobset.open", topic="a/1", name=step, **own)["created"]
        assert team("jobset.list", topic="b/1", prefix="a/").status == 403
        assert team("jobset.list", topic="b/1").status == 403

        def topics(**fields: str) -> list[str]:
            page = team("jobset.list", limit=2, **fields).data
            rest = topics(**fields | {"after": page["after"]}) if "after" in page else []
            return [line["topic"] for line in page["jobsets"]] + rest

        assert topics() == ["a/1", "a/1", "a/1", "a/1", "c/1"]
        assert topics(search="a/s", state="open") == ["a/1", "c/1"]


def test_a_repair_needs_the_permission_to_publish() -> None:
    with Cluster(size=1, flags=FLAGS) as nodes:
        operator = caller(guard(nodes.wait_ready()), "operator", "queue.redrive a/",
                          "queue.publish b/")
        id = admin(nodes, "queue.publish", topic="a/1", data=1)["id"]
        admin(nodes, "queue.nack", id=admin(nodes, "queue.consume", topic="a/1")["id"], dead=True)
        assert lacks(operator("queue.redrive", topic="a/1", ids=[id], data=2), "queue.publish")
        assert operator("queue.redrive", topic="a/1", ids=[id])["count"] == 1


def test_an_sqs_consumer_completes_a_set_after_a_restart() -> None:
    with SqsCluster(size=1) as nodes:
        node = nodes.wait_ready()["n1"]
        with node.connect() as rpc:
            jobs = JobSet(rpc, 3)
            jobs.call("seal")
            jobs.call("open", name="other")
        node.restart()
        nodes.wait_ready()
        for state in (b"open", b"running"):
            wait_until(lambda: b'rukun_jobsets{state="%s"} 1' % state in node.get("/metrics").body)

        sqs = Client(node.sqs, "json")
        url = sqs.CreateQueue(QueueName=jobs.topic)["QueueUrl"]
        for _ in range(3):
            [message] = sqs.ReceiveMessage(QueueUrl=url, MessageAttributeNames=["All"])["Messages"]
            assert not message.get("MessageAttributes")
            sqs.DeleteMessage(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
        with node.connect() as jobs.rpc:
            assert jobs.fired() == ["complete", "success"]
        wait_until(lambda: node.metric("rukun_jobsets") == 1)


@pytest.mark.embedded("Redis is backed up by its own tools")
def test_a_restored_set_finishes(tmp_path: pathlib.Path) -> None:
    with Cluster(size=1) as old, old.wait_ready()["n1"].connect() as rpc:
        jobs = JobSet(rpc, 3)
        failed = jobs.dead_letters(True)
        jobs.call("seal")
        jobs.queue("ack", id=jobs.take(), value="x" * 1000)
        jobs.queue("nack", id=jobs.take())
        jobs.take()
        assert jobs.fired() == []
        rukun("snapshot", "save", tmp_path / "backup", cluster=old)
    with Cluster(size=1, start=False) as new:
        prepare(new, tmp_path / "backup")
        new.start()
        with new.wait_ready()["n1"].connect() as jobs.rpc:
            assert jobs.counts() == ("running", 1, 1, 1, 0)
            assert jobs.queue("redrive", topic=failed)["count"] == 1
            jobs.queue("ack", ids=[jobs.take(), jobs.take()], value=1)
            assert [line["result"] for line in jobs.results()] == ["x" * 1000, 1, 1]
            assert jobs.fired() == ["complete", "success"]


@pytest.mark.embedded("it fills the memory of a node")
def test_a_set_with_results_completes_on_a_full_node() -> None:
    with (Cluster(size=1, flags=["--memory-bytes", "96MB", "--groups", "1"]) as nodes,
          nodes.wait_ready()["n1"].connect() as rpc):
        jobs = JobSet(rpc, 21)
        jobs.call("seal")
        jobs.queue("ack", id=jobs.take(), value="x" * 500_000)  # It now gets no reserve.
        rpc.call("cache.configure", cache="ballast", policy="none", bytes_max=10**9)
        for size in (100_000, 1000):
            with pytest.raises(RpcError) as caught:
                for number in range(20_000):
                    rpc.call("cache.put", cache="ballast", key=f"{size}/{number}", value="x" * size)
            assert caught.value.code == "full"
        for _ in range(20):
            jobs.queue("ack", id=jobs.take(), value="x" * 2000)
        assert jobs.counts() == ("complete", 0, 21, 0, 0)


@pytest.mark.full
@pytest.mark.embedded("it fills the memory of a node")
def test_results_that_cannot_fit_are_rejected_for_good() -> None:
    """A worker waits for space after any other `full`, which would block the set forever."""
    with (Cluster(size=1, flags=["--memory-bytes", "96MB", "--groups", "1"]) as nodes,
          nodes.wait_ready()["n1"].connect() as rpc):
        jobs = JobSet(rpc, 200)
        with pytest.raises(RpcError) as caught:
            for _ in range(200):
                jobs.queue("ack", id=(last := jobs.take()), value="x" * 900_000)
        assert (caught.value.code, caught.value.problem["field"]) == ("full", "value")
        jobs.queue("nack", id=last, dead=True)


def work(nodes: Cluster, topic: str, acks: bool) -> None:
    """Runs in its own process. Without `acks`, it hangs with its first batch."""
    for node in list(nodes) * 1000:
        try:
            with node.connect() as rpc:
                while True:
                    lines = rpc.call("queue.consume", topic=topic, max=1000, wait_ms=1000,
                                     visibility_ms=10_000)["messages"]
                    if lines and not acks:
                        time.sleep(600)
                    if lines:
                        rpc.call("queue.ack", ids=[line["id"] for line in lines], value=50)
        except (OSError, RpcError):
            time.sleep(0.1)


@pytest.mark.slow
@pytest.mark.embedded("it measures the memory of the nodes")
def test_a_million_jobs_complete_across_kills_within_the_memory_limit() -> None:
    count, limit = 1_000_000, 256_000_000
    with Cluster(flags=["--memory-bytes", "256MB", "--groups", "1"]) as nodes:
        with nodes.wait_ready()["n1"].connect() as rpc:
            jobs = JobSet(rpc)
            for at in range(0, count, 1000):
                numbers = range(at, at + 1000)
                jobs.add(*numbers, jobset_keys=list(map(str, numbers)))
            jobs.call("seal")
            assert nodes["n1"].metric("rukun_backlog_disk_messages") > count / 2
            doomed, worker = (multiprocessing.get_context("fork").Process(
                target=work, args=(nodes, jobs.topic, acks), daemon=True) for acks in (False, True))
            doomed.start()
            wait_until(lambda: jobs.queue("info")["in_flight"])
            doomed.kill()
            worker.start()
            wait_until(lambda: jobs.call("info")["done"] > count / 3, timeout=200)
        peaks = [resident.peak(node) for node in nodes]
        nodes.leader(1).restart()
        with nodes.wait_ready(timeout=120)["n1"].connect() as jobs.rpc:
            wait_until(lambda: jobs.counts(wait_ms=WAIT_MS)[0] == "complete", timeout=300)
            worker.kill()
            assert jobs.counts() == ("complete", 0, count, 0, 0)
            assert jobs.fired() == ["complete", "success"]
            results, page = collections.Counter(), jobs.call("results", limit=1000)
            while results.update(line["result"] for line in page["results"]) or "after" in page:
                page = jobs.call("results", limit=1000, after=page["after"])
            assert results == {50: count}
        peaks += [resident.peak(node) for node in nodes]
        print("peak resident MB:", [peak // 10**6 for peak in peaks])
        assert max(peaks) <= limit
