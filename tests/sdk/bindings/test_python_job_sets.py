"""What the conformance suite leaves out of Python's job sets, and the documented example."""

import asyncio
import datetime
import os
import subprocess
import sys
import threading
import uuid
from collections.abc import AsyncIterator, Iterator

import pytest
import rukun.aio
from harness.paths import BUILD
from harness.rukun_cluster import Cluster
from rukun.worker import Worker
from test_client_guide import pieces


@pytest.fixture
def queue(cluster: Cluster) -> Iterator[rukun.Queue]:
    with rukun.Client(cluster.nodes[0].rpc, serializer=rukun.TypedSerializer()) as client:
        yield client.queue(uuid.uuid4().hex)


def test_the_example(cluster: Cluster) -> None:
    environment = os.environ | {"PYTHONPATH": str(BUILD / "bindings/python"),
                                "RUKUN_ENDPOINTS": cluster.nodes[0].rpc}
    code = pieces("python", "docs/concepts/job-sets.md")[0]
    with subprocess.Popen(["timeout", "--foreground", "60", sys.executable, "-Buc", code],
                          env=environment, text=True, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        line = process.stdout.readline()
        process.terminate()
    assert line and f"# Output: {line}" in code and process.returncode == 0


def test_a_failing_iterator_leaves_the_set_open(queue: rukun.Queue) -> None:
    with pytest.raises(ZeroDivisionError):
        queue.jobset("a").submit(n + 0 // (n - 1050) for n in range(1100))
    assert [(info.state, info.total) for info in queue.jobsets()] == [("open", 1000)]

    async def numbers() -> AsyncIterator[int]:
        for number in range(1100):
            yield number

    repeat = rukun.aio.Client(queue._client).queue(queue.topic).jobset("a")
    assert asyncio.run(repeat.submit(numbers())).total == 1100


def test_a_repeat_ignores_key_order_and_injected_headers(
        queue: rukun.Queue, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rukun.queues.messages._carriers",
                        [lambda to: to.update(b3=uuid.uuid4().hex)])
    for data in {"a": 1, "b": 2}, {"b": 2, "a": 1}:
        step = rukun.Message("next", data, unique="u", deliver_at=4e9, headers={"own": "1"})
        assert queue.jobset("a").submit([data], on_success=step).total == 1


def test_large_jobs_are_split_by_size(queue: rukun.Queue) -> None:
    assert queue.jobset("a").submit([b"x" * 900_000] * 6).total == 6


def test_the_serializer_and_the_options_apply(queue: rukun.Queue) -> None:
    day = datetime.date(2030, 1, 2)
    queue.jobset("a").submit([day], tenant="acme", headers={"h": "1"})
    [job] = queue.take()
    assert (job.data, job.tenant, job.headers, job.jobset) == (day, "acme", {"h": "1"}, "a")
    job.ack(day)
    assert [part.result for part in queue.jobset("a").results()] == [day]


def test_a_set_is_built_in_steps(queue: rukun.Queue) -> None:
    jobset = queue.jobset("a")
    with pytest.raises(TypeError, match="jobs: expected a list"):
        jobset.submit("abc")
    with pytest.raises(ValueError, match="either key or key_by_data"):
        jobset.submit([1], key=str, key_by_data=True)
    assert jobset.open(ttl=60).created
    queue.publish_many([1, 2], jobset="a")
    queue.publish_many([3, 3], ids=["x", "x"], jobset="a")
    assert jobset.seal().total == 3


def test_a_job_waits_for_sets_on_two_topics(queue: rukun.Queue) -> None:
    client, ran, totals = queue._client, [], []
    topics = [client.queue(f"{queue.topic}-{kind}") for kind in ("images", "texts")]
    app, stop = Worker(client), threading.Event()

    @app.handler(queue.topic)
    def parent(job):
        sets = [topic.jobset(job.message_id) for topic in topics]
        for jobset in sets:
            jobset.submit(range(3))
        totals.extend([job.wait_for(jobset).done for jobset in sets])
        stop.set()

    for topic in topics:
        app.handler(topic.topic)(lambda job: ran.append((job.topic, job.data)))
    queue.publish("page")
    app.run(stop=stop)
    assert totals == [3, 3]
    assert sorted(ran) == [(topic.topic, number) for topic in topics for number in range(3)]


def test_a_job_outside_a_worker_continues_after_a_deadlock(queue: rukun.Queue) -> None:
    (jobset := queue.jobset("own")).submit([1])
    job, = queue.take(keepalive=True)
    with job, pytest.raises(rukun.Deadlock):
        job.wait_for(jobset)
    assert jobset.info().done == 1


def test_a_set_inherits_the_tenant_of_a_job_outside_a_handler(queue: rukun.Queue) -> None:
    for tenant in "acme", None, "globex":
        queue.publish(1, tenant=tenant)
    jobs = queue.take(max=3)
    names = [f"parts of {job.message_id}" for job in jobs] + ["shared"]
    tenants = [queue.jobset(name).submit([1]).tenant for name in names]
    assert tenants == [job.tenant for job in jobs] + [None] and len(set(tenants)) == 3
