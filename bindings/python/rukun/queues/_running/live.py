"""The handlers of a worker that have not returned, and the jobs that cannot start beside them."""

from __future__ import annotations

import collections
import dataclasses
import math

from ..._connection import waits
from .._attempts.base_job import BaseJob
from . import crashes

#: How long a handler can outlive its timeout or the cancellation of its job. The worker then
#: writes it off, and continues as if it had returned.
WRITE_OFF_SECONDS = 30.0
BESIDE_ITSELF = "its previous handler is still running"
BESIDE_GROUP = "a handler of its ordering group is still running"


@dataclasses.dataclass(eq=False)
class Handler:
    job: BaseJob
    started_at: float
    is_abandoned: bool = False
    #: When it exceeded its timeout, or its job was cancelled.
    overdue_at: float = math.inf
    #: When the worker last warned that this handler postpones a job.
    warned_at: float = -math.inf


class LiveHandlers:
    """Indexed, because an asyncio worker can have thousands."""

    def __init__(self) -> None:
        #: The number of abandoned handlers of each topic.
        self.abandoned: collections.Counter[str] = collections.Counter()
        #: The jobs whose handlers are written off, and have not returned.
        self.hung: set[BaseJob] = set()
        self._by_message: dict[tuple[str, str], Handler] = {}
        #: The newest of each group. Any older one has settled its job, or has timed out.
        self._by_group: dict[tuple[str, str | None], Handler] = {}
        self._suspects: set[Handler] = set()  # without the abandoned ones
        self._ramp = crashes.Ramp()

    def of(self, job: BaseJob) -> Handler | None:
        handler = self._by_message.get((job.topic, job.message_id))
        return handler if handler is not None and handler.job is job else None

    def add(self, job: BaseJob, now: float) -> None:
        assert (job.topic, job.message_id) not in self._by_message
        handler = self._by_message[job.topic, job.message_id] = Handler(job, now)
        if job.group:
            self._by_group[job.topic, job.group] = handler
        if job.alone:
            self._ramp.note_start(now, not self._suspects)
            self._suspects.add(handler)

    def abandon(self, handler: Handler, now: float) -> None:
        assert not handler.is_abandoned
        handler.is_abandoned, handler.overdue_at = True, min(handler.overdue_at, now)
        self.abandoned[handler.job.topic] += 1
        self._suspects.discard(handler)
        # A handler that hangs forever must not stop its group. A cancelled one could overwrite
        # the output of the job that replaces it.
        if not handler.job.is_cancelled:
            self._free_group(handler)

    def _free_group(self, handler: Handler) -> None:
        if self._by_group.get(key := (handler.job.topic, handler.job.group)) is handler:
            del self._by_group[key]

    def due_for_write_off(self, now: float) -> list[Handler]:
        for handler in self._by_message.values():
            if handler.overdue_at == math.inf and handler.job.is_cancelled:
                handler.overdue_at = now
        return [it for it in self._by_message.values() if now - it.overdue_at >= WRITE_OFF_SECONDS]

    def write_off(self, job: BaseJob) -> None:
        self.remove(job)
        self.hung.add(job)

    def note_return(self, job: BaseJob, now: float) -> None:
        handler = self.of(job)
        if handler is not None and handler in self._suspects and crashes.is_first_timeout(job):
            self._ramp.note_return(now, now - handler.started_at)

    def remove(self, job: BaseJob) -> None:
        self.hung.discard(job)
        if (handler := self.of(job)) is None:
            return
        del self._by_message[job.topic, job.message_id]
        self._free_group(handler)
        self._suspects.discard(handler)
        if handler.is_abandoned:
            self.abandoned[job.topic] -= 1

    def suspect(self) -> Handler | None:
        """A running suspect. One whose follow-ups wait for space may need the others to run."""
        return next((it for it in self._suspects if it.job._attempt.acking_since == math.inf), None)

    def blocker(self, job: BaseJob) -> tuple[Handler, str] | None:
        """The handler that keeps the job from starting, and the reason."""
        if handler := self._by_message.get((job.topic, job.message_id)):
            return handler, BESIDE_ITSELF
        if (handler := self._by_group.get((job.topic, job.group))) and not handler.job.is_settled:
            return handler, BESIDE_GROUP
        # A suspect that waits for another one would wait forever.
        if job.alone and (handler := self.suspect()) and not self._fits_ramp(job) and \
                not waits.is_awaited(job.message_id, (job.topic, job.jobset)):
            return handler, crashes.BESIDE_SUSPECT
        return None

    def _fits_ramp(self, job: BaseJob) -> bool:
        return len(self._suspects) < self._ramp.width and all(
            map(crashes.is_first_timeout, [job, *(it.job for it in self._suspects)]))
