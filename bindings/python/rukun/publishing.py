"""The requests of one `publish_many`, shared by both clients. See `rukun.paging`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from . import errors, values
from .messages import Message, payload_of, request_fields
from .paging import Steps
from .serializers import Codec

_BATCH_MAX = 1000
_BATCH_BYTES = 512 << 10
#: These apply to a whole request.
_SHARED = ("fence", "fence_name", "jobset")


class Batch:
    """Encodes every message before the first request.

    options: the result of `publish_options` for the whole call."""

    def __init__(self, codec: Codec, topic: str, data: Iterable[Any], ids: Iterable[str] | None,
                 is_atomic: bool, options: dict[str, Any]):
        if isinstance(ids, str) or ("publish_id" in options and ids is not None):
            raise TypeError("publish_many: pass either id (one str for the batch) or ids "
                            "(a list with one str per message)")
        if isinstance(data, Mapping):
            raise TypeError(f"data: expected a list, got {type(data).__name__}; pass [data] for "
                            "one message, or data.values() for several")
        if not isinstance(is_atomic, bool):
            raise TypeError(f"atomic: expected bool, got {type(is_atomic).__name__}")
        items = values.several(data, "data")
        if is_atomic and len(items) > _BATCH_MAX:
            raise errors.OutOfBounds(f"messages: got {len(items)}, and an atomic batch has at most "
                                     f"{_BATCH_MAX}; pass atomic=False")
        self._is_atomic = is_atomic
        #: Those of librukun's call, if the messages share their options and one request.
        self.arguments: tuple[Any, ...] | None = None
        if is_atomic and ids is None and not any(isinstance(item, Message) for item in items):
            self.arguments = topic, [codec.encode(item) for item in items], options
            return
        self._topic = topic
        self._shared = {name: options.pop(name) for name in _SHARED if name in options}
        self._adopt_jobset(items)
        publish_ids = _publish_ids(options.pop("publish_id", None), ids, len(items))
        self._lines = [self._line(codec, item, options, publish_id)
                       for item, publish_id in zip(items, publish_ids)]

    def _adopt_jobset(self, items: list[Any]) -> None:
        default = self._shared.get("jobset")
        names = {item._options.get("jobset", default) if isinstance(item, Message) else default
                 for item in items}
        if len(names) > 1:
            raise ValueError("publish_many: all messages of a call need the same jobset")
        self._shared |= values.options(jobset=next(iter(names), None))

    def _line(self, codec: Codec, item: Any, options: dict[str, Any],
              publish_id: str | None) -> tuple[dict[str, Any], int]:
        """An item of the request's `messages`, and roughly its size."""
        options = options | values.options(publish_id=publish_id)
        if isinstance(item, Message):
            if item.topic != self._topic:
                raise ValueError(f"publish_many: a message is for topic {item.topic!r}, and the "
                                 f"queue is {self._topic!r}; publish it separately")
            headers = options.get("headers", {}) | item._options.get("headers", {})
            options |= item._options | values.options(headers=headers or None)
            options.pop("jobset", None)
            item = item.data
        data, encoding = codec.encode(item)
        return request_fields(options) | payload_of(data, encoding), len(data) + len(str(options))

    def _chunks(self) -> Iterator[list[dict[str, Any]]]:
        chunk: list[dict[str, Any]] = []
        size = 0
        for line, line_size in self._lines:
            if chunk and not self._is_atomic and (
                    len(chunk) == _BATCH_MAX or size + line_size > _BATCH_BYTES):
                yield chunk
                chunk, size = [], 0
            chunk.append(line)
            size += line_size
        if chunk or self._is_atomic:
            yield chunk

    def send(self) -> Steps[list[str]]:
        ids: list[str] = []
        try:
            for chunk in self._chunks():
                fields = {"topic": self._topic, "messages": chunk, **self._shared}
                ids += (yield "queue.publish", fields)["ids"]
        except errors.Error as error:
            if ids:
                error.outcome = "unknown"
            raise
        return ids


def _publish_ids(id: str | None, ids: Iterable[str] | None, count: int) -> list[str | None]:
    if ids is None:
        # Every SDK derives these IDs in the same way, so any of them can repeat the batch.
        return [f"{id}\x1f{index}" if id and index else id for index in range(count)]
    given: list[str | None] = list(ids)
    if len(given) != count:
        raise ValueError(f"ids: got {len(given)} for {count} messages; pass one per message")
    return given
