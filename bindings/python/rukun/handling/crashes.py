"""Keeps a job that kills its worker from using up the attempts of other jobs.

The cluster flags a delivery as `alone` if its message keeps timing out. A runner then stops
fetching, waits for its running jobs, and runs that one by itself. Afterwards it takes single
messages from the same topic until one has no flag."""

from __future__ import annotations

from typing import TypeVar

from ..job import BaseJob

J = TypeVar("J", bound=BaseJob)


def suspect_topic(jobs: list[J]) -> str | None:
    return next((job.topic for job in jobs if job.alone), None)


def split(jobs: list[J], is_busy: bool) -> tuple[list[J], list[J]]:
    """Returns the job to hold until the worker is idle, if any, and the jobs to requeue.

    A last attempt is not held, because a running job that crashes would make it a dead letter."""
    suspect = next(job for job in jobs if job.alone)
    if is_busy and suspect.last_attempt:
        return [], jobs
    return [suspect], [job for job in jobs if job is not suspect]
