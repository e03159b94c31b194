"""The messages of one tenant or one ordering group of a topic."""

from __future__ import annotations

from typing import Any

from .. import records
from .._base.values import Duration
from .._connection import paging
from .._connection.calls import Calls
from . import selection
from .selection import State


class Selection:
    """See `rukun.Selection`."""

    def __init__(self, inner: selection.Selection, calls: Calls):
        self._inner = inner
        self._calls = calls

    async def _call(self, operation: str, **fields: Any) -> dict[str, Any]:
        return await self._calls.call(operation, **self._inner._key, **fields)

    async def pause(self, duration: Duration | None = None) -> None:
        await self._call("queue.pause", **selection.pause_fields(duration))

    async def resume(self) -> None:
        await self._call("queue.resume")

    async def peek(self, *, dead: bool = False, limit: int = 100, state: State | None = None,
                   search: str | None = None) -> list[dict[str, Any]]:
        steps = self._inner._queue._peek(dead, limit, state, search, **self._inner._selector)
        return await paging.run_async(steps, self._calls.call)

    async def redrive(self, *, to: str | None = None) -> int:
        return await paging.run_async(paging.change_all("queue.redrive", to=to), self._call)

    async def remove(self, *, state: State | None = None, dead: bool = False,
                     finished: bool = False) -> int:
        return await paging.run_async(selection.removal(state, dead, finished), self._call)

    def __repr__(self) -> str:
        return repr(self._inner).replace("rukun.", "rukun.aio.", 1)


class Tenant(Selection):
    """See `rukun.Tenant`."""

    _inner: selection.Tenant

    async def status_by_key(self, key: str) -> records.JobStatus:
        return self._inner._queue._status(
            await self._call("queue.job", unique_key=selection.required_name(key, "key")))

    async def cancel_by_key(self, key: str) -> bool:
        return await paging.run_async(self._inner._cancel(key), self._calls.call)

    async def set_plan(self, *, in_flight_max: int | None = None, rate_max: int | None = None,
                       rate_period: Duration | None = None) -> None:
        await self._call("queue.plan",
                         **selection.plan_fields(in_flight_max, rate_max, rate_period))

    async def remove_plan(self) -> None:
        await self._call("queue.plan")

    async def counts(self) -> records.Tenant:
        return self._inner._counts(await self._call("queue.tenants"))
