"""The steps of `Job.wait_for` that both clients share."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from ... import errors
from ..._base import values
from ..._connection.paging import Steps
from .._jobsets import retention
from .attempt import Request, State
from .base_job import BaseJob

#: The delay of the `Snooze` that ends the handler. The node chooses that of the waiting job.
SNOOZE_SECONDS = 20


def begin(job: BaseJob, jobset: dict[str, str]) -> None:
    attempt = job._attempt
    attempt.sets.add(jobset)
    attempt.sets.has_waited = True
    retention.unowned(attempt.client).discard(jobset)


def prepare(job: BaseJob, jobset: dict[str, str]) -> Steps[Request]:
    """Retains the sets that the request cannot name, and returns the request."""
    others = yield from job._attempt.sets.others(jobset)
    yield from retention.unowned(job._attempt.client).retain()
    fields = values.options(id=job.id, to=jobset["topic"], jobset=jobset["name"], **others)
    return Request("call", ("queue.wait_for", values.to_json(fields)), "snoozed")


@contextlib.contextmanager
def declining(job: BaseJob) -> Iterator[None]:
    """Surrounds the request. A handler that continues after a deadlock can still succeed."""
    try:
        yield
    except errors.Deadlock:
        raise
    except BaseException:
        job._attempt.move(State.DECLINED)
        raise
