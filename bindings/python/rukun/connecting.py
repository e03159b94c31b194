"""Lets the threads of a lazy client share one connection attempt."""

from __future__ import annotations

import threading
from collections.abc import Callable

from . import _rukun, errors


class _Attempt:
    def __init__(self, deadline_ms: int):
        self.deadline_ms = deadline_ms
        self.ended = threading.Event()
        self.failure: errors.CannotConnect | None = None


class Connector:
    """Runs one attempt at a time. A thread that arrives meanwhile shares the attempt's failure,
    so that an unreachable cluster costs it one deadline."""

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._attempt: _Attempt | None = None

    def run(self, connect: Callable[[], None], default_deadline_ms: int) -> None:
        """Calls connect(), which does nothing if an earlier attempt succeeded."""
        thread_deadline_ms = _rukun.deadline_use(0)
        _rukun.deadline_use(thread_deadline_ms)
        own = _Attempt(thread_deadline_ms or default_deadline_ms)
        while True:
            with self._mutex:
                attempt = self._attempt = self._attempt or own
            if attempt is own:
                break
            self._join(attempt, own.deadline_ms)
        try:
            connect()
        except errors.CannotConnect as error:
            own.failure = error
            raise
        finally:
            self._attempt = None
            own.ended.set()

    @staticmethod
    def _join(attempt: _Attempt, deadline_ms: int) -> None:
        is_longer = attempt.deadline_ms > deadline_ms
        if not attempt.ended.wait(deadline_ms / 1000 if is_longer else None):
            raise errors.make(_rukun.ECONNECT, f"cannot connect within {deadline_ms} ms: no "
                                               "node has responded yet; check the endpoints")
        if attempt.failure is not None and attempt.deadline_ms >= deadline_ms:
            shared = errors.CannotConnect(*attempt.failure.args)
            vars(shared).update(vars(attempt.failure))
            raise shared
