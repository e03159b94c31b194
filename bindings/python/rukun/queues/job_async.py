"""Jobs, for asyncio."""

from __future__ import annotations

import asyncio
import types
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Generic

from .. import _rukun, errors, records
from .._base import values
from .._base.values import Duration
from .._connection import paging
from .._connection.calls import Calls, until_over
from ._attempts import requests, sending, sending_async, settlements, waiting
from ._attempts.base_job import P, BaseJob, Snooze
from ._attempts.settlements import counts_from_call
from .jobset_async import JobSet
from .messages import Message


class Job(BaseJob, Generic[P]):
    """See `rukun.Job`."""

    _calls: Calls

    if TYPE_CHECKING:
        @property
        def data(self) -> P: ...

    @counts_from_call
    async def ack(self, result: Any = None, *,
                  publish: Message | Iterable[Message] | None = None) -> None:
        request = requests.ack(self, result, publish)
        await sending_async.settle(self._calls, self, request, sending.space_wait(self, request),
                                   is_cancellable=True)

    async def progress(self, value: Any) -> None:
        report = self._report(value)
        try:
            if not report.defer():
                await self._calls.run(report.send, _rukun.call_start, await self._calls.handle())
        except errors.Error as error:
            if not report.defer(error):
                raise

    @counts_from_call
    async def nack(self, delay: Duration | None = None,
                   reason: str | BaseException | None = None) -> None:
        await sending_async.settle(self._calls, self, requests.nack(self, delay, reason),
                                   is_cancellable=True)

    @counts_from_call
    async def reject(self, reason: str | BaseException | None = None) -> None:
        await sending_async.settle(self._calls, self, requests.reject(self, reason),
                                   is_cancellable=True)

    @counts_from_call
    async def release(self) -> None:
        self._attempt.check()
        task = sending_async.release(self._calls, self, requests.release(self))
        try:
            await asyncio.shield(task)
        except asyncio.CancelledError:
            await until_over(task)
            task.exception()  # so that asyncio does not log it
            raise

    @counts_from_call
    async def snooze(self, delay: Duration) -> None:
        await sending_async.settle(self._calls, self, requests.snooze(self, delay),
                                   is_cancellable=True)

    @counts_from_call
    async def wait_for(self, jobset: JobSet) -> records.JobSetInfo:
        waiting.begin(self, key := jobset._inner._key)
        if (info := await jobset.info()).has_ended:
            return info
        request = await paging.run_async(waiting.prepare(self, key), self._calls.call)
        with waiting.declining(self):
            await sending_async.settle(self._calls, self, request, is_cancellable=True)
        raise Snooze(waiting.SNOOZE_SECONDS)

    async def extend(self, visibility: Duration) -> None:
        await self._calls.run(_rukun.queue_extend_start, await self._calls.handle(), self.id,
                              values.milliseconds(visibility, "visibility"))

    def __repr__(self) -> str:
        return super().__repr__().replace("rukun.", "rukun.aio.", 1)

    async def __aenter__(self) -> Job[P]:
        return self._enter()

    async def __aexit__(self, kind: type[BaseException] | None,
                        error: BaseException | None,
                        trace: types.TracebackType | None) -> bool:
        attempt = self._attempt
        attempt.leave(None if isinstance(error, Snooze) else error)
        try:
            if attempt.settlements and (error is None or isinstance(error, Exception)):
                try:
                    await settlements.finish(attempt, has_failed=error is not None)
                except Exception as failure:
                    await sending_async.exit_block(self._calls, self, failure)
                    if not isinstance(failure, Snooze):
                        raise
                    return False
            if attempt.is_open:
                await sending_async.exit_block(self._calls, self, error)
        finally:
            attempt.exit()
        return isinstance(error, Snooze)


def view(blocking: BaseJob, calls: Calls) -> Job[Any]:
    """The same job, with the methods for asyncio."""
    job: Job[Any] = Job.__new__(Job)
    job.__dict__ = blocking.__dict__
    job._calls = calls
    return job
