"""Follows the changes of one job, for both clients. See `paging`."""

from __future__ import annotations

import math
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from typing import Any

from ... import errors
from ..._base import values
from ..._connection import paging, waits
from ...records import ENDED_STATES, JobStatus

Fields = dict[str, Any]

_WAIT_SECONDS_MAX = 300.0  # of one request


class Updates:
    """convert: makes a status of a response."""

    def __init__(self, topic: str, id: str, timeout: values.Duration | None,
                 convert: Callable[[Fields], JobStatus]):
        self._key = {"topic": topic, "id": id}
        self._until = paging.end_of(timeout)
        self._successor: Fields = {}
        self._convert = convert
        self._last: Fields | None = None

    def blocking(self, call: Callable[..., Fields]) -> Iterator[JobStatus]:
        while (status := paging.run(self._next(), call)) is not None:
            yield status

    async def asynchronous(self,
                           call: Callable[..., Awaitable[Fields]]) -> AsyncIterator[JobStatus]:
        while (status := await paging.run_async(self._next(), call)) is not None:
            yield status

    def _next(self) -> paging.Steps[JobStatus | None]:
        if self._last is None:
            self._last = yield "queue.job", self._key
        elif self._last["state"] in ENDED_STATES:
            return None
        else:
            try:
                with waits.awaiting(self._key["id"]):
                    self._last = yield from self._changed(self._last)
            except errors.NotFound:  # it has ended in a topic without keep_ms
                return None
        while "replaced_by" in self._last:
            self._key["id"] = self._successor["id"] = self._last["replaced_by"]
            self._last = yield "queue.job", self._key
        return self._convert(self._last | self._successor)

    def _changed(self, last: Fields) -> paging.Steps[Fields]:
        while (began := time.monotonic()) < self._until:
            seconds = min(self._until - began, _WAIT_SECONDS_MAX)
            try:
                job = yield "queue.job", {**self._key, "after_revision": last["revision"],
                                          "wait_ms": math.ceil(seconds * 1000)}
            except errors.Error as error:
                if errors.is_outage(error) and began + seconds <= time.monotonic() < self._until:
                    continue  # the outage has outlasted this request
                raise
            if job["revision"] != last["revision"]:
                return job
        raise TimeoutError(f"job {self._key['id']} is still {last['state']}")
