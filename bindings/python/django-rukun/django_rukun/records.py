"""The stored form of a task, and the cache that keeps it.

A record is both the body of the task's message and the cache entry that holds its result. The
message is sufficient to run the task, so a lost entry never loses a task."""

from __future__ import annotations

import dataclasses
import datetime
import json
import logging
import time
import traceback
import weakref
from collections.abc import Callable
from typing import Any

import rukun
from django.conf import settings  # type: ignore[import]
from django.utils.module_loading import import_string  # type: ignore[import]
from rukun._connection import reserve

from .framework import base

log = logging.getLogger("django_rukun")

TTL_MAX = 365 * 86400.0
#: An unfinished record must outlast a backlog, but not stay forever after its queue is purged.
_UNFINISHED_TTL = 30 * 86400.0
#: Of a task that `enqueue_on_commit` has not published yet.
_UNCOMMITTED_TTL = 600.0
_TRACEBACK_MAX = 16000

_configured: weakref.WeakKeyDictionary[rukun.Client, set[str]] = weakref.WeakKeyDictionary()


class NotCommitted(Exception):
    """The error of a task whose transaction was not recorded as committed in time."""


_NOT_COMMITTED = f"{__name__}.{NotCommitted.__name__}"


@dataclasses.dataclass
class Record:
    """Times are Unix seconds. Arguments and the return value are JSON texts, because Python's JSON
    allows more than Rukun's, such as NaN and integers above 64 bits."""

    id: str
    task: str
    arguments: str
    queue: str
    priority: int
    enqueued_at: float
    run_after: float | None = None
    status: str = "READY"
    started_at: float | None = None
    last_attempted_at: float | None = None
    finished_at: float | None = None
    worker_ids: list[str] = dataclasses.field(default_factory=list)
    errors: list[dict[str, str]] = dataclasses.field(default_factory=list)
    return_value: str = "null"
    #: ID of the delivery that owns the task. A worker with an older one must not write.
    delivery: str = ""
    #: The message is in the dead-letter queue, and runs again if it is redriven.
    is_dead: bool = False
    #: It was published inside a transaction. The stored record loses this mark at the commit.
    precedes_commit: bool = False
    #: Its transaction has rolled back, and the producer may not delete the message.
    is_discarded: bool = False

    @classmethod
    def from_json(cls, stored: dict[str, Any]) -> Record:
        """Ignores unknown fields, which a newer version may have written."""
        names = {field.name for field in dataclasses.fields(cls)}
        return cls(**{name: value for name, value in stored.items() if name in names})

    def to_json(self) -> dict[str, Any]:
        stored = dataclasses.asdict(self)
        for name in "precedes_commit", "is_discarded":
            if not stored[name]:
                del stored[name]  # other tasks keep the released format
        return stored

    @property
    def has_missed_commit(self) -> bool:
        """Whether it became a dead letter without running, because no commit was recorded."""
        return self.is_dead and self.errors[-1]["exception_class_path"] == _NOT_COMMITTED

    def failed(self, error: BaseException) -> Record:
        """Returns a copy that has ended with this error."""
        text = "".join(traceback.format_exception(type(error), error, error.__traceback__))
        text = text.encode(errors="backslashreplace").decode().replace("\0", "\\x00")
        if len(text) > _TRACEBACK_MAX:
            text = f"{text[:_TRACEBACK_MAX // 2]}\n[...]\n{text[-_TRACEBACK_MAX // 2:]}"
        path = f"{type(error).__module__}.{type(error).__qualname__}"
        return dataclasses.replace(
            self, status="FAILED", finished_at=time.time(), return_value="null",
            errors=[*self.errors, {"exception_class_path": path, "traceback": text}])

    def load_task(self, alias: str) -> Any:
        """Imports the task. A message can name only tasks, not arbitrary functions."""
        task = import_string(self.task)
        if not isinstance(task, base.Task):
            raise TypeError(f"{self.task} is not a task; decorate it with @task")
        return task.using(backend=alias, queue_name=self.queue, priority=self.priority,
                          run_after=_datetime(self.run_after))

    def to_result(self, task: Any) -> Any:
        """Returns Django's TaskResult."""
        args, kwargs = json.loads(self.arguments)
        result = base.TaskResult(
            task=task, id=self.id, status=base.TaskResultStatus(self.status), args=args,
            kwargs=kwargs, backend=task.backend, worker_ids=list(self.worker_ids),
            enqueued_at=_datetime(self.enqueued_at), started_at=_datetime(self.started_at),
            last_attempted_at=_datetime(self.last_attempted_at),
            finished_at=_datetime(self.finished_at),
            errors=[base.TaskError(**error) for error in self.errors])
        object.__setattr__(result, "_return_value", json.loads(self.return_value))
        return result


def _datetime(seconds: float | None) -> datetime.datetime | None:
    if seconds is None:
        return None
    return datetime.datetime.fromtimestamp(
        seconds, datetime.timezone.utc if settings.USE_TZ else None)


class Records:
    """The records of one backend, in a cache that does not evict."""

    def __init__(self, client: rukun.Client, name: str, result_ttl: float):
        self._client = client
        self._name = name
        self._result_ttl = result_ttl

    def get(self, id: str) -> Record | None:
        return self._read(id)[0]

    def reserve(self, record: Record, is_follow_up: bool = False) -> None:
        """Stores a task whose transaction may still roll back."""
        self._insert(record, _UNCOMMITTED_TTL, is_follow_up)

    def create(self, record: Record, is_follow_up: bool = False) -> int:
        """Returns the version of the entry, or 0 if there is none."""
        return self._insert(record, self._ttl(record), is_follow_up)

    def _insert(self, record: Record, ttl: float, is_follow_up: bool) -> int:
        """A producer learns that the result would be lost. A running task must not fail for that
        reason, and the message is sufficient to run its follow-up."""
        try:
            return self._write(record, ttl, is_follow_up)
        except rukun.Full as error:
            if not is_follow_up:
                raise
            log.warning("enqueuing task %s without a record: %s", record.id, error)
            return 0

    def note_commit(self, created: Record, version: int, revive: Callable[[], None]) -> None:
        """Clears `precedes_commit`. It reads the record only if a worker has already changed it,
        because a producer's role may lack cache.get.

        revive: publishes the task again, if it has become a dead letter meanwhile."""
        stored = created
        while stored.precedes_commit:
            if stored.has_missed_commit:
                revive()
                stored = created
            try:
                self._write(dataclasses.replace(stored, precedes_commit=False), self._ttl(stored),
                            True, if_version=version)
                return
            except rukun.VersionMismatch:
                found, version = self._read(created.id)
                stored = found or created

    def note_rollback(self, created: Record) -> None:
        self._write(dataclasses.replace(created, is_discarded=True), self._ttl(created), True)

    def delete(self, id: str) -> None:
        self._client.cache(self._name).delete(id)

    def update(self, default: Record, change: Callable[[Record], Record | None]) -> Record | None:
        """Atomically replaces the stored record, or `default` if there is none, with the result of
        change(). Returns the new record, or None if change() returned None."""
        while True:
            stored, version = self._read(default.id)
            changed = change(stored or default)
            if changed is None:
                return None
            try:
                self._write(changed, self._ttl(changed), changed.finished_at is not None,
                            if_version=version)
                return changed
            except rukun.VersionMismatch:
                continue

    def _read(self, id: str) -> tuple[Record | None, int]:
        # The ID can come from another process, whose write a follower may not have applied yet.
        entry = self._client.call("cache.get", cache=self._name, key=id, consistency="linearizable")
        return (Record.from_json(entry["value"]), entry["version"]) if entry["found"] else (None, 0)

    def _ttl(self, record: Record) -> float:
        if record.finished_at is not None:
            return self._result_ttl
        return self._result_ttl + _UNFINISHED_TTL + max((record.run_after or 0) - time.time(), 0)

    def _write(self, record: Record, ttl: float, may_use_reserve: bool, **conditions: int) -> int:
        self._disable_eviction()
        fields = {"cache": self._name, "key": record.id, "value": record.to_json(),
                  "ttl_ms": max(int(min(ttl, TTL_MAX) * 1000), 1), **conditions}
        try:
            return int(self._client.call("cache.put", **fields)["version"])
        except rukun.Full as error:
            if not may_use_reserve:
                raise
            return int(reserve.retry(error, self._client.call, "cache.put", **fields)["version"])

    def _disable_eviction(self) -> None:
        configured = _configured.setdefault(self._client, set())
        if self._name in configured:
            return
        try:
            self._client.cache(self._name).configure(policy="none")
        except rukun.Forbidden as error:
            log.warning("cannot set the policy of cache %r to \"none\", so task results may be "
                        "evicted: %s; set it as an administrator", self._name, error)
        configured.add(self._name)
