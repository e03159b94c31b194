"""The requests behind a job set's methods, shared by both clients. See `paging`."""

from __future__ import annotations

import base64
import json
from typing import Any

from ... import _rukun, errors
from ..._base import unset, values
from ..._base.serializers import Codec
from ..._connection import paging
from ..._connection.paging import Steps
from ...records import JobSetInfo, JobSetResult
from ..messages import Message, payload_of, request_fields

Fields = dict[str, Any]

_BATCH_MAX = 1000
#: The cluster ignores these when it compares next steps. Other injected headers would differ.
_TRACE_HEADERS = ("traceparent", "tracestate", "baggage")
to_sorted_json = json.JSONEncoder(sort_keys=True, separators=(",", ":")).encode


def next_step(codec: Codec, message: Message | None, name: str,
              tenant: str | None) -> Fields | None:
    """The cluster compares a repeated step by its bytes, so its keys are sorted."""
    if message is None:
        return None
    if not isinstance(message, Message):
        raise TypeError(f"{name}: expected rukun.Message(topic, data), got "
                        f"{type(message).__name__}")
    fields = dict(request_fields(message._options_under(tenant)), topic=message.topic)
    fields["headers"] = {key: text for key, text in fields.get("headers", {}).items()
                         if key in message._own_headers or key in _TRACE_HEADERS}
    fields.update(json.loads(to_sorted_json(payload_of(*codec.encode(message.data)))))
    return fields


def results(codec: Codec, key: Fields, state: str | None,
            after: str | None) -> Steps[tuple[list[JobSetResult], str | None]]:
    """One page, and the cursor of the next."""
    page = yield "jobset.results", key | values.options(state=state, after=after, limit=_BATCH_MAX)
    return [JobSetResult(row["id"], None if row["index"] < 0 else row["index"], row["state"],
                         _result(codec, row), row.get("reason"))
            for row in page["results"]], page.get("after")


def _result(codec: Codec, row: Fields) -> Any:
    if "result_base64" in row:
        encoding = _rukun.MSGPACK if "encoding" in row else _rukun.RAW
        return codec.decode_job(base64.b64decode(row["result_base64"]), encoding)
    return codec.from_json(unset.stripped(row["result"])) if "result" in row else None


def _dead_letter_topics(topic: str) -> Steps[list[str]]:
    """Jobs that died before a `dead_topic` was set are in the topic's own dead-letter queue."""
    try:
        dead_topic = (yield "queue.info", {"topic": topic}).get("dead_topic")
    except errors.Forbidden:
        dead_topic = None
    return [dead_topic, topic] if dead_topic else [topic]


def redrive(key: Fields) -> Steps[int]:
    """Visits each job once, even if it fails again at once."""
    topics = yield from _dead_letter_topics(key["topic"])
    total, after = 0, None
    try:
        while True:
            page = yield "jobset.results", key | values.options(
                state="dead", after=after, limit=_BATCH_MAX)
            ids = [row["id"] for row in page["results"]]
            wanted = total + len(ids)
            for topic in topics:
                if total < wanted:
                    total += yield from _redrive_from(topic, ids)
            if not (after := page.get("after")):
                return total
    except errors.Error as error:
        if total > 0:
            error.outcome = "unknown"
        raise


def _redrive_from(topic: str, ids: list[str]) -> Steps[int]:
    try:
        return (yield from paging.redrive(topic, None, None, ids))
    except errors.NotFound:  # a `dead_topic` that has never received a message
        return 0


def cancel(key: Fields, keep: values.Duration | None) -> Steps[JobSetInfo]:
    keep_ms = None if keep is None else values.milliseconds(keep, "keep")
    return JobSetInfo._of((yield "jobset.cancel", key | values.options(keep_ms=keep_ms)))


def wait(key: Fields, timeout: values.Duration | None) -> Steps[JobSetInfo]:
    return JobSetInfo._of(
        (yield from paging.wait_until("jobset.info", key, JobSetInfo.ENDED_STATES,
                                      paging.end_of(timeout))))


def repair(codec: Codec, fields: Fields, ids: list[str], data: Any) -> Steps[int]:
    response = yield "queue.redrive", fields | {"ids": ids} | payload_of(*codec.encode(data))
    return int(response["count"])


def listing(topic: str | None, prefix: str, state: str | None) -> Steps[list[JobSetInfo]]:
    lines = yield from paging.listing("jobset.list", "jobsets", topic=topic, prefix=prefix or None,
                                      state=state)
    return list(map(JobSetInfo._of, lines))
