"""Unfinished work that a handler returns, and the ways in which Full can leave a handler."""

import asyncio
import concurrent.futures
import contextvars
import inspect
import itertools
import threading
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
from multiprocessing.pool import ThreadPool
from typing import Any

import pytest
import rukun
import rukun.aio
from harness.rukun_cluster import Cluster, wait_until
from rukun.worker import Worker
from test_python_worker import running

Handler = Callable[[Any], Any]


@pytest.fixture(scope="module")
def endpoint() -> Iterator[str]:
    with Cluster(1) as cluster:
        yield cluster.wait_ready()["n1"].rpc


@pytest.fixture(scope="module")
def client(endpoint: str) -> Iterator[rukun.Client]:
    with rukun.Client(endpoint, deadline=60) as made:
        yield made


def outcomes(client: rukun.Client, handle: Handler, count: int, kind: str = "threads") -> list[str]:
    """Runs the jobs 0 to count - 1, and returns their states."""
    queue = client.queue(uuid.uuid4().hex)
    queue.configure(keep_ms=600_000, deliveries_max=1)
    ids = queue.publish_many(range(count))

    async def run() -> list[str]:
        stop: Any = asyncio.Event() if kind == "asyncio" else threading.Event()
        worker = asyncio.ensure_future(
            rukun.aio.Client(client).queue(queue.topic).run(handle, stop=stop)
            if kind == "asyncio" else asyncio.to_thread(queue.run, handle, stop=stop))
        try:
            return [(await asyncio.to_thread(queue.wait, each, 60)).state for each in ids]
        finally:
            stop.set()
            await worker
    return asyncio.run(run())


def pooled(function: Handler) -> Iterator[Any]:
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return pool.map(function, range(2))


async def produced(function: Handler) -> AsyncIterator[Any]:
    yield function(0)


def message(data: int) -> rukun.Message:
    return rukun.Message("next", data)


class Row:
    def follow_up(self) -> rukun.Message:
        return message(0)


class Cursor:
    def __iter__(self) -> Iterator[Any]:
        raise AssertionError("the worker must ignore it")


def fail(number: int) -> float:
    return 1 / number


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_returned_work_is_finished(client: rukun.Client, kind: str) -> None:
    sent: list[int] = []
    with concurrent.futures.ThreadPoolExecutor(1) as pool, ThreadPool(1) as other:
        done = [pooled(str), map(sent.append, range(2000)), itertools.count(), {"sent": 1},
                Cursor(), pooled(message), (row.follow_up() for row in [Row()]),
                pool.submit(message, 0)]
        dead = [pooled(fail), map(fail, [1] * 2000 + [0]), filter(fail, [0]), pool.submit(fail, 0),
                [pooled(fail)], {pool.submit(fail, 0): "by future"}, other.imap(fail, [0]),
                concurrent.futures.as_completed([pool.submit(fail, 0)]), produced(fail),
                other.map_async(fail, [0]), (message(n) for n in range(5000)),
                ([message(0)] for _ in range(2))]
        (done if kind == "asyncio" else dead).append(produced(str))
        results = done + dead
        assert outcomes(client, lambda job: results[job.data], len(results), kind) == \
            ["done"] * len(done) + ["dead"] * len(dead)
    assert len(sent) == 2000


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_each_job_starts_with_the_context_of_run(client: rukun.Client, kind: str) -> None:
    tenant, seen = contextvars.ContextVar[str]("tenant"), []

    def handle(job: Any) -> None:
        seen.append(tenant.get())
        tenant.set("of an earlier job")

    tenant.set("of the caller")
    assert outcomes(client, handle, 20, kind) == ["done"] * 20
    assert set(seen) == {"of the caller"}


@pytest.mark.filterwarnings("ignore:coroutine 'Job.snooze' was never awaited")
def test_a_call_without_await_counts_in_a_worker_and_a_loop(client: rukun.Client) -> None:
    app, queue = Worker(client), client.queue(uuid.uuid4().hex)

    @app.handler(queue.topic)
    async def handle(job: Any) -> None:
        assert inspect.iscoroutinefunction(job.snooze)
        if job.data == "in a task":
            asyncio.create_task(job.snooze(600))
        else:
            job.snooze(600)

    async def consume() -> None:
        async for job in rukun.aio.Client(client).queue(queue.topic).consume(wait=0):
            async with job:
                await handle(job)

    queue.publish_many(["in a task", "forgotten"])
    asyncio.run(consume())
    queue.publish_many(["in a task", "forgotten"])
    with running(app):
        wait_until(lambda: queue.info()["delayed"] == 4)
    assert (queue.stats()["acked"], queue.stats()["failed"]) == (0, 0)


def test_a_generator_function_runs(client: rukun.Client) -> None:
    def handle(job: rukun.Job) -> Iterator[float]:
        yield fail(job.data)

    assert outcomes(client, handle, 2) == ["dead", "done"]


def parts(job: Any) -> list[rukun.Message]:
    return [rukun.Message(f"{job.topic}-parts", n) for n in range(4)]


def in_a_block(job: rukun.Job) -> None:
    with job:
        job.ack(publish=iter(parts(job)))


async def in_a_task_group(job: rukun.aio.Job) -> None:
    async with job, asyncio.TaskGroup() as group:
        group.create_task(job.ack(publish=parts(job)))


@pytest.mark.parametrize("handle", [parts, in_a_block, in_a_task_group])
def test_a_pending_ack_is_logged_and_resumed(client: rukun.Client, handle: Handler,
                                             caplog: pytest.LogCaptureFixture) -> None:
    app, queue = Worker(client), client.queue(uuid.uuid4().hex)
    app.handler(queue.topic, retries=0)(handle)
    client.call("quota.set", prefix=queue.topic, objects_max=1)
    queue.publish(0)
    with running(app):
        try:
            wait_until(lambda: "stays pending" in caplog.text)
        finally:
            client.call("quota.delete", prefix=queue.topic)
        wait_until(lambda: queue.stats()["acked"] == 1)
    assert client.queue(f"{queue.topic}-parts").take(wait=60)


def with_a_broken_fallback(job: rukun.Job) -> None:
    try:
        job.ack(publish=parts(job))
    except rukun.Full:
        raise KeyError("fallback")


def test_an_error_in_a_fallback_fails_the_job(client: rukun.Client) -> None:
    app, queue = Worker(client), client.queue(uuid.uuid4().hex)
    app.handler(queue.topic, retries=0)(with_a_broken_fallback)
    client.call("quota.set", prefix=queue.topic, objects_max=1)
    queue.publish(0)
    with running(app):
        try:
            wait_until(lambda: queue.info()["dead"] == 1)
        finally:
            client.call("quota.delete", prefix=queue.topic)


@pytest.mark.full
@pytest.mark.parametrize("handle", [parts, in_a_task_group])
def test_stopping_with_a_pending_ack_is_no_failure(
        client: rukun.Client, endpoint: str, handle: Handler,
        caplog: pytest.LogCaptureFixture) -> None:
    queue = client.queue(uuid.uuid4().hex)
    client.call("quota.set", prefix=queue.topic, objects_max=1)
    queue.publish(0)
    with rukun.Client(endpoint, deadline=3) as impatient:
        app = Worker(impatient)
        app.handler(queue.topic, retries=0)(handle)
        with running(app):
            wait_until(lambda: "stays pending" in caplog.text)
    assert (queue.info()["ready"], queue.stats()["failed"]) == (1, 0)


@pytest.mark.nightly  # it relies on a deadline of 2 s
def test_a_wrapped_rejection_of_its_set_is_logged_as_a_snooze(
        endpoint: str, caplog: pytest.LogCaptureFixture) -> None:
    with rukun.Client(endpoint, deadline=2) as client:
        rows = client.queue(uuid.uuid4().hex)
        rows.configure(messages_max=1)
        rows.publish("fills the topic")

        def handle(job: Any) -> None:
            try:
                rows.jobset(job.message_id).submit([1])
            except rukun.Busy as error:
                rows.purge()
                raise RuntimeError("the import failed") from error

        assert outcomes(client, handle, 1) == ["done"]
    assert "failed and was snoozed" in caplog.text and "nacked" not in caplog.text
