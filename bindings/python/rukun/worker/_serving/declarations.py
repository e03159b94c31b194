"""Applies the topic settings and schedules of a worker's handlers."""

from __future__ import annotations

import contextlib
import logging
import math
import threading
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from ... import _rukun, errors
from ..._base import clock
from ..._connection import paging
from ...client import Client
from ...queues.queues import SLOW_TOPIC_SECONDS
from ...tasks import Task

log = logging.getLogger("rukun")

#: At startup, these mean that the worker is misconfigured. It retries all other errors.
FATAL = (errors.Invalid, errors.OutOfBounds, errors.TooLarge, errors.Unauthorized,
         errors.Forbidden, errors.NotFound, errors.Unsupported, errors.LimitReached, errors.Closed)
#: The errors of a full cluster, which only running workers can drain. It can apply `dead_topic` in
#: part, so the outcome may be unknown.
_FULL = (errors.Full, errors.Busy, errors.OutcomeUnknown)
_RETRY_SECONDS = 1.0
_STOP_CHECK_SECONDS = 0.05


class Declaration(NamedTuple):
    settings: dict[str, Any]  # of queue.configure
    schedule: dict[str, Any] | None  # the fields of schedule.set
    task: Task[Any, Any] | None

    @property
    def is_empty(self) -> bool:
        return not (self.settings or self.schedule or (self.task and self.task.result is not None))


class Declarations:
    """Those of one run, by topic. Each has its own thread while it is pending, so that an
    unavailable topic does not hold up the others."""

    def __init__(self, client: Client, declarations: dict[str, Declaration]):
        self._client = client
        self._declarations = {topic: each for topic, each in declarations.items()
                              if not each.is_empty}
        self._topic_count = len(declarations)
        self._ended, self._cancel = threading.Event(), _rukun.cancel()
        self._changed = threading.Condition()
        self._unready = set(self._declarations)
        self._is_starting = True
        self._failure: Exception | None = None

    @contextlib.contextmanager
    def maintained(self, is_stopped: Callable[[], object]) -> Iterator[bool]:
        """Applies them in the background. Yields True when the worker can poll, or False if it was
        stopped first."""
        if is_stopped():
            yield False
            return
        thread = threading.Thread(target=self._maintain, daemon=True, name="rukun-declare")
        thread.start()
        try:
            yield self._wait(is_stopped)
        finally:
            self._ended.set()
            self._cancel.set()
            thread.join()

    def _wait(self, is_stopped: Callable[[], object]) -> bool:
        """Once one topic is ready, the others get a short time."""
        until = math.inf
        with self._changed:
            while self._unready and self._failure is None and clock.now() < until:
                if is_stopped():
                    return False
                if self._has_ready_topic():
                    until = min(until, clock.now() + SLOW_TOPIC_SECONDS)
                self._changed.wait(_STOP_CHECK_SECONDS)
            self._is_starting = False
            if self._failure is not None:
                raise self._failure
        return True

    def _has_ready_topic(self) -> bool:
        """A topic without a declaration does not show that the cluster is up."""
        return len(self._unready) < len(self._declarations) or (
            len(self._unready) < self._topic_count and self._client.connection.state == "connected")

    def _maintain(self) -> None:
        threads: list[threading.Thread] = []
        declared_at = None
        while not self._ended.is_set():
            # A restored cluster lacks the settings and schedules that are newer than its backup.
            if (switches := self._client.connection.switches) != declared_at:
                declared_at = switches
                threads = [thread for thread in threads if thread.is_alive()]
                for topic in self._declarations:
                    threads.append(threading.Thread(target=self._declare, args=(topic, switches),
                                                    daemon=True, name="rukun-declare"))
                    threads[-1].start()
            self._ended.wait(_RETRY_SECONDS)
        for thread in threads:
            thread.join()

    def _declare(self, topic: str, switches: int) -> None:
        """Retries until it succeeds, or until the thread of a later switch takes over."""
        _rukun.cancel_use(self._cancel)
        settings, schedule, task = self._declarations[topic]
        was_full = False
        while self._client.connection.switches == switches:
            try:
                if task is not None and "keep_ms" not in settings and (
                        keep_ms := paging.run(task._missing_keep(), self._client.call)):
                    self._client.queue(topic).configure(keep_ms=keep_ms)
                if settings:
                    self._client.queue(topic).configure(**settings)
                if schedule is not None:
                    self._client.call("schedule.set", name=topic, **schedule)
                self._note_ready(topic)
                return
            except _FULL as error:
                if not was_full and not self._ended.is_set():
                    log.warning("rukun: %s: cannot apply the handler's settings yet, so the worker "
                                "continues without them and retries: %s", topic, error)
                was_full = True
                self._note_ready(topic)
            except Exception as error:
                if self._ended.is_set() or self._fails_the_start(topic, error):
                    return
                log.warning("rukun: %s: the worker cannot %s yet: %s", topic,
                            "start" if self._is_starting else "declare its settings", error)
            if self._ended.wait(_RETRY_SECONDS):
                return

    def _note_ready(self, topic: str) -> None:
        with self._changed:
            self._unready.discard(topic)
            self._changed.notify()

    def _fails_the_start(self, topic: str, error: Exception) -> bool:
        is_fatal = isinstance(error, FATAL) or not isinstance(error, errors.Error)
        with self._changed:
            if not (is_fatal and self._is_starting):
                return False
            error.args = (f"cannot set up the handler of {topic!r}: {error}",)
            self._failure = self._failure or error
            self._changed.notify()
        return True
