"""The requests of one `publish_many`, shared by both clients."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ... import errors
from ..._base import values
from ..._base.serializers import Codec
from ..._connection import tracing
from ..messages import Message

#: A message as librukun takes it: topic, (bytes, encoding) and options.
Line = tuple[str, tuple[bytes, int], dict[str, Any]]

_BATCH_MAX = 1000
_BATCH_BYTES = 512 << 10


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
        self._messages = [item for item in items if isinstance(item, Message)]
        #: Of the messages that are stored.
        self.ids: list[str] = []
        #: The function of librukun, and its arguments after the client for each request.
        self.function = "queue_publish_many"
        self.requests: list[tuple[Any, ...]]
        if is_atomic and ids is None and not self._messages:
            self.requests = [(topic, [codec.encode(item) for item in items], options)]
            return
        publish_ids = _publish_ids(options.pop("publish_id", None), ids, len(items))
        lines = [_line(codec, topic, item, options, publish_id)
                 for item, publish_id in zip(items, publish_ids)]
        if len({own.get("jobset") for _, _, own in lines}) > 1:
            raise ValueError("publish_many: all messages of a call need the same jobset")
        self.function = "queue_publish_messages"
        self.requests = [(topic, chunk) for chunk in ([lines] if is_atomic else _chunks(lines))]

    @contextlib.contextmanager
    def sending(self, span: tracing.Span) -> Iterator[None]:
        """Surrounds the requests, whose results the caller adds to `ids`."""
        for message in self._messages:
            span.link(message._options.get("headers", {}))
        try:
            yield
        except errors.Error as error:
            if self.ids:
                error.outcome = "unknown"
            raise


def _line(codec: Codec, topic: str, item: Any, options: dict[str, Any],
          publish_id: str | None) -> Line:
    if publish_id is not None:
        options = {**options, "publish_id": publish_id}
    if isinstance(item, Message):
        if item.topic != topic:
            raise ValueError(f"publish_many: a message is for topic {item.topic!r}, and the "
                             f"queue is {topic!r}; publish it separately")
        headers = options.get("headers")
        options = options | item._options
        if headers:
            options["headers"] = headers | options["headers"]
        item = item.data
    return topic, codec.encode(item), options


def _chunks(lines: list[Line]) -> Iterator[list[Line]]:
    first = size = 0
    for at, (_, (data, _), options) in enumerate(lines):
        line_size = len(data) + len(str(options))
        if at > first and (at - first == _BATCH_MAX or size + line_size > _BATCH_BYTES):
            yield lines[first:at]
            first, size = at, 0
        size += line_size
    if lines:
        yield lines[first:]


def _publish_ids(id: str | None, ids: Iterable[str] | None, count: int) -> list[str | None]:
    if ids is None:
        # Every SDK derives these IDs in the same way, so any of them can repeat the batch.
        return [f"{id}\x1f{index}" if id and index else id for index in range(count)]
    given: list[str | None] = list(ids)
    if len(given) != count:
        raise ValueError(f"ids: got {len(given)} for {count} messages; pass one per message")
    return given
