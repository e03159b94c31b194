"""What the jobs of both clients have in common: all that needs no request."""

from __future__ import annotations

import functools
import sys
from typing import Any, Protocol, TypeVar

from ... import _rukun, errors
from ..._base import values
from ..._base.values import Duration
from ..._connection import tracing
from ..._connection.base_client import BaseClient
from . import progress
from .attempt import Attempt, Outcome, State

J = TypeVar("J", bound="BaseJob")
#: The type of a job's data. With the default, a plain `Job` means `Job[Any]`.
if sys.version_info >= (3, 13):
    P = TypeVar("P", default=Any)
else:
    P = TypeVar("P")


class Snooze(Exception):
    """Raise this in a handler or a `with job:` block to postpone the job by `delay` seconds
    without using an attempt."""

    code = "snooze"  # every exception of this package has one

    def __init__(self, delay: Duration):
        super().__init__(delay)
        self.delay = values.seconds(delay, "delay")


class Types(Protocol):
    """Converts a job's data and its result. See `rukun.Task`."""

    def _decode(self, data: bytes, encoding: int) -> Any: ...

    def _encode_result(self, result: Any) -> values.Json: ...


class BaseJob:
    """The fields and the state of a job, for both clients."""

    # Released as attributes of the class, where mocks look for them.
    headers: dict[str, str] = {}
    encoding = 0
    raw = b""
    #: Its deliveries keep timing out, so it may be what kills its workers. `run` therefore
    #: pauses other work for a few seconds, and runs one such job at a time.
    alone = False
    #: Its failure makes it a dead letter.
    is_final = False
    #: How many earlier deliveries have failed or timed out. Unlike `attempt`, it ignores snoozes.
    failures = 0
    #: The name of its job set.
    jobset: str | None = None
    #: Its ordering group.
    group: str | None = None
    priority = 0
    #: In Unix milliseconds, as in `JobStatus`.
    published_at = 0
    _types: Types | None = None

    def __init__(self, client: BaseClient, id: str, message_id: str, attempt: int, data: bytes,
                 encoding: int, received: float, headers: dict[str, str] | None = None,
                 keepalive: Any = None, topic: str = "", tenant: str | None = None):
        self._attempt = Attempt(client, message_id, tenant)
        self._keepalive = keepalive  # librukun extends the job while this is referenced
        self.headers = headers or {}
        self.topic = topic
        self.tenant = tenant
        self.id = id
        self.message_id = message_id
        self.attempt = attempt
        self.encoding = encoding
        self.raw = data
        self._received = received
        self._data: Any = ...

    @property
    def data(self) -> Any:
        """What was published: an object, or bytes."""
        if self._data is ...:
            if self._types is None:
                self._data = self._attempt.client._codec.decode_job(self.raw, self.encoding)
            else:
                self._data = self._types._decode(self.raw, self.encoding)
        return self._data

    @property
    def is_settled(self) -> bool:
        """Whether the job was acked, nacked, rejected, snoozed or released."""
        return self._attempt.state in (State.SETTLED, State.GIVEN_UP)

    @property
    def outcome(self) -> Outcome | None:
        """How this attempt has ended, or None until then. It is "done", "failed" (with a retry),
        "dead", "snoozed", "released", "cancelled" (the message was deleted) or "lost" (the job
        could not be settled)."""
        return self._attempt.outcome

    def check(self) -> None:
        """Raises if the job is lost: StaleDelivery if the message was redelivered, Gone if it
        was cancelled or removed, Closed if the client was closed, JobTimeout after the handler's
        timeout. It sends no request, and never raises for a job without a keepalive."""
        self._attempt.check()
        if self._keepalive is not None:
            _rukun.keepalive_check(self._keepalive)

    @property
    def is_lost(self) -> bool:
        """Whether `check` raises."""
        try:
            self.check()
        except errors.Error:
            return True
        return False

    @property
    def is_cancelled(self) -> bool:
        """Whether the job is lost because its message was deleted, as by `Queue.cancel`."""
        try:
            self.check()
        except errors.Error as error:
            return isinstance(error, errors.Gone)
        return False

    @property
    def is_stopping(self) -> bool:
        """Whether the job's worker is shutting down. The handler can still finish, or save its
        state and `release` the job."""
        return self._attempt.is_stopping

    def stop_keepalive(self) -> None:
        """Stops extending the job. Unless it is settled, it is redelivered after its
        visibility timeout."""
        _rukun.keepalive_stop(self._keepalive)

    def keep(self: J) -> J:
        """Keeps the loop that has yielded this job from requeueing it. The caller settles it."""
        self._attempt.is_kept = True
        return self

    def _report(self, value: Any) -> progress.Report:
        attempt = self._attempt
        settler = attempt.settler
        late = None if settler is None or attempt.is_inherited else settler.late_reports
        return progress.Report(self, attempt.client, late, value)

    def _enter(self: J) -> J:
        tracer = tracing.tracer
        self._attempt.enter(None if tracer is None else functools.partial(tracer.process, self))
        return self

    def __repr__(self) -> str:
        return label(self)


def label(job: BaseJob) -> str:
    """The same text for both clients."""
    return f"<rukun.Job {job.id} attempt {job.attempt}>"


def limit_keepalive(job: BaseJob, seconds: float) -> None:
    """Takes effect even if the handler holds the GIL or blocks the event loop."""
    _rukun.keepalive_stop_after(job._keepalive, values.milliseconds(seconds, "timeout"))
