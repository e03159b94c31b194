"""Applies the topic settings and schedules of a worker's handlers."""

from __future__ import annotations

import contextlib
import logging
import threading
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from .. import _rukun, errors
from ..client import Client

log = logging.getLogger("rukun")

#: At startup, these mean that the worker is misconfigured. It retries all other errors.
FATAL = (errors.Invalid, errors.OutOfBounds, errors.TooLarge, errors.Unauthorized,
         errors.Forbidden, errors.NotFound, errors.Unsupported, errors.LimitReached, errors.Closed)
#: The errors of a full cluster, which only running workers can drain. It can apply `dead_topic` in
#: part, so the outcome may be unknown.
_FULL = (errors.Full, errors.Busy, errors.OutcomeUnknown)
_RETRY_SECONDS = 1.0


class Declaration(NamedTuple):
    settings: dict[str, Any]  # of queue.configure
    schedule: dict[str, Any] | None  # the fields of schedule.set


class Declarations:
    """Those of one run, by topic."""

    def __init__(self, client: Client, declarations: dict[str, Declaration]):
        self._client = client
        self._declarations = declarations
        self._switches = client.connection.switches
        self._pending = set(declarations)
        self._reported: set[str] = set()

    def prepare(self, is_stopped_after: Callable[[float], object]) -> bool:
        """Applies all that fit. Returns False if the worker was stopped first."""
        pause = 0.0
        while not is_stopped_after(pause):
            try:
                self._apply_pending()
                return True
            except FATAL:
                raise
            except errors.Error as error:
                log.warning("rukun: the worker cannot start yet: %s", error)
                pause = _RETRY_SECONDS
        return False

    @contextlib.contextmanager
    def maintained(self) -> Iterator[None]:
        """Applies the others in the background."""
        ended, cancel = threading.Event(), _rukun.cancel()

        def maintain() -> None:
            _rukun.cancel_use(cancel)
            while not ended.wait(_RETRY_SECONDS):
                try:
                    self._apply_pending()
                except errors.Error as error:
                    if not ended.is_set():
                        log.warning("rukun: the worker cannot declare its settings yet: %s", error)

        thread = threading.Thread(target=maintain, daemon=True, name="rukun-declare")
        thread.start()
        try:
            yield
        finally:
            ended.set()
            cancel.set()
            thread.join()

    def _apply_pending(self) -> None:
        # A restored cluster lacks the settings and schedules that are newer than its backup.
        if (switches := self._client.connection.switches) != self._switches:
            self._switches, self._pending = switches, set(self._declarations)
        for topic in filter(self._pending.__contains__, self._declarations):
            self._apply(topic)

    def _apply(self, topic: str) -> None:
        settings, schedule = self._declarations[topic]
        try:
            if settings:
                self._client.queue(topic).configure(**settings)
            if schedule is not None:
                self._client.call("schedule.set", name=topic, **schedule)
            self._pending.discard(topic)
        except FATAL as error:
            error.args = (f"cannot set up the handler of {topic!r}: {error}",)
            raise
        except _FULL as error:
            if topic not in self._reported:
                self._reported.add(topic)
                log.warning("rukun: %s: cannot apply the handler's settings yet, so the worker "
                            "continues without them and retries: %s", topic, error)
