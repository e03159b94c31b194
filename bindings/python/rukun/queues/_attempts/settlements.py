"""Makes a call that settles a job count from the call, whether or not it is awaited.

A coroutine does nothing until it is awaited. A handler that forgot the `await` before `job.snooze`
would therefore get its job acked. The job records each such call, and the worker runs those that
are left when the handler ends."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import functools
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar, cast

from .attempt import Attempt

F = TypeVar("F", bound=Callable[..., Coroutine[Any, Any, Any]])


class Settlement:
    """One call. The first to await it runs it, and any other gets its outcome."""

    def __init__(self, pending: list[Settlement], coroutine: Coroutine[Any, Any, Any]):
        self._pending = pending
        self._coroutine: Coroutine[Any, Any, Any] | None = coroutine
        # A handler below a blocking decorator can have an event loop of its own.
        self._outcome: concurrent.futures.Future[Any] = concurrent.futures.Future()
        self._outcome.set_running_or_notify_cancel()
        pending.append(self)

    async def run(self) -> Any:
        coroutine, self._coroutine = self._coroutine, None
        if coroutine is None:
            return await asyncio.wrap_future(self._outcome)
        try:
            self._outcome.set_result(result := await coroutine)
            return result
        except BaseException as error:
            self._outcome.set_exception(error if isinstance(error, Exception) else
                                        RuntimeError("the call was cancelled"))
            raise
        finally:
            self._pending.remove(self)


async def finish(attempt: Attempt, has_failed: bool = False) -> None:
    """Runs the calls that nobody has awaited, and waits for those of other tasks.

    has_failed: another error is being raised, and theirs must not replace it."""
    with contextlib.suppress(*[Exception] if has_failed else []):
        while attempt.settlements and not attempt.is_inherited:
            await attempt.settlements[0].run()


class _BoundCall(functools.partial):  # type: ignore[type-arg]
    """As a partial of an async function, it passes `inspect.iscoroutinefunction`."""

    def __call__(self, /, *arguments: Any, **named: Any) -> Any:
        coroutine = super().__call__(*arguments, **named)
        awaitable: Any = Settlement(self.args[0]._attempt.settlements, coroutine).run()
        awaitable.__qualname__ = coroutine.__qualname__  # for Python's "never awaited" warning
        return awaitable


class _Method:
    def __init__(self, function: Callable[..., Any]):
        self._function = function

    def __get__(self, job: Any, kind: type | None = None) -> Any:
        return self._function if job is None else _BoundCall(self._function, job)


def counts_from_call(method: F) -> F:
    return cast(F, _Method(method))
