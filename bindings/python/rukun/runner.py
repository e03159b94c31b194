"""The threads behind `Queue.run` and `rukun.worker`: one long poll feeds a pool of handlers."""

from __future__ import annotations

import inspect
import logging
import math
import queue
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from . import _rukun, errors, notices, termination, values
from .job import BaseJob, Job
from .settling import Settler

if TYPE_CHECKING:
    from .queue import Consumer

log = logging.getLogger("rukun")

POLL_SECONDS = 20.0
RETRY_SECONDS_MAX = 5.0
_BATCH_MAX = 1000


def check_handler(handle: object, concurrency: int) -> None:
    if not callable(handle):
        raise TypeError(f"handle: expected a function, got {type(handle).__name__}")
    if values.number(concurrency, "concurrency") is None:
        raise TypeError("concurrency: expected int, got NoneType")


def settler_of(source: Consumer) -> Settler:
    return Settler(source._client._options["deadline_ms"] / 1000)


def pause_after(error: errors.Error, pause: float) -> float:
    """The pause before the next poll. In an outage, the poll itself waits for the cluster."""
    return 0.1 if errors.is_outage(error) else min(max(pause * 2, 0.1), RETRY_SECONDS_MAX)


def log_failure(job: BaseJob, error: Exception) -> None:
    label = BaseJob.__repr__(job)  # the same text for both clients
    if isinstance(error, errors.Error):
        log.warning("rukun: %s: %s: %s", job.topic, label, error)
    else:
        log.error("rukun: %s: %s failed and was nacked", job.topic, label, exc_info=error)


class Runner:
    """The threads of one `run`.

    grace: the seconds for which running handlers can continue after a stop.
    fatal: errors that end the run if no poll has succeeded yet. Others are retried.
    on_tick: called several times per second, in the thread of `run`."""

    def __init__(self, source: Consumer, handle: Callable[[Job], Any], concurrency: int,
                 visibility: float | None, stop: threading.Event | None, *,
                 grace: float = math.inf, fatal: tuple[type[errors.Error], ...] = (),
                 on_tick: Callable[[], None] = lambda: None):
        check_handler(handle, concurrency)
        if inspect.iscoroutinefunction(handle):
            raise TypeError("handle: an async function requires a rukun.aio queue")
        self._source = source
        self._handle = handle
        self._concurrency = concurrency
        self._visibility = visibility
        self._stop = stop or threading.Event()
        self._grace = grace
        self._fatal = fatal
        self._on_tick = on_tick
        self._settler = settler_of(source)
        self._failure: Exception | None = None
        self._is_ending = threading.Event()
        self._is_terminated = False
        self._cancel = _rukun.cancel()
        self._jobs: queue.SimpleQueue[Job | None] = queue.SimpleQueue()
        self._threads: list[threading.Thread] = []
        self._running: set[Job] = set()
        self._changed = threading.Condition()  # guards _running and _concurrency

    def run(self) -> None:
        with termination.on_sigterm(self._terminate):
            if self._visibility is None:
                # An error, such as a missing permission, reaches the caller.
                with errors.ignoring_outage():
                    self._source._visibility()
            poller = threading.Thread(target=self._poll, daemon=True, name="rukun-poll")
            try:
                poller.start()
                while poller.is_alive() and not self._is_terminated and not self._stop.wait(0.2):
                    self._on_tick()
            finally:
                self._finish(poller)
        if self._failure is not None:
            raise self._failure

    def unfinished(self) -> list[Job]:
        """After `run`: the jobs whose handlers are still running."""
        with self._changed:
            return list(self._running)

    def _terminate(self) -> None:
        self._is_terminated = True  # setting an event takes a lock, which a signal handler must not

    @property
    def _is_stopping(self) -> bool:
        return self._is_terminated or self._is_ending.is_set() or self._concurrency == 0

    def _finish(self, poller: threading.Thread) -> None:
        until = time.monotonic() + self._grace
        if self._is_terminated:
            self._stop.set()
        self._is_ending.set()
        with self._changed:
            self._changed.notify()
        self._cancel.set()
        self._settler.stop()
        log.info("rukun: %s: stopping, with %d jobs running", self._source._label,
                 len(self._running))
        if poller.is_alive():
            poller.join()
        for thread in self._threads:
            left = max(until - time.monotonic(), 0)
            thread.join(None if left > threading.TIMEOUT_MAX else left)
        self._settler.close()

    def _poll(self) -> None:
        try:
            while free := self._wait_for_slots():
                for job in self._take(free):
                    if self._is_stopping:
                        job._give_back()
                    else:
                        self._start(job)
        except (errors.Cancelled, errors.Closed):
            pass
        except Exception as error:
            self._failure = error
        finally:
            for _ in self._threads:
                self._jobs.put(None)

    def _wait_for_slots(self) -> int:
        """Returns the number of free slots, or 0 at the end."""
        with self._changed:
            self._changed.wait_for(
                lambda: self._is_stopping or len(self._running) < self._concurrency)
            return 0 if self._is_stopping else self._concurrency - len(self._running)

    def _take(self, count: int) -> list[Job]:
        pause = 0.0
        while not self._is_stopping:
            _rukun.cancel_use(self._cancel)
            try:
                jobs = self._source.take(visibility=self._visibility, max=min(count, _BATCH_MAX),
                                         wait=0 if self._fatal else POLL_SECONDS, keepalive=True)
                self._fatal = ()
                return jobs
            except errors.Error as error:
                if isinstance(error, (errors.Cancelled, errors.Closed, *self._fatal)):
                    raise
                log.warning("rukun: %s: cannot consume: %s", self._source._label, error)
                self._is_ending.wait(pause := pause_after(error, pause))
            finally:
                _rukun.cancel_use(None)  # requeueing must not be cancelled
        return []

    def _start(self, job: Job) -> None:
        if len(self._running) >= len(self._threads):
            thread = threading.Thread(target=self._work, daemon=True,
                                      name=f"rukun-{self._source._label}-{len(self._threads)}")
            thread.start()
            self._threads.append(thread)
        with self._changed:
            self._running.add(job)
        self._jobs.put(job)

    def _work(self) -> None:
        for job in iter(self._jobs.get, None):
            assert job is not None
            is_interrupted = False
            try:
                self._process(job)
            except KeyboardInterrupt:
                if job._is_inherited:
                    raise
                log.exception("rukun: %s: %r was interrupted and requeued", job.topic, job)
                is_interrupted = True
            if job._is_inherited:
                return  # the handler has forked, and this is the child
            with self._changed:
                self._running.remove(job)
                if is_interrupted:  # as in 0.1.0, the other handlers continue
                    self._concurrency -= 1
                self._changed.notify()

    def _process(self, job: Job) -> None:
        job._settler = self._settler
        try:
            with job:
                self._call_handler(job)
        except Exception as error:
            log_failure(job, error)

    def _call_handler(self, job: Job) -> None:
        try:
            result = self._handle(job)
        except BaseException as error:
            if isinstance(error, (Exception, KeyboardInterrupt)) or job._is_inherited:
                raise
            if isinstance(error, SystemExit):
                notices.warn_once("rukun: %s: sys.exit() in a handler fails only its job; to stop "
                                  "the worker, pass stop= to run and set it", job.topic)
            # SystemExit or gevent.Timeout would silently end one thread after another.
            raise RuntimeError(f"the handler raised {error!r}") from error
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("the handler returned a coroutine; use a rukun.aio queue")
