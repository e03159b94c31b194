"""Lets the acks with small results that a worker's handlers send share a request.

An ack leaves at once, unless another one of its topic is in flight. It then leaves with those
that arrive until the response does. An ack that its batch does not confirm is sent by itself."""

from __future__ import annotations

import concurrent.futures
import threading
from typing import Any

_RESULT_SIZE_MAX = 256
#: The longest wait for the previous request, which backpressure or an outage may hold back.
HOLD_SECONDS = 0.02
BATCH_MAX = 256


def fits(result: str) -> bool:
    """Whether this JSON can share a request."""
    return len(result.encode()) <= _RESULT_SIZE_MAX


class Batch:
    """Its first member sends it. `confirmed` then gets the IDs of the acks that succeeded."""

    def __init__(self, topic: str, previous: Batch | None):
        self.topic = topic
        self.previous = None if previous is None else previous.confirmed
        self.results: dict[str, str] = {}  # JSON by delivery ID
        self.is_open = True
        self.confirmed: concurrent.futures.Future[set[str]] = concurrent.futures.Future()
        self.confirmed.set_running_or_notify_cancel()  # a cancelled member does not cancel it

    @property
    def fields(self) -> dict[str, Any]:
        return {"ids": list(self.results), "json_values": list(self.results.values())}


class ResultAcks:
    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._newest: dict[str, Batch] = {}  # by topic, until it has ended

    def join(self, topic: str, id: str, result: str) -> tuple[Batch, bool]:
        """Also returns whether the caller has to `close`, send and `end` the batch."""
        with self._mutex:
            batch = self._newest.get(topic)
            if batch is None or not batch.is_open or len(batch.results) == BATCH_MAX or \
                    id in batch.results:
                batch = self._newest[topic] = Batch(topic, batch)
            batch.results[id] = result
            return batch, len(batch.results) == 1

    def close(self, batch: Batch) -> bool:
        """Returns whether it has several members. A single one sends an ordinary ack."""
        with self._mutex:
            batch.is_open = False
            return len(batch.results) > 1

    def end(self, batch: Batch, response: dict[str, Any] | None = None) -> None:
        with self._mutex:
            batch.is_open = False
            if self._newest.get(batch.topic) is batch:
                del self._newest[batch.topic]
        if not batch.confirmed.done():
            lines = response["results"] if response else []
            batch.confirmed.set_result(
                {id for id, line in zip(batch.results, lines) if line["ack"]})
