"""One delivery of a task to a worker: runs the task and records what happened."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import threading
import time
from collections.abc import Callable
from typing import Any, Literal, NamedTuple

import rukun
import rukun.aio
from rukun.caches._requests.entries import is_too_large

from .framework import base, normalize_json, signals
from .records import NotCommitted, Record, log
from .tasks import RukunBackend, WorkerLost

_RETRY_SECONDS = 1.0
#: Until a task is this old, its worker waits for the commit instead of snoozing the task.
_COMMIT_SECONDS = 0.5
#: At this age, a task without a recorded commit becomes a dead letter.
_COMMIT_SECONDS_MAX = 600.0
_SNOOZE_SECONDS_MIN, _SNOOZE_SECONDS_MAX = 0.1, 5.0
#: Replaces arguments that leave no space for the result.
_NO_ARGUMENTS = "[[], {}]"


class Verdict(NamedTuple):
    """How the worker settles the message."""

    action: Literal["ack", "retry", "reject", "release", "snooze"]
    reason: str | BaseException | None = None
    delay: float = 0


class Attempt:
    """Runs in a thread of the worker's pool."""

    def __init__(self, backend: RukunBackend, job: rukun.aio.Job[Any], worker_id: str,
                 stopping: threading.Event):
        self._backend = backend
        self._job = job
        self._worker_id = worker_id
        self._stopping = stopping

    def run(self) -> Verdict:
        try:
            record = Record.from_json(self._job.data)
        except (AttributeError, TypeError, ValueError) as error:
            return Verdict("reject", f"the message is not a Django task: {error}")
        try:
            if record.precedes_commit and (verdict := self._check_commit(record)) is not None:
                return verdict
        except rukun.Error as error:
            log.warning("cannot read whether task %s is committed: %s", record.id, error)
            self._stopping.wait(_RETRY_SECONDS)
            return Verdict("release")
        try:
            task = record.load_task(self._backend.alias)
        except Exception as error:  # during a deploy, another worker may already have the task
            log.exception("cannot load task %s", record.task)
            if self._attempts_left > 0:
                return Verdict("retry", error)
            return self._give_up(record, error)
        try:
            if self._attempts_left < 0:
                raise WorkerLost(f"{record.task} did not finish in {self._backend.max_attempts} "
                                 "attempts because its worker stopped; check the workers' logs "
                                 "and memory limits")
        except WorkerLost as error:
            return self._give_up(record, error, task)
        try:
            started = self._update(record, self._start)
        except rukun.Error as error:
            log.warning("cannot record the start of task %s: %s", record.id, error)
            if not (isinstance(error, rukun.Full) or is_too_large(error)):
                self._stopping.wait(_RETRY_SECONDS)  # the task would come back immediately
                return Verdict("release")
            # Working off the backlog is what frees the cluster's memory.
            started = self._start(self._backend.records.get(record.id) or record)
        return Verdict("ack") if started is None else self._execute(task, started)

    @property
    def _attempts_left(self) -> int:
        """Counts the attempts after this one. Snoozes use none, and a redrive restores them."""
        return self._backend.max_attempts - 1 - self._job.failures

    def _check_commit(self, record: Record) -> Verdict | None:
        """Returns None if the task may start."""
        stored = self._await_commit(record)
        if stored.is_discarded:
            with contextlib.suppress(rukun.Forbidden):  # the record also expires
                self._backend.records.delete(record.id)
            return Verdict("ack")
        # A record of version 2 can have succeeded before its commit.
        if not stored.precedes_commit or stored.status == "SUCCESSFUL":
            return None
        # A dead letter that returns without a failure was redriven, which vouches for the commit.
        if stored.has_missed_commit and self._job.failures == 0:
            return None
        age = time.time() - record.enqueued_at
        if age >= _COMMIT_SECONDS_MAX or stored.has_missed_commit:
            error = NotCommitted(
                f"{record.task} did not run, because no commit of its transaction was recorded "
                f"within {_COMMIT_SECONDS_MAX:.0f} s; if the transaction has committed, redrive it")
            dead = self._update(record, lambda latest: self._dead(latest, error) if
                                latest.precedes_commit and not latest.is_discarded else None)
            if dead is not None:
                return Verdict("reject", error)
        return Verdict("snooze", delay=min(max(age / 4, _SNOOZE_SECONDS_MIN), _SNOOZE_SECONDS_MAX))

    def _await_commit(self, record: Record) -> Record:
        """Returns the stored record. An idle worker gets a task before its producer can record
        even a prompt commit."""
        left = min(record.enqueued_at - time.time(), 0) + _COMMIT_SECONDS
        until, pause = time.monotonic() + left, 0.002
        while True:
            stored = self._backend.records.get(record.id) or record
            if not stored.precedes_commit or (left := until - time.monotonic()) <= 0:
                return stored
            time.sleep(min(pause, left))
            pause *= 2

    def _start(self, stored: Record) -> Record | None:
        if stored.finished_at is not None and not stored.is_dead:
            return None  # only the acknowledgment was lost
        if stored.delivery == self._job.id:
            return stored  # an earlier try of this write succeeded
        self._job.check()
        now = time.time()
        return dataclasses.replace(
            stored, status="RUNNING", started_at=stored.started_at or now, last_attempted_at=now,
            finished_at=None, worker_ids=[*stored.worker_ids, self._worker_id],
            delivery=self._job.id, is_dead=False, precedes_commit=False)

    def _execute(self, task: Any, record: Record) -> Verdict:
        result = record.to_result(task)
        signals.task_started.send_robust(type(self._backend), task_result=result)
        context = [base.TaskContext(task_result=result)] if task.takes_context else []
        try:
            value = json.dumps(normalize_json(task.call(*context, *result.args, **result.kwargs)))
            self._finish(task, dataclasses.replace(
                record, status="SUCCESSFUL", finished_at=time.time(), return_value=value))
        except BaseException as error:
            # Receivers of task_finished read the exception from sys.exc_info().
            if self._backend.dead_letter_failures:
                self._finish(task, self._dead(record, error))
                return Verdict("reject", error)
            self._finish(task, record.failed(error))
        return Verdict("ack")

    def _dead(self, record: Record, error: BaseException) -> Record:
        return dataclasses.replace(record.failed(error), delivery=self._job.id, is_dead=True)

    def _finish(self, task: Any, record: Record) -> None:
        """Stores the outcome. Raises if the return value is too large, which fails the task."""
        try:
            if not self._store(record):
                log.warning("discarding the result of task %s, which another worker has taken "
                            "over; raise the visibility option if this recurs", record.id)
                return
        except rukun.Error as error:
            if is_too_large(error) and record.status == "SUCCESSFUL":
                raise
            log.error("cannot store the result of task %s: %s", record.id, error)
        signals.task_finished.send_robust(type(self._backend), task_result=record.to_result(task))

    def _store(self, record: Record) -> bool:
        """Returns False if a later attempt has started."""
        def replace(stored: Record) -> Record | None:
            is_superseded = stored.delivery != record.delivery and \
                len(stored.worker_ids) >= len(record.worker_ids)
            return None if is_superseded else record

        try:
            return self._update(record, replace) is not None
        except rukun.Error as error:
            if not is_too_large(error) or record.arguments == _NO_ARGUMENTS:
                raise
        return self._store(dataclasses.replace(record, arguments=_NO_ARGUMENTS))

    def _give_up(self, record: Record, error: Exception, task: Any = None) -> Verdict:
        def fail(stored: Record) -> Record | None:
            if stored.finished_at is not None and not stored.is_dead:
                return None
            return self._dead(stored, error)

        try:
            failed = self._update(record, fail)
        except rukun.Full as rejection:
            log.error("cannot store the failure of task %s: %s", record.id, rejection)
            failed = fail(self._backend.records.get(record.id) or record)
        if failed is None:
            return Verdict("ack")
        if task is not None:
            signals.task_finished.send_robust(type(self._backend),
                                              task_result=failed.to_result(task))
        return Verdict("reject", error)

    def _update(self, record: Record, change: Callable[[Record], Record | None]) -> Record | None:
        """Retries during an outage, until the worker is asked to stop."""
        while True:
            try:
                return self._backend.records.update(record, change)
            except (rukun.Busy, rukun.CannotConnect, rukun.OutcomeUnknown,
                    rukun.Unavailable) as error:
                log.warning("cannot update task %s, retrying: %s", record.id, error)
                if self._stopping.wait(_RETRY_SECONDS):
                    raise
