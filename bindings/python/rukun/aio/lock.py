"""Locks."""

from __future__ import annotations

import asyncio
import functools
import inspect
import itertools
import types
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Any, TypeVar

from .. import _rukun, errors, losses, process, values
from .. import lock as _lock
from .._typing import ParamSpec
from ..values import Duration
from .calls import Calls, awaited

P = ParamSpec("P")
R = TypeVar("R")


_owners: weakref.WeakKeyDictionary[asyncio.Task[Any], process.Owner]
_owners = weakref.WeakKeyDictionary()
_numbers = itertools.count(1)


def owner_of_task() -> process.Owner:
    """Nodes tell from it which locks wait for each other: see docs/reference/rpc-protocol.md."""
    task = asyncio.current_task()
    if task is None:
        raise RuntimeError("a reentrant lock must be used inside an asyncio task")
    return _owners.get(task) or _owners.setdefault(task, process.Owner("task/", ".t0"))


class Lock:
    """See `rukun.Lock`. fence, owner, state, left and check() make no network request, so
    they are not awaited."""

    def __init__(self, inner: _lock.Lock, calls: Calls,
                 on_lost: Callable[[Lock], object] | None = None, cancel_on_lost: bool = False):
        losses.check(on_lost)
        self._inner = inner
        self._calls = calls
        self._on_lost = on_lost
        self._cancel_on_lost = cancel_on_lost
        # Of the holder. It may end with this lock as its result, and that is no reason to keep
        # both.
        self._holder: weakref.ref[asyncio.Task[Any]] | None = None
        self._has_cancelled = False
        # A lease of its own is renewed by nobody, and its loss told by the name of the client.
        self._is_anonymous = not {"owner", "lease_ms"} & inner._options.keys()
        if on_lost is not None or cancel_on_lost:
            inner._on_lost = _told(weakref.ref(self))
            inner._options = {**inner._options, "on_lost": True}

    async def acquire(self, wait: Duration | None | types.EllipsisType = ...) -> Lock:
        await self._calls.handle()
        task = asyncio.current_task()
        self._holder = None if task is None else weakref.ref(task)
        self._has_cancelled = False
        client, names, options = self._inner._question(wait)
        if task is not None and self._is_anonymous:
            options["owner"] = f"{owner_of_task()}-{next(_numbers)}"
        start = _rukun.lock_acquire_start if self._inner._resources is None else \
            _rukun.lock_acquire_many_start
        self._inner._granted(await self._calls.wait(
            start, client, names, options, undo=self._refuse))
        return self

    @property
    def _task(self) -> asyncio.Task[Any] | None:
        return None if self._holder is None else self._holder()

    def _lost(self) -> None:
        """In the loop of the holder."""
        if self.state != "lost":
            return
        task = self._task
        if self._cancel_on_lost and task is not None and not task.done():
            self._has_cancelled = task.cancel(f"lock {self.name} is lost")
        if self._on_lost is not None:
            self._on_lost(self)

    async def _end_lost(self, error: BaseException | None) -> None:
        """The cancellation was this lock's, and goes no further than the block: LockLost."""
        self._has_cancelled = False
        is_last = getattr(self._task, "uncancel", lambda: 0)() == 0
        if error is None:  # it is told at the next await, which is this one
            try:
                await asyncio.sleep(0)
            except asyncio.CancelledError:
                pass
        try:
            self.check()
        except errors.LockLost as lost:
            self._inner._handle = None  # released without anybody who waits for that
            if is_last and (error is None or isinstance(error, asyncio.CancelledError)):
                raise lost from None

    async def _refuse(self, handle: Any) -> None:
        await self._calls.finish(_rukun.lock_release_start, handle)

    async def release(self) -> None:
        handle = self._inner._held()
        if self._inner._outer:
            self._inner._handle = self._inner._outer.pop()
        await self._calls.finish(_rukun.lock_release_start, handle)

    async def extend(self, lease: Duration | None = None) -> None:
        await self._calls.run(_rukun.lock_extend_start, self._inner._held(),
                              0 if lease is None else values.milliseconds(lease, "lease"))

    async def upgrade(self, wait: Duration | None = None) -> None:
        await self._calls.run(_rukun.lock_upgrade_start, self._inner._held(),
                              values.wait_milliseconds(wait))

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
        return await self.acquire()

    async def __aexit__(self, kind: type[BaseException] | None,
                        error: BaseException | None,
                        trace: types.TracebackType | None) -> None:
        if self._has_cancelled:
            await self._end_lost(error)
        if not self._inner._needs_release:
            return
        try:
            await self.release()
        except errors.NotOwner as lost:
            if error is None:
                raise errors.make(_rukun.ELOST, str(lost)) from lost
        except errors.Error:
            if error is None:
                raise

    def _another(self) -> Lock:
        return Lock(self._inner._another(), self._calls, self._on_lost, self._cancel_on_lost)

    def __call__(self, function: Callable[P, Awaitable[R]]) -> Callable[P, Awaitable[R]]:
        """Of an async generator, the lock is held until it ends or is closed. What a plain
        function returns is awaited, too."""
        if inspect.isgeneratorfunction(function):
            raise TypeError(f"lock {self.name}: cannot decorate a sync generator; make it async")

        @functools.wraps(function)
        async def locked(*arguments: P.args, **named: P.kwargs) -> R:
            async with self._another():
                result: R = await awaited(function(*arguments, **named))
                return result

        @functools.wraps(function)
        async def locked_items(*arguments: P.args, **named: P.kwargs) -> AsyncGenerator[Any, Any]:
            async with self._another():
                async for item in function(*arguments, **named):  # type: ignore[attr-defined]
                    yield item
        if inspect.isasyncgenfunction(function):
            return locked_items  # type: ignore[return-value]
        return locked


def _told(lock: weakref.ref[Lock]) -> Callable[[_lock.Lock], None]:
    """For a thread that knows nothing of loops."""
    def tell(_: _lock.Lock) -> None:
        holder = lock()
        task = None if holder is None else holder._task
        if holder is None or task is None:
            return
        loop = task.get_loop()
        if not loop.is_closed():
            loop.call_soon_threadsafe(holder._lost)
    return tell
