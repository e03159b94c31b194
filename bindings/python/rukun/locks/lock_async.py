"""Locks."""

from __future__ import annotations

import asyncio
import contextlib
import copy
import functools
import inspect
import types
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Any, TypeVar

from .. import _rukun, errors
from .._base import process, values
from .._base.compat import ParamSpec
from .._base.values import Duration
from .._connection import arrivals
from .._connection.calls import Calls, awaited
from . import lock as _lock
from ._holding import losses
from ._holding.grants import Grant

P = ParamSpec("P")
R = TypeVar("R")

#: Running `on_lost` coroutines. A loop references its tasks only weakly.
_callbacks: set[asyncio.Future[None]] = set()


class Lock:
    """See `rukun.Lock`. Tasks exclude each other, even if they share one object. fence, owner,
    state, left and check() make no network request, so they are not awaited."""

    def __init__(self, inner: _lock.Lock, calls: Calls,
                 on_lost: Callable[[Lock], object] | None = None, cancel_on_lost: bool = False):
        losses.check(on_lost, allows_async=True)
        self._inner = inner
        self._calls = calls
        self._on_lost = on_lost
        self._cancel_on_lost = cancel_on_lost
        if on_lost is not None or cancel_on_lost:
            inner._options = {**inner._options, "on_lost": True}

    async def acquire(self, wait: Duration | None | types.EllipsisType = ...) -> Lock:
        await self._acquire(wait)
        return self

    async def _acquire(self, wait: Duration | None | types.EllipsisType = ...,
                       may_nest: bool = False) -> Grant:
        inner = self._inner
        grant = inner._begin(may_nest)
        try:
            await self._calls.handle()
            left = inner._wait if wait is ... else wait
            for pause, left in inner._turns(grant, left):
                await asyncio.sleep(pause)
            start = _rukun.lock_acquire_start if inner._resources is None else \
                _rukun.lock_acquire_many_start
            arguments = inner._request(left, grant.caller.number, True)
            arrival = arrivals.Arrival(inner._options)
            handle = await self._calls.wait(start, *arguments, undo=self._release_handle,
                                            observe=arrival.record)
            if (loss := arrival.loss(handle)) is not None:
                with contextlib.suppress(errors.Error):
                    await self._release_handle(handle)
                raise loss
            grant.handle = handle
        except BaseException:
            inner._grants.give_up(grant)
            raise
        inner._granted(grant, self._reporter() if "on_lost" in inner._options else None)
        return grant

    def _reporter(self) -> Callable[[Grant], None]:
        """Does not keep this object alive, so that the inner one notices when it is dropped."""
        original, stand_in, loop = weakref.ref(self), copy.copy(self), asyncio.get_running_loop()
        stand_in._inner = self._inner._stand_in()
        return lambda grant: (original() or stand_in)._report(loop, grant)

    def _report(self, loop: asyncio.AbstractEventLoop, grant: Grant) -> None:
        """Runs in the thread that watches for losses."""
        try:
            loop.call_soon_threadsafe(self._lost, grant)
        except RuntimeError:  # the loop is closed
            pass

    def _lost(self, grant: Grant) -> None:
        """Runs in the holder's loop."""
        if grant.is_ended:
            return
        if self._cancel_on_lost and grant.caller.is_task and not grant.caller.is_finished:
            task: Any = grant.caller.unit()
            grant.has_cancelled = task.cancel(f"lock {self.name} is lost")
        if self._on_lost is not None:
            with self._inner._grants.acting_for(grant):
                result = self._on_lost(self)
            if inspect.iscoroutine(result):
                callback = asyncio.ensure_future(self._await_callback(grant, result))
                _callbacks.add(callback)
                callback.add_done_callback(_callbacks.discard)

    async def _await_callback(self, grant: Grant, callback: Awaitable[object]) -> None:
        with self._inner._grants.acting_for(grant):
            try:
                await callback
            except Exception:
                losses.log.exception("rukun: on_lost callback of %r failed", self)

    async def _end_lost(self, grant: Grant, error: BaseException | None) -> None:
        """Turns the cancellation that this lock caused into LockLost."""
        is_last = getattr(grant.caller.unit(), "uncancel", lambda: 0)() == 0
        try:
            _rukun.lock_check(grant.handle)
        except errors.LockLost as lost:
            self._calls.start(_rukun.lock_release_start, self._inner._end(grant))
            if error is None:  # the cancellation arrives at the next await
                try:
                    await asyncio.sleep(0)
                except asyncio.CancelledError:
                    pass
            if is_last and (error is None or isinstance(error, asyncio.CancelledError)):
                raise lost from None

    async def _release_handle(self, handle: Any) -> None:
        await self._calls.finish(_rukun.lock_release_start, handle)

    async def _release(self, grant: Grant) -> None:
        with self._inner._releasing(grant) as handle:
            await self._release_handle(handle)

    async def release(self) -> None:
        await self._release(self._inner._own())

    async def extend(self, lease: Duration | None = None) -> None:
        await self._calls.run(_rukun.lock_extend_start, self._inner._held(),
                              values.optional(lease, "lease") or 0)

    async def upgrade(self, wait: Duration | None = None) -> None:
        handle = self._inner._held()
        await self._calls.run(_rukun.lock_upgrade_start, handle, values.wait_milliseconds(wait))
        self._inner._check_upgraded(handle)

    def check(self) -> None:
        self._inner.check()

    @property
    def name(self) -> str:
        return self._inner.name

    @property
    def names(self) -> list[str]:
        return self._inner.names

    @property
    def fence(self) -> int:
        return self._inner.fence

    @property
    def owner(self) -> str:
        return self._inner.owner

    @property
    def state(self) -> str:
        return self._inner.state

    @property
    def left(self) -> float:
        return self._inner.left

    def __repr__(self) -> str:
        return repr(self._inner).replace("rukun.", "rukun.aio.", 1)

    async def __aenter__(self) -> Lock:
        (self._inner._adopt() or await self._acquire()).is_entered = True
        return self

    async def __aexit__(self, kind: type[BaseException] | None,
                        error: BaseException | None,
                        trace: types.TracebackType | None) -> None:
        grants = self._inner._grants
        # The garbage collector closes an abandoned task's coroutine in some other task.
        own = [grant for grant in grants.all() if grant.is_entered and not grant.generators
               and grant.caller.unit() is None] if kind is GeneratorExit else []
        await self._finish(own[:1] or grants.own(is_exit=True), error)

    async def _finish(self, own: list[Grant], error: BaseException | None) -> None:
        grant = self._inner._leave(own)
        if grant is not None and grant.has_cancelled:
            await self._end_lost(grant, error)
        if grant is not None and not grant.is_ended:
            with _lock._ending_block(error):
                await self._release(grant)

    def __call__(self, function: Callable[P, Awaitable[R]]) -> Callable[P, Awaitable[R]]:
        """Of an async generator, the lock is held until it ends or is closed. What a plain
        function returns is awaited, too."""
        if inspect.isgeneratorfunction(function):
            raise TypeError(f"lock {self.name}: cannot decorate a sync generator; make it async")

        @functools.wraps(function)
        async def locked(*arguments: P.args, **named: P.kwargs) -> R:
            async with _Call(self):
                result: R = await awaited(function(*arguments, **named))
                return result

        @functools.wraps(function)
        async def locked_items(*arguments: P.args, **named: P.kwargs) -> AsyncGenerator[Any, Any]:
            async with _Call(self):
                items: Any = function(*arguments, **named)
                step = items.asend(None)
                while True:
                    try:
                        item = await step
                    except StopAsyncIteration:
                        return
                    try:
                        step = items.asend((yield item))
                    except GeneratorExit:
                        await items.aclose()  # its cleanup needs the lock too
                        raise
                    except BaseException as error:
                        step = items.athrow(error)
        if inspect.isasyncgenfunction(function):
            return locked_items  # type: ignore[return-value]
        return locked


class _Call:
    """Holds the lock for one call of a decorated function, which may be recursive."""

    def __init__(self, lock: Lock):
        self._lock = lock

    async def __aenter__(self) -> None:
        self._grant = self._lock._inner._adopt() or await self._lock._acquire(may_nest=True)
        self._grant.is_entered = True

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None,
                        trace: types.TracebackType | None) -> None:
        if self._grant.process == process.current():
            await self._lock._finish(self._lock._inner._grants.since(self._grant), error)
