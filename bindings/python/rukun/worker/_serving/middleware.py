"""Runs a handler inside middleware. See `Worker.around`.

A middleware is a generator function. Its `yield` stands for all that is inside it. Only a settled
job can end without a successful handler, so a middleware that swallows an error or never yields
cannot cause an ack by mistake. Likewise, a `yield` does not return normally once the attempt has
timed out, its job was deleted, or the worker has requeued it."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import sys
from collections.abc import Awaitable, Callable, Iterator, Sequence
from typing import Any

from ... import errors
from ..._connection import paging
from ...queues import job_async
from ...queues._attempts import settlements
from ...queues._attempts.attempt import State
from ...queues._attempts.base_job import BaseJob, Snooze

Middleware = Callable[[Any], Any]


def check(function: Middleware) -> None:
    inner = inspect.unwrap(function) if callable(function) else None
    if not any(inspect.isgeneratorfunction(each) or inspect.isasyncgenfunction(each)
               for each in (function, inner, type(function).__call__)):
        raise TypeError(f"around: {name_of(function)} is not a generator function; write 'yield' "
                        "where the handler runs")
    if inner is not function and getattr(function, "__code__", None) in _CONTEXT_MANAGERS:
        raise TypeError(f"around: remove @contextmanager from {name_of(function)}")


def is_async(function: Middleware) -> bool:
    return any(map(inspect.isasyncgenfunction,
                   (function, inspect.unwrap(function), type(function).__call__)))


def name_of(function: object) -> str:
    return getattr(function, "__name__", repr(function))


class _Layer:
    """One middleware around one job. Entering it returns whether it has yielded."""

    def __init__(self, function: Middleware, job: Any):
        self._function = function
        self._job = job
        self._steps = function(job)
        self._has_yielded = False

    def __enter__(self) -> bool:
        self._has_yielded = self._step(None)
        return self._entered()

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> bool:
        return self._has_yielded and self._left(self._step(error), error)

    async def __aenter__(self) -> bool:
        self._has_yielded = await self._step_async(None)
        return self._entered()

    async def __aexit__(self, kind: object, error: BaseException | None, trace: object) -> bool:
        return self._has_yielded and self._left(await self._step_async(error), error)

    def _step(self, error: BaseException | None) -> bool:
        """Runs the generator. Returns True at a `yield`, and False at its end."""
        try:
            self._steps.send(None) if error is None else self._steps.throw(error)
        except StopIteration:
            return False
        return True

    async def _step_async(self, error: BaseException | None) -> bool:
        if not inspect.isasyncgen(self._steps):
            has_yielded = self._step(error)
        else:
            try:
                await (self._steps.asend(None) if error is None else self._steps.athrow(error))
                has_yielded = True
            except StopAsyncIteration:
                has_yielded = False
        await settlements.finish(self._job._attempt)  # a plain generator cannot await its calls
        return has_yielded

    def _entered(self) -> bool:
        if not (self._has_yielded or self._job.is_settled):
            raise RuntimeError(f"the middleware {name_of(self._function)} neither ran the handler "
                               "nor settled the job; to skip a job, call job.ack()")
        return self._has_yielded

    def _left(self, has_yielded_again: bool, error: BaseException | None) -> bool:
        """Returns whether the error is handled."""
        if has_yielded_again:
            raise RuntimeError(f"the middleware {name_of(self._function)} yields more than once")
        return isinstance(error, Exception) and self._job._attempt.state is State.SETTLED


def _check_attempt(job: BaseJob) -> paging.Steps[None]:
    """Raises if the attempt has ended without the application."""
    if job._attempt.state is State.SETTLED:
        return
    job._attempt.check()
    if job.is_cancelled:
        try:  # A job is also gone once it is a dead letter, but its late ack still counts.
            is_deleted = (yield "queue.job", {"id": job.message_id})["state"] == "removed"
        except errors.Error as error:
            is_deleted = isinstance(error, errors.NotFound)
        if is_deleted:
            job.check()


def call(functions: Sequence[Middleware], job: BaseJob, handle: Callable[[], Any]) -> Any:
    if not functions:
        return handle()
    result = None
    with _Layer(functions[0], job) as has_yielded:
        if has_yielded:
            try:
                inner = call(functions[1:], job, handle)
            except Snooze:
                paging.run(_check_attempt(job), job._attempt.client.call)
                raise
            paging.run(_check_attempt(job), job._attempt.client.call)
            result = inner
    return result


async def call_async(functions: Sequence[Middleware], job: job_async.Job[Any],
                     handle: Callable[[], Awaitable[Any]]) -> Any:
    if not functions:
        return await handle()
    result = None
    async with _Layer(functions[0], job) as has_yielded:
        if has_yielded:
            try:
                inner = await call_async(functions[1:], job, handle)
            except (Snooze, asyncio.CancelledError):
                await paging.run_async(_check_attempt(job), job._calls.call)
                raise
            await paging.run_async(_check_attempt(job), job._calls.call)
            result = inner
    return result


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


_with_django = contextlib.contextmanager(_django_connections)
_WITHOUT_DJANGO = contextlib.nullcontext()


def of_thread() -> contextlib.AbstractContextManager[None]:
    """Surrounds the blocking part of each job."""
    return _with_django() if "django" in sys.modules else _WITHOUT_DJANGO


#: The code of the wrappers that these decorators return.
_CONTEXT_MANAGERS = [getattr(decorate(_django_connections), "__code__")  # type: ignore[operator]
                     for decorate in (contextlib.contextmanager, contextlib.asynccontextmanager)]
