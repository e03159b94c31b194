"""Schedules: messages that the cluster publishes periodically."""

from __future__ import annotations

import contextlib
import datetime
from collections.abc import Mapping
from typing import Any, Literal

from .. import _rukun, errors, records
from .._base import values
from .._base.serializers import Codec
from .._base.values import Duration
from .._connection import paging
from .._connection.base_client import BaseClient

Missed = Literal["once", "skip", "all"]
Overlap = Literal["allow", "skip"]


class Schedule:
    """A schedule, created by `Client.schedule`."""

    def __init__(self, client: BaseClient, name: str):
        self._client = client
        self._name = name

    @property
    def name(self) -> str:
        return self._name

    def set(self, topic: str, data: Any = None, *, cron: str | None = None,
            every: Duration | None = None, timezone: str | datetime.tzinfo | None = None,
            missed: Missed | None = None, overlap: Overlap | None = None,
            headers: Mapping[str, str] | None = None, priority: int = 0, group: str | None = None,
            tenant: str | None = None, ttl: Duration | None = None) -> datetime.datetime | None:
        """Creates or replaces the schedule, and returns its next firing time, if it has one.

        data: the message. It needs a JSON form, so it cannot be bytes.
        cron, every: pass exactly one, a cron expression or an interval.
        timezone: of `cron`, as an IANA name or a ZoneInfo. Default: UTC.
        missed: what to publish for firings during an outage. Default: "once".
        overlap: "skip" omits a firing while the previous message is not acked. Default: "allow".

        The other options are those of `Queue.publish`."""
        return next_time(self._client.call("schedule.set", name=self._name, **set_fields(
            self._client._codec, topic, data, cron=cron, every=every, timezone=timezone,
            missed=missed, overlap=overlap, headers=headers, priority=priority, group=group,
            tenant=tenant, ttl=ttl)))

    def info(self) -> records.Schedule:
        """Returns the definition and state. Raises NotFound if the schedule does not exist."""
        return paging.run(info(self._client._codec, self._name), self._client.call)

    def pause(self) -> None:
        """Stops the schedule from firing until `resume`."""
        self._client.call("schedule.pause", name=self._name)

    def resume(self) -> None:
        """Ends a `pause`."""
        self._client.call("schedule.resume", name=self._name)

    def run(self) -> None:
        """Publishes the message now, in addition to the scheduled firings."""
        self._client.call("schedule.run", name=self._name)

    def delete(self) -> bool:
        """Returns whether the schedule existed."""
        return bool(self._client.call("schedule.delete", name=self._name)["deleted"])

    def __repr__(self) -> str:
        return f"<rukun.Schedule {self._name!r}>"


def set_fields(codec: Codec, topic: str, data: Any = None, *, cron: str | None = None,
               every: Duration | None = None, timezone: str | datetime.tzinfo | None = None,
               missed: Missed | None = None, overlap: Overlap | None = None,
               headers: Mapping[str, str] | None = None, priority: int = 0,
               group: str | None = None, tenant: str | None = None,
               ttl: Duration | None = None) -> dict[str, Any]:
    if (cron is None) == (every is None):
        raise TypeError("schedule: pass exactly one of cron and every")
    if isinstance(data, (bytes, bytearray, memoryview)):
        raise TypeError("data: a schedule's message needs a JSON form; encode bytes as text")
    if isinstance(timezone, datetime.tzinfo):
        timezone = str(timezone)
    return {"topic": topic, "data": codec.to_json(data)} | values.options(
        cron=cron, every_ms=None if every is None else values.milliseconds(every, "every"),
        timezone=timezone, missed=missed, overlap=overlap,
        headers=None if headers is None else dict(headers),
        priority=values.number(priority, "priority", 0) or None, group=group,
        tenant=tenant, ttl_ms=values.optional(ttl, "ttl"))


def next_time(response: Mapping[str, Any]) -> datetime.datetime | None:
    if not response.get("next_at"):
        return None
    return datetime.datetime.fromtimestamp(response["next_at"] / 1000, datetime.timezone.utc)


def listing(codec: Codec, prefix: str) -> paging.Steps[list[records.Schedule]]:
    lines = yield from paging.listing("schedule.list", "schedules", prefix=prefix or None)
    return [_decoded(codec, line) for line in lines]


def info(codec: Codec, name: str) -> paging.Steps[records.Schedule]:
    for line in (yield "schedule.list", {"prefix": name, "limit": 1})["schedules"]:
        if line["name"] == name:
            return _decoded(codec, line)
    raise errors.make(_rukun.ENOENT, f"schedule {name!r} does not exist", "name")


def _decoded(codec: Codec, line: records.Schedule) -> records.Schedule:
    with contextlib.suppress(ValueError):  # another application's type stays JSON
        line["data"] = codec.from_json(line["data"])
    return line
