"""Starts the threads that the SDK runs beside an application, so that any fork is safe.

A fork that skips Python's hooks waits until each of these threads is in a call of `_rukun`, or has
exited. They must therefore not block anywhere else. background.h has the details."""

from __future__ import annotations

import _thread
import math
import time
import types
from collections.abc import Callable

from .. import _rukun


def start(launch: Callable[[Callable[[], None]], object], function: Callable[[], None]) -> None:
    """Runs `function` in the thread or greenlet that `launch(target)` starts."""
    starter = _rukun.background_expect()

    def run() -> None:
        _rukun.background_begin(starter)
        function()

    try:
        launch(run)
    except RuntimeError:  # No thread has started.
        _rukun.background_begin(starter)
        raise


def start_detached(function: Callable[[], None]) -> None:
    """Runs `function` without the `threading` module, and does not wait for it to start."""
    if isinstance(_thread.start_new_thread, types.BuiltinFunctionType):
        start(lambda target: _thread.start_new_thread(target, ()), function)
    else:  # gevent makes a greenlet, which cannot start while its thread forks.
        _thread.start_new_thread(function, ())


def await_starts() -> None:
    """Waits until each new thread has reached its first blocking call of `_rukun`. That also
    protects a fork which follows at once and runs no handlers at all."""
    _rukun.background_await_starts()


def sleep(seconds: float) -> None:
    """Like `time.sleep`, but does not delay a fork."""
    if _rukun.background_is_native():
        _rukun.background_sleep(math.ceil(seconds * 1000))
    else:
        time.sleep(seconds)
