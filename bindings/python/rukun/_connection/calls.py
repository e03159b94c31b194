"""How a coroutine waits for a call of librukun: no thread waits for it, an event loop hears
when it ended."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import contextvars
import functools
import inspect
import json
import threading
import weakref
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from .. import _rukun, errors
from .._base import process, values
from . import hooks, retries, waits as handler_waits
from .base_client import BaseClient

R = TypeVar("R")


class Ended:
    """Where calls end for the tasks of one event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop):
        self.queue = _rukun.completions_new()
        self.process = process.current()
        self.futures: dict[int, asyncio.Future[Any]] = {}
        self.late: dict[int, Any] = {}  # came as their tasks were being cancelled
        #: Arguments of calls whose coroutine was closed. librukun uses a lock until its call ends.
        self.borrowed: dict[int, Any] = {}
        #: Called with a call's outcome when it is taken, before any task resumes.
        self.observers: dict[int, Callable[[Any], None]] = {}
        self.connecting: asyncio.Future[Any] | None = None
        loop.add_reader(_rukun.completions_fd(self.queue), self.take)

    def take(self) -> None:
        futures = self.futures
        for number, outcome in _rukun.completions_take(self.queue):
            if hooks.needs_contexts:
                hooks.contexts.pop(number, None)
            if number in self.observers:
                self.observers.pop(number)(outcome)
            future = futures.pop(number, None)
            if future is None:
                self.borrowed.pop(number, None)
                continue
            if future.done():
                self.late[number] = outcome
            elif isinstance(outcome, errors.Error):
                future.set_exception(outcome)
            else:
                future.set_result(outcome)

    def start(self, retry: int, start: Callable[..., int], arguments: tuple[Any, ...]) -> int:
        number: int = retries.call_with(retry, start, *arguments, self.queue)
        hooks.keep_context(number)
        return number

    def connected(self, attempt: asyncio.Future[Any]) -> None:
        self.connecting = None
        attempt.exception()  # every task that waited for it may have been cancelled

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
        self.loops: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, Ended] = \
            weakref.WeakKeyDictionary()


class Calls:
    """The calls of one client."""

    def __init__(self, client: BaseClient, waits: int | None):
        self.client = client
        self._waits_max = waits
        self._local = process.Local(_Resources)

    @property
    def _loops(self) -> weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, Ended]:
        return self._local.get().loops

    def _begin(self, loop: asyncio.AbstractEventLoop) -> Ended:
        if self.client._is_closed:
            raise errors.make(_rukun.ECLOSED, "client is closed")
        ended = self._loops[loop] = Ended(loop)
        return ended

    def ended(self, loop: asyncio.AbstractEventLoop) -> Ended:
        return self._loops.get(loop) or self._begin(loop)

    async def handle(self) -> Any:
        """Returns the client's handle. The tasks of a loop share one attempt to connect."""
        if self.client._is_lazy and not self.client._is_connected:
            loop = asyncio.get_running_loop()
            ended = self._loops.get(loop) or self._begin(loop)
            if ended.connecting is None:
                ended.connecting = _start_thread(self.client._handle)
                ended.connecting.add_done_callback(ended.connected)
            await asyncio.shield(ended.connecting)
        return self.client._handle()

    async def run(self, start: Callable[..., int], *arguments: Any,
                  undo: Callable[[Any], Any] | None = None,
                  observe: Callable[[Any], None] | None = None) -> Any:
        """What the call gives that `start`, a function of the private module, begins with
        these arguments. If its task is cancelled the call ends at once, and what it got at
        that moment is given back: by librukun, or, where it was on its way to the task
        already, by the coroutine undo(outcome)."""
        loop = asyncio.get_running_loop()
        ended = self._loops.get(loop) or self._begin(loop)
        retry = retries.of_task.get()
        number = ended.start(retry, start, arguments) if retry or hooks.needs_contexts else \
            start(*arguments, ended.queue)
        future = ended.futures[number] = loop.create_future()
        if observe is not None:
            ended.observers[number] = observe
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
                ended.borrowed[number] = arguments
                _rukun.pending_cancel(number)
            ended.late.pop(number, None)
            raise

    async def run_all(self,
                      calls: Iterable[tuple[Callable[..., int], tuple[Any, ...]]]) -> list[Any]:
        """Runs calls that get nothing to give back, and returns their results or exceptions. All
        start before another task runs, so that its writes come after them."""
        loop = asyncio.get_running_loop()
        ended = self._loops.get(loop) or self._begin(loop)
        futures: list[asyncio.Future[Any]] = []
        started: dict[int, asyncio.Future[Any]] = {}
        for start, arguments in calls:
            futures.append(loop.create_future())
            try:
                number = ended.start(retries.of_task.get(), start, arguments)
                started[number] = ended.futures[number] = futures[-1]
            except (errors.Error, ValueError) as error:
                futures[-1].set_exception(error)
        try:
            return list(await asyncio.gather(*futures, return_exceptions=True))
        except asyncio.CancelledError:
            # The number of a call that has ended may belong to another call by now.
            started = {number: future for number, future in started.items() if future.cancelled()}
            for number in started.keys() - ended.late.keys():
                _rukun.pending_cancel(number)
            for number, future in started.items():
                await ended.over(number, future)
            raise

    async def finish(self, start: Callable[..., int], *arguments: Any) -> Any:
        """The same for a call that is made to its end, whoever cancels its task meanwhile."""
        loop = asyncio.get_running_loop()
        ended = self._loops.get(loop) or self._begin(loop)
        retry = retries.of_task.get()
        number = ended.start(retry, start, arguments) if retry or hooks.needs_contexts else \
            start(*arguments, ended.queue)
        future = ended.futures[number] = loop.create_future()
        try:
            return await future
        except asyncio.CancelledError:
            await ended.over(number, future)
            raise

    async def wait(self, start: Callable[..., int], *arguments: Any,
                   undo: Callable[[Any], Any] | None = None,
                   observe: Callable[[Any], None] | None = None) -> Any:
        """The same for a call that may wait long, of which the client may have a limit."""
        own = self._local.get()
        if self._waits_max is not None and own.waits >= self._waits_max:
            raise errors.make(_rukun.EBUSY, f"{own.waits} calls are already waiting; raise "
                                            "the client's waits option or retry later")
        own.waits += 1
        try:
            call = self.run(start, *arguments, undo=undo, observe=observe)
            if (reason := handler_waits.timeout_reason()) is None:
                return await call
            try:
                return await asyncio.wait_for(call, handler_waits.CLEANUP_SECONDS)
            except asyncio.TimeoutError:
                error = errors.JobTimeout(reason)
                error.outcome = "unknown"
                raise error from None
        finally:
            own.waits -= 1

    async def call(self, operation: str, **fields: Any) -> dict[str, Any]:
        """As `rukun.Client.call`."""
        run = self.wait if fields.get("wait_ms") else self.run
        answer: dict[str, Any] = json.loads(await run(
            _rukun.call_start, await self.handle(), operation, values.to_json(fields)))
        return answer

    async def call_unlimited(self, operation: str, **fields: Any) -> dict[str, Any]:
        """Like `call`, but a wait does not count against the client's `waits`."""
        answer: dict[str, Any] = json.loads(await self.run(
            _rukun.call_start, await self.handle(), operation, values.to_json(fields)))
        return answer

    def send(self, operation: str, **fields: Any) -> None:
        """Starts a call of a connected client, and ignores its result and its errors."""
        with contextlib.suppress(errors.Error):
            self.start(_rukun.call_start, self.client._handle(), operation, values.to_json(fields))

    def start(self, start: Callable[..., int], *arguments: Any) -> None:
        """Like `send`, for a function of the private module."""
        with contextlib.suppress(errors.Error, RuntimeError):  # closed, or no loop is running
            loop = asyncio.get_running_loop()
            ended = self._loops.get(loop) or self._begin(loop)
            start(*arguments, ended.queue)

    async def close(self) -> None:
        await in_thread(self.client.close)
        running = asyncio.get_running_loop()
        loops = list(self._loops.items())
        self._loops.clear()
        for loop, ended in loops:
            if loop is running:
                ended.close(loop)
            elif not loop.is_closed():
                loop.call_soon_threadsafe(ended.close, loop)


def _start_thread(function: Callable[[], R]) -> asyncio.Future[R]:
    """Uses no executor, whose threads may all be busy with the application's own work."""
    future: concurrent.futures.Future[R] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(function())
        except BaseException as error:
            future.set_exception(error)

    # Python aborts the process if a sub-interpreter exits while it has a daemon thread.
    threading.Thread(target=run, name="rukun-aio", daemon=not _rukun.in_subinterpreter()).start()
    return asyncio.wrap_future(future)


def off_loop(function: Callable[[], R]) -> asyncio.Future[R]:
    """Runs blocking code of the application in a thread, with the task's context variables."""
    context = contextvars.copy_context()
    return _start_thread(lambda: context.run(function))


async def in_thread(function: Callable[..., R], *arguments: Any,
                    undo: Callable[[R], Any] | None = None, **named: Any) -> R:
    """Runs a rare blocking step, such as connecting, in its own thread. If the task is cancelled,
    the call of librukun is cancelled too, and undo(result) reverts a result that still came."""
    cancel = _rukun.cancel()

    def run() -> R:
        _rukun.cancel_use(cancel)
        try:
            return function(*arguments, **named)
        finally:
            _rukun.cancel_use(None)

    future = _start_thread(run)
    try:
        return await asyncio.shield(future)
    except asyncio.CancelledError:
        cancel.set()
        await until_over(future)
        if future.exception() is None and undo is not None:
            await until_over(_start_thread(functools.partial(undo, future.result())))
        raise


def in_loop(callback: Callable[[R], object]) -> Callable[[R], None]:
    """Returns a function for any thread, which runs the callback in the current event loop."""
    loop = asyncio.get_running_loop()
    tasks: set[asyncio.Future[Any]] = set()

    def run(argument: R) -> None:
        result = callback(argument)
        if inspect.isawaitable(result):
            tasks.add(task := asyncio.ensure_future(result))
            task.add_done_callback(tasks.discard)

    def schedule(argument: R) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(run, argument)
    return schedule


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
