"""How the holder of a lock hears of its loss: `on_lost`."""

from __future__ import annotations

import atexit
import inspect
import logging
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING

from . import _rukun, process

if TYPE_CHECKING:
    from .client import Client
    from .grants import Grant

log = logging.getLogger("rukun")


class _Watcher:
    """The grants of one process that have an `on_lost`."""

    def __init__(self) -> None:
        self.grants: dict[Grant, tuple[Client, Callable[[Grant], object]]] = {}
        self.mutex = threading.Lock()
        self.thread: threading.Thread | None = None
        self.is_stopped = False


_watchers = process.Local(_Watcher)


def _stop() -> None:
    """Python aborts the process if a sub-interpreter exits while it has a daemon thread."""
    watcher = _watchers.get()
    watcher.is_stopped = True
    if watcher.thread is not None:
        _rukun.losses_wake()
        watcher.thread.join()


if _rukun.in_subinterpreter():
    atexit.register(_stop)


def check(on_lost: object, allows_async: bool = False) -> None:
    if on_lost is not None and not callable(on_lost):
        raise TypeError(f"on_lost: expected a function, got {type(on_lost).__name__}")
    if inspect.iscoroutinefunction(on_lost) and not allows_async:
        raise TypeError("on_lost: an async function requires a rukun.aio lock")


def watch(grant: Grant, client: Client, report: Callable[[Grant], object]) -> None:
    """Calls report(grant) once if the grant is lost. `report` must not raise."""
    watcher = _watchers.get()
    watcher.grants[grant] = client, report
    with watcher.mutex:
        if watcher.thread is None and not watcher.is_stopped:
            watcher.thread = threading.Thread(target=_run, args=(watcher,), name="rukun-lost",
                                              daemon=True)
            watcher.thread.start()
    if grant.state == _rukun.LOCK_LOST:  # before it was known here
        _rukun.losses_wake()


def forget(grant: Grant) -> None:
    _watchers.get().grants.pop(grant, None)


def _run(watcher: _Watcher) -> None:
    seen = 0
    # A callback may fork, and gevent's threads survive a fork.
    while watcher is _watchers.get() and not watcher.is_stopped:
        _report(watcher)
        seen = _rukun.losses_wait(seen)


def _report(watcher: _Watcher) -> None:
    lost = [(grant, entry) for grant, entry in watcher.grants.copy().items()
            if grant.state == _rukun.LOCK_LOST]
    for grant, (client, report) in lost:
        watcher.grants.pop(grant, None)
        if not client._is_closed:  # otherwise the loss was requested
            report(grant)
