"""Opens an application's resources before a worker's first job, and closes them after its last."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import inspect
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from .loop import Loop


def manager_of(function: Callable[[Any], Any], app: object) -> Any:
    """Returns a blocking or an async context manager."""
    made = function(app)
    if inspect.isgenerator(made):
        steps: Iterator[Any] = made
        return contextlib.contextmanager(lambda: steps)()
    if inspect.isasyncgen(made):
        async_steps: AsyncIterator[Any] = made
        return contextlib.asynccontextmanager(lambda: async_steps)()
    if not (hasattr(made, "__enter__") or hasattr(made, "__aenter__")):
        if inspect.iscoroutine(made):
            made.close()
        raise TypeError("lifespan: expected a generator or a context manager, got "
                        f"{type(made).__name__}; write 'yield' where the worker runs")
    return made


@contextlib.contextmanager
def entered(manager: Any, loop: Loop) -> Iterator[Any]:
    """An async manager runs in the loop of the handlers. One task enters and leaves it, as task
    groups require."""
    if not hasattr(manager, "__aenter__"):
        with manager as state:
            yield state
        return
    opened: concurrent.futures.Future[Any] = concurrent.futures.Future()
    closing: concurrent.futures.Future[None] = concurrent.futures.Future()

    async def live() -> None:
        async with manager as state:
            opened.set_result(state)
            await asyncio.wrap_future(closing)

    ended = loop.start(live())
    concurrent.futures.wait([opened, ended], return_when=concurrent.futures.FIRST_COMPLETED)
    if not opened.done():
        loop.result(ended)
    try:
        yield opened.result()
    finally:
        if closing.set_running_or_notify_cancel():
            closing.set_result(None)
        loop.result(ended)
