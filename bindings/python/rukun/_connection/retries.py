"""How long librukun retries calls: see `rukun_retry_use`."""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Callable, Iterator
from typing import Any

from .. import _rukun
from . import greenlets

#: The setting of an asyncio task. Blocking calls use that of their thread.
of_task: contextvars.ContextVar[int] = contextvars.ContextVar(
    "rukun.retry", default=_rukun.RETRY_UNTIL_DEADLINE)


def _mode(has_fallback: bool) -> int:
    return int(_rukun.RETRY_WHILE_AVAILABLE if has_fallback else _rukun.RETRY_UNTIL_DEADLINE)


def call_with(retry: int, function: Callable[..., Any], *arguments: Any) -> Any:
    greenlets.adapt()  # It replaces retry_use, which must not happen between the two calls.
    before = _rukun.retry_use(retry)
    try:
        return function(*arguments)
    finally:
        _rukun.retry_use(before)


def call_with_fallback(has_fallback: bool, function: Callable[[], Any]) -> Any:
    """With a fallback, the function's calls fail as soon as the client is unavailable."""
    return call_with(_mode(has_fallback), function)


@contextlib.contextmanager
def task_fallback(has_fallback: bool) -> Iterator[None]:
    """The same for the calls of the current task."""
    before = of_task.get()
    of_task.set(_mode(has_fallback))
    try:
        yield
    finally:
        of_task.set(before)
