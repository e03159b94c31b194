"""Calls a worker's handlers, inside their middleware, in a job's thread or in the event loop."""

from __future__ import annotations

import asyncio
import dataclasses
import functools
import inspect
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from .. import aio
from ..aio.calls import Calls, awaited, off_loop
from ..handling import returned
from ..handling.limits import Limits
from ..job import Job
from ..messages import Message
from ..tasks import Task
from . import middleware
from .loop import Loop


@dataclasses.dataclass
class Handler:
    function: Callable[[Any], Any]
    is_async: bool
    task: Task[Any, Any] | None
    settings: dict[str, Any]  # of queue.configure
    schedule: dict[str, Any] | None  # the fields of schedule.set
    limits: Limits


class Dispatcher:
    """The handlers of one run."""

    def __init__(self, handlers: dict[str, Handler], functions: Sequence[middleware.Middleware],
                 calls: Calls, loop: Loop):
        self._has_given_up = False
        self._tasks: set[asyncio.Task[Any]] = set()  # only the loop uses it
        self._handlers = handlers
        self._middleware = tuple(functions)
        self._calls = calls
        self._loop = loop

    def handle(self, job: Job[Any]) -> Any:
        """Runs in the job's thread. Returns the value in which the worker looks for follow-ups."""
        handler = self._handlers[job.topic]
        job._task = handler.task
        if handler.is_async:
            result = self._call_async(handler, job)
        else:
            result = middleware.call((*middleware.of_thread(), *self._middleware), job,
                                     lambda: self._call_blocking(handler, job))
        if job._task_result is not None and job._is_open:
            job.ack(job._task_result)
        return result

    def give_up(self) -> None:
        """Cancels the async handlers whose jobs the shutdown has requeued. They may hold resources
        that the lifespan is about to close."""
        self._has_given_up = True
        self._loop.cancel(self._tasks)

    @staticmethod
    def _call(handler: Handler, job: Any) -> Any:
        if handler.task is not None:
            job.data  # an invalid payload fails the attempt before the handler has any effect
        return handler.function(job)

    @staticmethod
    def _checked(handler: Handler, job: Any, result: Any) -> Any:
        """Keeps a task's result for the ack, which must wait for the middleware."""
        if handler.task is None:
            return result
        if handler.task.result is None:
            handler.task._check_follow_ups(result)
            return result
        if job._is_open and job._may_ack and job._pending_ack is None:
            job._task_result = handler.task._encode_result(result)
            return None
        return result if isinstance(result, (Message, list)) else None

    def _call_blocking(self, handler: Handler, job: Job[Any]) -> Any:
        result = self._call(handler, job)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the handler returned a coroutine; define it with 'async def'")
        return self._checked(handler, job, returned.finish(result, job.check))

    def _call_in_thread(self, handler: Handler, job: aio.Job[Any]) -> Any:
        """A blocking decorator around an async function runs in a thread, because it may start an
        event loop of its own."""
        return middleware.call(middleware.of_thread(), job, lambda: self._call(handler, job))

    def _call_async(self, handler: Handler, blocking: Job[Any]) -> Any:
        job = aio.Job._view(blocking, self._calls)
        if self._middleware:
            return self._loop.run(self._in_task(job, lambda: middleware.call_async(
                self._middleware, job, lambda: self._conclude(handler, job, self._start))))
        result = self._call_in_thread(handler, job)
        if not (inspect.isawaitable(result) or job._settlements):
            return self._checked(handler, job, result)
        return self._loop.run(self._in_task(
            job, lambda: self._conclude(handler, job, lambda *_: result)))

    async def _start(self, handler: Handler, job: aio.Job[Any]) -> Any:
        if inspect.iscoroutinefunction(handler.function):
            return await self._call(handler, job)
        return await awaited(await off_loop(lambda: self._call_in_thread(handler, job)))

    async def _conclude(self, handler: Handler, job: aio.Job[Any],
                        start: Callable[[Handler, aio.Job[Any]], Any]) -> Any:
        return self._checked(handler, job, await job._conclude(lambda: start(handler, job)))

    async def _in_task(self, job: aio.Job[Any], work: Callable[[], Awaitable[Any]]) -> Any:
        task, loop = asyncio.current_task(), asyncio.get_running_loop()
        assert task is not None
        job._interrupt = functools.partial(loop.call_soon_threadsafe, task.cancel)
        if job._timeout is not None:  # the loop was blocked
            task.cancel()
        self._tasks.add(task)
        try:
            return await work()
        except asyncio.CancelledError:
            if not self._has_given_up:
                job.check()
                raise
            return None
        finally:
            job._interrupt = None
            self._tasks.remove(task)
