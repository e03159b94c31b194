"""Wakes the jobs that are snoozed until a job set ends. See `Job.wait_for`."""

from __future__ import annotations

import collections
import dataclasses
import logging
import threading
import time

from ... import errors
from ..._base import clock, notices, process
from ..._connection.base_client import BaseClient
from ...records import JobSetInfo

log = logging.getLogger("rukun")

_SNOOZE_SECONDS_MIN, _SNOOZE_SECONDS_MAX = 20.0, 300.0
_SNOOZE_SHARE = 4  # of the set's age
_BATCH_MAX = 1000
_POLL_SECONDS_MIN, _POLL_SECONDS_MAX = 0.05, 5.0
_POLL_SHARE = 8  # a set is checked after this part of the time that it has been awaited
_CLOSE_SECONDS = 2.0


def age_seconds(info: JobSetInfo) -> float:
    return max(time.time() - info.created_at / 1000, 0.0)


def snooze_seconds(info: JobSetInfo) -> float:
    """The job runs again after this time even if its worker has died, and then waits again."""
    return min(max(age_seconds(info) / _SNOOZE_SHARE, _SNOOZE_SECONDS_MIN), _SNOOZE_SECONDS_MAX)


@dataclasses.dataclass(eq=False)
class Waiter:
    client: BaseClient
    topic: str
    message_id: str
    jobset: dict[str, str]
    since: float  # when the job began to wait, also in an earlier run
    until: float  # no later than the snooze ends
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
            done, ready = [], collections.defaultdict(list)
            for waiter in due:
                if clock.now() >= waiter.until:  # a redrive could hit another delivery
                    done.append(waiter)
                elif self._is_closed or _has_ended(waiter):
                    ready[waiter.client, waiter.topic].append(waiter)
            for waiters in ready.values():
                for at in range(0, len(waiters), _BATCH_MAX):
                    if _wake(batch := waiters[at:at + _BATCH_MAX]) or self._is_closed:
                        done += batch
            with self._changed:
                self._waiters.difference_update(done)

    def _await_due(self) -> list[Waiter]:
        with self._changed:
            while self._waiters and self._process == process.current():
                now = clock.now()
                if due := [it for it in self._waiters if it.check_at <= now or self._is_closed]:
                    return due
                self._changed.wait(min(it.check_at for it in self._waiters) - now)
            self._thread = None
            return []


def _has_ended(waiter: Waiter) -> bool:
    """Also plans the next check. After a lasting error, the job's next run finds out more."""
    age = clock.now() - waiter.since
    waiter.check_at = clock.now() + min(max(age / _POLL_SHARE, _POLL_SECONDS_MIN),
                                        _POLL_SECONDS_MAX)
    try:
        return "ended_at" in waiter.client.call("jobset.info", **waiter.jobset)
    except errors.Error as error:
        return isinstance(error, (errors.NotFound, errors.Closed))


def _wake(waiters: list[Waiter]) -> bool:
    """Takes jobs of one client and topic. Returns False if it is worth trying again."""
    topic, now = waiters[0].topic, clock.now()
    try:
        if ids := [waiter.message_id for waiter in waiters if now < waiter.until]:
            waiters[0].client.call("queue.redrive", topic=topic, ids=ids)
    except errors.Forbidden:
        notices.warn_once("rukun: %s: without the permission queue.redrive, a job notices the "
                          "end of a job set up to 5 minutes late", topic, subject=topic)
    except errors.Error as error:
        log.debug("rukun: %s: cannot wake %d jobs: %s", topic, len(waiters), error)
        return isinstance(error, errors.Closed)
    return True
