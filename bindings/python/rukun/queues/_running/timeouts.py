"""The timeouts of a blocking worker's handlers.

A timer is a thread, which costs several times as much as a short job. It therefore starts only when
its timeout is near."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable

from ..._base import clock
from .._attempts.base_job import BaseJob

#: Longer than the time between two ticks.
_NEAR_SECONDS = 0.5


class Timeouts:
    """Not thread-safe."""

    def __init__(self) -> None:
        self._distant: dict[BaseJob, tuple[float, Callable[[], None]]] = {}
        self._timers: dict[BaseJob, threading.Timer] = {}

    def add(self, job: BaseJob, seconds: float, expire: Callable[[], None]) -> None:
        self._distant[job] = clock.now() + seconds, expire
        self._start_if_near(job)

    def remove(self, job: BaseJob) -> None:
        self._distant.pop(job, None)
        if (timer := self._timers.pop(job, None)) is not None:
            timer.cancel()

    def tick(self) -> None:
        for job in list(self._distant):
            self._start_if_near(job)

    def _start_if_near(self, job: BaseJob) -> None:
        due, expire = self._distant[job]
        if (seconds := due - clock.now()) > _NEAR_SECONDS:
            return
        timer = self._timers[job] = threading.Timer(seconds, expire)
        timer.daemon = True
        with contextlib.suppress(RuntimeError):  # at the limit of threads, the next tick retries
            timer.start()
            del self._distant[job]
