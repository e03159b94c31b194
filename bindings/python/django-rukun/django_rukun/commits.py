"""Reports how the transactions end in which tasks were published.

Each task has a commit callback. Django has no hook for a rollback, but it then drops the callback
without calling it, which a finalizer notices. What cannot be reported at once is left to a thread,
so an outage delays the caller of a transaction at most once, and never fails it."""

from __future__ import annotations

import atexit
import queue
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any

import rukun
from django.db import connections  # type: ignore[import]
from rukun import errors
from rukun._base import process

from .records import log

Report = Callable[[], None]

_RETRY_SECONDS = 1.0
#: How long an exiting process waits for its remaining reports.
_EXIT_SECONDS = 5.0


class _Reporter:
    """The reports of one process."""

    def __init__(self) -> None:
        self._process = process.current()
        #: A finalizer can interrupt any code, and only this kind of queue allows that.
        self._backlog: queue.SimpleQueue[Report] = queue.SimpleQueue()
        self._is_failing = False
        self._starting = threading.Lock()
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        with self._starting:
            if self._thread is None:
                thread = threading.Thread(target=self._run, daemon=True, name="rukun-commits")
                thread.start()
                self._thread = thread
                atexit.register(self._flush)  # It runs before the SDK closes its clients.

    def now(self, report: Report) -> None:
        if self._is_failing or not self._attempt(report):
            self.later(report)

    def later(self, report: Report) -> None:
        """Does nothing in a forked child, which drops the callbacks of its parent's connection."""
        if self._process == process.current():
            self._backlog.put(report)

    def _attempt(self, report: Report) -> bool:
        """Returns False if the report is to be repeated."""
        try:
            report()
        except rukun.Error as error:
            if errors.is_outage(error) or isinstance(error, (rukun.Busy, rukun.Full)):
                if not self._is_failing:
                    log.warning("cannot record the end of a transaction, retrying: %s", error)
                self._is_failing = True
                return False
            log.error("cannot record the end of a transaction, so its task may become a dead "
                      "letter without running: %s", error)
        self._is_failing = False
        return True

    def _run(self) -> None:
        for report in iter(self._backlog.get, None):
            assert report is not None
            try:
                if not self._attempt(report):
                    self._backlog.put(report)  # at the end, so that it cannot block the others
                    time.sleep(_RETRY_SECONDS)
            except Exception:
                log.exception("cannot record the end of a transaction")

    def _flush(self) -> None:
        if self._process == process.current():
            self._backlog.put((reached := threading.Event()).set)
            reached.wait(_EXIT_SECONDS)


_reporter = process.Local(_Reporter)


class _Task:
    """A task that waits for the transactions of one or several databases."""

    def __init__(self, aliases: set[str], on_commit: Report, on_rollback: Report):
        self._uncommitted = set(aliases)
        self._on_commit = on_commit
        self._on_rollback = on_rollback
        self._is_discarded = False
        self._reporter = _reporter.get()
        self._reporter.start()

    def commit(self, alias: str, is_in_finalizer: bool = False) -> None:
        self._uncommitted.remove(alias)
        if self._uncommitted or self._is_discarded:
            return
        if is_in_finalizer:
            self._reporter.later(self._on_commit)
            return
        try:
            self._reporter.now(self._on_commit)
        except BaseException:  # such as gevent.Timeout
            self._reporter.later(self._on_commit)
            raise

    def drop(self, alias: str, transaction: _Transaction) -> None:
        """Django also drops the remaining callbacks of a commit after one of them has raised."""
        if alias not in self._uncommitted or self._is_discarded:
            return
        if transaction.has_committed:
            self.commit(alias, is_in_finalizer=True)
        else:
            self._is_discarded = True
            self._reporter.later(self._on_rollback)


class _Transaction:
    has_committed = False


class _Callback:
    """Only Django refers to it."""

    def __init__(self, task: _Task, alias: str, transaction: _Transaction):
        self._task = task
        self._alias = alias
        self.transaction = transaction
        weakref.finalize(self, task.drop, alias, transaction).atexit = False

    def __call__(self) -> None:
        self.transaction.has_committed = True
        self._task.commit(self._alias)


def real_transactions(aliases: set[str]) -> set[str]:
    """A TestCase never commits, and its captureOnCommitCallbacks must see only its own hooks."""
    return {alias for alias in aliases if not any(
        getattr(block, "_from_testcase", False) for block in connections[alias].atomic_blocks)}


def follow(aliases: set[str], on_commit: Report, on_rollback: Report) -> None:
    """Calls one of the functions, until it succeeds: on_commit when the open transactions of all
    these databases have committed, or on_rollback when one has rolled back, also to a savepoint."""
    task = _Task(aliases, on_commit, on_rollback)
    for alias in aliases:
        _register(connections[alias], task)


def _register(connection: Any, task: _Task) -> None:
    """The tasks come before the application's callbacks, which can be slow or raise."""
    hooks = connection.run_on_commit
    place = len(hooks)
    while place > 0 and not isinstance(hooks[place - 1][1], _Callback):
        place -= 1
    transaction = hooks[place - 1][1].transaction if place > 0 else _Transaction()
    connection.on_commit(_Callback(task, connection.alias, transaction))
    hooks.insert(place, hooks.pop())
