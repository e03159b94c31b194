"""Jobs."""

from __future__ import annotations

import types
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Generic

from .. import _rukun, errors
from .._base import values
from .._base.values import Duration
from .._connection import paging
from ..records import JobSetInfo
from ._attempts import requests, sending, waiting
from ._attempts.base_job import P, BaseJob, Snooze
from .jobset import JobSet
from .messages import Message


class Job(BaseJob, Generic[P]):
    """One delivery of a message.

        with job:
            handle(job.data)

    A normal exit acknowledges, an exception gives the message back with the topic's backoff
    (is recorded as its reason, and goes on), KeyboardInterrupt and its kin release it, and
    `Snooze` postpones it. A job that is neither entered nor settled when its loop asks for the
    next one is given back as failed, never acknowledged; `keep()` prevents that, for a job that
    another thread is to finish."""

    if TYPE_CHECKING:
        @property
        def data(self) -> P: ...

    def ack(self, result: Any = None, *,
            publish: Message | Iterable[Message] | None = None) -> None:
        """The message is done. StaleDelivery: it was delivered again since, and is not.

        result: any value with a JSON form. `JobSet.results` returns it, and so does `Queue.job`
            if the topic has keep_ms.
        publish: follow-up messages, which are published if and only if the ack is accepted.
            In a worker, the ack waits for space. It raises Full if they can never fit, or if the
            worker has acked nothing for a deadline. The handler can then settle the job in another
            way. If it returns or lets the error escape, the worker keeps the ack pending."""
        request = requests.ack(self, result, publish)
        sending.settle(self, request, sending.space_wait(self, request))

    def progress(self, value: Any) -> None:
        """How far it is, for `Queue.job`: a number, or whatever has a JSON form of up to 4096
        bytes. Kept where the topic is configured with keep_ms. It does not extend the job.
        In a worker, an outage raises no error, and the latest value is sent afterwards. A
        value that a full cluster rejects is dropped."""
        report = self._report(value)
        try:
            if not report.defer():
                handle = self._attempt.client._handle()  # before the lookup: see greenlets
                report.send(_rukun.call, handle)
        except errors.Error as error:
            if not report.defer(error):
                raise

    def nack(self, delay: Duration | None = None,
             reason: str | BaseException | None = None) -> None:
        """Gives the message back, to be ready after `delay` seconds; None: the topic's
        backoff.

        reason: any text, or an exception, which is recorded with a short traceback. It is cut
            to 1024 bytes. `Queue.job`, `Queue.peek`, the CLI and the web UI show it."""
        sending.settle(self, requests.nack(self, delay, reason))

    def reject(self, reason: str | BaseException | None = None) -> None:
        """It can never be done: a dead letter at once. The reason, as of `nack`, stays
        with the message as its header "rukun-reason"; `Queue.peek(dead=True)` shows it."""
        sending.settle(self, requests.reject(self, reason))

    def release(self) -> None:
        """Gives the message back as if it had not been handed out: it counts neither as a
        delivery nor as a failure."""
        self._attempt.check()
        sending.release(self, requests.release(self))

    def snooze(self, delay: Duration) -> None:
        """Postpones the job by `delay` seconds, up to 30 days, without using an attempt."""
        sending.settle(self, requests.snooze(self, delay))

    def wait_for(self, jobset: JobSet) -> JobSetInfo:
        """Returns the set's state if it has ended. Otherwise, this snoozes the job until then, and
        raises `Snooze` to end the handler. The job holds no slot meanwhile, and uses no attempt.
        Its handler then runs again from the start. Raises `Deadlock` if the set needs this job to
        end first."""
        waiting.begin(self, jobset._key)
        if (info := jobset.info()).has_ended:
            return info
        request = paging.run(waiting.prepare(self, jobset._key), self._attempt.client.call)
        with waiting.declining(self):
            sending.settle(self, request)
        raise Snooze(waiting.SNOOZE_SECONDS)

    def extend(self, visibility: Duration) -> None:
        """From now on the message stays out of others' sight for that many seconds. A
        keepalive renews this timeout afterwards."""
        _rukun.queue_extend(self._attempt.client._handle(), self.id,
                            values.milliseconds(visibility, "visibility"))

    __enter__ = BaseJob._enter

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: types.TracebackType | None) -> bool:
        self._attempt.leave(None if isinstance(error, Snooze) else error)
        try:
            sending.exit_block(self, error)
        finally:
            self._attempt.exit()
        return isinstance(error, Snooze)
