"""Operations that can take several requests.

Each is a generator that yields requests and receives their responses, so the blocking client and
the asyncio client share it."""

from __future__ import annotations

import math
import time
from collections.abc import Awaitable, Callable, Generator, Iterable
from typing import Any, TypeVar

from .. import errors, records
from .._base import values
from . import waits

T = TypeVar("T")
Steps = Generator[tuple[str, dict[str, Any]], dict[str, Any], T]

_PAGE_MAX = 1000
_WAIT_SECONDS_MAX = 300.0  # of one request


def _count_dead(topic: str) -> Steps[float]:
    try:
        info = yield "queue.info", {"topic": topic.removesuffix("/dead")}
    except errors.Forbidden:
        return math.inf
    # A `dead_topic` holds the dead letters of other topics as its own messages.
    return int(info["dead"] + info.get("ready", 0) + info.get("delayed", 0))


def _redrive_ids(fields: dict[str, Any], ids: list[str]) -> Steps[int]:
    total = 0
    while ids:
        try:
            page = yield "queue.redrive", fields | {"ids": ids[:_PAGE_MAX]}
        except errors.Error as error:
            if total > 0:
                error.outcome = "unknown"
            raise
        total += page["count"]
        if not page.get("more"):
            ids = ids[_PAGE_MAX:]
    return total


def redrive(topic: str, to: str | None, limit: int | None,
            ids: Iterable[str] | None = None) -> Steps[int]:
    """Moves at most the number of dead letters that exist at the start. Otherwise, messages
    that fail again immediately would keep it going forever."""
    fields = values.options(topic=topic, to=to)
    if ids is not None:
        if limit is not None:
            raise TypeError("redrive: pass either ids or limit")
        return (yield from _redrive_ids(fields, values.texts(ids, "ids")))
    wanted: float
    if limit is not None and not (isinstance(limit, int) and limit > _PAGE_MAX):
        page = yield "queue.redrive", fields | {"limit": limit}
        wanted, total = limit, int(page["count"])
        if not page.get("more"):
            return total
    else:
        wanted, total = min((yield from _count_dead(topic)), limit or math.inf), 0
    while True:  # at least once, so that the node validates `to`
        size = int(min(wanted - total, _PAGE_MAX)) or 1
        try:
            page = yield "queue.redrive", fields | {"limit": size}
        except errors.Error as error:
            if total > 0:
                error.outcome = "unknown"
            raise
        total += page["count"]
        if (page["count"] < size and not page.get("more")) or total >= wanted:
            return total


def peek(topic: str, dead: bool, limit: int, state: str | None,
         search: str | None, **selector: str) -> Steps[list[dict[str, Any]]]:
    """A page holds at most 1,000 messages, and fewer if they are large."""
    found: dict[str, dict[str, Any]] = {}
    after = None
    while True:
        size = min(limit, _PAGE_MAX) if isinstance(limit, int) else limit
        try:
            page = yield "queue.peek", values.options(
                topic=topic, dead=dead, limit=size, after=after, state=state, search=search,
                **selector)
        except errors.Gone:
            if after is None:
                raise
            after = None  # the message at the cursor was removed
            continue
        found.update((line["message_id"], line) for line in page["messages"])
        after = page.get("after")
        if not after or limit is None or len(found) >= limit:
            return list(found.values())[:limit]


def change_all(operation: str, **fields: Any) -> Steps[int]:
    """Repeats the redrive or removal of a selection to the end, and adds up its counts."""
    total, after = 0, None
    while True:
        try:
            page = yield operation, values.options(**fields, after=after)
        except errors.Error as error:
            if total > 0:
                error.outcome = "unknown"
            raise
        total += int(page["count"])
        if not (after := page.get("after")):
            return total


def cancel(topic: str, **job: str) -> Steps[bool]:
    try:
        return bool((yield "queue.delete", {"topic": topic, **job})["deleted"])
    except errors.Gone:
        return False


def end_of(timeout: values.Duration | None) -> float:
    return time.monotonic() + (math.inf if timeout is None else values.seconds(timeout, "timeout"))


def wait(topic: str, id: str, timeout: values.Duration | None) -> Steps[dict[str, Any]]:
    """Follows `replaced_by`. The status of a successor has its `id`."""
    until = end_of(timeout)
    successor: dict[str, str] = {}
    while True:
        with waits.awaiting(id):
            job = yield from wait_until("queue.job", {"topic": topic, "id": id},
                                        records.ENDED_STATES, until)
        if "replaced_by" not in job:
            return job | successor
        id = successor["id"] = job["replaced_by"]


def wait_until(operation: str, key: dict[str, Any], states: tuple[str, ...],
               until: float) -> Steps[dict[str, Any]]:
    """A node can respond before the time is up, and limits the wait of one request."""
    while True:
        began = time.monotonic()
        seconds = min(max(until - began, 0), _WAIT_SECONDS_MAX)
        try:
            job = yield operation, key | values.options(wait_ms=math.ceil(seconds * 1000) or None)
        except errors.JobTimeout:
            job = yield operation, key
            if job["state"] not in states:
                raise
        except errors.Error as error:
            if errors.is_outage(error) and began + seconds <= time.monotonic() < until:
                continue  # the outage has outlasted this request
            raise
        if job["state"] in states or time.monotonic() >= until:
            return job


def listing(operation: str, key: str, **fields: Any) -> Steps[list[Any]]:
    """Collects the list `key` of all pages."""
    lines: list[Any] = []
    after = None
    while True:
        page = yield operation, values.options(**fields, limit=_PAGE_MAX, after=after)
        lines += page[key]
        after = page.get("after")
        if not after:
            return lines


def run(steps: Steps[T], call: Callable[..., dict[str, Any]]) -> T:
    try:
        operation, fields = next(steps)
        while True:
            try:
                response = call(operation, **fields)
            except errors.Error as error:
                operation, fields = steps.throw(error)
            else:
                operation, fields = steps.send(response)
    except StopIteration as end:
        result: T = end.value
        return result


async def run_async(steps: Steps[T], call: Callable[..., Awaitable[dict[str, Any]]]) -> T:
    try:
        operation, fields = next(steps)
        while True:
            try:
                response = await call(operation, **fields)
            except errors.Error as error:
                operation, fields = steps.throw(error)
            else:
                operation, fields = steps.send(response)
    except StopIteration as end:
        result: T = end.value
        return result
