"""Follows one job of a `Task`."""

from __future__ import annotations

import dataclasses
from collections.abc import AsyncIterator, Iterator
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from .. import errors
from .._base import values
from .._base.values import Duration
from .._connection import paging
from ..queues._requests.updates import Updates
from ..records import JobStatus
from ._schema import Schema

if TYPE_CHECKING:
    from .. import aio
    from ..client import Client

R = TypeVar("R")


class _Ticket(Generic[R]):
    def __init__(self, client: Any, topic: str, id: str, results: Schema):
        self.topic = topic
        #: The message ID. `Task.ticket` makes a ticket of it.
        self.id = id
        self._client = client
        self._results = results

    def _status(self, response: dict[str, Any]) -> JobStatus:
        client = getattr(self._client, "_inner", self._client)
        status = JobStatus._of(client.queue(self.topic)._decoded(response, "progress"))
        if status.state != "done":
            return status
        return dataclasses.replace(
            status, result=self._results.decode(values.to_json(status.result).encode()))

    def _read(self, steps: paging.Steps[dict[str, Any]]) -> paging.Steps[JobStatus]:
        try:
            return self._status((yield from steps))
        except errors.NotFound as error:
            # The node recommends queue.configure, which the task would overwrite.
            error.args = (f"job {self.id} of {self.topic!r} has ended and its result has "
                          "expired, or it never existed; Task(keep=) sets how long a result stays",)
            raise

    def _job(self) -> paging.Steps[dict[str, Any]]:
        return (yield "queue.job", {"topic": self.topic, "id": self.id})

    def _result(self, timeout: Duration | None) -> paging.Steps[R]:
        status = yield from self._read(paging.wait(self.topic, self.id, timeout))
        if not status.has_ended:
            raise TimeoutError(f"job {self.id} of {self.topic!r} is still {status.state}")
        if status.state != "done":
            reason = f": {status.reason}" if status.reason else ""
            raise errors.JobFailed(f"job {self.id} of {self.topic!r} is {status.state}{reason}")
        result: R = status.result
        return result

    def __repr__(self) -> str:
        return f"<rukun.{type(self).__name__} {self.id} of {self.topic!r}>"


class Ticket(_Ticket[R]):
    """A published job. Once it has ended and the task's `keep` is over, calls raise NotFound."""

    _client: Client

    def result(self, timeout: Duration | None = None) -> R:
        """Waits for the result of the job, or of the job that replaces it. Raises JobFailed if that
        is dead or was removed, and TimeoutError after `timeout` seconds."""
        return paging.run(self._result(timeout), self._client.call)

    def status(self) -> JobStatus:
        """As `Queue.status`, with a typed result."""
        return paging.run(self._read(self._job()), self._client.call)

    def updates(self, timeout: Duration | None = None) -> Iterator[JobStatus]:
        """As `Queue.updates`, with a typed result."""
        return Updates(self.topic, self.id, timeout, self._status).blocking(self._client.call)

    def cancel(self) -> bool:
        """As `Queue.cancel`."""
        return self._client.queue(self.topic).cancel(self.id)


class AsyncTicket(_Ticket[R]):
    """`Ticket` for an asyncio client."""

    _client: aio.Client

    async def result(self, timeout: Duration | None = None) -> R:
        return await paging.run_async(self._result(timeout), self._client.call)

    async def status(self) -> JobStatus:
        return await paging.run_async(self._read(self._job()), self._client.call)

    def updates(self, timeout: Duration | None = None) -> AsyncIterator[JobStatus]:
        return Updates(self.topic, self.id, timeout, self._status).asynchronous(self._client.call)

    async def cancel(self) -> bool:
        return await self._client.queue(self.topic).cancel(self.id)
