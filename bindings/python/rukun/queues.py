"""Consuming from several topics with one long poll."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Literal

from . import values
from .queue import Consumer, Queue

if TYPE_CHECKING:
    from .client import Client

Order = Literal["strict", "round_robin", "rotate"]

_TOPICS_MAX = 64


class Queues(Consumer):
    """Several topics, created by `Client.queues`. `Job.topic` tells where a job came from.

    Where a keepalive or a batch needs a visibility timeout and none is given, the shortest one
    of the topics applies to all."""

    def __init__(self, client: Client, topics: Iterable[str], order: Order, consumer: str | None):
        names = list(dict.fromkeys(values.texts(topics, "topics")))
        if not 1 <= len(names) <= _TOPICS_MAX:
            raise ValueError(f"topics: got {len(names)}; pass 1 to {_TOPICS_MAX}")
        if order not in ("strict", "round_robin", "rotate"):
            raise ValueError(f"order: expected strict, round_robin or rotate, got {order!r}")
        self._client = client
        self._queues = [Queue(client, name) for name in names]
        self._label = ",".join(names)
        options = values.options(consumer=consumer)
        self._selection = (names[0], options) if len(names) == 1 else \
            (None, options | {"topics": names, "order": order})

    @property
    def topics(self) -> list[str]:
        return [queue.topic for queue in self._queues]

    def _visibility(self) -> float:
        return min(queue._visibility() for queue in self._queues)

    def _assume_visibility(self) -> float:
        return min([queue._assume_visibility() for queue in self._queues])

    def _without(self, topics: set[str]) -> Queues:
        if not topics:
            return self
        left, options = [name for name in self.topics if name not in topics], self._selection[1]
        return Queues(self._client, left, options["order"], options.get("consumer"))

    def __repr__(self) -> str:
        return f"<rukun.Queues {self.topics}>"
