"""Generators that a handler returns, and the ways in which Full can leave a handler."""

import asyncio
import concurrent.futures
import functools
import itertools
import threading
import time
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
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


def test_follow_ups_after_the_handlers_own_ack_are_reported(
        client: rukun.Client, caplog: pytest.LogCaptureFixture) -> None:
    results = [message(0), [message(0)], (message(n) for n in [0])]
    assert outcomes(client, lambda job: job.ack(7) or results[job.data], 3) == ["done"] * 3
    assert [record.levelname for record in caplog.records
            if "job.ack(result, publish=messages)" in record.getMessage()] == ["ERROR"] * 3


class Row:
    def follow_up(self) -> rukun.Message:
        return message(0)


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_a_generator_fails_the_job_only_if_it_has_messages(client: rukun.Client, kind: str) -> None:
    ignored = [pooled(str), pooled(lambda n: 1 / n), produced(str), (n for n in itertools.count()),
               (1 / n for n in [0]), (threading.Event().wait() for _ in [0]), map(str, [0]),
               (client.queue("next").publish(n) for n in [0]), itertools.count(), {"sent": 1}]
    failing = [pooled(message), produced(message), (message(n) for n in list(range(5000))),
               (each for each in [message(0)]), (row.follow_up() for row in [Row()])]
    results = ignored + failing
    assert outcomes(client, lambda job: results[job.data], len(results), kind) == \
        ["done"] * len(ignored) + ["dead"] * len(failing)


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_the_worker_waits_for_the_tasks_of_a_shared_pool(client: rukun.Client, kind: str) -> None:
    sent: list[int] = []

    def handle(job: Any) -> Iterator[Any]:
        pool.submit(time.sleep, 0.2)  # The tasks are unfinished when the handler returns.
        if job.data == 2:
            tasks = [pool.submit(message, 0)]
            return (task.result() for task in concurrent.futures.as_completed(tasks))
        return pool.map((sent.append, message)[job.data], range(2000))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        assert (outcomes(client, handle, 3, kind), len(sent)) == (["done", "dead", "dead"], 2000)


def never_runs(job: rukun.Job) -> Iterator[None]:
    yield


class NeverRuns:
    def __call__(self, job: rukun.Job) -> Iterator[None]:
        yield


@pytest.mark.parametrize("handle", [never_runs, NeverRuns(), functools.partial(never_runs),
                                    functools.wraps(never_runs)(lambda job: never_runs(job))])
def test_a_handler_whose_body_never_runs_fails(client: rukun.Client, handle: Handler) -> None:
    assert outcomes(client, handle, 1) == ["dead"]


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
