"""How a coroutine waits for a call of librukun: no thread waits for it, an event loop hears
when it ended."""

from __future__ import annotations

import asyncio
import concurrent.futures
import inspect
import json
import weakref
from collections.abc import Callable
from typing import Any, TypeVar

from .. import _rukun, errors, process, values
from .. import client as _client

R = TypeVar("R")

#: For memoized functions, which are several calls each.
_THREADS_MAX = 256


class _Ended:
    """Where calls end for the tasks of one event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop):
        self.queue = _rukun.completions_new()
        self.process = process.current()
        self.futures: dict[int, asyncio.Future[Any]] = {}
        self.late: dict[int, Any] = {}  # came as their tasks were being cancelled
        loop.add_reader(_rukun.completions_fd(self.queue), self.take)

    def take(self) -> None:
        futures = self.futures
        for number, outcome in _rukun.completions_take(self.queue):
            future = futures.pop(number, None)
            if future is None:
                continue
            if future.done():
                self.late[number] = outcome
            elif isinstance(outcome, errors.Error):
                future.set_exception(outcome)
            else:
                future.set_result(outcome)

    async def over(self, number: int, future: asyncio.Future[Any]) -> Any:
        """The end of a call whose task was cancelled; what it gave all the same, or None."""
        if self.process != process.current():
            return None  # the call is the parent's, and never ends here
        if future.cancelled() and number not in self.late:
            future = self.futures[number] = future.get_loop().create_future()
            await until_over(future)
        outcome = self.late.pop(number) if future.cancelled() else \
            future.exception() or future.result()
        return None if isinstance(outcome, errors.Error) else outcome

    def close(self, loop: asyncio.AbstractEventLoop) -> None:
        if not loop.is_closed():
            self.take()
            loop.remove_reader(_rukun.completions_fd(self.queue))


class _Resources:
    """What the calls of one client use in one process."""

    def __init__(self) -> None:
        self.waits = 0
        self.pool: concurrent.futures.ThreadPoolExecutor | None = None
        self.loops: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, _Ended] = \
            weakref.WeakKeyDictionary()


class Calls:
    """The calls of one client."""

    def __init__(self, client: _client.Client, waits: int | None):
        self.client = client
        self._waits_max = waits
        self._local = process.Local(_Resources)

    @property
    def _loops(self) -> weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, _Ended]:
        return self._local.get().loops

    def _begin(self, loop: asyncio.AbstractEventLoop) -> _Ended:
        if self.client._is_closed:
            raise errors.make(_rukun.ECLOSED, "client is closed")
        ended = self._loops[loop] = _Ended(loop)
        return ended

    async def handle(self) -> Any:
        """The client's. One that is not connected yet connects beside the loop."""
        if self.client._is_lazy and not self.client._is_connected:
            await in_thread(None, self.client._handle)
        return self.client._handle()

    async def run(self, start: Callable[..., int], *arguments: Any,
                  undo: Callable[[Any], Any] | None = None) -> Any:
        """What the call gives that `start`, a function of the private module, begins with
        these arguments. If its task is cancelled the call ends at once, and what it got at
        that moment is given back: by librukun, or, where it was on its way to the task
        already, by the coroutine undo(outcome)."""
        loop = asyncio.get_running_loop()
        ended = self._loops.get(loop) or self._begin(loop)
        number = start(*arguments, ended.queue)
        future = ended.futures[number] = loop.create_future()
        try:
            return await future
        except asyncio.CancelledError:
            if future.cancelled() and number not in ended.late:
                _rukun.pending_cancel(number)
            outcome = await ended.over(number, future)
            if undo is not None and outcome is not None:
                await until_over(asyncio.ensure_future(_quietly(undo(outcome))))
            raise
        except GeneratorExit:  # nobody will hear of it
            if ended.futures.pop(number, None) is not None:
                _rukun.pending_cancel(number)
            ended.late.pop(number, None)
            raise

    async def finish(self, start: Callable[..., int], *arguments: Any) -> Any:
        """The same for a call that is made to its end, whoever cancels its task meanwhile."""
        loop = asyncio.get_running_loop()
        ended = self._loops.get(loop) or self._begin(loop)
        number = start(*arguments, ended.queue)
        future = ended.futures[number] = loop.create_future()
        try:
            return await future
        except asyncio.CancelledError:
            await ended.over(number, future)
            raise

    async def wait(self, start: Callable[..., int], *arguments: Any,
                   undo: Callable[[Any], Any] | None = None) -> Any:
        """The same for a call that may wait long, of which the client may have a limit."""
        own = self._local.get()
        if self._waits_max is not None and own.waits >= self._waits_max:
            raise errors.make(_rukun.EBUSY, f"{own.waits} calls are already waiting; raise "
                                            "the client's waits option or retry later")
        own.waits += 1
        try:
            return await self.run(start, *arguments, undo=undo)
        finally:
            own.waits -= 1

    async def call(self, operation: str, **fields: Any) -> dict[str, Any]:
        """As `rukun.Client.call`."""
        run = self.wait if fields.get("wait_ms") else self.run
        answer: dict[str, Any] = json.loads(await run(
            _rukun.call_start, await self.handle(), operation, values.to_json(fields)))
        return answer

    async def in_thread(self, stop: Callable[[], Any], function: Callable[..., R],
                        *arguments: Any) -> R:
        """What is several calls that block; stop() ends what it does beside calls."""
        if self.client._is_closed:
            raise errors.make(_rukun.ECLOSED, "client is closed")
        own = self._local.get()
        if own.pool is None:
            own.pool = concurrent.futures.ThreadPoolExecutor(_THREADS_MAX, "rukun-memoize")
        return await in_thread(own.pool, function, *arguments, stop=stop)

    async def close(self) -> None:
        own = self._local.get()
        try:
            await in_thread(None, self.client.close)
        finally:
            if own.pool is not None:
                own.pool.shutdown(wait=False)
        running = asyncio.get_running_loop()
        loops = list(self._loops.items())
        self._loops.clear()
        for loop, ended in loops:
            if loop is running:
                ended.close(loop)
            elif not loop.is_closed():
                loop.call_soon_threadsafe(ended.close, loop)


async def in_thread(pool: concurrent.futures.Executor | None, function: Callable[..., R],
                    *arguments: Any, stop: Callable[[], Any] | None = None,
                    undo: Callable[[R], Any] | None = None, **named: Any) -> R:
    """For what is done seldom, and blocks. If its task is cancelled the call of librukun that
    it waits for ends, and undo(result) takes back what it gave all the same."""
    cancel = _rukun.cancel()

    def run() -> R:
        _rukun.cancel_use(cancel)
        try:
            return function(*arguments, **named)
        finally:
            _rukun.cancel_use(None)

    loop = asyncio.get_running_loop()
    future = loop.run_in_executor(pool, run)
    try:
        return await asyncio.shield(future)
    except asyncio.CancelledError:
        cancel.set()
        if stop is not None:
            stop()
        await until_over(future)
        if not future.cancelled() and future.exception() is None and undo is not None:
            await until_over(loop.run_in_executor(pool, undo, future.result()))
        raise


async def awaited(result: Any) -> Any:
    """What somebody's function gives, be it async or not."""
    return await result if inspect.isawaitable(result) else result


async def until_over(future: asyncio.Future[Any]) -> None:
    """However often the task that waits is cancelled."""
    while not future.done():
        try:
            await asyncio.wait([future])
        except asyncio.CancelledError:
            continue


async def _quietly(undone: Any) -> None:
    try:
        await undone
    except errors.Error:
        pass
