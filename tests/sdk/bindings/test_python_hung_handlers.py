"""Handlers that never return, in each kind of Python worker."""

import asyncio
import concurrent.futures
import contextlib
import threading
import uuid

import pytest
import rukun
import rukun.aio
from harness.rukun_cluster import Cluster, wait_until
from rukun.queues._running import live
from rukun.worker import Worker

pytestmark = pytest.mark.parametrize("kind", ["threads", "asyncio", "worker"])


@pytest.fixture(scope="module")
def real():
    with Cluster(1) as cluster, rukun.Client(cluster.wait_ready()["n1"].rpc, deadline=60) as made:
        yield made


@pytest.fixture
def queue(real, monkeypatch):
    monkeypatch.setattr(live, "WRITE_OFF_SECONDS", 0.1)
    return real.queue(uuid.uuid4().hex)


@contextlib.contextmanager
def running(kind, client, queue, timeout=None, **options):
    """The first attempt of a job named "hangs" outlasts the run. Yields the started jobs, and a
    future for the end of the run."""
    started, stop, release = [], threading.Event(), threading.Event()
    ended = concurrent.futures.Future()

    def hangs(job):
        started.append(job.data)
        return job.data == "hangs" and job.failures == 0

    def handle(job):
        if hangs(job):
            release.wait()

    async def handle_async(job):
        is_hung = hangs(job)
        while is_hung and not release.is_set():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(0.01)

    async def run_async():
        event = asyncio.Event()
        run = asyncio.ensure_future(rukun.aio.Client(client).queue(queue.topic).run(
            handle_async, concurrency=1, timeout=timeout, stop=event, **options))
        while not (await asyncio.wait([run], timeout=0.01))[0]:
            if stop.is_set():
                event.set()
        ended.set_result(run.exception())

    def run():
        if kind == "threads":
            return queue.run(handle, concurrency=1, timeout=timeout, stop=stop, **options)
        app = Worker(client, concurrency=1, shutdown_timeout=None, **options)
        app.handler(queue.topic, timeout=timeout)(handle)
        app.run(stop=stop)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        if kind == "asyncio":
            pool.submit(asyncio.run, run_async())
        else:
            pool.submit(run).add_done_callback(lambda done: ended.set_result(done.exception()))
        try:
            yield started, ended
            stop.set()
            ended.result(60)
        finally:
            stop.set()
            release.set()


def test_the_retries_of_hung_handlers_run(kind, real, queue):
    queue.configure(deliveries_max=2, retry_ms=1)
    queue.publish_many(["hangs"] * 3)
    with running(kind, real, queue, timeout=0.1):
        wait_until(lambda: queue.stats()["acked"] == 3)
    assert queue.stats()["failed"] == 3


def test_a_cancelled_handler_loses_its_slot_and_group(kind, real, queue, caplog):
    old = queue.publish("hangs", group="a")
    queue.publish("next", group="a")
    with running(kind, real, queue) as (started, ended):
        wait_until(lambda: started)
        assert queue.cancel(old)
        wait_until(lambda: queue.stats()["acked"] == 1)
    assert ended.result() is None and f"writing off the handler of job {old}" in caplog.text


def test_too_many_hung_handlers_end_the_run(kind, real, queue):
    queue.configure(deliveries_max=1)
    queue.publish_many(["hangs"] * 2)
    with running(kind, real, queue, timeout=0.1, hung_handlers_max=2) as (started, ended):
        assert isinstance(ended.result(60), rukun.HungHandlers) and len(started) == 2
