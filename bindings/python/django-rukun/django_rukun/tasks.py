"""A backend for Django's tasks framework. `manage.py rukun_worker` runs the tasks.

    TASKS = {"default": {
        "BACKEND": "django_rukun.tasks.RukunBackend",
        "QUEUES": ["default", "mail"],
        "OPTIONS": {"endpoints": "10.0.0.1,10.0.0.2,10.0.0.3",
                    "enqueue_on_commit": True, "dead_letter_failures": True},
    }}"""

from __future__ import annotations

import bisect
import contextlib
import contextvars
import dataclasses
import datetime
import functools
import json
import math
import re
import time
import urllib.parse
import uuid
from typing import Any

import rukun
import rukun.aio
from django.core.exceptions import ImproperlyConfigured  # type: ignore[import]
from django.db import connections, transaction  # type: ignore[import]
from rukun._connection import reserve
from rukun.backends._shared import settings

from . import commits
from .clients import shared_client
from .framework import BaseTaskBackend, exceptions, normalize_json, signals
from .records import TTL_MAX, Record, Records

#: Django has 201 priorities and Rukun has 10. These are the lowest priorities of levels 1 to 9.
_PRIORITY_STEPS = (-49, -9, 0, 1, 5, 10, 20, 50, 100)
#: A topic dead-letters a message after 16 deliveries. The last one records the failure.
_ATTEMPTS_MAX = 15
_ID = re.compile("[0-9a-f]{32}")

#: In a running task, `current_job.get()` has `is_stopping` and `is_cancelled`.
current_job: contextvars.ContextVar[rukun.aio.Job[Any] | None] = contextvars.ContextVar(
    "django_rukun.job", default=None)


def _is_in_task() -> bool:
    """A running task may use the reserve of a quota, or it could not drain a full one."""
    return current_job.get() is not None


class WorkerLost(Exception):
    """The error of a task whose worker died during each attempt."""


class RukunBackend(BaseTaskBackend):  # type: ignore[misc]
    """The value of BACKEND in TASKS. It has these OPTIONS, and passes others to `rukun.Client`:

    endpoints: default RUKUN_ENDPOINTS.
    enqueue_on_commit: within `atomic`, a task is enqueued when the transaction commits.
    dead_letter_failures: every task that fails becomes a dead letter, which can be redriven.
    namespace: the name of the results' cache, and the prefix of the topics.
    result_ttl: how long a result is kept after its task has finished.
    visibility: how long it takes until the task of a dead worker runs again.
    max_attempts: how often a task is delivered to workers that die or cannot import it."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]):
        super().__init__(alias, params)
        self._client_options = dict(self.options)
        self._endpoints = self._client_options.pop("endpoints", None) or None
        self.namespace: str = self._client_options.pop("namespace", f"django-tasks:{alias}")
        self.result_ttl = self._number("result_ttl", 86400, 1, TTL_MAX)
        self.visibility = self._number("visibility", 30, 1, 86400)
        self.max_attempts = int(self._number("max_attempts", 5, 1, _ATTEMPTS_MAX))
        self.enqueue_on_commit = self._flag("enqueue_on_commit")
        self.dead_letter_failures = self._flag("dead_letter_failures")
        self._client_options = settings.client_options(
            self._client_options, f"{self.options['namespace']}:" if "namespace" in self.options
            else "", "django_rukun")

    def _flag(self, name: str) -> bool:
        given = self._client_options.pop(name, False)
        if not isinstance(given, bool):
            raise ImproperlyConfigured(f"TASKS[{self.alias!r}]['OPTIONS'][{name!r}] is {given!r}; "
                                       "use True or False")
        return given

    def _number(self, name: str, default: float, least: float, most: float) -> float:
        given = self._client_options.pop(name, default)
        value = given.total_seconds() if isinstance(given, datetime.timedelta) else given
        if not isinstance(value, (int, float)) or not least <= value <= most:
            raise ImproperlyConfigured(f"TASKS[{self.alias!r}]['OPTIONS'][{name!r}] is {given!r}; "
                                       f"use a number from {least:.0f} to {most:.0f}")
        return value

    @property
    def client(self) -> rukun.Client:
        return shared_client(self._endpoints, self._client_options)

    @property
    def records(self) -> Records:
        return Records(self.client, self.namespace, self.result_ttl)

    def topic(self, queue_name: str) -> str:
        """Returns the topic of a queue. Quoting keeps "mail/dead" apart from the dead letters of
        "mail"."""
        return f"{self.namespace}:{urllib.parse.quote(queue_name, safe='')}"

    def enqueue(self, task: Any, args: Any, kwargs: Any) -> Any:
        self.validate_task(task)
        run_after = None if task.run_after is None else task.run_after.timestamp()
        record = Record(id=uuid.uuid4().hex, task=task.module_path, queue=task.queue_name,
                        arguments=json.dumps(normalize_json([args, kwargs])),
                        priority=int(task.priority), enqueued_at=time.time(), run_after=run_after)
        result = record.to_result(task)
        uncommitted = {connection.alias for connection in connections.all(initialized_only=True)
                       if connection.in_atomic_block}
        for alias in commits.real_transactions(uncommitted):
            if not connections[alias].commit_on_exit:  # Django then reports no commit
                raise transaction.TransactionManagementError(
                    f"cannot enqueue {record.task} inside atomic() while autocommit is off on the "
                    f"database {alias!r}; enqueue it after commit(), or turn autocommit on")
        if not (uncommitted and self.enqueue_on_commit):
            self._publish(record, result, commits.real_transactions(uncommitted))
            return result

        def on_commit(alias: str) -> None:
            uncommitted.discard(alias)
            if not uncommitted:
                self._publish(record, result, uncommitted)

        # This also raises for an outage or large arguments while the caller can still roll back.
        self.records.reserve(record, _is_in_task())
        for alias in uncommitted:
            connections[alias].on_commit(functools.partial(on_commit, alias))
        return result

    def _publish(self, record: Record, result: Any, uncommitted: set[str]) -> None:
        record.precedes_commit = bool(uncommitted)
        version = self.records.create(record, _is_in_task())
        try:
            message_id = self._send(record)
        except rukun.Error as error:
            # During an outage the deletion would take another deadline. The record expires.
            if error.outcome == "not_done" and not isinstance(error, rukun.Unavailable):
                with contextlib.suppress(rukun.Error):
                    self.records.delete(record.id)
            raise
        if uncommitted:
            revive = functools.partial(self._revive, record, message_id)
            commits.follow(uncommitted, lambda: self.records.note_commit(record, version, revive),
                           functools.partial(self._discard, record, message_id))
        signals.task_enqueued.send(type(self), task_result=result)

    def _send(self, record: Record, publish_id: str | None = None) -> str:
        """Returns the ID of the message."""
        topic = self.topic(record.queue)
        priority = bisect.bisect_right(_PRIORITY_STEPS, record.priority)
        due = record.run_after if (record.run_after or 0) > time.time() else None
        try:
            return self.client.queue(topic).publish(record.to_json(), id=publish_id,
                                                    priority=priority, deliver_at=due)
        except rukun.Full as error:
            if not _is_in_task():
                raise
            timing = {} if due is None else {"deliver_at": math.ceil(due * 1000)}
            return str(reserve.retry(error, self.client.call, "queue.publish", topic=topic,
                                     data=record.to_json(), priority=priority, **timing)["id"])

    def _revive(self, record: Record, dead_letter: str) -> None:
        """A redrive would need another permission, and could overtake the worker's reject."""
        self._send(dataclasses.replace(record, precedes_commit=False), f"{record.id}/committed")
        with contextlib.suppress(rukun.Forbidden):  # a redrive then finds the task finished
            self.client.queue(self.topic(record.queue)).cancel(dead_letter)

    def _discard(self, record: Record, message_id: str) -> None:
        try:
            self.client.queue(self.topic(record.queue)).cancel(message_id)
            self.records.delete(record.id)
        except rukun.Forbidden:  # a worker deletes it instead
            self.records.note_rollback(record)

    def get_result(self, result_id: str) -> Any:
        is_valid = isinstance(result_id, str) and _ID.fullmatch(result_id)
        record = self.records.get(result_id) if is_valid else None
        if record is None or record.is_discarded:
            raise exceptions.TaskResultDoesNotExist(result_id)
        return record.to_result(record.load_task(self.alias))
