"""Decides which jobs a worker fetches, and when they start.

It does no I/O and takes no lock. `dispatch` and `admit` yield steps, which a runner carries out
with threads or tasks. The runner sends each step's result back to the generator."""

from __future__ import annotations

import collections
import logging
import math
from collections.abc import Callable, Generator, Mapping
from typing import Any, NamedTuple, TypeVar, Union

from ... import errors
from ..._base import clock as real_clock, values
from ...limiters.limiter import Limiter
from .._attempts import requests
from .._attempts.attempt import Request, State
from .._attempts.base_job import BaseJob
from . import crashes, live
from .limits import RECHECK_SECONDS, Limits

log = logging.getLogger("rukun")

_BATCH_MAX = 1000
_RETRY_SECONDS_MIN, _RETRY_SECONDS_MAX = 0.1, 5.0
#: The wait of a poll that skips topics, so that they are resumed soon.
_PARTIAL_POLL_SECONDS = 1.0
#: An ack that takes longer is held back. librukun retries it without reporting the rejections.
_HOLD_BACK_SECONDS = 1.0
#: How long a job waits in its slot for a handler that is about to return.
_GATE_SECONDS = 2.0
_WARNING_SECONDS = 60.0
_TICK_SECONDS, _SHORT_TICK_SECONDS = 0.2, 0.05


class Fetch(NamedTuple):
    """Takes jobs from the topics that are not skipped. Result: the jobs, or an error to retry."""

    skipped: set[str]
    jobs_max: int
    wait: float


class Start(NamedTuple):
    """Runs `admit` for each job in the background, and then its handler."""

    jobs: list[Any]


class Requeue(NamedTuple):
    """Releases the jobs without waiting for an outage to end."""

    jobs: list[Any]


class Send(NamedTuple):
    """Settles a job that has not started. Result: None, or the error."""

    job: Any
    request: Request


class TakeToken(NamedTuple):
    """Result: the decision, or the error."""

    limiter: Limiter


class Wait(NamedTuple):
    """Ends after this time, or when the scheduler calls `wake`. None: no limit."""

    seconds: float | None


T = TypeVar("T")
Step = Union[Fetch, Start, Requeue, Send, TakeToken, Wait]
Steps = Generator[Step, Any, T]


class Scheduler:
    """A job has a slot from its `Start` until `finish`, with two exceptions. Its handler may be
    abandoned after a timeout. Or its ack may be held back, by an outage of its topic or by
    backpressure on its follow-ups. A topic with more such jobs than the concurrency is skipped.
    A handler that is written off no longer counts, and blocks no job.

    Up to `concurrency` jobs whose batched acks are in flight lend their slots to the next fetch.
    With one slot, the job of that fetch starts only after the ack has ended.

    limits: of each topic's handler.
    wake: ends every `Wait`.
    hung_handlers_max: with this many written-off handlers, it stops and sets `failure`."""

    def __init__(self, limits: Mapping[str, Limits], concurrency: int, wake: Callable[[], object],
                 clock: Callable[[], float] = real_clock.now,
                 hung_handlers_max: int | None = None):
        self.failure: errors.HungHandlers | None = None
        self._hung_handlers_max = values.number(hung_handlers_max, "hung_handlers_max") or math.inf
        self.limits = limits
        self.concurrency = concurrency
        #: A signal handler can set this. It must be followed by `stop`.
        self.is_stopping = False
        #: From `Start` until `finish`.
        self.jobs: set[Any] = set()
        self.tick_seconds = _SHORT_TICK_SECONDS if any(
            each.cancel_with_job for each in limits.values()) else _TICK_SECONDS
        self._wake = wake
        self._clock = clock
        self._paces = {topic: each.pace for topic, each in limits.items() if each.pace is not None}
        self._live = live.LiveHandlers()
        self._held_back: set[BaseJob] = set()  # at the last tick
        self._cancellable: set[BaseJob] = set()
        self._starting: set[BaseJob] = set()  # from `Start` until `admit`
        self._acking: set[BaseJob] = set()  # without those that are held back
        self._budget = crashes.Budget()

    def stop(self) -> None:
        self.is_stopping = True
        self._wake()

    def tick(self) -> list[Callable[[], object]]:
        """Call this every `tick_seconds`. Returns the functions that cancel the handlers whose jobs
        were cancelled."""
        before = self._clock() - _HOLD_BACK_SECONDS
        held = {job for job in self.jobs if job._attempt.acking_since <= before}
        if held != self._held_back:
            self._held_back = held
            self._acking -= held
            self._wake()
        cancelled = {job: interrupt for job in self._cancellable
                     if (interrupt := job._attempt.interrupt) is not None and job.is_cancelled}
        self._cancellable.difference_update(cancelled)
        return list(cancelled.values())

    def write_off(self) -> list[BaseJob]:
        """Call this after `tick`. Returns the jobs whose handlers had a slot until now. They are
        finished, and the runner must no longer wait for them."""
        due = self._live.due_for_write_off(self._clock())
        for handler in due:
            self._live.write_off(job := handler.job)
            count = len(self._live.hung)
            log.warning("rukun: %s: writing off the handler of job %s, which is still running %g s "
                        "after its timeout or cancellation; hung handlers: %d", job.topic,
                        job.message_id, live.WRITE_OFF_SECONDS, count)
            if not handler.is_abandoned:
                self.finish(job)
            if count >= self._hung_handlers_max and self.failure is None:
                self.failure = errors.HungHandlers(
                    f"too many handlers are hung: {count}, and hung_handlers_max is "
                    f"{self._hung_handlers_max}; restart the process")
                self.is_stopping = True
            self._wake()
        return [handler.job for handler in due if not handler.is_abandoned]

    def is_running(self, job: BaseJob) -> bool:
        return self._live.of(job) is not None

    def abandon(self, job: BaseJob) -> None:
        """The job's handler is running, and has exceeded its timeout."""
        if (handler := self._live.of(job)) is None:
            assert job in self._live.hung
            return
        self._live.abandon(handler, self._clock())
        if (count := self._live.abandoned[job.topic]) == self.concurrency + 1:
            log.warning("rukun: %s: %d handlers are still running after their timeout; taking no "
                        "jobs from this topic until some return or are written off", job.topic,
                        count)

    def leave(self, job: BaseJob) -> None:
        """The job's handler has returned, or will not start."""
        self._live.note_return(job, self._clock())
        self._live.remove(job)
        self._cancellable.discard(job)
        if job not in self.jobs:  # otherwise `finish` follows
            self._wake()

    def may_batch(self, job: BaseJob) -> bool:
        """Whether the ack of a successful handler can leave with the next fetch."""
        attempt = job._attempt
        if self.concurrency == 1 and self._must_ack_first(job):
            return False
        return attempt.state is State.RUNNING and not (
            self.is_stopping or job.alone or job.topic in self._paces or attempt.is_inherited
            or attempt.sets.has_waited or (attempt.settler and job in attempt.settler.late_reports))

    def _must_ack_first(self, job: BaseJob) -> bool:
        """A fetch from several topics chooses one before the ack frees the group's next job. A
        result in a job set may wait for space, and must then give up its slot."""
        return bool(job.group and len(self.limits) > 1 or
                    job.jobset and job._attempt.result is not None)

    def note_ack(self, job: BaseJob) -> None:
        """The job's batched ack has started, and may have ended already."""
        if job in self.jobs:
            job._attempt.acking_since = self._clock()
            self._acking.add(job)
            if not self._starting:
                self._wake()

    def finish(self, job: BaseJob) -> None:
        """The worker has settled the job, or has given up on that."""
        if (handler := self._live.of(job)) is not None and not handler.is_abandoned:
            self.leave(job)
        self.jobs.discard(job)  # a write-off finishes a job before its handler returns
        self._held_back.discard(job)
        self._starting.discard(job)
        is_slot_lent = job in self._acking and len(self._acking) <= self.concurrency
        self._acking.discard(job)
        if not (is_slot_lent and self._acking):
            self._wake()

    def dispatch(self) -> Steps[None]:
        """Fetches and starts jobs until the worker stops."""
        probed: str | None = None  # the topic that may have further suspects
        pause = 0.0
        while not self.is_stopping:
            step = self._plan()
            if isinstance(step, Wait):
                yield step
                continue
            is_probe = probed is not None and probed not in step.skipped
            jobs = yield Fetch(self.limits.keys() - {probed}, 1, 0) if is_probe else step
            if isinstance(jobs, errors.Error):
                # In an outage, the poll itself waits for the cluster.
                pause = 0 if errors.is_outage(jobs) else pause * 2
                pause = min(max(pause, _RETRY_SECONDS_MIN), _RETRY_SECONDS_MAX)
                yield from self._wait(self._clock() + pause)
                continue
            probed, pause = None, 0.0
            if jobs and self._awaits_ack():
                jobs = yield from self._after_ack(jobs)
            suspect = next((job for job in jobs if job.alone and not self._live.blocker(job)), None)
            if suspect is None or self._live.suspect() or self.is_stopping:
                yield from self._start(jobs)
            elif (yield from self._isolate(suspect, jobs, is_probe)):
                probed = suspect.topic

    def _awaits_ack(self) -> bool:
        return self.concurrency == 1 and any(job._attempt.is_batched for job in self.jobs)

    def _after_ack(self, jobs: list[BaseJob]) -> Steps[list[BaseJob]]:
        """Waits for the previous job's ack, and returns the jobs that the worker still has. If
        that ack is slow, they go to other workers."""
        yield from self._wait(self._clock() + _HOLD_BACK_SECONDS, lambda: not self._awaits_ack())
        kept = []
        for job in jobs:
            if self.is_stopping or not self._awaits_ack() or \
                    not (yield from _postpone(job, 0, "the previous ack")):
                kept.append(job)
        while self._awaits_ack() and not self.is_stopping:
            yield Wait(None)
        return [job for job in kept if not job.is_lost]

    def _held_back_now(self) -> list[BaseJob]:
        return [job for job in self._held_back if job._attempt.acking_since < math.inf]

    def _slots_in_use(self) -> int:
        return len(self.jobs) - len(self._held_back_now())

    def _plan(self) -> Fetch | Wait:
        free = self.concurrency - self._slots_in_use() + min(len(self._acking), self.concurrency)
        # Handlers that return at once then share their ack and the next fetch.
        if free <= 0 or self._starting:
            return Wait(None)
        throttled = {topic: seconds for topic, pace in self._paces.items()
                     if (seconds := pace.seconds_until(1)) > 0}
        detached = collections.Counter(job.topic for job in self._held_back_now())
        detached.update(self._live.abandoned)
        skipped = {*throttled, *(topic for topic in detached if detached[topic] > self.concurrency)}
        wait = min([_PARTIAL_POLL_SECONDS, *throttled.values()]) if skipped else math.inf
        if skipped == self.limits.keys():
            return Wait(wait)
        tokens = [int(pace.tokens()) for topic, pace in self._paces.items() if topic not in skipped]
        return Fetch(skipped, max(min([free, _BATCH_MAX, *tokens]), 1), wait)

    def _wait(self, until: float, is_done: Callable[[], bool] = lambda: False) -> Steps[None]:
        while not (self.is_stopping or is_done()) and (left := until - self._clock()) > 0:
            yield Wait(left)

    def _start(self, jobs: list[BaseJob]) -> Steps[None]:
        if not jobs:
            return
        if self.is_stopping:
            yield Requeue(jobs)
            return
        for job in jobs:
            if job.topic in self._paces:
                self._paces[job.topic].reserve()
        self.jobs.update(jobs)
        self._starting.update(jobs)
        yield Start(jobs)

    def _isolate(self, suspect: BaseJob, jobs: list[BaseJob], is_probe: bool) -> Steps[bool]:
        """Runs the suspect alone while the budget lasts. Returns whether to probe its topic."""
        began = self._clock()
        seconds = self._budget.seconds(began)
        held, others = crashes.split([suspect, *(job for job in jobs if job is not suspect)],
                                     self._slots_in_use() > 0 and not is_probe)
        if held:
            crashes.log_pause(suspect, seconds)
        for job in others:
            if self.is_stopping or not (yield from _postpone(job, 0, "a job that runs alone")):
                held.append(job)
        if not is_probe:
            yield from self._wait(began + seconds / 2, lambda: self._slots_in_use() == 0)
        for job in held:
            if not job.is_lost:
                yield from self._run_alone(job, began + seconds)
        self._budget.end_pause(self._clock(), began + seconds)
        return suspect not in held or self._clock() < began + seconds

    def _run_alone(self, job: BaseJob, until: float) -> Steps[None]:
        yield from self._start([job])
        yield from self._wait(until, lambda: job not in self.jobs or job in self._held_back)

    def note_start(self, job: BaseJob) -> None:
        """The next fetch no longer waits for this job to start."""
        if job in self._starting:
            self._starting.remove(job)
            if not self._starting:
                self._wake()

    def admit(self, job: BaseJob) -> Steps[bool]:
        """Returns whether the job's handler starts. Otherwise the job is settled or lost."""
        self.note_start(job)
        if not ((yield from self._pass_gate(job)) and (yield from self._take_token(job))):
            return False
        if self.limits[job.topic].cancel_with_job:
            self._cancellable.add(job)
        return True

    def _pass_gate(self, job: BaseJob) -> Steps[bool]:
        patient_until = self._clock() + (0 if job.alone and job.is_final else _GATE_SECONDS)
        can_postpone = True
        while (blocker := self._live.blocker(job)) is not None:
            (handler, reason), now = blocker, self._clock()
            if can_postpone and (handler.is_abandoned or reason == crashes.BESIDE_SUSPECT
                                 or now >= patient_until):
                if now - handler.warned_at >= _WARNING_SECONDS:
                    handler.warned_at = now
                    crashes.log_postponement(job, reason)
                delay = crashes.postponement(now - handler.started_at)
                if (yield from _postpone(job, delay, "another handler")):
                    return False
                can_postpone = False
            yield Wait(_SHORT_TICK_SECONDS)
            if (yield from self._drop_if_over(job)):
                return False
        self._live.add(job, self._clock())
        return True

    def _take_token(self, job: BaseJob) -> Steps[bool]:
        """A rate limit never fails a job."""
        limiter, pace = self.limits[job.topic].limiter, self._paces.get(job.topic)
        if limiter is None or pace is None:
            return True
        delay = pace.record(job, (yield TakeToken(limiter)))
        if delay is not None and (yield from _postpone(job, delay, "the rate limit")):
            return False
        while delay is not None:
            pace.reserve()
            yield from self._wait(self._clock() + min(delay, RECHECK_SECONDS))
            if (yield from self._drop_if_over(job)):
                return False
            delay = pace.record(job, (yield TakeToken(limiter)))
        return True

    def _drop_if_over(self, job: BaseJob) -> Steps[bool]:
        if not (self.is_stopping or job.is_lost):
            return False
        yield Requeue([job])
        return True


def _postpone(job: BaseJob, delay: float, cause: str) -> Steps[bool]:
    """Returns False if the job must wait in its slot instead."""
    error = yield Send(job, requests.postponement(job, delay))
    if error is None or isinstance(error, (errors.StaleDelivery, errors.Gone, errors.Closed)):
        return True
    log.warning("rukun: %s: cannot snooze %s, so it waits for %s in its slot: %s", job.topic,
                job.id, cause, error)
    return False
