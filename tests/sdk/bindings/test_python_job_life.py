"""The parts of the worker contract, and the options, that only Python has."""

import asyncio
import contextlib
import threading
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import rukun
import rukun.aio
from fake_node import SILENCE, FakeNode, Problem, delivery
from harness.rukun_cluster import Cluster, wait_until
from rukun._connection import waits
from rukun.worker import Worker
from test_python_worker import running


@pytest.fixture(scope="module")
def real() -> Iterator[rukun.Client]:
    with Cluster(1) as cluster, rukun.Client(cluster.wait_ready()["n1"].rpc, deadline=60) as made:
        yield made


@pytest.fixture
def queue(real: rukun.Client) -> rukun.Queue:
    return real.queue(uuid.uuid4().hex)


@pytest.mark.parametrize("kind", ["worker", "asyncio"])
def test_an_async_handler_is_cancelled_with_its_job(real: rukun.Client, queue: rukun.Queue,
                                                    kind: str) -> None:
    app, seen = Worker(real, concurrency=1, visibility=600), []
    stop: Any = threading.Event() if kind == "worker" else asyncio.Event()

    @app.handler(queue.topic, cancel_with_job=True)
    async def handle(job: rukun.aio.Job) -> None:
        try:
            await app.aio.queue(job.topic).cancel(job.message_id)
            await asyncio.sleep(60)
        except asyncio.CancelledError:
            seen.append(job.is_cancelled)
            raise
        finally:
            if job.data == 2:
                stop.set()

    queue.publish_many([1, 2])
    if kind == "worker":
        app.run(stop=stop)
    else:
        asyncio.run(app.aio.queue(queue.topic).run(handle, concurrency=1, visibility=600, stop=stop,
                                                   cancel_with_job=True))
    assert seen == [True, True]
    with pytest.raises(TypeError, match="not async"):
        app.handler("other", cancel_with_job=True)(print)


@pytest.mark.parametrize("wait", [
    lambda client, name: client.lock(name).acquire(),
    lambda client, name: client.queue(name).take(wait=None),
    lambda client, name: next(client.election(f"{name}-vacant").observe()),
    lambda client, name: [client.limiter(name, rate=1, per=3600).acquire() for _ in range(2)],
], ids=["lock", "take", "observe", "limiter"])
def test_a_timeout_ends_waits_but_no_other_calls(
        real: rukun.Client, queue: rukun.Queue, wait: Callable[[rukun.Client, str], Any]) -> None:
    app, name = Worker(real), uuid.uuid4().hex

    @app.handler(queue.topic, timeout=0.1, retries=0)
    def handle(job: rukun.Job) -> None:
        with pytest.raises(rukun.JobTimeout):
            wait(real, name)
        real.cache().put(name, "cleaned up")

    queue.publish(1)
    with real.lock(name), running(app):
        wait_until(lambda: real.cache().get(name))


@pytest.mark.parametrize("is_free", [True, False])
@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_the_cleanup_after_a_timeout_can_take_only_a_free_lock(
        real: rukun.Client, queue: rukun.Queue, monkeypatch: pytest.MonkeyPatch, kind: str,
        is_free: bool) -> None:
    monkeypatch.setattr("rukun._connection.waits.CLEANUP_SECONDS", 60 if is_free else 0.05)
    stop: Any = threading.Event() if kind == "threads" else asyncio.Event()
    twin, taken = rukun.aio.Client(real), []

    def handle(job: rukun.Job) -> None:
        wait_until(waits.timeout_reason)
        with contextlib.suppress(rukun.JobTimeout), real.lock(job.topic):
            taken.append(job)
        stop.set()

    async def handle_async(job: rukun.aio.Job) -> None:
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        with contextlib.suppress(rukun.JobTimeout):
            async with twin.lock(job.topic):
                taken.append(job)
        stop.set()

    queue.configure(deliveries_max=1)
    queue.publish(1)
    with contextlib.nullcontext() if is_free else real.lock(queue.topic, owner="other"):
        if kind == "threads":
            queue.run(handle, timeout=0.05, stop=stop)
        else:
            asyncio.run(twin.queue(queue.topic).run(handle_async, timeout=0.05, stop=stop))
    assert bool(taken) == is_free


def test_keep_ms_and_jitter_become_topic_settings(real: rukun.Client, queue: rukun.Queue) -> None:
    app = Worker(real)
    app.handler(queue.topic, keep_ms=600_000, jitter=1.5)(lambda job: job.ack("result"))
    message = queue.publish(1)
    with running(app):
        assert queue.wait(message, 60).result == "result"
    assert queue.info()["retry_jitter_ms"] == 1500


def test_redrive_takes_ids(real: rukun.Client, queue: rukun.Queue) -> None:
    ids = queue.publish_many(range(3))
    for job in queue.take(max=3):
        job.reject()
    assert queue.redrive(ids=[]) == 0 and queue.redrive(ids=[ids[2]] * 1001) == 1
    assert asyncio.run(rukun.aio.Client(real).queue(queue.topic).redrive(ids=ids[1:])) == 1
    assert [line["message"] for line in queue.peek(dead=True)] == [0]
    for wrong in {"ids": ids[0]}, {"ids": ids, "limit": 1}:
        with pytest.raises(TypeError, match="ids"):
            queue.redrive(**wrong)


@pytest.mark.parametrize("problem", [
    Problem("full", 507),
    pytest.param(Problem("unknown_outcome", 504, outcome="unknown"), marks=pytest.mark.full)])
def test_a_worker_drains_a_full_cluster_and_configures_later(node: FakeNode, client: rukun.Client,
                                                             problem: Problem) -> None:
    backlog, configured = [delivery(1) | {"topic": "old"}], []

    def configure(fields: dict[str, Any]) -> dict[str, Any]:
        if fields["topic"] == "new" and not node.asked("queue.ack"):
            raise problem
        configured.append(fields["topic"])
        return {"ok": True}

    node.answers |= {"queue.configure": configure, "queue.ack": {"ack": True},
                     "queue.consume": lambda _:
                         {"messages": [backlog.pop()]} if backlog else SILENCE}
    app = Worker(client)
    for topic in "new", "old":
        app.handler(topic, retries=1)(print)
    with running(app):
        wait_until(lambda: configured == ["old", "new"])


def test_a_take_collects_an_unreceived_delivery(node: FakeNode, client: rukun.Client) -> None:
    """It needs no permission for queue.return, and sends no request of its own."""
    outage = threading.Event()

    def consume(fields: dict[str, Any]) -> dict[str, Any]:
        if outage.is_set():
            raise Problem("unavailable", 503, outcome="unknown")
        return {"messages": [delivery(1)]}

    async def take_again() -> list[rukun.aio.Job]:
        take = asyncio.ensure_future(rukun.aio.Client(client).queue("t").take(max=2, wait=60))
        await asyncio.sleep(0)
        count = len(node.asked("queue.consume")) + 2
        await asyncio.to_thread(node.wait_asked, "queue.consume", count)
        outage.clear()
        return await take

    outage.set()
    node.answers["queue.consume"] = consume
    while not node.asked("queue.consume"):
        with pytest.raises(rukun.Error), rukun.deadline(0.2):
            client.queue("t").take()
    assert [job.id for job in asyncio.run(take_again())] == ["d1"]
    assert len({fields["seq"] for fields in node.asked("queue.consume")}) == 1
