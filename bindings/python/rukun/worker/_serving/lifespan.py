"""Opens an application's resources before a worker's first job, and closes them after its last."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import contextvars
import inspect
from collections.abc import AsyncIterator, Callable, Iterator
from typing import Any

from ..._connection.calls import until_over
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
def entered(manager: Any, loop: Loop,
            abort: Callable[[], None]) -> Iterator[tuple[Any, contextvars.Context]]:
    """Yields the manager's state, and a copy of its context. An async manager runs in the loop of
    the handlers. One task enters and leaves it, as task groups require.

    abort: stops the worker if the manager ends by itself, which cancels that task."""
    if not hasattr(manager, "__aenter__"):
        with manager as state:
            yield state, contextvars.copy_context()
        return
    opened: concurrent.futures.Future[Any] = concurrent.futures.Future()
    closing: concurrent.futures.Future[None] = concurrent.futures.Future()

    async def live() -> None:
        closed, interruption = asyncio.wrap_future(closing), None
        try:
            async with manager as state:
                opened.set_result((state, contextvars.copy_context()))
                try:
                    await asyncio.shield(closed)
                except asyncio.CancelledError as error:
                    interruption = error
                    abort()
                    await until_over(closed)  # its resources stay open until no handler runs
                    raise
        except asyncio.CancelledError:
            if interruption is None:
                raise
        if interruption is not None:
            raise RuntimeError("the lifespan ended while the worker was running") from interruption

    ended = loop.start(live())
    concurrent.futures.wait([opened, ended], return_when=concurrent.futures.FIRST_COMPLETED)
    if not opened.done():
        loop.result(ended)
    try:
        yield opened.result()
    finally:
        closing.set_result(None)
        loop.result(ended)
