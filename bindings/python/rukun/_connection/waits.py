"""The SDK waits inside handlers. They end when the handler is abandoned."""

from __future__ import annotations

import contextlib
import contextvars
import threading
from collections.abc import Callable, Iterator
from typing import Any

from .. import _rukun, errors

#: The limit of a wait that begins after the timeout. The handler's cleanup can take a free lock.
CLEANUP_SECONDS = 2.0

_current: contextvars.ContextVar[Scope | None] = contextvars.ContextVar("rukun.waits", default=None)
#: What each `wait` of this process waits for: a message ID, or the topic and name of a job set.
_awaited: dict[object, object] = {}


class Scope:
    """The waits of the handler that runs within `with scope:`."""

    def __init__(self) -> None:
        self.reason: str | None = None
        self.is_open = False  # a task that the handler has started can outlive it
        self.cancels: set[Callable[[], object]] = set()

    def __enter__(self) -> None:
        self.is_open = True
        _current.set(self)

    def __exit__(self, *_: object) -> None:
        self.is_open = False
        _current.set(None)

    def end(self, reason: str | None) -> None:
        self.reason = reason
        for cancel in self.cancels.copy():
            cancel()


def timeout_reason() -> str | None:
    """None, except in an abandoned handler."""
    scope = _current.get()
    return scope.reason if scope is not None and scope.is_open else None


def check(outcome: str = "not_done") -> None:
    """Raises JobTimeout in an abandoned handler."""
    if (reason := timeout_reason()) is not None:
        error = errors.JobTimeout(reason)
        error.outcome = outcome
        raise error


def call(wait_ms: int | None, function: Callable[..., Any], *arguments: Any) -> Any:
    """Makes a blocking call of librukun. One that does not wait is never interrupted."""
    if wait_ms == 0 or (scope := _current.get()) is None or not scope.is_open:
        return function(*arguments)
    cancel = _rukun.cancel()
    scope.cancels.add(interrupt := cancel.set)
    timer = None if scope.reason is None else threading.Timer(CLEANUP_SECONDS, interrupt)
    _rukun.cancel_use(cancel)
    try:
        if timer is not None:
            timer.start()
        return function(*arguments)
    except errors.Cancelled as error:
        check(error.outcome)
        raise
    finally:
        _rukun.cancel_use(None)
        scope.cancels.discard(interrupt)
        if timer is not None:
            timer.cancel()


@contextlib.contextmanager
def awaiting(subject: str | tuple[str, str]) -> Iterator[None]:
    key = object()
    _awaited[key] = subject
    try:
        yield
    finally:
        del _awaited[key]


def is_awaited(*subjects: object) -> bool:
    return any(subject in subjects for subject in _awaited.copy().values())
