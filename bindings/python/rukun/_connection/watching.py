"""A thread that runs callbacks for librukun, whose own thread must not enter Python."""

from __future__ import annotations

import atexit
import threading
from collections.abc import Callable
from typing import Generic, TypeVar

from .. import _rukun
from .._base import process
from . import background

K = TypeVar("K")
V = TypeVar("V")


class _Thread(Generic[K, V]):
    def __init__(self) -> None:
        self.subjects: dict[K, V] = {}
        self.mutex = threading.Lock()
        self.thread: threading.Thread | None = None
        self.is_stopped = False


class Watcher(Generic[K, V]):
    """Calls inspect(subjects) whenever librukun has news. Each process has its own subjects."""

    def __init__(self, name: str, inspect: Callable[[dict[K, V]], None]):
        self._name = name
        self._inspect = inspect
        self._local: process.Local[_Thread[K, V]] = process.Local(_Thread)
        if _rukun.in_subinterpreter():
            atexit.register(self._stop)

    @property
    def subjects(self) -> dict[K, V]:
        return self._local.get().subjects

    def add(self, subject: K, value: V) -> None:
        """If the subject may already have news, the caller then calls `_rukun.losses_wake`."""
        own = self._local.get()
        own.subjects[subject] = value

        def launch(target: Callable[[], None]) -> None:
            own.thread = threading.Thread(target=target, name=self._name, daemon=True)
            own.thread.start()

        with own.mutex:
            if own.thread is None and not own.is_stopped:
                seen = _rukun.losses_count()
                background.start(launch, lambda: self._run(own, seen))
                background.await_starts()

    def _run(self, own: _Thread[K, V], seen: int) -> None:
        seen = _rukun.losses_wait(seen)
        # A callback may fork, and gevent's threads survive a fork.
        while own is self._local.get() and not own.is_stopped:
            self._inspect(own.subjects)
            seen = _rukun.losses_wait(seen)

    def _stop(self) -> None:
        """Python aborts the process if a sub-interpreter exits while it has a daemon thread."""
        own = self._local.get()
        own.is_stopped = True
        if own.thread is not None:
            _rukun.losses_wake()
            own.thread.join()
