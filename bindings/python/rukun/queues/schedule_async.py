"""Schedules: messages that the cluster publishes periodically."""

from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any

from .. import records
from .._base.values import Duration
from .._connection import paging
from .._connection.calls import Calls
from . import schedule as _schedule
from .schedule import Missed, Overlap


class Schedule:
    """See `rukun.Schedule`."""

    def __init__(self, name: str, calls: Calls):
        self._name = name
        self._calls = calls

    @property
    def name(self) -> str:
        return self._name

    async def set(self, topic: str, data: Any = None, *, cron: str | None = None,
                  every: Duration | None = None, timezone: str | datetime.tzinfo | None = None,
                  missed: Missed | None = None, overlap: Overlap | None = None,
                  headers: Mapping[str, str] | None = None, priority: int = 0,
                  group: str | None = None, tenant: str | None = None,
                  ttl: Duration | None = None) -> datetime.datetime | None:
        fields = _schedule.set_fields(
            self._calls.client._codec, topic, data, cron=cron, every=every, timezone=timezone,
            missed=missed, overlap=overlap, headers=headers, priority=priority, group=group,
            tenant=tenant, ttl=ttl)
        return _schedule.next_time(await self._call("schedule.set", **fields))

    async def info(self) -> records.Schedule:
        return await paging.run_async(_schedule.info(self._calls.client._codec, self._name),
                                      self._calls.call)

    async def pause(self) -> None:
        await self._call("schedule.pause")

    async def resume(self) -> None:
        await self._call("schedule.resume")

    async def run(self) -> None:
        await self._call("schedule.run")

    async def delete(self) -> bool:
        return bool((await self._call("schedule.delete"))["deleted"])

    async def _call(self, operation: str, **fields: Any) -> dict[str, Any]:
        return await self._calls.call(operation, name=self._name, **fields)

    def __repr__(self) -> str:
        return f"<rukun.aio.Schedule {self._name!r}>"
