"""How a kombu message is stored: as kombu's JSON, in parts if it is a large broadcast."""

from __future__ import annotations

import base64
import json
import zlib
from typing import Any

import rukun
from kombu.utils.json import dumps, loads  # type: ignore[import]
from rukun._connection import reserve

from . import calls, worker
from .link import Link

#: The property that identifies a message without a `publish_id` while it is being retried.
ATTEMPT_ID = "rukun_attempt_id"

_PARTS_TOPIC = "kombu.parts"
_PARTS_FIELD = "rukun-parts"
#: All recipients read the same parts, so the parts expire instead of being deleted.
_PARTS_TTL_MS = 300_000
_PART_BYTES_MAX = 512 * 1024
_PART_BYTES_MIN = 4 * 1024
#: No node accepts a larger message.
_VALUE_BYTES_MAX = 3 * 1024 * 1024


class Expired(Exception):
    """The parts of a message no longer exist, or the token may not read them."""


def publish(link: Link, topics: list[str], message: dict[str, Any], priority: int,
            ttl: float | None, may_split: bool) -> None:
    """Stores a message in every topic."""
    # These properties are not stored, so that they do not apply to a copy of the message.
    properties = dict(message["properties"])
    attempt_id = properties.pop(ATTEMPT_ID, None)
    settings = {"id": properties.pop("publish_id", None) or attempt_id,
                "fence": properties.pop("fence", None),
                "fence_name": properties.pop("fence_name", None), "priority": priority, "ttl": ttl}
    message = {**message, "properties": properties}
    data, encoding = dumps(message, separators=(",", ":")).encode(), calls.JSON
    if may_split and len(data) > _VALUE_BYTES_MAX:
        data, may_split = _split(link, data), False
    remaining = topics
    try:
        while remaining:
            outcomes = link.gather(calls.publish(link.client, topic, data, encoding, settings)
                                   for topic in remaining)
            errors = {topic: outcome for topic, outcome in zip(remaining, outcomes)
                      if isinstance(outcome, rukun.Error)}
            remaining = list(errors)
            error = max(errors.values(), key=lambda it: it.outcome == "unknown", default=None)
            if isinstance(error, rukun.TooLarge) and may_split:
                data, may_split = _split(link, data), False
            elif isinstance(error, (rukun.Invalid, rukun.NotConvertible)) and encoding != calls.RAW:
                encoding = calls.RAW  # Python's JSON allows NaN and integers of any size.
            elif isinstance(error, rukun.Full) and _continues_work(message):
                reserve.retry(error, link.call, "queue.publish", topic=remaining[0],
                              **_fields(data, encoding, settings))
                remaining.pop(0)
            elif error is not None:
                raise error
    except rukun.Error as failure:
        if len(remaining) < len(topics):
            failure.outcome = "unknown"
        raise


def _continues_work(message: dict[str, Any]) -> bool:
    """Celery fails a task for good if it cannot send its retry or its next step."""
    return "task" in (message.get("headers") or {}) and worker.is_working()


def _fields(data: bytes, encoding: int, settings: dict[str, Any]) -> dict[str, Any]:
    """The same request as fields of `queue.publish`."""
    body = {"data": json.loads(data)} if encoding == calls.JSON else \
        {"data_base64": base64.b64encode(data).decode()}
    ttl = settings["ttl"]
    fields = {**body, "publish_id": settings["id"],
              "fence": settings["fence"], "fence_name": settings["fence_name"],
              "priority": settings["priority"], "ttl_ms": ttl and max(round(ttl * 1000), 1)}
    return {name: value for name, value in fields.items() if value is not None}


def _split(link: Link, data: bytes) -> bytes:
    """Stores the data in parts, and returns a message that lists them."""
    text = base64.b64encode(zlib.compress(data, 1)).decode()
    ids, offset, size = [], 0, _PART_BYTES_MAX
    while offset < len(text):
        try:
            ids.append(link.call("queue.publish", topic=link.prefix + _PARTS_TOPIC,
                                 data=text[offset:offset + size], ttl_ms=_PARTS_TTL_MS)["id"])
            offset += size
        except rukun.TooLarge:
            if size <= _PART_BYTES_MIN:
                raise
            size //= 2
    return str(dumps({_PARTS_FIELD: ids})).encode()


def _join(link: Link, ids: list[str]) -> bytes:
    parts = []
    for part_id in ids:
        try:
            response = link.call("queue.peek", topic=link.prefix + _PARTS_TOPIC, id=part_id)
        except rukun.Gone:
            response = {}
        except rukun.Forbidden as error:
            raise Expired(f"cannot read its parts: {error}") from error
        if not response.get("messages"):
            raise Expired(f"part {part_id} has expired")
        parts.append(response["messages"][0]["message"])
    return zlib.decompress(base64.b64decode("".join(parts)))


def decode(link: Link, job: rukun.Job[Any]) -> dict[str, Any]:
    """The message of a delivery. Its tag is the delivery ID, which is unique."""
    is_text = job.encoding in (calls.JSON, calls.RAW)
    message: dict[str, Any] = loads(job.raw) if is_text else job.data
    if _PARTS_FIELD in message:
        message = loads(_join(link, message[_PARTS_FIELD]))
    message["properties"]["delivery_tag"] = job.id
    message["properties"]["delivery_info"]["redelivered"] = job.attempt > 1
    return message
