"""Typed jobs: a topic with the types of its payload and its result."""

from __future__ import annotations

import datetime
import weakref
from collections.abc import Coroutine, Mapping
from typing import TYPE_CHECKING, Any, Generic, TypeVar, overload

from .. import errors
from .._base import notices, values
from .._base.values import Duration
from .._connection import paging, tracing
from ..client import Client
from ..queues._running.returned import CONTAINERS
from ..queues.messages import Message
from ._schema import Schema
from .ticket import AsyncTicket, Ticket

if TYPE_CHECKING:
    from .. import aio

__all__ = ["AsyncTicket", "Task", "Ticket"]

P = TypeVar("P")
R = TypeVar("R")

_KEEP_MS = 86_400_000


class Task(Generic[P, R]):
    """Declares a kind of job for its publishers and its handler. It needs Pydantic 2:

        export = rukun.Task("exports", Export, result=Report)
        report = export.publish(client, Export(month="May")).result()

    payload, result: any type that Pydantic can validate, such as a dataclass or a model. Both are
        stored as plain JSON, whatever the client's serializer is.
    keep: how long the status and result stay after the job's end. Publishers and workers set it as
        the topic's keep_ms. Default: the topic's. If that is 0 and there is a result, a day."""

    @overload
    def __init__(self: Task[P, None], topic: str, payload: type[P], *,
                 keep: Duration | None = None): ...

    @overload
    def __init__(self, topic: str, payload: type[P], *, result: type[R],
                 keep: Duration | None = None): ...

    def __init__(self, topic: str, payload: Any, *, result: Any = None,
                 keep: Duration | None = None):
        if not isinstance(topic, str):
            raise TypeError(f"topic: expected str, got {type(topic).__name__}")
        self.topic = topic
        self.payload = payload
        self.result = None if result in (None, type(None)) else result
        self._payloads = Schema(payload, f"the payload of {topic!r}")
        self._results = Schema(result, f"the result of {topic!r}")
        self._keep_ms = values.optional(keep, "keep")
        #: The clients that have set keep_ms, and how often each had switched its cluster by then.
        self._declared: weakref.WeakKeyDictionary[Client, int] = weakref.WeakKeyDictionary()

    def encode(self, payload: P) -> values.Json:
        """Validates a payload for `publish_many`, `JobSet.submit` or any other call that takes a
        message's data. Raises ValueError unless the handler would get an equal object."""
        return self._payloads.encode(payload)

    def message(self, payload: P, **options: Any) -> Message:
        """A follow-up or a next step. The options are those of `rukun.Message`."""
        return Message(self.topic, self.encode(payload), **options)

    @overload
    def publish(self, client: Client, payload: P, *, id: str | None = ..., group: str | None = ...,
                delay: Duration = ..., priority: int = ..., tenant: str | None = ...,
                headers: Mapping[str, str] | None = ..., unique: str | None = ...,
                deliver_at: datetime.datetime | float | None = ...,
                **options: Any) -> Ticket[R]: ...

    @overload
    def publish(self, client: aio.Client, payload: P, *, id: str | None = ...,
                group: str | None = ..., delay: Duration = ..., priority: int = ...,
                tenant: str | None = ..., headers: Mapping[str, str] | None = ...,
                unique: str | None = ..., deliver_at: datetime.datetime | float | None = ...,
                **options: Any) -> Coroutine[Any, Any, AsyncTicket[R]]: ...

    def publish(self, client: Any, payload: P, **options: Any) -> Any:
        """Publishes a job with the options of `Queue.publish`, and returns its ticket. With an
        asyncio client, await the call."""
        data = self.encode(payload)
        if not _is_blocking(client):
            return self._publish_async(client, data, options)
        with tracing.expecting("not_found"):
            paging.run(self._declare(client), client.call)
        return self.ticket(client, client.queue(self.topic).publish(data, **options))

    async def _publish_async(self, client: aio.Client, data: values.Json,
                             options: dict[str, Any]) -> AsyncTicket[R]:
        with tracing.expecting("not_found"):
            await paging.run_async(self._declare(client._inner), client.call)
        return self.ticket(client, await client.queue(self.topic).publish(data, **options))

    @overload
    def ticket(self, client: Client, id: str) -> Ticket[R]: ...

    @overload
    def ticket(self, client: aio.Client, id: str) -> AsyncTicket[R]: ...

    def ticket(self, client: Any, id: str) -> Any:
        """The ticket of a job that was published earlier, such as in another request. No I/O."""
        kind = Ticket if _is_blocking(client) else AsyncTicket
        return kind(client, self.topic, id, self._results)

    def _declare(self, client: Client) -> paging.Steps[None]:
        """A worker in another language does not know the task, so its publisher keeps results."""
        if (self._keep_ms is None and self.result is None) or \
                self._declared.get(client) == client.connection.switches:
            return
        try:
            if (keep_ms := self._keep_ms or (yield from self._missing_keep())) is not None:
                yield "queue.configure", {"topic": self.topic, "keep_ms": keep_ms}
        except errors.Forbidden:
            notices.warn_once("rukun: %s: without the permission queue.configure, results are kept "
                              "only if a worker sets keep_ms", self.topic, subject=self.topic)
        except errors.Error as error:
            error.outcome = "not_done"  # of the publish
            raise
        self._declared[client] = client.connection.switches

    def _missing_keep(self) -> paging.Steps[int | None]:
        """The default for a topic that keeps no results. Any other retention is left alone."""
        if self.result is None:
            return None
        try:
            info = yield "queue.info", {"topic": self.topic}
            return None if info.get("keep_ms") else _KEEP_MS
        except errors.NotFound:
            return _KEEP_MS
        except errors.Forbidden:
            notices.warn_once("rukun: %s: without the permission queue.info, a task leaves keep_ms "
                              "as it is; pass keep= to Task", self.topic, subject=self.topic)
            return None

    def _check_schedule(self) -> None:
        try:
            self._payloads.decode(b"null")
        except ValueError:
            raise ValueError(
                f"the task {self.topic!r} cannot have cron= or every=, because such a job's "
                "payload is None; allow None in its type, or call client.schedule(name).set(topic, "
                "task.encode(payload), ...)") from None

    def _decode(self, data: bytes, encoding: int) -> Any:
        return self._payloads.decode(data, encoding)

    def _encode_result(self, result: Any) -> values.Json:
        return result if type(result) is values.Json else self._results.encode(result)

    def _check_follow_ups(self, returned: Any) -> None:
        """A task without a result must not drop one silently."""
        items = returned if isinstance(returned, CONTAINERS) else [returned]
        if not all(item is None or isinstance(item, Message) for item in items):
            raise TypeError(f"the handler returned a {type(returned).__name__}, but the task "
                            f"{self.topic!r} has no result; pass result= to Task")

    def __repr__(self) -> str:
        return f"<rukun.Task {self.topic!r}>"


def _is_blocking(client: object) -> bool:
    if not isinstance(getattr(client, "_inner", client), Client):
        raise TypeError("client: expected a rukun.Client or a rukun.aio.Client, got "
                        f"{type(client).__name__}")
    return isinstance(client, Client)
