"""Runs a worker until no job is left, without waiting for delays. See `rukun.testing.drain`.

The worker is the real one, but its polls do not wait. When a poll finds nothing and no handler
runs, the next delayed job becomes ready. A simulated clock keeps such jobs in their order."""

from __future__ import annotations

import collections
import copy
import functools
import threading
from collections.abc import Mapping
from typing import Any

from ... import errors
from ..._base import clock
from ..._connection import paging
from ..._connection.tracing import Failure
from ...queues._attempts import sending
from ...queues._attempts.attempt import Outcome
from ...queues._running.limits import Limits
from ...queues._running.scheduler import Fetch
from ...queues.job import Job
from .loop import Loop
from .runner import WorkerRunner

DELIVERIES_MAX = 1000
#: A job that polls by snoozing falls behind other delayed jobs after this many deliveries. It would
#: otherwise reach the limit before a job that is due hours later.
_DELIVERIES_PER_TURN = 10
_PAUSE_SECONDS = 0.005


class Tally:
    """The outcomes of the attempts of one `drain`."""

    def __init__(self) -> None:
        self.counts: collections.Counter[Outcome] = collections.Counter()
        #: The error of the first job that has become a dead letter.
        self.error: BaseException | None = None
        self._mutex = threading.Lock()

    def add(self, subject: str, outcome: Outcome, failure: Failure | None) -> None:
        with self._mutex:
            self.counts[outcome] += 1
            if outcome == "dead" and failure is not None and self.error is None:
                reason = failure.reason
                self.error = reason if isinstance(reason, BaseException) else errors.JobFailed(
                    f"{subject} is dead" + (f": {reason}" if reason else ""))


class DrainingRunner(WorkerRunner):
    def __init__(self, timeout: float, tally: Tally, source: Any, dispatcher: Any, loop: Loop,
                 calls: Any, concurrency: int, visibility: float, stop: Any,
                 limits: Mapping[str, Limits], **options: Any):
        super().__init__(source, dispatcher, loop, calls, concurrency, visibility, stop,
                         {topic: _without_rate(each) for topic, each in limits.items()}, **options)
        loop.ignore_frozen_time()
        self._tally = tally
        self._call = source._client.call
        self._timeout, self._until = timeout, clock.now() + timeout
        self._deliveries: collections.Counter[str] = collections.Counter()
        self._skipped_ms = 0.0  # how far the simulated clock is ahead
        self._node_offset_ms: float | None = None
        #: By topic and message ID: when a delayed job is due on the simulated clock.
        self._due: dict[str, dict[str, float]] = {topic: {} for topic in limits}

    def _take(self, fetch: Fetch) -> list[Job[Any]] | errors.Error:
        # The order matters: a job passes from a handler through an outbox to a topic.
        was_busy = bool(self.unfinished())
        is_quiet = not (was_busy or fetch.skipped or self._is_relaying())
        jobs = self._source._without(fetch.skipped).take(
            visibility=self._visibility, max=fetch.jobs_max, keepalive=True)
        self._count(jobs)
        if not jobs and not (is_quiet and self._advance()):
            with self._mutex:
                if self._scheduler.jobs or not was_busy:
                    self._changed.wait(_PAUSE_SECONDS)
        return jobs

    def _tick(self) -> None:
        super()._tick()
        if clock.now() >= self._until and not self._stop.is_set():  # all slots may be busy
            self._failure, self._grace = self._failure or self._timed_out(), 0
            self._stop.set()

    def _poll(self) -> None:
        super()._poll()
        self._stop.set()  # otherwise the run would end only at its next tick

    def _timed_out(self) -> TimeoutError:
        topics = sorted({job.topic for job in self.unfinished()})
        return TimeoutError(f"drain: jobs are left after {self._timeout:g} s"
                            + (f"; handlers of {', '.join(topics)} are running" if topics else ""))

    def _count(self, jobs: list[Job[Any]]) -> None:
        for job in jobs:
            job._attempt.on_end = functools.partial(self._tally.add,
                                                    f"job {job.message_id} of {job.topic!r}")
            self._due[job.topic].pop(job.message_id, None)
            self._deliveries[job.message_id] += 1
            if self._deliveries[job.message_id] > DELIVERIES_MAX:
                for each in jobs:
                    sending.give_back(each)
                raise RuntimeError(f"drain: job {job.message_id} of {job.topic!r} has not ended "
                                   f"after {DELIVERIES_MAX} deliveries")

    def _is_relaying(self) -> bool:
        """Other topics count too, because they can fan out to those of the worker."""
        return bool(self._call("queue.stats").get("outbox"))

    def _advance(self) -> bool:
        """Releases the next delayed job, or stops the worker. Returns False if it must wait."""
        infos = {topic: info for topic in self._due if not (info := self._info(topic))["paused"]}
        delayed = [(self._deliveries[id] // _DELIVERIES_PER_TURN, due, topic, id)
                   for topic, info in infos.items()
                   for id, due in self._delayed(topic, info["delayed"]).items()]
        if delayed:
            _, due, topic, id = min(delayed)
            self._skipped_ms = max(self._skipped_ms, due - self._node_time_ms())
            del self._due[topic][id]
            self._call("queue.redrive", topic=topic, ids=[id])
            return True
        if any(info["delayed"] for info in infos.values()):
            return False  # the node has just woken a job whose set has ended
        if any(info["in_flight"] or self._has_unpaused(topic, info["ready"])
               for topic, info in infos.items()):
            return False  # a rate limit or another consumer holds them back
        with self._mutex:
            self._scheduler.stop()
        return True

    def _node_time_ms(self) -> float:
        """The test may have frozen or moved the date of this process."""
        if self._node_offset_ms is None:
            self._node_offset_ms = self._call("queue.history")["now"] - clock.now() * 1000
        return clock.now() * 1000 + self._node_offset_ms

    def _has_unpaused(self, topic: str, ready_count: int) -> bool:
        """Whether a ready job is in no paused tenant or group."""
        if ready_count == 0:
            return False
        controls = paging.run(paging.listing("queue.controls", "controls", topic=topic), self._call)
        paused = {(field, each[field]) for each in controls for field in ("tenant", "group")
                  if each["paused"] and field in each}
        if not paused:
            return True
        lines = paging.run(paging.peek(topic, False, ready_count, "ready", None), self._call)
        for line in lines:  # a paused job also holds back the later ones of its group
            if paused.isdisjoint((field, line.get(field)) for field in ("tenant", "group")):
                return True
            if "group" in line:
                paused.add(("group", line["group"]))
        return False

    def _info(self, topic: str) -> dict[str, Any]:
        try:
            info: dict[str, Any] = self._call("queue.info", topic=topic)
        except errors.NotFound:
            return {"paused": False, "ready": 0, "delayed": 0, "in_flight": 0}
        return info

    def _delayed(self, topic: str, count: int) -> dict[str, float]:
        known = self._due[topic]
        if len(known) != count:
            lines = paging.run(paging.peek(topic, False, count, "delayed", None),
                               self._call) if count else []
            self._due[topic] = {
                line["message_id"]: known.get(line["message_id"], line["due_at"] + self._skipped_ms)
                for line in lines}
        return self._due[topic]


def _without_rate(limits: Limits) -> Limits:
    limits = copy.copy(limits)
    limits.limiter = limits.pace = None
    return limits
