"""A worker for several topics, with handlers that are registered by decorator.

    app = rukun.worker.Worker()

    @app.handler("mail", retries=5)
    def send(job):
        smtp.send(job.data)

Run it with `python -m rukun.worker MODULE:app`."""

from __future__ import annotations

import contextlib
import contextvars
import datetime
import functools
import inspect
import logging
import math
import os
import socket
import threading
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, TypeVar, Union, overload

from .. import aio
from .._base import termination, values
from .._base.values import Duration
from ..client import Client
from ..limiters.limiter import Limiter
from ..queues import schedule
from ..queues._running import runner
from ..queues._running.limits import Limits
from ..queues.queues import Order, checked_order
from ..tasks import Task
from ._serving import lifespan as lifespans, middleware
from ._serving.declarations import FATAL, Declaration, Declarations
from ._serving.handlers import Dispatcher, Handler
from ._serving.loop import Loop
from ._serving.runner import WorkerRunner

if TYPE_CHECKING:
    from ._serving.signatures import FollowUpDecorator, TaskDecorator

__all__ = ["Worker"]

F = TypeVar("F", bound=Callable[..., Any])
M = TypeVar("M", bound=Callable[[Any], Union[Iterator[None], AsyncIterator[None]]])
P = TypeVar("P")
R = TypeVar("R")

log = logging.getLogger("rukun")

_BACKOFF_MAX_MS = 300_000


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
    lifespan: a generator function, blocking or async, or one that returns a context manager. It
        gets the worker, and surrounds each `run`. What it yields becomes `state`, and each job gets
        a copy of its context variables. If it fails early, `run` requeues its jobs and raises.

    `client` and `aio` are the worker's blocking and asyncio clients, for use in handlers."""

    def __init__(self, client: Client | None = None, *, concurrency: int = 8,
                 order: Order = "round_robin", visibility: Duration = 30,
                 shutdown_timeout: Duration | None = 25, hung_handlers_max: int | None = None,
                 lifespan: Callable[[Worker], Any] | None = None):
        values.function(lifespan, "lifespan")
        checked_order(order)
        values.number(concurrency, "concurrency")
        values.number(hung_handlers_max, "hung_handlers_max")
        values.positive(visibility, "visibility")
        _grace(shutdown_timeout)
        if client is not None and not isinstance(client, Client):
            raise TypeError(f"client: expected a blocking rukun.Client, got {client!r}")
        self.client = client or Client(connect=False)
        self.aio = aio.Client(self.client)
        self.concurrency = concurrency
        self.order = order
        self.visibility = visibility
        self.shutdown_timeout = shutdown_timeout
        self.hung_handlers_max = hung_handlers_max
        self.state: Any = None
        self._lifespan = lifespan
        self._handlers: dict[str, Handler] = {}
        self._middleware: list[middleware.Middleware] = []
        self._has_unfinished_jobs = False

    def around(self, function: M) -> M:
        """Registers middleware: a generator function that gets the job, and yields where the
        handler runs. It runs in the handler's thread or task. The first one is outermost.

        The handler's exception is raised at the `yield`, and still fails the attempt if it is
        caught. So does the middleware's own, or a return without a `yield`. To skip a job or to
        handle an error, settle the job. After a timeout, the `yield` raises JobTimeout. An async
        generator needs async handlers."""
        middleware.check(function)
        self._middleware.append(function)
        return function

    @overload
    def handler(self, topic: str, *, retries: int | None = None,
                backoff: Duration | None = None, backoff_max: Duration | None = None,
                dead_topic: str | None = None, cron: str | None = None,
                every: Duration | None = None, timezone: str | datetime.tzinfo | None = None,
                missed: schedule.Missed | None = None, overlap: schedule.Overlap | None = None,
                timeout: Duration | None = None, limit: Limiter | aio.Limiter | None = None,
                cancel_with_job: bool = False, keep_ms: int | None = None,
                jitter: Duration | None = None) -> Callable[[F], F]: ...

    @overload
    def handler(self,  # type: ignore[misc]  # it is a special case of the next one
                topic: Task[P, None], *, retries: int | None = None,
                backoff: Duration | None = None, backoff_max: Duration | None = None,
                dead_topic: str | None = None, cron: str | None = None,
                every: Duration | None = None, timezone: str | datetime.tzinfo | None = None,
                missed: schedule.Missed | None = None, overlap: schedule.Overlap | None = None,
                timeout: Duration | None = None, limit: Limiter | aio.Limiter | None = None,
                cancel_with_job: bool = False, keep_ms: int | None = None,
                jitter: Duration | None = None) -> FollowUpDecorator[P]: ...

    @overload
    def handler(self, topic: Task[P, R], *, retries: int | None = None,
                backoff: Duration | None = None, backoff_max: Duration | None = None,
                dead_topic: str | None = None, cron: str | None = None,
                every: Duration | None = None, timezone: str | datetime.tzinfo | None = None,
                missed: schedule.Missed | None = None, overlap: schedule.Overlap | None = None,
                timeout: Duration | None = None, limit: Limiter | aio.Limiter | None = None,
                cancel_with_job: bool = False, keep_ms: int | None = None,
                jitter: Duration | None = None) -> TaskDecorator[P, R]: ...

    def handler(self, topic: str | Task[Any, Any], *, retries: int | None = None,
                backoff: Duration | None = None, backoff_max: Duration | None = None,
                dead_topic: str | None = None, cron: str | None = None,
                every: Duration | None = None, timezone: str | datetime.tzinfo | None = None,
                missed: schedule.Missed | None = None, overlap: schedule.Overlap | None = None,
                timeout: Duration | None = None, limit: Limiter | aio.Limiter | None = None,
                cancel_with_job: bool = False, keep_ms: int | None = None,
                jitter: Duration | None = None) -> Any:
        """Registers a function or an async function, which receives each job of the topic.

        A return acks the job, and an exception nacks it. A returned `rukun.Message`, or a list of
        them, is published atomically with the ack. Raise `rukun.Snooze` to postpone the job.
        With a `rukun.Task`, `job.data` is its payload, and the handler returns its result.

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
        task = topic if isinstance(topic, Task) else None
        name = topic.topic if isinstance(topic, Task) else topic
        if not isinstance(name, str):
            raise TypeError('topic: expected str or rukun.Task; write @app.handler("topic")')
        if task is not None and task._keep_ms is not None:
            if keep_ms not in (None, task._keep_ms):
                raise ValueError(f"keep_ms: the task {name!r} has its own; pass keep= to Task")
            keep_ms = task._keep_ms
        settings = _retry_settings(retries, backoff, backoff_max)
        settings |= values.options(
            dead_topic=dead_topic, keep_ms=values.number(keep_ms, "keep_ms", 0),
            retry_jitter_ms=None if jitter is None else values.milliseconds(jitter, "jitter"))
        timing = values.options(cron=cron, every=every, timezone=timezone, missed=missed,
                                overlap=overlap)
        fields = schedule.set_fields(self.client._codec, name, **timing) if timing else None
        if timing and task is not None:
            task._check_schedule()
        limits = Limits(timeout, limit, cancel_with_job)

        def register(function: F) -> F:
            runner.check_handler(function, 1)
            if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
                raise TypeError(f"the handler of {name!r} is a generator; return a list instead")
            if name in self._handlers:
                raise ValueError(f"topic {name!r} already has a handler")
            is_async = any(map(inspect.iscoroutinefunction,
                               (inspect.unwrap(function), function, type(function).__call__)))
            if cancel_with_job and not is_async:
                raise TypeError(f"cancel_with_job: the handler of {name!r} is not async; call "
                                "job.check() in it instead")
            self._handlers[name] = Handler(function, is_async, task, settings, fields, limits)
            return function
        return register

    def run(self, *, topics: Iterable[str] | None = None, retries: int | None = None,
            backoff: Duration | None = None, stop: threading.Event | None = None) -> bool:
        """Handles jobs until `stop` is set, SIGTERM or Ctrl-C. Returns False if some were still
        running at the shutdown timeout. They are requeued, and the process should then exit.

        topics: serves only these. Default: all that have a handler.
        retries, backoff: for the handlers that do not set their own."""
        return self._run(WorkerRunner, topics, _retry_settings(retries, backoff, None), stop)

    def _run(self, new_runner: Callable[..., WorkerRunner], topics: Iterable[str] | None,
             defaults: dict[str, Any], stop: threading.Event | None) -> bool:
        values.event(stop, "stop")
        handlers = self._selected(topics)
        consumer, event = f"{socket.gethostname()}:{os.getpid()}", stop or threading.Event()
        source = self.client.queues(*handlers, order=self.order, consumer=consumer)
        declarations = Declarations(self.client, {
            name: Declaration(defaults | each.settings, each.schedule, each.task)
            for name, each in handlers.items()})
        terminated: list[bool] = []
        self._has_unfinished_jobs = False
        with contextlib.ExitStack() as stack:
            loop = stack.enter_context(contextlib.closing(Loop()))
            jobs = new_runner(
                source, Dispatcher(handlers, self._middleware), loop, self.aio._calls,
                self.concurrency, values.positive(self.visibility, "visibility") / 1000, event,
                {name: each.limits for name, each in handlers.items()}, fatal=FATAL,
                grace=_grace(self.shutdown_timeout), hung_handlers_max=self.hung_handlers_max)
            stack.enter_context(termination.on_sigterm(functools.partial(terminated.append, True)))
            if not stack.enter_context(
                    declarations.maintained(lambda: event.is_set() or terminated)):
                return True
            context = contextvars.copy_context()
            if self._lifespan is not None:
                self.state, context = stack.enter_context(lifespans.entered(
                    lifespans.manager_of(self._lifespan, self), loop, jobs.abort))
            log.info("rukun: worker %s serves %s with concurrency %d", consumer,
                     ", ".join(handlers), self.concurrency)
            try:
                if not terminated:
                    context.run(jobs.run)
            finally:
                self._has_unfinished_jobs = jobs.requeue_unfinished()
        return not self._has_unfinished_jobs

    def _selected(self, topics: Iterable[str] | None) -> dict[str, Handler]:
        names = list(self._handlers) if topics is None else values.texts(topics, "topics")
        if not self._handlers:
            raise ValueError('the worker has no handlers; add one with @app.handler("topic")')
        for name in names:
            if name not in self._handlers:
                raise ValueError(f"topic {name!r} has no handler; choose from "
                                 f"{list(self._handlers)}")
            for function in self._middleware:
                if middleware.is_async(function) and not self._handlers[name].is_async:
                    raise ValueError(f"the middleware {middleware.name_of(function)} is async, but "
                                     f"the handler of {name!r} is not; a plain generator works "
                                     "with both")
        return {name: self._handlers[name] for name in names}

    def __repr__(self) -> str:
        return f"<rukun.worker.Worker {list(self._handlers)}>"


def _grace(timeout: Duration | None) -> float:
    return math.inf if timeout is None else values.seconds(timeout, "shutdown_timeout")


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
