"""The distributed rate limiter."""

from __future__ import annotations

import asyncio

from .. import errors
from .._base.values import Duration
from .._connection import pauses
from .._connection.calls import Calls
from . import limiter as _limiter


class Limiter:
    """See `rukun.Limiter`."""

    def __init__(self, inner: _limiter.Limiter, calls: Calls):
        self._inner = inner
        self._calls = calls

    @property
    def name(self) -> str:
        return self._inner.name

    async def take(self, cost: int = 1) -> _limiter.Decision:
        return self._inner._decision(
            await self._calls.call("limit.take", cost=cost, **self._inner._fields))

    async def acquire(self, cost: int = 1, *, wait: Duration | None = None) -> _limiter.Decision:
        until = self._inner._until(wait)
        while True:
            try:
                if decision := await self.take(cost):
                    return decision
                pause = self._inner._pause(decision, until)
            except errors.Error as error:
                pause = self._inner._pause_after(error, until)
            for seconds in pauses.slices(self._calls.client, pause):
                await asyncio.sleep(seconds)

    def __repr__(self) -> str:
        return f"<rukun.aio.Limiter {self.name!r}>"
