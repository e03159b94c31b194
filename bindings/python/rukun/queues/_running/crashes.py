"""Keeps a job that kills its worker from using up the attempts of other jobs.

The cluster flags a delivery as `alone` if its message keeps timing out. A worker pauses its other
work for such a suspect, but only for as long as its budget allows."""

from __future__ import annotations

import logging
import math
from typing import TypeVar

from .._attempts.base_job import BaseJob

log = logging.getLogger("rukun")

J = TypeVar("J", bound=BaseJob)

ISOLATION_SECONDS_MAX = 8.0
#: The seconds that a budget regains per second of ordinary work.
_REFILL = 0.1
_POSTPONEMENT_SECONDS_MIN, _POSTPONEMENT_SECONDS_MAX = 1.0, 10.0
_RAMP_STEP, _RAMP_RESET_SECONDS = 2, 30.0
BESIDE_SUSPECT = "another job that may crash the worker is running"


class Budget:
    """How long a worker may pause for suspects."""

    def __init__(self, seconds_max: float = ISOLATION_SECONDS_MAX):
        self._seconds_max = seconds_max
        self._empty_at = -math.inf

    def seconds(self, now: float) -> float:
        return min((now - self._empty_at) * _REFILL, self._seconds_max)

    def end_pause(self, now: float, allowed_until: float) -> None:
        self._empty_at = now - max(allowed_until - now, 0) / _REFILL


def is_first_timeout(job: BaseJob) -> bool:
    """Whether a single timeout has made it a suspect, because it has one attempt left."""
    return job.alone and job.failures == 1


class Ramp:
    """How many suspects with a single timeout may run at once. One kill of a worker makes
    suspects of all its jobs, and each one that returns makes an innocent cause more likely. Short
    jobs do not widen it: running them one by one costs little, and protects them from each
    other."""

    def __init__(self) -> None:
        self.width = 1
        self._used_at = -math.inf

    def note_start(self, now: float, is_only_one: bool) -> None:
        if is_only_one and now - self._used_at > _RAMP_RESET_SECONDS:
            self.width = 1

    def note_return(self, now: float, run_seconds: float) -> None:
        if run_seconds >= ISOLATION_SECONDS_MAX:
            self.width += _RAMP_STEP
            self._used_at = now


def split(jobs: list[J], is_busy: bool) -> tuple[list[J], list[J]]:
    """Returns the job to hold until the worker is idle, if any, and the jobs to requeue.

    A last attempt is not held, because a running job that crashes would make it a dead letter."""
    suspect = next(job for job in jobs if job.alone)
    if is_busy and suspect.is_final:
        return [], jobs
    return [suspect], [job for job in jobs if job is not suspect]


def postponement(run_seconds: float) -> float:
    """The delay of a job that cannot start beside a handler that has run this long."""
    return min(max(run_seconds / 4, _POSTPONEMENT_SECONDS_MIN), _POSTPONEMENT_SECONDS_MAX)


def log_pause(job: BaseJob, seconds: float) -> None:
    log.warning("rukun: %s: job %s may have crashed earlier workers; pausing other work for up to "
                "%d s to run it alone", job.topic, job.message_id, math.ceil(seconds))


def log_postponement(job: BaseJob, reason: str) -> None:
    log.warning("rukun: %s: postponing job %s: %s", job.topic, job.message_id, reason)
