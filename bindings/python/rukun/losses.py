"""How the holder of a lock hears of its loss: `on_lost`."""

from __future__ import annotations

import atexit
import logging
import threading
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING

from . import _rukun, process

if TYPE_CHECKING:
    from .lock import Lock

log = logging.getLogger("rukun")


class _Watcher:
    """The locks of one process that have an `on_lost`, while somebody has them."""

    def __init__(self) -> None:
        self.locks: weakref.WeakKeyDictionary[Lock, Callable[[Lock], object]]
        self.locks = weakref.WeakKeyDictionary()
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


def check(on_lost: object) -> None:
    if on_lost is not None and not callable(on_lost):
        raise TypeError(f"on_lost: expected a function, got {type(on_lost).__name__}")


def watch(lock: Lock, on_lost: Callable[[Lock], object]) -> None:
    """It is held: from now on its loss is told, once."""
    watcher = _watchers.get()
    with watcher.mutex:
        watcher.locks[lock] = on_lost
        if watcher.thread is None and not watcher.is_stopped:
            watcher.thread = threading.Thread(target=_run, args=(watcher,), name="rukun-lost",
                                              daemon=True)
            watcher.thread.start()
    if lock.state == "lost":  # before it was known here
        _rukun.losses_wake()


def _run(watcher: _Watcher) -> None:
    seen = 0
    # A callback may fork, and gevent's threads survive a fork.
    while watcher is _watchers.get() and not watcher.is_stopped:
        with watcher.mutex:
            lost = [(lock, on_lost) for lock, on_lost in watcher.locks.items()
                    if lock.state == "lost"]
            for lock, _ in lost:
                del watcher.locks[lock]
        for lock, on_lost in lost:
            if lock._client._is_closed:
                continue  # its end was asked for
            try:
                on_lost(lock)
            except Exception:
                log.exception("rukun: on_lost callback of %r failed", lock)
        lost.clear()
        seen = _rukun.losses_wait(seen)
