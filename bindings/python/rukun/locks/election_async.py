"""Elections."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncGenerator
from typing import Any, Literal, overload

from .. import _rukun, errors
from .._base import values
from .._base.values import Duration
from .._connection.calls import Calls, in_thread
from . import election as _election
from .lock_async import Lock

_LOOK_SECONDS = 0.2


class Leadership(Lock):
    """See `rukun.Leadership`."""

    async def resign(self, to: str | None = None) -> None:
        inner: Any = self._inner
        await (self.release() if to is None else in_thread(inner._resign, inner._own(), to))

    async def __aenter__(self) -> Leadership:
        await super().__aenter__()
        return self


class Election:
    """See `rukun.Election`."""

    def __init__(self, inner: _election.Election, calls: Calls):
        self._inner = inner
        self._calls = calls

    @property
    def name(self) -> str:
        return self._inner.name

    def __repr__(self) -> str:
        return repr(self._inner).replace("rukun.", "rukun.aio.", 1)

    async def campaign(self, value: str = "", *, wait: Duration | None = None,
                       priority: int = 0, on_lost: Any = None) -> Leadership:
        leadership = Leadership(self._inner._candidate(value, wait, priority, None),
                                self._calls, on_lost)
        await leadership.acquire()
        return leadership

    async def leader(self) -> _election.Leader | None:
        if not self.name:
            raise errors.make(_rukun.ERANGE, "election: the name must not be empty")
        info = await self._calls.call("lock.info", resource=_election._PREFIX + self.name)
        holders = info["holders"]
        if not holders:
            return None
        return _election.Leader(holders[0]["owner"].partition("=")[2], holders[0]["fence"])

    @overload
    def observe(self, wait: Duration | None = None, *, vacancies: Literal[False] = False
                ) -> AsyncGenerator[_election.Leader, None]: ...

    @overload
    def observe(self, wait: Duration | None = None, *, vacancies: bool
                ) -> AsyncGenerator[_election.Leader | None, None]: ...

    async def observe(self, wait: Duration | None = None, *, vacancies: bool = False
                      ) -> AsyncGenerator[_election.Leader | None, None]:
        seen, began = _election._UNKNOWN_FENCE, time.monotonic()
        seconds = None if wait is None else values.seconds(wait, "wait")
        while seconds is None or time.monotonic() - began < seconds:
            try:
                leader = await self.leader()
            except errors.Error as error:
                is_over = seconds is not None and time.monotonic() - began >= seconds
                if is_over or not errors.is_outage(error):
                    raise
            else:
                fence = 0 if leader is None else leader.fence
                if fence != seen and (leader is not None or vacancies):
                    seen, began = fence, time.monotonic()
                    yield leader
            await asyncio.sleep(_LOOK_SECONDS)
