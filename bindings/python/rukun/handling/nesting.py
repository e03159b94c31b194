"""Wakes the jobs that are snoozed until a job set ends. See `Job.wait_for`."""

from __future__ import annotations

import dataclasses
import logging
import threading
import time
from typing import TYPE_CHECKING

from .. import errors, notices, process

if TYPE_CHECKING:
    from ..client import Client

log = logging.getLogger("rukun")

#: The job runs again after this time even if its worker has died, and then waits again.
SNOOZE_SECONDS = 300.0
_POLL_SECONDS_MIN, _POLL_SECONDS_MAX = 0.05, 5.0
_POLL_SHARE = 8  # a set is checked after this part of the time that it has been awaited
_CLOSE_SECONDS = 2.0


@dataclasses.dataclass(eq=False)
class Waiter:
    client: Client
    topic: str
    message_id: str
    jobset: dict[str, str]
    snoozed_at: float  # no later than the snooze began
    check_at: float = 0


class Waker:
    """One thread polls the sets of a worker's waiting jobs, for as long as there are any."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._waiters: set[Waiter] = set()
        self._thread: threading.Thread | None = None
        self._is_closed = False
        self._process = process.current()

    def add(self, waiter: Waiter) -> None:
        with self._changed:
            self._waiters.add(waiter)
            self._changed.notify()
            if self._thread is None:
                self._thread = threading.Thread(target=self._run, daemon=True, name="rukun-sets")
                self._thread.start()

    def close(self) -> None:
        """Wakes all jobs, so that other workers take over the waiting."""
        if self._process != process.current():
            return
        with self._changed:
            self._is_closed, thread = True, self._thread
            self._changed.notify()
        if thread is not None:
            thread.join(_CLOSE_SECONDS)

    def _run(self) -> None:
        while due := self._await_due():
            for waiter in due:
                if self._is_over(waiter):
                    with self._changed:
                        self._waiters.discard(waiter)

    def _await_due(self) -> list[Waiter]:
        with self._changed:
            while self._waiters and self._process == process.current():
                now = time.monotonic()
                if due := [it for it in self._waiters if it.check_at <= now or self._is_closed]:
                    return due
                self._changed.wait(min(it.check_at for it in self._waiters) - now)
            self._thread = None
            return []

    def _is_over(self, waiter: Waiter) -> bool:
        age = time.monotonic() - waiter.snoozed_at
        pause = min(max(age / _POLL_SHARE, _POLL_SECONDS_MIN), _POLL_SECONDS_MAX)
        waiter.check_at = time.monotonic() + pause
        try:
            if age < SNOOZE_SECONDS:  # a later redrive could hit another delivery of the job
                if not (self._is_closed or _has_ended(waiter)):
                    return False
                waiter.client.call("queue.redrive", topic=waiter.topic, ids=[waiter.message_id])
        except errors.Forbidden:
            notices.warn_once("rukun: %s: without the permission queue.redrive, a job notices the "
                              "end of a job set up to 5 minutes late", waiter.topic,
                              subject=waiter.topic)
        except errors.Error as error:
            log.debug("rukun: %s: cannot wake job %s: %s", waiter.topic, waiter.message_id, error)
            return self._is_closed or isinstance(error, errors.Closed)
        return True


def _has_ended(waiter: Waiter) -> bool:
    try:
        return "ended_at" in waiter.client.call("jobset.info", **waiter.jobset)
    except errors.NotFound:
        return True
