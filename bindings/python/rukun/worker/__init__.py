"""A worker for several topics, with handlers that are registered by decorator.

    app = rukun.worker.Worker()

    @app.handler("mail", retries=5)
    def send(job):
        smtp.send(job.data)

Run it with `python -m rukun.worker MODULE:app`."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import datetime
import functools
import inspect
import logging
import math
import os
import socket
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

from .. import aio, errors, runner, schedule, termination, values
from ..client import Client, deadline
from ..handling.limits import Limits
from ..limiter import Limiter
from ..queue import Job
from ..queues import Order
from ..values import Duration
from .declarations import FATAL, Declaration, Declarations
from .loop import Loop

__all__ = ["Worker"]

F = TypeVar("F", bound=Callable[..., Any])

log = logging.getLogger("rukun")

_BACKOFF_MAX_MS = 300_000
_REQUEUE_SECONDS = 2.0


@dataclasses.dataclass
class _Handler:
    function: Callable[[Any], Any]
    is_async: bool
    settings: dict[str, Any]  # of queue.configure
    schedule: dict[str, Any] | None  # the fields of schedule.set
    limits: Limits


class Worker:
    """The handlers of an application.

    client: a client with your own options, preferably with connect=False so that the worker can
        start during an outage. Default: one that reads the environment.
    concurrency: how many jobs run at once, over all topics.
    order: see `rukun.Client.queues`. "strict" follows the order of registration.
    visibility: how long it takes until the jobs of a dead worker are redelivered. It does not
        limit the run time of a handler.
    shutdown_timeout: how long running jobs can continue after a stop. None: no limit.
    hung_handlers_max: `run` stops and raises HungHandlers when this many handlers are still running
        30 s after their timeout or the cancellation of their job. None: no limit.

    `client` and `aio` are the worker's blocking and asyncio clients, for use in handlers."""

    def __init__(self, client: Client | None = None, *, concurrency: int = 8,
                 order: Order = "round_robin", visibility: Duration = 30,
                 shutdown_timeout: Duration | None = 25, hung_handlers_max: int | None = None):
        if client is not None and not isinstance(client, Client):
            raise TypeError(f"client: expected a blocking rukun.Client, got {client!r}")
        self.client = client or Client(connect=False)
        self.aio = aio.Client(self.client)
        self.concurrency = concurrency
        self.order = order
        self.visibility = visibility
        self.shutdown_timeout = shutdown_timeout
        self.hung_handlers_max = hung_handlers_max
        self._handlers: dict[str, _Handler] = {}
        self._has_unfinished_jobs = False

    def handler(self, topic: str, *, retries: int | None = None, backoff: Duration | None = None,
                backoff_max: Duration | None = None, dead_topic: str | None = None,
                cron: str | None = None, every: Duration | None = None,
                timezone: str | datetime.tzinfo | None = None,
                missed: schedule.Missed | None = None,
                overlap: schedule.Overlap | None = None, timeout: Duration | None = None,
                limit: Limiter | aio.Limiter | None = None, cancel_with_job: bool = False,
                keep_ms: int | None = None, jitter: Duration | None = None) -> Callable[[F], F]:
        """Registers a function or an async function, which receives each job of the topic.

        A return acks the job, and an exception nacks it. A returned `rukun.Message`, or a list of
        them, is published atomically with the ack. Raise `rukun.Snooze` to postpone the job.

        timeout: fails the attempt after this time. An async handler is cancelled, and the thread
            of a blocking one is abandoned.
        limit: a rate limiter. Each job takes a token, or is snoozed if there is none.
        cancel_with_job: cancels an async handler when its job is cancelled.

        These become settings of the topic when the worker starts:
        retries: deliveries after the first one, before the job is dead-lettered.
        backoff, backoff_max: the delay before the first retry, and the limit as it doubles.
        jitter: the most that is randomly added to each of these delays.
        dead_topic: where dead letters go.
        keep_ms: how long the status and result of a finished job are kept, in milliseconds.

        cron or every declares a schedule with the topic's name. See `rukun.Schedule.set`."""
        if not isinstance(topic, str):
            raise TypeError('topic: expected str; write @app.handler("topic")')
        settings = _retry_settings(retries, backoff, backoff_max)
        settings |= values.options(
            dead_topic=dead_topic, keep_ms=values.number(keep_ms, "keep_ms", 0),
            retry_jitter_ms=None if jitter is None else values.milliseconds(jitter, "jitter"))
        timing = values.options(cron=cron, every=every, timezone=timezone, missed=missed,
                                overlap=overlap)
        fields = schedule.set_fields(self.client._codec, topic, **timing) if timing else None
        limits = Limits(timeout, limit, cancel_with_job)

        def register(function: F) -> F:
            runner.check_handler(function, 1)
            if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
                raise TypeError(f"the handler of {topic!r} is a generator; return a list instead")
            if topic in self._handlers:
                raise ValueError(f"topic {topic!r} already has a handler")
            is_async = any(map(inspect.iscoroutinefunction,
                               (inspect.unwrap(function), function, type(function).__call__)))
            if cancel_with_job and not is_async:
                raise TypeError(f"cancel_with_job: the handler of {topic!r} is not async; call "
                                "job.check() in it instead")
            self._handlers[topic] = _Handler(function, is_async, settings, fields, limits)
            return function
        return register

    def run(self, *, topics: Iterable[str] | None = None, retries: int | None = None,
            backoff: Duration | None = None, stop: threading.Event | None = None) -> bool:
        """Handles jobs until `stop` is set, SIGTERM or Ctrl-C. Returns False if some were still
        running at the shutdown timeout. They are requeued, and the process should then exit.

        topics: serves only these. Default: all that have a handler.
        retries, backoff: for the handlers that do not set their own."""
        values.event(stop, "stop")
        names = list(self._handlers) if topics is None else values.texts(topics, "topics")
        if not self._handlers:
            raise ValueError('the worker has no handlers; add one with @app.handler("topic")')
        for name in set(names) - self._handlers.keys():
            raise ValueError(f"topic {name!r} has no handler; choose from {list(self._handlers)}")
        consumer, event = f"{socket.gethostname()}:{os.getpid()}", stop or threading.Event()
        source = self.client.queues(*names, order=self.order, consumer=consumer)
        grace = math.inf if self.shutdown_timeout is None else \
            values.seconds(self.shutdown_timeout, "shutdown_timeout")
        defaults = _retry_settings(retries, backoff, None)
        threads = runner.Runner(source, functools.partial(self._handle, event), self.concurrency,
                                values.positive(self.visibility, "visibility") / 1000, event,
                                {name: self._handlers[name].limits for name in names}, grace=grace,
                                fatal=FATAL, hung_handlers_max=self.hung_handlers_max)
        declarations = Declarations(self.client, {
            name: Declaration(defaults | self._handlers[name].settings,
                              self._handlers[name].schedule) for name in names})
        terminated: list[bool] = []
        self._loop, self._has_unfinished_jobs = Loop(), False
        try:
            with termination.on_sigterm(functools.partial(terminated.append, True)):
                if declarations.prepare(lambda pause: event.wait(pause) or terminated):
                    log.info("rukun: worker %s serves %s with concurrency %d", consumer,
                             ", ".join(names), self.concurrency)
                    with declarations.maintained():
                        threads.run()
        finally:
            unfinished = [job for job in threads.unfinished() if not job.is_settled]
            self._has_unfinished_jobs = bool(unfinished)
            _requeue(unfinished)
            self._loop.close()
        return not unfinished

    def _handle(self, stop: threading.Event, job: Job) -> Any:
        try:
            result = self._call(self._handlers[job.topic], job)
        except KeyboardInterrupt:
            stop.set()
            raise
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the handler returned a coroutine; define it with 'async def'")
        return result

    def _call(self, handler: _Handler, job: Job) -> Any:
        """A blocking decorator around an async function also runs in the job's thread, because
        it may start an event loop of its own."""
        with _django_connections():
            if not handler.is_async:
                return handler.function(job)
            view = aio.Job._view(job, self.aio._calls)
            result = handler.function(view)
        if not (inspect.isawaitable(result) or job._settlements):
            return result
        return self._loop.run(self._await(view, result))

    async def _await(self, job: aio.Job, result: Any) -> Any:
        task, loop = asyncio.current_task(), asyncio.get_running_loop()
        assert task is not None
        job._interrupt = functools.partial(loop.call_soon_threadsafe, task.cancel)
        if job._timeout is not None:  # the loop was blocked
            task.cancel()
        try:
            return await job._conclude(lambda: result)
        except asyncio.CancelledError:
            if not self._has_unfinished_jobs:
                job.check()
                raise
            return None  # the shutdown has requeued the job
        finally:
            job._interrupt = None

    def __repr__(self) -> str:
        return f"<rukun.worker.Worker {list(self._handlers)}>"


@contextlib.contextmanager
def _django_connections() -> Iterator[None]:
    """Treats this thread's database connections as Django does around a request. A broken
    connection would otherwise fail every later job of the thread."""
    def clean_up() -> None:
        db = sys.modules.get("django.db")
        if hasattr(db, "close_old_connections") and sys.modules["django.conf"].settings.configured:
            assert db is not None
            db.reset_queries()
            db.close_old_connections()

    clean_up()
    try:
        yield
    finally:
        clean_up()


def _retry_settings(retries: int | None, backoff: Duration | None,
                    backoff_max: Duration | None) -> dict[str, Any]:
    settings = {}
    if (count := values.number(retries, "retries", 0)) is not None:
        settings["deliveries_max"] = count + 1
    if backoff is not None:
        settings["retry_ms"] = values.milliseconds(backoff, "backoff")
        settings["retry_max_ms"] = max(settings["retry_ms"], _BACKOFF_MAX_MS)
    if backoff_max is not None:
        settings["retry_max_ms"] = values.milliseconds(backoff_max, "backoff_max")
    return settings


def _requeue(jobs: list[Job]) -> None:
    """During an outage, the jobs are redelivered after their visibility timeout instead."""
    is_reachable = True
    for job in jobs:
        log.warning("rukun: %s: %r did not finish before the shutdown", job.topic, job)
        job.is_settled = True  # a handler that ends later must not ack or nack
        job.stop_keepalive()
        try:
            if is_reachable:
                with deadline(_REQUEUE_SECONDS):
                    job.release()
        except errors.Error as error:
            is_reachable = isinstance(error, (errors.StaleDelivery, errors.Gone))
