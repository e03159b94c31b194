"""Lets the acks and nacks of a worker outlast outages and backpressure."""

from __future__ import annotations

import contextlib
import math
import random
import threading
from collections.abc import Callable, Iterator
from typing import Any

from ... import _rukun, errors
from ..._base import clock
from ..._connection import retries
from .progress import LateReports
from .results import ResultAcks

#: With a shorter deadline, a worker could not free a slot in time to drain the follow-ups' topic.
_STALL_SECONDS_MIN = 2.0
_PAUSE_SECONDS_FIRST = 0.02
_PAUSE_SECONDS_MAX = 0.5


class Settler:
    """The acks and nacks of one worker. They have no deadline until the worker stops.

    deadline: the client's deadline in seconds."""

    def __init__(self, deadline: float):
        self.deadline = deadline
        self.retry: int = _rukun.RETRY_UNTIL_SETTLED
        self.late_reports = LateReports()
        self.result_acks = ResultAcks()
        self._pending: set[Callable[[], object]] = set()
        self._timer: threading.Timer | None = None
        self._stalled_since = -math.inf
        self._rejected_at = -math.inf

    @property
    def is_stopping(self) -> bool:
        return bool(self.retry != _rukun.RETRY_UNTIL_SETTLED)

    def note_progress(self) -> None:
        self._stalled_since = clock.now()

    def note_rejection(self) -> bool:
        """Returns whether follow-ups have been rejected for a deadline without any progress."""
        now, span = clock.now(), max(self.deadline, _STALL_SECONDS_MIN)
        if now - self._rejected_at > span:
            self._stalled_since = now
        self._rejected_at = now
        return now - self._stalled_since >= span

    def may_wait(self) -> bool:
        """False if the worker is stopping, or within `rukun.deadline`."""
        _rukun.deadline_use(own_deadline := _rukun.deadline_use(0))
        return not (self.is_stopping or own_deadline)

    def call(self, function: Callable[..., Any], *arguments: Any,
             wait: SpaceWait | None = None) -> None:
        """Makes a blocking call."""
        cancel = _rukun.cancel()
        self._pending.add(give_up := cancel.set)
        _rukun.cancel_use(cancel)
        try:
            if wait is None:
                retries.call_with(self.retry, function, *arguments)
            else:
                wait.call(function, *arguments)
        finally:
            _rukun.cancel_use(None)
            self._pending.discard(give_up)

    @contextlib.contextmanager
    def pending(self, give_up: Callable[[], object]) -> Iterator[None]:
        """Surrounds a call that give_up() can cancel from any thread."""
        self._pending.add(give_up)
        try:
            yield
        finally:
            self._pending.discard(give_up)

    def stop(self) -> None:
        """Gives the pending calls and all later ones one more deadline."""
        self.retry = _rukun.RETRY_UNTIL_DEADLINE
        if self._pending and self._timer is None:
            self._timer = threading.Timer(self.deadline, _give_up, [self._pending.copy()])
            self._timer.daemon = True
            with contextlib.suppress(RuntimeError):  # the interpreter is shutting down
                self._timer.start()

    def close(self) -> None:
        self.late_reports.close()
        if self._timer is not None and not self._pending:
            self._timer.cancel()


class SpaceWait:
    """Repeats an ack whose follow-ups do not fit, for as long as waiting can help.

    sleep: blocks for that many seconds.
    on_futile: receives the rejection that ends the wait."""

    def __init__(self, settler: Settler, sleep: Callable[[float], None],
                 on_futile: Callable[[errors.Full], None]):
        self._settler = settler
        self._sleep = sleep
        self._on_futile = on_futile
        self._pause = _PAUSE_SECONDS_FIRST
        self._is_unknown = False

    def call(self, function: Callable[..., Any], *arguments: Any) -> None:
        while True:
            try:
                retries.call_with(_rukun.RETRY_UNTIL_FULL, function, *arguments)
                return
            except errors.Error as error:
                pause = self.pause_after(error)
            self._sleep(pause)

    def pause_after(self, error: errors.Error) -> float:
        """Returns the seconds until the next attempt, or raises the error."""
        self._is_unknown |= error.outcome == "unknown"
        if self._is_unknown:
            error.outcome = "unknown"
        if not isinstance(error, errors.Full):
            raise error
        if error.field in ("publish", "value") or self._settler.note_rejection():
            self._on_futile(error)
            raise error
        self._pause = min(2 * self._pause, _PAUSE_SECONDS_MAX)
        return random.uniform(self._pause / 2, self._pause)


def _give_up(calls: set[Callable[[], object]]) -> None:
    for give_up in calls:
        with contextlib.suppress(RuntimeError):  # the call's event loop is closed
            give_up()
