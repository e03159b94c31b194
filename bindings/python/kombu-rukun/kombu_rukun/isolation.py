"""Keeps a task that kills its worker from using up the deliveries of prefetched tasks.

The cluster flags a delivery as `alone` if its message keeps timing out. The receiver then requeues
what it has not delivered, waits for the running tasks, and delivers that one by itself. Afterwards
it fetches single messages from the same queue until one has no flag.

A budget limits that pause. When it is spent, one suspect at a time runs beside the other tasks."""

from __future__ import annotations

import datetime
import time
from collections.abc import Collection, Iterable
from typing import Any

import rukun
from kombu.utils.json import loads  # type: ignore[import]

from . import worker
from .link import Link

#: Twice that of the SDK's workers, because the prefetched tasks must finish too.
SECONDS_MAX = 16.0
#: How long the ack of a task may follow its end.
_ACK_SECONDS = 1.0
_DELAY_SECONDS_MAX = 30 * 86_400
_VISIBILITY_SECONDS_MAX = 86_400
_DOUBLINGS_MAX = 5


class Isolation:
    """The state from the first flagged delivery until a delivery without the flag."""

    def __init__(self, link: Link, visibility: float, delivered: Iterable[str],
                 seconds: float) -> None:
        self.ends_at = time.monotonic() + seconds
        #: When the first suspect starts, even if other tasks are still running.
        self.drains_until = self.ends_at - seconds / 2
        #: The flagged delivery that waits for its turn.
        self.held: rukun.Job[Any] | None = None
        self.has_delivered = False
        self.is_extending = False
        #: Whether the fetch of a single message is in flight.
        self.is_probing = False
        self._celery = worker.state_of(link)
        self._patience = visibility if self._celery is None else _ACK_SECONDS
        self._running_until: dict[str, float] = {}
        self.note_running(delivered)

    def note_running(self, ids: Iterable[str]) -> None:
        self._running_until.update(dict.fromkeys(ids, time.monotonic() + self._patience))

    def is_busy(self, unsettled: Collection[str]) -> bool:
        """Whether Celery has a task to run, or a delivered message may still be worked on. That
        is assumed only for a while, because it can wait for its ETA or for further messages."""
        reserved = () if self._celery is None else self._celery.reserved_requests.copy()
        self.note_running(request.message.delivery_tag for request in reserved)
        now = time.monotonic()
        self._running_until = {id: until for id, until in self._running_until.items()
                               if until > now and id in unsettled}
        return bool(reserved or self._running_until)


class Suspect:
    """A flagged message that has been delivered to the application."""

    def __init__(self, link: Link, visibility: float, id: str) -> None:
        self.started_at = time.monotonic()
        self.has_postponed_a_task = False
        self._id = id
        self._celery = worker.state_of(link)
        self._patience = visibility if self._celery is None else _ACK_SECONDS

    def is_running(self, unsettled: Collection[str]) -> bool:
        reserved = () if self._celery is None else self._celery.reserved_requests.copy()
        return any(request.message.delivery_tag == self._id for request in reserved) or (
            self._id in unsettled and time.monotonic() < self.started_at + self._patience)


def visibility_of(suspect: rukun.Job[Any], visibility: float) -> float:
    """A task that crashes again stays away longer each time. Otherwise it would be first in the
    queue after every slow restart, and no other task would ever run."""
    doublings = min(max((suspect.failures or suspect.attempt - 1) - 1, 0), _DOUBLINGS_MAX)
    return min(visibility * (1 << doublings), _VISIBILITY_SECONDS_MAX)


def seconds_until_eta(link: Link, job: rukun.Job[Any]) -> float:
    """Above 0 for a task that Celery would keep for later, when it could not run alone."""
    if worker.state_of(link) is None:
        return 0
    try:
        eta = datetime.datetime.fromisoformat(loads(job.raw)["headers"]["eta"])
        left = eta - datetime.datetime.now(datetime.timezone.utc)
    except (KeyError, TypeError, ValueError):  # no ETA, or one without a time zone
        return 0
    return min(left.total_seconds(), _DELAY_SECONDS_MAX)
