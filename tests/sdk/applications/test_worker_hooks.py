"""The lifespan, and what only Python's middleware has. The conformance suite has the rest."""

import asyncio
import contextlib
import contextvars
import functools
import threading

import pytest
import rukun
from harness.rukun_cluster import wait_until
from rukun.testing import drain
from rukun.worker import Worker

TENANT = contextvars.ContextVar("tenant")


def place():
    with contextlib.suppress(RuntimeError):
        return asyncio.current_task()
    return threading.current_thread()


def blocking_decorator(function):
    return functools.wraps(function)(lambda job: asyncio.run(function(job)))


@pytest.mark.parametrize("kind", ["blocking", "async", "async middleware", "decorated"])
def test_middleware_runs_where_the_handler_does(app, topic, kind):
    places, tenants = [], []

    def plain(job):
        token = TENANT.set(job.tenant)
        places.append(place())
        yield
        places.append(place())
        TENANT.reset(token)

    async def awaiting(job):
        with contextlib.contextmanager(plain)(job):
            await asyncio.gather()
            yield

    def handle(job):
        places.append(place())
        tenants.append(TENANT.get())
        return rukun.Message(f"{topic}/next", None)

    async def handle_async(job):
        return handle(job)

    app.around(awaiting if kind == "async middleware" else plain)
    app.handler(topic, retries=0)({"blocking": handle, "decorated": blocking_decorator(
        handle_async)}.get(kind, handle_async))
    app.client.queue(topic).publish(None, tenant="acme")
    drain(app)
    assert (tenants, len(places)) == (["acme"], 3)
    assert len(set(places)) == 1 + (kind == "decorated")
    assert app.client.queue(f"{topic}/next").info()["ready"] == 1


def test_middleware_can_turn_an_error_into_a_snooze(app, topic):
    failures = []

    @app.around
    def postpone(job):
        try:
            yield
        except ConnectionError:
            raise rukun.Snooze(600) from None

    @app.handler(topic, retries=0)
    def handle(job):
        failures.append(job.failures)
        if len(failures) == 1:
            raise ConnectionError

    app.client.queue(topic).publish(None)
    drain(app)
    assert failures == [0, 0]


def test_a_second_yield_fails_the_attempt(app, topic):
    app.around(lambda job: (yield from [None, None]))
    app.handler(topic, retries=0)(print)
    id = app.client.queue(topic).publish(None)
    drain(app)
    assert "yields more than once" in app.client.queue(topic).status(id).reason


def test_middleware_that_cannot_work_is_rejected(app, topic):
    async def awaiting(job):
        yield

    for wrong in print, None, contextlib.asynccontextmanager(awaiting):
        with pytest.raises(TypeError, match="around"):
            app.around(wrong)
    app.around(awaiting)
    app.handler(topic)(print)
    with pytest.raises(ValueError, match="awaiting is async, but the handler"):
        app.run()


@pytest.mark.parametrize("is_decorated", [False, True])
@pytest.mark.parametrize("is_async", [False, True])
def test_the_lifespan_surrounds_the_jobs(client, topic, is_async, is_decorated):
    events = []

    def plain(worker):
        assert worker is app
        events.append("open")
        start = place()
        yield getattr(start, "get_loop", lambda: "state")()
        events.append("close" if place() is start else "moved")

    async def awaiting(worker):
        with contextlib.contextmanager(plain)(worker) as state:
            yield state

    decorate = contextlib.asynccontextmanager if is_async else contextlib.contextmanager
    lifespan = awaiting if is_async else plain
    app = Worker(client, lifespan=decorate(lifespan) if is_decorated else lifespan)

    @app.handler(topic)
    async def handle(job):
        events.append(app.state == (asyncio.get_running_loop() if is_async else "state"))

    for _ in range(2):
        client.queue(topic).publish(None)
        drain(app)
    assert events == ["open", True, "close"] * 2


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("when, left", [("open", 1), ("close", 0)])
def test_an_error_of_the_lifespan_ends_the_run(client, topic, is_async, when, left):
    def plain(_):
        if when == "close":
            yield
        raise ConnectionError

    async def awaiting(_):
        for state in plain(_):
            yield state

    app = Worker(client, lifespan=awaiting if is_async else plain)
    app.handler(topic)(print)
    client.queue(topic).publish(None)
    with pytest.raises(ConnectionError):
        drain(app)
    assert client.queue(topic).info()["ready"] == left


def test_an_unfinished_handler_is_cancelled_before_the_lifespan_ends(client, topic):
    events, stop = [], threading.Event()

    def lifespan(_):
        yield
        events.append("closed")

    app = Worker(client, lifespan=lifespan, shutdown_timeout=0)

    @app.handler(topic)
    async def handle(job):
        stop.set()
        try:
            await asyncio.Event().wait()
        finally:
            events.append("cancelled")

    client.queue(topic).publish(None)
    assert not app.run(stop=stop)
    assert (events, client.queue(topic).info()["ready"]) == (["cancelled", "closed"], 1)


@pytest.mark.parametrize("is_async", [False, True])
def test_each_job_gets_a_copy_of_the_context_of_an_async_lifespan(client, topic, is_async):
    seen = []

    async def lifespan(_):
        token = TENANT.set("of the lifespan")
        yield
        TENANT.reset(token)

    def handle(job):
        seen.append(TENANT.get(None))
        TENANT.set("of an earlier job")

    async def handle_async(job):
        handle(job)

    app = Worker(client, lifespan=lifespan, concurrency=1)
    app.handler(topic)(handle_async if is_async else handle)
    client.queue(topic).publish_many(range(3))
    drain(app)
    assert seen == ["of the lifespan"] * 3


def test_a_lifespan_that_is_cancelled_stops_the_worker_and_closes_last(client, topic):
    events = []

    async def lifespan(_):
        with contextlib.suppress(asyncio.CancelledError):
            yield asyncio.current_task()
        events.append("closed")

    app = Worker(client, lifespan=lifespan)

    @app.handler(topic, retries=0)
    async def handle(job):
        app.state.cancel()
        try:
            await asyncio.Event().wait()
        finally:
            events.append("cancelled")

    client.queue(topic).publish(None)
    with pytest.raises(RuntimeError, match="the lifespan ended while the worker was running"):
        app.run()
    assert (events, client.queue(topic).info()["ready"]) == (["cancelled", "closed"], 1)


def test_async_handlers_hold_no_threads_also_beside_blocking_ones(client, topic):
    app, count, threads, gate = Worker(client, concurrency=200), 200, [], asyncio.Event()
    app.handler(f"{topic}/blocking")(print)

    @app.handler(topic, timeout=3600)
    async def handle(job):
        threads.append(threading.active_count())
        if len(threads) == count:
            gate.set()
        await gate.wait()

    client.queue(topic).publish_many(range(count))
    before = threading.active_count()
    assert drain(app) == {"done": count}
    assert max(threads) - before < 10


def test_a_blocked_loop_stops_neither_a_timeout_nor_blocking_handlers(app, topic):
    queue, has_run = app.client.queue, threading.Event()
    app.handler(f"{topic}/blocking")(lambda job: has_run.set())

    @app.handler(f"{topic}/behind")
    async def behind(job):
        pass

    @app.handler(topic, timeout=0.05, retries=0)
    async def block(job):
        queue(f"{topic}/behind").publish(None)
        wait_until(lambda: queue(f"{topic}/behind").info()["in_flight"])
        wait_until(lambda: queue(topic).info()["dead"])
        queue(f"{topic}/blocking").publish(None)
        wait_until(has_run.is_set)

    queue(topic).publish(None)
    assert drain(app) == {"dead": 1, "done": 2}


def test_a_blocking_decorator_can_set_a_variable_for_an_async_handler(app, topic):
    async def handle(job):
        assert TENANT.get() == "acme"

    app.handler(topic, retries=0)(
        functools.wraps(handle)(lambda job: (TENANT.set("acme"), handle(job))[1]))
    app.client.queue(topic).publish(None)
    assert drain(app) == {"done": 1}
