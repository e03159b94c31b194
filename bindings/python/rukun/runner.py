"""The worker threads behind `Queue.run`."""

from __future__ import annotations

import inspect
import logging
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from . import _rukun, errors, termination, values

if TYPE_CHECKING:
    from .queue import Job, Queue

log = logging.getLogger("rukun")

POLL_SECONDS = 20.0
RETRY_SECONDS_MAX = 5.0


def check_handler(handle: object, concurrency: int) -> None:
    if not callable(handle):
        raise TypeError(f"handle: expected a function, got {type(handle).__name__}")
    if values.number(concurrency, "concurrency") is None:
        raise TypeError("concurrency: expected int, got NoneType")


class Runner:
    """The threads of one `Queue.run`."""

    def __init__(self, queue: Queue, handle: Callable[[Job], Any], concurrency: int,
                 visibility: float | None, stop: threading.Event | None):
        check_handler(handle, concurrency)
        if inspect.iscoroutinefunction(handle):
            raise TypeError("handle: an async function requires a rukun.aio queue")
        self._queue = queue
        self._handle = handle
        self._visibility = visibility
        if visibility is None:
            queue._visibility()  # an error, such as a missing permission, reaches the caller
        self._stop = stop or threading.Event()
        self._is_ending = threading.Event()
        self._is_terminated = False
        self._cancels = [_rukun.cancel() for _ in range(concurrency)]
        self._taking = 0  # threads that wait for a job
        self._left: list[Job] = []  # came as the end had begun
        self._lock = threading.Lock()

    def run(self) -> None:
        with termination.on_sigterm(self._terminate):
            self._run_threads()

    def _terminate(self) -> None:
        self._is_terminated = True  # setting an event takes a lock, which a signal handler must not

    @property
    def _is_stopping(self) -> bool:
        return self._is_terminated or self._is_ending.is_set()

    def _run_threads(self) -> None:
        threads = [threading.Thread(target=self._work, args=(cancel,), daemon=True,
                                    name=f"rukun-{self._queue.topic}-{i}")
                   for i, cancel in enumerate(self._cancels)]
        try:
            for thread in threads:
                thread.start()
            while not self._stop.wait(0.2) and not self._is_terminated:
                if not any(thread.is_alive() for thread in threads):
                    break
        finally:
            if self._is_terminated:
                self._stop.set()
            with self._lock:
                self._is_ending.set()
            for cancel in self._cancels:
                cancel.set()
            for thread in threads:
                if thread.is_alive():
                    thread.join()

    def _work(self, cancel: Any) -> None:
        pause = 0.1
        while self._begin_take():
            jobs: list[Job] = []
            _rukun.cancel_use(cancel)
            try:
                jobs = self._queue.take(visibility=self._visibility, wait=POLL_SECONDS,
                                        keepalive=True)
                pause = 0.1
            except (errors.Cancelled, errors.Closed):
                return
            except errors.Error as error:
                log.warning("rukun: %s: cannot consume: %s", self._queue.topic, error)
                self._is_ending.wait(pause)
                pause = min(pause * 2, RETRY_SECONDS_MAX)
                continue
            finally:
                _rukun.cancel_use(None)  # what follows is to be finished
                jobs = self._end_take(jobs)
            for job in jobs:
                self._process(job)

    def _begin_take(self) -> bool:
        with self._lock:
            if self._is_stopping:
                return False
            self._taking += 1
            return True

    def _end_take(self, jobs: list[Job]) -> list[Job]:
        """Those that are to be handled. At the end nothing new is begun, and the last thread
        to come back gives all of it back: earlier it would only go to the next of them."""
        left: list[Job] = []
        with self._lock:
            self._taking -= 1
            if not self._is_stopping:
                return jobs
            self._left += jobs
            if self._taking == 0:
                left, self._left = self._left, []
        for job in left:
            job._give_back()
        return []

    def _process(self, job: Job) -> None:
        try:
            with job:
                self._call_handler(job)
        except errors.Error as error:
            log.warning("rukun: %s: %r: %s", self._queue.topic, job, error)
        except Exception:
            log.exception("rukun: %s: %r failed and was nacked", self._queue.topic, job)

    def _call_handler(self, job: Job) -> None:
        try:
            result = self._handle(job)
        except BaseException as error:
            if isinstance(error, (Exception, KeyboardInterrupt)) or job._is_inherited:
                raise
            # SystemExit or gevent.Timeout would silently end one thread after another.
            raise RuntimeError(f"the handler raised {error!r}") from error
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the handler returned a coroutine; use a rukun.aio queue")
