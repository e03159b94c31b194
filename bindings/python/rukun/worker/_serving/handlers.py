"""Calls a worker's handlers, inside their middleware, in a job's thread or in the event loop."""

from __future__ import annotations

import contextvars
import dataclasses
import functools
import inspect
from collections.abc import Callable, Sequence
from typing import Any

from ..._connection.calls import awaited, off_loop
from ...queues import job_async
from ...queues._attempts.attempt import State
from ...queues._attempts.base_job import BaseJob
from ...queues._running import follow_ups, returned, returned_async
from ...queues._running.limits import Limits
from ...queues.job import Job
from ...queues.messages import Message, ack_arguments
from ...tasks import Task
from . import middleware


@dataclasses.dataclass
class Handler:
    function: Callable[[Any], Any]
    is_async: bool
    task: Task[Any, Any] | None
    settings: dict[str, Any]  # of queue.configure
    schedule: dict[str, Any] | None  # the fields of schedule.set
    limits: Limits

    @functools.cached_property
    def starts_in_loop(self) -> bool:
        """False for an async function below a blocking decorator."""
        function = self.function
        return any(map(inspect.iscoroutinefunction, (function, type(function).__call__)))


class Dispatcher:
    """The handlers of one run. Each call returns the value that may have follow-ups."""

    def __init__(self, handlers: dict[str, Handler], functions: Sequence[middleware.Middleware]):
        self._handlers = handlers
        self._middleware = tuple(functions)

    def is_async(self, job: BaseJob) -> bool:
        return self._handlers[job.topic].is_async

    def handle(self, job: Job[Any]) -> Any:
        job._types = (handler := self._handlers[job.topic]).task
        with middleware.of_thread():
            return middleware.call(self._middleware, job, lambda: self._run(handler, job))

    async def handle_async(self, job: job_async.Job[Any]) -> Any:
        job._types = (handler := self._handlers[job.topic]).task
        if not self._middleware:
            return await self._run_async(handler, job)
        return await middleware.call_async(self._middleware, job,
                                           lambda: self._run_async(handler, job))

    def _run(self, handler: Handler, job: Job[Any]) -> Any:
        result = _call(handler, job)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the handler returned a coroutine; define it with 'async def'")
        return self._checked(handler, job, returned.finish(result, job.check))

    async def _run_async(self, handler: Handler, job: job_async.Job[Any]) -> Any:
        start = functools.partial(_call if handler.starts_in_loop else _call_in_thread, handler)
        return self._checked(handler, job, await returned_async.run_handler(job, start))

    def _checked(self, handler: Handler, job: BaseJob, result: Any) -> Any:
        """Raises inside the middleware for what would fail the attempt afterwards. A task's result
        is kept for the ack, which must wait for the middleware."""
        attempt = job._attempt
        if handler.task is not None and handler.task.result is None:
            handler.task._check_follow_ups(result)
        elif handler.task is not None and attempt.state is State.RUNNING:
            attempt.result, result = handler.task._encode_result(result), None
        elif handler.task is not None and not isinstance(result, (Message, list)):
            result = None
        if not self._middleware:
            return result
        if messages := follow_ups.find(job, result):
            ack_arguments(attempt.client._codec, None, messages, job.tenant)
        elif attempt.state in (State.ACK_TRIED, State.DECLINED, State.CUT_SHORT):
            raise RuntimeError(attempt.settling_error)
        return messages


def _call(handler: Handler, job: BaseJob) -> Any:
    if handler.task is not None:
        job.data  # an invalid payload fails the attempt before the handler has any effect
    return handler.function(job)


async def _call_in_thread(handler: Handler, job: BaseJob) -> Any:
    """A blocking decorator around an async function may start an event loop of its own."""
    def call() -> tuple[Any, contextvars.Context]:
        with middleware.of_thread():
            return _call(handler, job), contextvars.copy_context()

    result, context = await off_loop(call)
    for variable, value in context.items():  # the decorator may have set one for the function
        variable.set(value)
    return await awaited(result)
