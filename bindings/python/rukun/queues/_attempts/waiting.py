"""The steps of `Job.wait_for` that both clients share."""

from __future__ import annotations

from ..._base import clock
from ..._connection.paging import Steps
from ...records import JobSetInfo
from .._jobsets import deadlock, retention
from . import nesting
from .base_job import BaseJob, Snooze


def begin(job: BaseJob, jobset: dict[str, str]) -> None:
    attempt = job._attempt
    attempt.sets.add(jobset)
    attempt.sets.has_waited = True
    retention.unowned(attempt.client).discard(jobset)


def prepare_snooze(job: BaseJob, jobset: dict[str, str]) -> Steps[float]:
    """Returns the time at which the snooze begins."""
    yield from deadlock.check(job.topic, job.jobset, job.group, jobset)
    yield from job._attempt.sets.retain()
    yield from retention.unowned(job._attempt.client).retain()
    return clock.now()


def wake_after(job: BaseJob, jobset: dict[str, str], info: JobSetInfo, snoozed_at: float,
               seconds: float) -> Snooze:
    """Returns the exception that ends the handler of the snoozed job."""
    # A rerun that polled as often as a first wait would never slow down.
    is_rerun = job.attempt > job.failures + 1
    since = snoozed_at - (nesting.age_seconds(info) if is_rerun else 0)
    settler = job._attempt.settler
    waker = nesting.Waker() if settler is None else settler.waker
    waker.add(nesting.Waiter(job._attempt.client, job.topic, job.message_id, jobset, since,
                             snoozed_at + seconds))
    return Snooze(seconds)
