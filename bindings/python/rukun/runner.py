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
from .handling import backpressure, crashes, follow_ups
from .handling.limits import RECHECK_SECONDS, Limits, Pace, must_keep
from .job import BaseJob, Job
from .limiter import Decision, Limiter
from .settling import Settler

if TYPE_CHECKING:
    from .queue import Consumer

log = logging.getLogger("rukun")

POLL_SECONDS = 20.0
RETRY_SECONDS_MAX = 5.0
_BATCH_MAX = 1000
#: How often a timeout checks whether the handler's own ack or nack has ended.
SETTLING_CHECK_SECONDS = 0.05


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
    if job._timeout is not None:
        return  # the timeout was logged
    label = BaseJob.__repr__(job)  # the same text for both clients
    if isinstance(error, errors.Error):
        log.warning("rukun: %s: %s: %s", job.topic, label, error)
    else:
        log.error("rukun: %s: %s failed and was nacked", job.topic, label, exc_info=error)


class Runner:
    """The threads of one `run`.

    limits_of: the limits of a topic's handler.
    grace: the seconds for which running handlers can continue after a stop.
    fatal: errors that end the run if no poll has succeeded yet. Others are retried.
    on_tick: called several times per second, in the thread of `run`."""

    def __init__(self, source: Consumer, handle: Callable[[Job], Any], concurrency: int,
                 visibility: float | None, stop: threading.Event | None,
                 limits_of: Callable[[str], Limits], *, grace: float = math.inf,
                 fatal: tuple[type[errors.Error], ...] = (),
                 on_tick: Callable[[], None] = lambda: None):
        check_handler(handle, concurrency)
        if inspect.iscoroutinefunction(handle):
            raise TypeError("handle: an async function requires a rukun.aio queue")
        self._source = source
        self._handle = handle
        self._concurrency = concurrency
        self._visibility = visibility
        self._stop = stop or threading.Event()
        self._limits_of = limits_of
        only, selection = source._selection
        self._paces = {topic: pace for topic in selection.get("topics", [only])
                       if (pace := limits_of(topic).pace) is not None}
        self._grace = grace
        self._fatal = fatal
        self._on_tick = on_tick
        self._settler = settler_of(source)
        self._failure: Exception | None = None
        self._is_ending = threading.Event()
        self._is_terminated = False
        self._cancel = _rukun.cancel()
        self._jobs: queue.SimpleQueue[Job | None] = queue.SimpleQueue()
        self._threads: set[threading.Thread] = set()  # without the abandoned ones
        self._running: set[Job] = set()
        self._timed: set[Job] = set()  # whose handlers run and can still time out
        self._held_back: set[Job] = set()  # running jobs that were held back at the last tick
        self._changed = threading.Condition()  # guards these four and _concurrency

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
                    self._find_held_back()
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
            self._changed.notify_all()
        self._cancel.set()
        self._settler.stop()
        log.info("rukun: %s: stopping, with %d jobs running", self._source._label,
                 len(self._running))
        if poller.is_alive():
            poller.join()

        def left() -> float:
            return min(max(until - time.monotonic(), 0), threading.TIMEOUT_MAX)

        with self._changed:
            self._changed.wait_for(lambda: not self._running, left())
            threads = list(self._threads)
        for thread in threads:
            thread.join(left())
        self._settler.close()

    def _poll(self) -> None:
        try:
            while (poll := self._wait_for_poll()) is not None:
                jobs = self._take(*poll)
                while (topic := crashes.suspect_topic(jobs)) is not None:
                    self._run_alone(jobs)
                    jobs = [] if topic in self._saturated() or topic in self._throttled() else \
                        self._take(self._source._only(topic), 1, 0)
                self._start_all(jobs)
        except (errors.Cancelled, errors.Closed):
            pass
        except Exception as error:
            self._failure = error
        finally:
            for _ in range(len(self._threads)):
                self._jobs.put(None)

    def _run_alone(self, jobs: list[Job]) -> None:
        held, others = crashes.split(jobs, self._slots_in_use() > 0)
        for job in others:
            job._give_back()
        self._wait_until_idle()
        self._start_all([job for job in held if not job.is_lost])
        self._wait_until_idle()

    def _wait_until_idle(self) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._is_stopping or self._slots_in_use() == 0)

    def _wait_for_poll(self) -> tuple[Consumer, int, float] | None:
        """Waits for a free slot, and returns the arguments of `_take`, or None at the end."""
        with self._changed:
            while not self._is_stopping:
                throttled = self._throttled()
                skipped = self._saturated() | set(throttled)
                source = self._source._without(skipped)
                wait = min([backpressure.PARTIAL_POLL_SECONDS, *throttled.values()])
                if source is not None and (free := self._concurrency - self._slots_in_use()) > 0:
                    tokens = [int(pace.tokens()) for topic, pace in self._paces.items()
                              if topic not in skipped]
                    return source, max(min([free, *tokens]), 1), wait if skipped else POLL_SECONDS
                self._changed.wait(wait if throttled else None)
        return None

    def _throttled(self) -> dict[str, float]:
        """The topics whose limiters have no token, with the seconds until they have one."""
        return {topic: seconds for topic, pace in self._paces.items()
                if (seconds := pace.seconds_until(1)) > 0}

    def _find_held_back(self) -> None:
        with self._changed:
            if (held := backpressure.held_back(self._running)) != self._held_back:
                self._held_back = held
                self._changed.notify_all()

    def _slots_in_use(self) -> int:
        with self._changed:
            return len(self._running) - len(backpressure.held_back(self._held_back & self._running))

    def _saturated(self) -> set[str]:
        with self._changed:
            return backpressure.saturated(self._held_back & self._running, self._concurrency)

    def _take(self, source: Consumer, count: int, wait: float) -> list[Job]:
        pause = 0.0
        while not self._is_stopping:
            _rukun.cancel_use(self._cancel)
            try:
                jobs = source.take(visibility=self._visibility, max=min(count, _BATCH_MAX),
                                   wait=0 if self._fatal else wait, keepalive=True)
                self._fatal = ()
                return jobs
            except errors.Error as error:
                if isinstance(error, (errors.Cancelled, errors.Closed, *self._fatal)):
                    raise
                log.warning("rukun: %s: cannot consume: %s", source._label, error)
                self._is_ending.wait(pause := pause_after(error, pause))
            finally:
                _rukun.cancel_use(None)  # requeueing must not be cancelled
        return []

    def _start_all(self, jobs: list[Job]) -> None:
        for job in jobs:
            if self._is_stopping:
                job._give_back()
            else:
                self._start(job)

    def _start(self, job: Job) -> None:
        if job.topic in self._paces:
            self._paces[job.topic].reserve()
        with self._changed:
            if len(self._running) >= len(self._threads):
                thread = threading.Thread(target=self._work, daemon=True,
                                          name=f"rukun-{self._source._label}-{len(self._threads)}")
                thread.start()
                self._threads.add(thread)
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
            if job._is_inherited or job._timeout is not None:
                return  # this is a forked child of the handler, or an abandoned thread
            with self._changed:
                self._running.remove(job)
                if is_interrupted:  # as in 0.1.0, the other handlers continue
                    self._concurrency -= 1
                self._changed.notify_all()

    def _process(self, job: Job) -> None:
        job._settler = self._settler
        limits = self._limits_of(job.topic)
        try:
            if limits.limiter and limits.pace and not self._admit(job, limits.limiter, limits.pace):
                return
            with job:
                self._handle_and_publish(job, limits.timeout)
        except Exception as error:
            log_failure(job, error)

    def _handle_and_publish(self, job: Job, timeout: float | None) -> None:
        try:
            if timeout is None:
                messages = self._call_handler(job)
            else:
                messages = self._call_with_timeout(job, timeout)
            if messages:
                job.ack(publish=messages)
        except Exception as error:
            if not job._keeps_ack(error):
                raise
        if (request := job._resume_ack()) is not None:
            job._settle(request)

    def _admit(self, job: Job, limiter: Limiter, pace: Pace) -> bool:
        """Whether the job can start. Otherwise it is snoozed, requeued or lost, and never fails."""
        if (delay := pace.record(job, _take_token(limiter))) is None:
            return True
        try:
            job._send(("queue_snooze", (job.id, values.milliseconds(delay, "delay"))))
            return False
        except errors.Error as error:
            if not must_keep(job, error):
                return False
        while delay is not None:
            pace.reserve()
            if self._is_ending.wait(min(delay, RECHECK_SECONDS)) or job.is_lost:
                job._give_back()
                job.stop_keepalive()
                return False
            delay = pace.record(job, _take_token(limiter))
        return True

    def _call_with_timeout(self, job: Job, timeout: float) -> list[Any]:
        timer = threading.Timer(timeout, self._abandon, [job, timeout, threading.current_thread()])
        timer.daemon = True
        job._limit_keepalive(timeout)
        self._timed.add(job)
        try:
            timer.start()
            return self._call_handler(job)
        finally:
            if not job._is_inherited:  # in a child, the locks may be held forever
                timer.cancel()
                with self._changed:
                    self._timed.discard(job)

    def _abandon(self, job: Job, timeout: float, thread: threading.Thread) -> None:
        """A thread cannot be cancelled, so another one takes its place."""
        while job in self._timed and job._defers_timeout(timeout):
            time.sleep(SETTLING_CHECK_SECONDS)
        with self._changed:
            if job not in self._timed:
                return
            nack = job._time_out(timeout)
            self._threads.remove(thread)
        if nack is not None:
            with job._requeueing():
                job._send(nack)
        with self._changed:
            self._running.remove(job)
            self._changed.notify_all()

    def _call_handler(self, job: Job) -> list[Any]:
        """Returns the follow-up messages."""
        created = follow_ups.watch()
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
        for task in follow_ups.unfinished_tasks(result):
            while not task.done():
                time.sleep(SETTLING_CHECK_SECONDS)
        return follow_ups.find(job, self._handle, result, created)


def _take_token(limiter: Limiter) -> Decision | errors.Error:
    try:
        return limiter.take()
    except errors.Error as error:
        return error
