"""Sends the rows of each topic in order, with one request per topic in flight."""

from __future__ import annotations

import collections
import json
import logging
import selectors
import time
from typing import Any

from ... import _rukun, errors
from ..._connection.base_client import deadline
from ...queues._requests.publishing import Line
from .table import Row

log = logging.getLogger("rukun")

BATCH_ROWS = 1000
#: The client retries a publish to a full topic for this long. A smaller batch may fit sooner.
_DEADLINE_SECONDS = 3.0
_BACKOFF_SECONDS_MAX = 5.0
#: The fault is in the row, and not in its topic or the cluster.
_ROW_ERRORS = (errors.Invalid, errors.OutOfBounds, errors.TooLarge, errors.StaleFence,
               errors.NotConvertible, errors.Unsupported, TypeError, ValueError, OverflowError)


class Lane:
    """The progress of one topic. After a failure, batches start again at one row and double.
    That isolates an invalid row, and fills a topic that has no space for a whole batch."""

    def __init__(self, topic: str):
        self.topic = topic
        self.rows: collections.deque[Row] = collections.deque()
        self.batch: list[Row] = []  # in flight
        self.batch_rows = BATCH_ROWS
        self.error: Exception | None = None
        self.backoff = 0.0
        self.resume_at = 0.0

    def start(self, handle: Any, completions: Any) -> int:
        """Moves the first rows to `batch` and sends them. Returns the number of the call."""
        messages: list[Line] = []
        while self.rows and len(messages) < self.batch_rows and \
                (message := _batch_message(self.topic, self.rows[0])) is not None:
            messages.append(message)
            self.batch.append(self.rows.popleft())
        with deadline(_DEADLINE_SECONDS):
            if len(messages) > 1:
                return int(_rukun.queue_publish_messages_start(
                    handle, self.topic, messages, completions))
            [row] = self.batch = self.batch or [self.rows.popleft()]
            return int(_rukun.queue_publish_start(handle, self.topic, (row.data, row.encoding),
                                                  _options(row), completions))

    def succeed(self) -> None:
        self.batch_rows = min(self.batch_rows * 2, BATCH_ROWS)
        self.error, self.backoff = None, 0.0

    def fail(self, error: Exception) -> None:
        if not isinstance(self.error, type(error)):
            log.warning("rukun: outbox: cannot publish to %s, retrying: %s", self.topic, error)
        self.rows.clear()
        self.batch_rows = 1
        self.error = error
        self.backoff = longer(self.backoff)
        self.resume_at = time.monotonic() + self.backoff


def longer(backoff: float) -> float:
    return min(backoff * 2 or 0.1, _BACKOFF_SECONDS_MAX)


def _options(row: Row) -> dict[str, Any]:
    """A row of 0.7.0 can have options without an effect, which nodes reject."""
    options = {**json.loads(row.options)}
    if options.get("deliver_at_ms"):
        options.pop("delay_ms", None)
    if not options.get("fence"):
        options.pop("fence_name", None)
    return options


def _batch_message(topic: str, row: Row) -> Line | None:
    """Returns the row as an item of a batch, or None if it needs a request of its own."""
    try:
        options = _options(row)
    except (TypeError, ValueError):
        return None
    if "fence" in options or "jobset" in options:  # these apply to a whole request
        return None
    return topic, (row.data, row.encoding), options


class Publisher:
    """Collects the outcomes in `published` and `rejected`, until the relay records them."""

    def __init__(self) -> None:
        self.published: list[Row] = []
        self.rejected: list[tuple[str, Row, Exception]] = []
        self._handle: Any = None
        self._started: dict[int, Lane] = {}
        self._completions = _rukun.completions_new()
        self._selector = selectors.DefaultSelector()
        self._selector.register(_rukun.completions_fd(self._completions), selectors.EVENT_READ)

    @property
    def is_idle(self) -> bool:
        return not self._started

    def publish(self, handle: Any, lanes: list[Lane], seconds: float) -> None:
        """Sends the lanes' rows for at most that long. Slow requests stay in flight, and it does
        not wait for lanes that have failed before. A full topic thus delays no other."""
        self._handle = handle
        until = time.monotonic() + seconds
        for lane in lanes:
            self._start(lane)
        while any(lane.batch and lane.error is None for lane in lanes) and \
                (left := until - time.monotonic()) > 0:
            self.collect(left)
        for lane in lanes:
            lane.rows.clear()

    def collect(self, seconds: float) -> None:
        """Waits for at most that long until a request ends."""
        self._selector.select(seconds)
        # A lane's next request can reuse any of these numbers, so remove all of them first.
        finished = [(self._started.pop(number), outcome)
                    for number, outcome in _rukun.completions_take(self._completions)]
        for lane, outcome in finished:
            self._finish(lane, outcome)

    def close(self) -> None:
        for number in self._started:
            _rukun.pending_cancel(number)
        self._selector.close()

    def _start(self, lane: Lane) -> None:
        try:
            self._started[lane.start(self._handle, self._completions)] = lane
        except (errors.Error, *_ROW_ERRORS) as error:
            self._finish(lane, error)

    def _finish(self, lane: Lane, outcome: Any) -> None:
        if isinstance(outcome, errors.Closed):
            raise outcome
        batch, lane.batch = lane.batch, []
        if not isinstance(outcome, Exception):
            self.published += batch
            lane.succeed()
        elif len(batch) > 1:
            lane.batch_rows = 1
            lane.rows.clear()
        elif isinstance(outcome, _ROW_ERRORS):
            self.rejected.append((lane.topic, batch[0], outcome))
            lane.rows.clear()  # the next query skips the rest of its group
            lane.error = None
        else:
            lane.fail(outcome)
        if lane.rows:
            self._start(lane)
