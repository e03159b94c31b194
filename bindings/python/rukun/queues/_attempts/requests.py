"""Builds the requests that settle a job, and chooses the one for each way in which a handler ends.

Building a request for the application moves the attempt, even if an argument is then rejected."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Iterable, Iterator
from typing import Any, Union

from ... import errors
from ..._base import failures, notices, values
from ..._base.values import Duration
from ..._connection.tracing import Failure
from ..messages import Message, ack_arguments
from .attempt import Outcome, Request, State
from .base_job import BaseJob, Snooze, label

log = logging.getLogger("rukun")

UNSETTLED = "the consumer's loop continued or ended without settling the job"
_SPACE_SECONDS_MAX = 60

Reason = Union[str, BaseException, None]


def ack(job: BaseJob, result: Any = None,
        publish: Message | Iterable[Message] | None = None) -> Request:
    attempt = job._attempt
    codec = attempt.client._codec
    if job._types is not None and result is not None:
        try:
            result = job._types._encode_result(result)
        except ValueError as error:  # the handler may catch it
            attempt.move(State.ACK_TRIED)
            attempt.note_error(error)
            raise
    if publish is not None:
        attempt.move(State.ACK_TRIED)
        value, messages = ack_arguments(codec, result, publish, job.tenant)
        return Request("queue_ack_publish", (job.id, value, messages), "done",
                       has_follow_ups=bool(messages),
                       adds_data=bool(messages or (job.jobset and value)))
    if result is None:
        return Request("queue_ack", (job.id,), "done")
    text = result.data.decode() if type(result) is values.Json else \
        values.to_json(codec.to_json(result))
    return Request("call", ("queue.ack", f'{{"id":{values.to_json(job.id)},"value":{text}}}'),
                   "done", result=text, adds_data=bool(job.jobset))


def _failed(job: BaseJob) -> Outcome:
    return "dead" if job.is_final else "failed"


def nack(job: BaseJob, delay: Duration | None, reason: Reason) -> Request:
    job._attempt.move(State.DECLINED)
    arguments = job.id, values.wait_milliseconds(delay, "delay"), failures.reason_of(reason)
    return Request("queue_fail", arguments, _failed(job), Failure("nack", reason))


def reject(job: BaseJob, reason: Reason) -> Request:
    job._attempt.move(State.DECLINED)
    return Request("queue_reject", (job.id, failures.reason_of(reason)), "dead",
                   Failure("reject", reason))


def snooze(job: BaseJob, delay: Duration) -> Request:
    job._attempt.move(State.DECLINED)
    return Request("queue_snooze", (job.id, values.milliseconds(delay, "delay")), "snoozed")


def release(job: BaseJob) -> Request:
    job._attempt.move(State.DECLINED)
    return Request("queue_return", (job.id,), "released")


def postponement(job: BaseJob, delay: float) -> Request:
    """A worker's snooze of a job that has not started."""
    return Request("queue_postpone", (job.id, values.milliseconds(delay, "delay")), "snoozed")


def time_out(job: BaseJob, seconds: float) -> Request | None:
    """Takes the job from its handler. Returns the nack, unless the job is settled."""
    reason = f"the handler exceeded its timeout of {seconds:g} s"
    log.error("rukun: %s: %s failed: %s", job.topic, label(job), reason)
    is_open = job._attempt.time_out(reason, "cancelled" if job.is_cancelled else _failed(job))
    return nack(job, None, reason) if is_open else None


def resumed_ack(job: BaseJob) -> Request | None:
    """The ack that the handler has left to the worker. A result that can never fit would block its
    job set forever, so that job becomes a dead letter instead."""
    if job._attempt.pending is None or not job._attempt.keeps_ack(None):
        return None
    request, rejection = job._attempt.pending
    if rejection.field == "value":
        reason = f"its result does not fit: {rejection}"
        log.error("rukun: %s: rejecting %s: %s", job.topic, label(job), reason)
        return reject(job, reason)
    log.warning("rukun: %s: the ack of %s stays pending until its data fits, and its handler will "
                "not run again: %s", job.topic, label(job), rejection, exc_info=rejection)
    return request


def snooze_at_exit(job: BaseJob, error: BaseException | None) -> Request | None:
    """For a `with` block that ends in this way. Backpressure on the job's own set is not a
    failure."""
    attempt = job._attempt
    if error is None or not attempt.is_open:
        return None
    if isinstance(error, Snooze):
        return snooze(job, error.delay)
    if isinstance(error, Exception) and attempt.sets.lacks_space and not attempt.keeps_ack(error):
        return snooze(job, min(job.attempt, _SPACE_SECONDS_MAX))
    return None


def at_exit(job: BaseJob, error: BaseException | None) -> Request | None:
    """How the end of a `with` block settles the job, after any snooze."""
    attempt = job._attempt
    if not attempt.is_open or attempt.keeps_ack(error):
        return None
    if attempt.state is State.CUT_SHORT or not (error is None or isinstance(error, Exception)):
        return release(job)
    if error is None and attempt.state is State.RUNNING:
        return ack(job)
    has_reason = not (error is None or isinstance(error, Snooze))
    return nack(job, None, error if has_reason else attempt.settling_error)


@contextlib.contextmanager
def requeueing(job: BaseJob) -> Iterator[None]:
    """Only logs a failure, because the visibility timeout requeues the job later."""
    try:
        yield
    except (errors.StaleDelivery, errors.Gone, errors.Closed, errors.Cancelled) as error:
        log.debug("rukun: cannot requeue %s: %s", job.id, error)
    except errors.Error as error:
        notices.warn_once("rukun: %s: cannot requeue a job, so it stays in flight until its "
                          "visibility timeout: %s", job.topic, str(error),
                          subject=(job.topic, error.code))


@contextlib.contextmanager
def snoozing(job: BaseJob) -> Iterator[None]:
    """Only logs a failure, because the job is then nacked with that reason."""
    try:
        yield
    except errors.Error as error:
        log.warning("rukun: %s: cannot snooze %s: %s", job.topic, job.id, error)
