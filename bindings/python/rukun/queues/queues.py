"""Consuming from several topics with one long poll."""

from __future__ import annotations

import copy
import time
from collections.abc import Sequence
from typing import Any, Literal

from .. import _rukun, errors
from .._base import values
from .._connection import paging, tracing
from .._connection.base_client import BaseClient
from ._attempts.base_job import BaseJob
from .job import Job
from .queue import Consumer, Queue

Order = Literal["strict", "round_robin", "rotate"]

#: How long the other topics of a consumer wait for a request about one.
SLOW_TOPIC_SECONDS = 2.0
_TOPICS_MAX = 64


def checked_order(order: Order) -> Order:
    if order not in ("strict", "round_robin", "rotate"):
        raise ValueError(f"order: expected strict, round_robin or rotate, got {order!r}")
    return order


class Queues(Consumer):
    """Several topics, created by `Client.queues`. `Job.topic` tells where a job came from.

    Where a keepalive or a batch needs a visibility timeout and none is given, the shortest one
    of the topics applies to all."""

    def __init__(self, client: BaseClient, topics: Sequence[str], order: Order,
                 consumer: str | None):
        if isinstance(first := next(iter(topics), ""), (list, tuple, set)):
            raise TypeError(f"topics: expected str, got {type(first).__name__}; unpack it, as in "
                            "queues(*topics)")
        names = list(dict.fromkeys(values.texts(topics, "topics")))
        if not 1 <= len(names) <= _TOPICS_MAX:
            raise ValueError(f"topics: got {len(names)}; pass 1 to {_TOPICS_MAX}")
        self._client = client
        self._order = checked_order(order)
        self._options = values.options(consumer=consumer)
        self._has_several = len(names) > 1
        #: The topics whose visibility timeouts must be read. The results of `_without` share it.
        self._due = set(names)
        self._select({name: Queue(client, name) for name in names})

    def _select(self, queues: dict[str, Queue]) -> None:
        self._queues, names = queues, list(queues)
        self._label = ",".join(names)
        self._selection = (names[0], self._options) if len(names) == 1 else \
            (None, self._options | {"topics": names, "order": self._order})

    @property
    def topics(self) -> list[str]:
        return list(self._queues)

    def _visibility(self) -> float:
        if not self._has_several:
            return self._queues[self._label]._visibility()
        with tracing.expecting("not_found"):
            return paging.run(self._shortest_visibility(), self._call_briefly)

    def _call_briefly(self, operation: str, **fields: Any) -> dict[str, Any]:
        before = _rukun.deadline_use(
            min(round(SLOW_TOPIC_SECONDS * 1000), self._client._options["deadline_ms"]))
        try:
            return self._client.call(operation, **fields)
        finally:
            _rukun.deadline_use(before)

    def _shortest_visibility(self) -> paging.Steps[float]:
        """One topic can be unavailable, and must not hold up the others. They are therefore read
        until the first one does not respond, and afterwards only when they have delivered a job."""
        for topic in filter(self._due.__contains__, self._queues):
            queue = self._queues[topic]
            try:
                queue._note_visibility((yield "queue.info", {"topic": topic}))
            except errors.NotFound:
                queue._note_visibility({})
            except errors.Error as error:
                if not errors.is_outage(error):
                    raise
                queue._assume_visibility()
                self._due.clear()
            self._due.discard(topic)
        return min(queue._known_visibility for queue in self._queues.values())

    def _assume_visibility(self) -> float:
        self._due.clear()
        return min([queue._assume_visibility() for queue in self._queues.values()])

    def _jobs(self, deliveries: Any, kind: type[BaseJob] = Job) -> list[Any]:
        jobs, now = super()._jobs(deliveries, kind), time.monotonic()
        self._due.update(topic for topic in self._queues.keys() & {job.topic for job in jobs}
                         if now >= self._queues[topic]._visibility_expires)
        return jobs

    def _without(self, topics: set[str]) -> Queues:
        if not topics:
            return self
        left = copy.copy(self)
        left._select({name: queue for name, queue in self._queues.items() if name not in topics})
        return left

    def __repr__(self) -> str:
        return f"<rukun.Queues {self.topics}>"
