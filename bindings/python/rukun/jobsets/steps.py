"""The requests behind a job set's methods, shared by both clients. See `rukun.paging`."""

from __future__ import annotations

import base64
import json
import zlib
from typing import Any, NamedTuple

from .. import _rukun, errors, paging, values
from ..messages import Message
from ..paging import Steps
from ..records import JobSetInfo, JobSetResult
from ..serializers import Codec

Fields = dict[str, Any]

_BATCH_MAX = 1000
_BATCH_BYTES = 512 << 10
#: Divides a request that does not fit. It is large because `busy` takes a deadline each time.
_SHRINK = 8
#: The cluster ignores these when it compares next steps. Other injected headers would differ.
_TRACE_HEADERS = ("traceparent", "tracestate", "baggage")
_to_sorted_json = json.JSONEncoder(sort_keys=True, separators=(",", ":")).encode


def _payload(codec: Codec, data: Any) -> Fields:
    """A copy, because an iterator may change and yield the same object again."""
    encoded, encoding = codec.encode(data)
    if encoding == _rukun.RAW:
        return {"data_base64": base64.b64encode(encoded).decode()}
    return {"data": json.loads(encoded)}


def next_step(codec: Codec, message: Message | None, name: str) -> Fields | None:
    """The cluster compares a repeated step by its bytes, so its keys are sorted."""
    if message is None:
        return None
    if not isinstance(message, Message):
        raise TypeError(f"{name}: expected rukun.Message(topic, data), got "
                        f"{type(message).__name__}")
    fields = dict(message._options, topic=message.topic)
    if "unique" in fields:
        fields["unique"] = {"key": fields["unique"], "scope": fields.pop("unique_scope")}
    if "deliver_at_ms" in fields:
        fields["deliver_at"] = fields.pop("deliver_at_ms")
    fields["headers"] = {key: text for key, text in fields.get("headers", {}).items()
                         if key in message._own_headers or key in _TRACE_HEADERS}
    fields.update(json.loads(_to_sorted_json(_payload(codec, message.data))))
    return fields


class _Job(NamedTuple):
    fields: Fields
    checksum: int  # of the list up to and including this job


class Submission:
    """One `submit`. The set stores how many jobs of the list it has, and their checksum.

    opening: the fields of jobset.open.
    options: the publish fields of each job."""

    def __init__(self, codec: Codec, opening: Fields, options: Fields, verify: bool):
        self._codec = codec
        self._opening = opening
        self._options = options
        self._options_bytes = len(values.to_json(options))
        self._verify = verify
        self._batch: list[_Job] = []
        self._batch_bytes = 0
        self._request_max = _BATCH_MAX
        self._count = self._checksum = 0  # of the list so far
        self._stored_count = self._stored_checksum = self._incarnation = 0
        self._is_created = self._has_added = False

    def open(self) -> Steps[None]:
        info = yield from self._request("jobset.open", self._opening)
        if info["state"] in ("cancelled", "expired"):
            raise self._error(_rukun.EGONE, f"is {info['state']}; use another name")
        self._is_created |= info["created"]
        self._incarnation = self._incarnation or info["incarnation"]
        self._stored_count, self._stored_checksum = info["added"], info["checksum"]

    def add(self, data: Any) -> bool:
        """Returns whether `flush` must follow."""
        payload = _payload(self._codec, data)
        canonical = _to_sorted_json(payload).encode()
        self._count += 1
        self._checksum = zlib.crc32(canonical, self._checksum)
        self._batch.append(_Job(payload | self._options, self._checksum))
        self._batch_bytes += len(canonical) + self._options_bytes
        return len(self._batch) == _BATCH_MAX or self._batch_bytes >= _BATCH_BYTES

    def flush(self) -> Steps[None]:
        while missing := self._missing()[:self._request_max]:
            try:
                yield from self._request("queue.publish", {
                    "topic": self._opening["topic"], "jobset": self._opening["name"],
                    "jobset_offset": self._stored_count, "jobset_checksum": missing[-1].checksum,
                    "jobset_incarnation": self._incarnation,
                    "messages": [job.fields for job in missing]})
            except errors.VersionMismatch:  # another run of the creator is ahead
                yield from self.open()
            except (errors.Busy, errors.Full):
                if len(missing) == 1:
                    raise
                self._request_max = max(len(missing) // _SHRINK, 1)
            else:
                self._has_added = True
                self._stored_count += len(missing)
                self._stored_checksum = missing[-1].checksum
        self._batch, self._batch_bytes = [], 0

    def seal(self) -> Steps[JobSetInfo]:
        yield from self.flush()
        info = yield from self._request("jobset.seal", {
            "topic": self._opening["topic"], "name": self._opening["name"], "added": self._count,
            "incarnation": self._incarnation})
        return JobSetInfo._of(info | {"created": self._is_created})

    def _missing(self) -> list[_Job]:
        stored = self._stored_count - (self._count - len(self._batch))
        if stored < 0:
            raise self._error(_rukun.EVERSION, "has lost jobs that were added; submit it again")
        if self._verify and 0 < stored <= len(self._batch) and \
                self._batch[stored - 1].checksum != self._stored_checksum:
            raise self._error(_rukun.EVERSION, f"has {self._stored_count} jobs from another list; "
                              "pass the same jobs in the same order, or verify=False")
        return self._batch[stored:]

    def _request(self, operation: str, fields: Fields) -> Steps[Fields]:
        try:
            return (yield operation, fields)
        except errors.Error as error:
            self._set_outcome(error)
            raise

    def _error(self, status: int, text: str) -> errors.Error:
        error = errors.make(status, f"job set {self._opening['name']!r} {text}")
        self._set_outcome(error)
        return error

    def _set_outcome(self, error: errors.Error) -> None:
        if self._is_created or self._has_added:
            error.outcome = "unknown"


def results(codec: Codec, key: Fields, state: str | None,
            after: str | None) -> Steps[tuple[list[JobSetResult], str | None]]:
    """One page, and the cursor of the next."""
    page = yield "jobset.results", key | values.options(state=state, after=after, limit=_BATCH_MAX)
    return [JobSetResult(row["id"], None if row["index"] < 0 else row["index"], row["state"],
                         _result(codec, row), row.get("reason"))
            for row in page["results"]], page.get("after")


def _result(codec: Codec, row: Fields) -> Any:
    if "result_base64" in row:
        return base64.b64decode(row["result_base64"])
    return codec.from_json(row["result"]) if "result" in row else None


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
        (yield from paging.wait_for("jobset.info", key, JobSetInfo.ENDED_STATES, timeout)))


def listing(topic: str | None, prefix: str) -> Steps[list[JobSetInfo]]:
    lines = yield from paging.listing("jobset.list", "jobsets", topic=topic, prefix=prefix or None)
    return list(map(JobSetInfo._of, lines))
