"""What the conformance scenarios do not cover of snoozes, timeouts, crashes and follow-ups."""

import asyncio
import collections
import ctypes
import threading
import time
import uuid

import pytest
import rukun
import rukun.aio
from fake_node import Problem
from harness.rukun_cluster import Cluster, wait_until
from rukun.worker import Worker
from test_python_worker import running


@pytest.fixture(scope="module")
def server():
    with Cluster(1) as cluster:
        yield cluster.wait_ready()["n1"]


@pytest.fixture
def client(server):
    with rukun.Client(server.rpc, deadline=60) as made:
        yield made


@pytest.fixture
def topic():
    return uuid.uuid4().hex


class Batch:
    def __init__(self, messages):
        self._messages = list(messages)

    def __iter__(self):
        return iter(self._messages)


def outcome(client, topic, handle, **options):
    """Runs one job with a worker, and returns its final status."""
    app, queue = Worker(client), client.queue(topic)
    queue.configure(keep_ms=600_000)
    app.handler(topic, retries=0, **options)(handle)
    message_id = queue.publish(1)
    with running(app):
        return queue.wait(message_id, timeout=60)


@pytest.mark.parametrize("collect", [
    set, collections.deque, iter, Batch, lambda messages: dict(enumerate(messages)).values()])
def test_follow_ups_in_any_iterable_are_published(client, topic, collect):
    status = outcome(client, topic,
                     lambda job: collect([rukun.Message(f"{topic}-2", n) for n in range(2)]))
    assert status.state == "done"
    wait_until(lambda: client.queue(f"{topic}-2").take(max=2, wait=1, visibility=0.1)[1:])


@pytest.mark.parametrize("wrap", [
    lambda message: {"mail": message}, lambda message: [[message]], lambda message: (1, [message]),
    lambda message: [message, "text"], lambda message: iter(lambda: message, None)])
def test_follow_ups_that_cannot_be_published_fail_the_job(client, topic, wrap):
    status = outcome(client, topic, lambda job: wrap(rukun.Message(f"{topic}-2", 1)))
    assert status.state == "dead" and ("list" in status.reason or "1000" in status.reason)


def test_other_return_values_are_not_touched(client, topic, caplog):
    class Cursor:
        def __iter__(self):
            raise AssertionError("the cursor is closed")

    cyclic = []
    cyclic.append(cyclic)
    for value in Cursor(), cyclic, {"rows": [1]}, "text":
        assert outcome(client, topic, lambda job: value).state == "done"
    assert "ignoring the Cursor" in caplog.text


def test_a_timeout_cancels_an_async_handler(client, topic):
    cancelled = threading.Event()

    async def hang(job):
        try:
            await asyncio.Event().wait()
        finally:
            cancelled.set()

    status = outcome(client, topic, hang, timeout=0.05)
    assert (status.state, status.reason) == ("dead", "the handler exceeded its timeout of 0.05 s")
    assert cancelled.is_set()


def test_abandoned_threads_are_replaced_and_cannot_ack(client, topic):
    app, queue = Worker(client, concurrency=2), client.queue(topic)
    go, errors = threading.Event(), []

    @app.handler(topic, retries=0, timeout=0.05)
    def hang(job):
        go.wait()
        with pytest.raises(rukun.JobTimeout) as raised:
            job.ack()
        errors.append(raised.value)

    together = threading.Barrier(2, timeout=60)
    app.handler(f"{topic}-2")(lambda job: together.wait())
    queue.publish_many(range(3))  # after the third timeout, the worker skips the topic
    with running(app):
        wait_until(lambda: queue.info()["dead"] == 3)
        client.queue(f"{topic}-2").publish_many(range(2))
        wait_until(lambda: client.queue(f"{topic}-2").stats()["acked"] == 2)
    go.set()
    wait_until(lambda: len(errors) == 3)


@pytest.mark.full
def test_a_handler_that_keeps_the_gil_is_not_extended_past_its_timeout(client, topic):
    queue = client.queue(topic)
    queue.configure(keep_ms=600_000, deliveries_max=1)
    message_id, stop = queue.publish(1), threading.Event()

    def block(job):
        ctypes.PyDLL(None).sleep(3)
        stop.set()

    queue.run(block, visibility=0.3, timeout=0.3, stop=stop)
    assert [line["end"] for line in queue.status(message_id).tries] == ["timed_out"]


def test_backpressure_on_the_handlers_own_ack_is_no_timeout(node):
    jobs = [{"id": "d1", "message_id": "m1", "attempt": 1, "message": 1}]
    stop, acks, nacks = threading.Event(), [], []

    def ack(fields):
        acks.append(time.monotonic())
        if acks[-1] - acks[0] < 1.2:
            raise Problem("busy", 429)
        stop.set()
        return {"ack": True}

    node.answers["queue.consume"] = lambda fields: {"messages": [jobs.pop()] if jobs else []}
    node.answers["queue.ack"] = ack
    node.answers["queue.nack"] = lambda fields: nacks.append(fields) or {"ok": True}
    with rukun.Client(node.address) as own:
        own.queue("t").run(lambda job: job.ack(), concurrency=1, visibility=600, timeout=1,
                           stop=stop)
    assert len(acks) > 1 and not nacks


def test_a_suspect_stops_the_other_topics(client, topic):
    app, queue, other = Worker(client), client.queue(topic), client.queue(f"{topic}-2")
    queue.publish(1)
    for attempt in 1, 2, 3:
        [job] = queue.take(visibility=0.1 if attempt < 3 else 600, wait=60)
        assert (job.alone, job.is_final) == (attempt == 3, False)
    job.release()
    order = []

    @app.handler(topic)
    def suspect(job):
        message_id = other.publish(2)
        order.append(other.wait(message_id, timeout=0.3).state)

    app.handler(other.topic)(lambda job: order.append("other"))
    with running(app):
        wait_until(lambda: len(order) == 2)
    assert order == ["ready", "other"]


def test_asyncio_cancels_a_handler_at_its_timeout_and_requeues_when_cancelled(client, topic):
    async def main():
        queue, ended = rukun.aio.Client(client).queue(topic), asyncio.Queue()

        async def hang(job):
            try:
                await ended.put("started")
                await asyncio.Event().wait()
            finally:
                ended.put_nowait(job.is_lost)

        await queue.configure(retry_ms=1, deliveries_max=2)
        message_id = await queue.publish(1)
        stop = asyncio.Event()
        run = asyncio.ensure_future(queue.run(hang, concurrency=1, timeout=0.05, stop=stop))
        assert await ended.get() == "started"
        stop.set()
        await run
        assert await ended.get() is True
        run = asyncio.ensure_future(queue.run(hang, timeout=600))
        assert await ended.get() == "started"
        run.cancel()
        await asyncio.wait([run])
        assert ended.get_nowait() is False
        return await queue.status(message_id)

    status = asyncio.run(asyncio.wait_for(main(), 60))
    assert (status.state, status.failures) == ("ready", 1)


def test_snooze_ends_a_with_block(client, topic):
    queue = client.queue(topic)
    message_id = queue.publish(1)
    with queue.take(wait=60)[0]:
        raise rukun.Snooze(0)
    with queue.take(wait=60)[0]:
        raise rukun.Snooze(31 * 86400)
    status = queue.status(message_id)
    assert status.failures == 1 and "delay_ms" in status.reason


def test_a_worker_snoozes_jobs_that_its_limiter_denies(client, topic):
    app, queue = Worker(client), client.queue(topic)
    app.handler(topic, retries=0, limit=app.aio.limiter(topic, rate=1, per=3600))(lambda job: None)
    queue.publish_many(range(3))
    assert client.limiter(topic, rate=1, per=3600).take()
    other = client.queue(topic + "-other")
    app.handler(other.topic)(lambda job: None)
    with running(app):
        wait_until(lambda: queue.info()["delayed"] == 1)
        other.publish_many(range(3))
        wait_until(lambda: other.stats()["acked"] == 3)
    assert queue.info()["ready"] == 2


@pytest.mark.parametrize("options", [{"timeout": 0}, {"timeout": "1"}, {"limit": 10}])
def test_invalid_limits_are_rejected(client, options):
    with pytest.raises((TypeError, ValueError), match=next(iter(options))):
        Worker(client).handler("t", **options)


def test_search(client, topic):
    client.queue(topic).publish_many(["order 41", "Order 42", "order 43"])

    async def search():
        return await rukun.aio.Client(client).queue(topic).peek(search="order 42")

    for found in client.queue(topic).peek(search="order 42"), asyncio.run(search()):
        assert [line["message"] for line in found] == ["Order 42"]
