"""Sends the requests that settle a job, with blocking calls. `sending_async` has the same steps."""

from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import time
from collections.abc import Iterator

from ... import _rukun, errors
from ..._connection import paging, pauses
from .._jobsets import retention
from . import progress, requests, results
from .attempt import Request
from .base_job import BaseJob, limit_keepalive
from .settling import SpaceWait

_UNLIMITED_SECONDS = 365 * 86_400


def space_wait(job: BaseJob, request: Request) -> SpaceWait | None:
    attempt = job._attempt
    if attempt.settler is None or not request.adds_data or not attempt.settler.may_wait():
        return None

    def sleep(seconds: float) -> None:
        for part in pauses.slices(attempt.client, seconds):
            time.sleep(part)
    return SpaceWait(attempt.settler, sleep, functools.partial(attempt.keep_pending, request))


def progress_pauses(job: BaseJob) -> Iterator[float]:
    """Yields how long to sleep until the last report is sent. A settled job accepts none."""
    settler = job._attempt.settler
    while settler is not None and job in settler.late_reports and \
            not (job.is_stopping or job.is_lost):
        limit_keepalive(job, _UNLIMITED_SECONDS)
        yield progress.CHECK_SECONDS


def join_batch(job: BaseJob, request: Request) -> tuple[results.Batch, bool] | None:
    """See `ResultAcks.join`. None: the request must be sent by itself."""
    settler = job._attempt.settler
    if request.result is None or settler is None or not results.fits(request.result) or \
            job._attempt.is_inherited or not settler.may_wait():
        return None
    return settler.result_acks.join(job.topic, job.id, request.result)


def settle(job: BaseJob, request: Request, wait: SpaceWait | None = None) -> None:
    attempt = job._attempt
    with attempt.settling(request):
        for pause in progress_pauses(job):
            time.sleep(pause)
        if (joined := join_batch(job, request)) is None:
            send(job, request, wait)
        elif joined[1]:
            _lead(job, joined[0], request, wait)
        elif job.id not in joined[0].confirmed.result():
            send(job, request, wait)
    if attempt.sets.has_waited and request.outcome == "done":
        before = _rukun.deadline_use(1000 * retention.RELEASE_SECONDS)
        try:
            paging.run(attempt.sets.release(), attempt.client.call)
        finally:
            _rukun.deadline_use(before)


def _lead(job: BaseJob, batch: results.Batch, request: Request, wait: SpaceWait | None) -> None:
    assert job._attempt.settler is not None
    acks, response = job._attempt.settler.result_acks, None
    try:
        if batch.previous is not None:
            concurrent.futures.wait([batch.previous], results.HOLD_SECONDS)
        if not acks.close(batch):
            return send(job, request, wait)
        with contextlib.suppress(errors.Error):
            response = job._attempt.client.call("queue.ack", **batch.fields)
    finally:
        acks.end(batch, response)
    if job.id not in batch.confirmed.result():
        send(job, request, wait)


def send(job: BaseJob, request: Request, wait: SpaceWait | None = None) -> None:
    """Does not change the attempt. In a worker, the request outlasts an outage."""
    settler, handle = job._attempt.settler, job._attempt.client._handle()
    function = getattr(_rukun, request.function)
    if settler is None:
        function(handle, *request.arguments)
    else:
        settler.call(function, handle, *request.arguments, wait=wait)


def release(job: BaseJob, request: Request) -> None:
    """Unlike other settlements, it does not wait for the end of an outage."""
    with job._attempt.releasing(request):
        _rukun.queue_return(job._attempt.client._handle(), job.id)


def give_back(job: BaseJob) -> None:
    """Requeues a job that the application has not seen."""
    if job._attempt.is_left_to_loop:
        with requests.requeueing(job):
            release(job, requests.release(job))


def exit_block(job: BaseJob, error: BaseException | None) -> None:
    """Settles the job at the end of a `with` block."""
    if (request := requests.snooze_at_exit(job, error)) is not None:
        with requests.snoozing(job):
            settle(job, request)
    if (request := requests.at_exit(job, error)) is None:
        return
    if request.outcome == "done":
        return settle(job, request)
    with requests.requeueing(job):
        if request.outcome == "released":
            release(job, request)
        else:
            settle(job, request)
