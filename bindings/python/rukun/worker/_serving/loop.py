"""The event loop in which a worker runs its async handlers."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import contextvars
import threading
from collections.abc import Awaitable, Callable
from typing import Any

from ..._base import clock

#: How long cancelled handlers get for their cleanup.
_CLOSE_SECONDS = 2.0


class Loop:
    """Runs in a thread of its own, so that blocking handlers do not stall it."""

    def __init__(self) -> None:
        self._started: concurrent.futures.Future[asyncio.AbstractEventLoop] = \
            concurrent.futures.Future()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._main()), daemon=True,
                                        name="rukun-loop")
        self._thread.start()
        self._loop = self._started.result()

    async def _main(self) -> None:
        self._closing = asyncio.Event()
        self._started.set_result(asyncio.get_running_loop())
        await self._closing.wait()

    def start(self, awaitable: Awaitable[Any]) -> concurrent.futures.Future[Any]:
        """Runs the awaitable in a new task. Pass the future to `result`."""
        async def guarded() -> tuple[Any, BaseException | None]:
            try:
                return await awaitable, None
            except BaseException as error:  # SystemExit would end the loop
                return None, error

        return asyncio.run_coroutine_threadsafe(guarded(), self._loop)

    @staticmethod
    def result(started: concurrent.futures.Future[Any]) -> Any:
        result, error = started.result()
        if error is not None:
            raise error
        return result

    def call_soon(self, callback: Callable[[], object],
                  context: contextvars.Context | None = None) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(callback, context=context)

    def ignore_frozen_time(self) -> None:
        """Keeps the loop's timers running in a test that has replaced `time.monotonic`."""
        if isinstance(self._loop, asyncio.BaseEventLoop):
            setattr(self._loop, "time", clock.now)

    def cancel(self, tasks: set[asyncio.Task[Any]]) -> None:
        """Waits briefly for their cleanup."""
        async def cancel_all() -> None:
            if cancelled := [task for task in tasks if task.cancel()]:
                await asyncio.wait(cancelled)

        concurrent.futures.wait([self.start(cancel_all())], _CLOSE_SECONDS)

    def close(self) -> None:
        """Cancels the remaining tasks."""
        self._loop.call_soon_threadsafe(self._closing.set)
        self._thread.join(_CLOSE_SECONDS)
