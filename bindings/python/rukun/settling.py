"""Lets the acks and nacks of a worker outlast outages and backpressure."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterator
from typing import Any

from . import _rukun, retries


class Settler:
    """The acks and nacks of one worker. They have no deadline until the worker stops.

    deadline: the client's deadline in seconds."""

    def __init__(self, deadline: float):
        self.deadline = deadline
        self.retry: int = _rukun.RETRY_UNTIL_SETTLED
        self._pending: set[Callable[[], object]] = set()
        self._timer: threading.Timer | None = None

    def call(self, function: Callable[..., Any], *arguments: Any) -> None:
        """Makes a blocking call."""
        cancel = _rukun.cancel()
        self._pending.add(give_up := cancel.set)
        _rukun.cancel_use(cancel)
        try:
            retries.call_with(self.retry, function, *arguments)
        finally:
            _rukun.cancel_use(None)
            self._pending.discard(give_up)

    @contextlib.contextmanager
    def pending(self, give_up: Callable[[], object]) -> Iterator[None]:
        """Surrounds a call that give_up() can cancel from any thread."""
        self._pending.add(give_up)
        try:
            yield
        finally:
            self._pending.discard(give_up)

    def stop(self) -> None:
        """Gives the pending calls and all later ones one more deadline."""
        self.retry = _rukun.RETRY_UNTIL_DEADLINE
        if self._pending and self._timer is None:
            self._timer = threading.Timer(self.deadline, _give_up, [self._pending.copy()])
            self._timer.daemon = True
            with contextlib.suppress(RuntimeError):  # the interpreter is shutting down
                self._timer.start()

    def close(self) -> None:
        if self._timer is not None and not self._pending:
            self._timer.cancel()


def _give_up(calls: set[Callable[[], object]]) -> None:
    for give_up in calls:
        with contextlib.suppress(RuntimeError):  # the call's event loop is closed
            give_up()
