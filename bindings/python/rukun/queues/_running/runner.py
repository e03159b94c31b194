"""The threads behind `Queue.run` and `rukun.worker`: they carry out a scheduler's steps."""

from __future__ import annotations

import contextlib
import contextvars
import functools
import inspect
import logging
import math
import queue
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Protocol, TypeVar

from ... import _rukun, errors
from ..._base import clock, notices, termination, values
from ..._connection import waits
from ..._connection.base_client import BaseClient
from .._attempts import requests, sending
from .._attempts.attempt import Request, State
from .._attempts.base_job import BaseJob, label, limit_keepalive
from .._attempts.settling import Settler
from ..job import Job
from . import follow_ups, returned
from .acks import Acks, Ending
from .limits import Limits
from .scheduler import Fetch, Requeue, Scheduler, Send, Start, Steps, TakeToken, Wait
from .timeouts import Timeouts

log = logging.getLogger("rukun")

T = TypeVar("T")

POLL_SECONDS = 20.0
#: How often a timeout checks whether the handler's own ack or nack has ended.
SETTLING_CHECK_SECONDS = 0.05
#: After these, sending an ack again cannot help.
_FINAL = (errors.Cancelled, errors.Closed, errors.Gone, errors.StaleDelivery)


class Consumer(Protocol):
    """What a runner uses of a `Queue` or of `Queues`."""

    _client: BaseClient
    _label: str

    def _visibility(self) -> float: ...

    def _without(self, topics: set[str]) -> Consumer: ...

    def take(self, *, visibility: float | None = ..., max: int = ..., wait: float = ...,
             keepalive: bool = ...) -> list[Job[Any]]: ...


def check_handler(handle: object, concurrency: int) -> None:
    if not callable(handle):
        raise TypeError(f"handle: expected a function, got {type(handle).__name__}")
    if values.number(concurrency, "concurrency") is None:
        raise TypeError("concurrency: expected int, got NoneType")


def settler_of(client: BaseClient) -> Settler:
    return Settler(client._options["deadline_ms"] / 1000)


def log_failure(job: BaseJob, error: Exception) -> None:
    attempt = job._attempt
    if attempt.timeout is not None or attempt.state is State.GIVEN_UP:
        return  # the worker has logged that
    if isinstance(error, errors.Error):
        log.warning("rukun: %s: %s: %s", job.topic, label(job), error)
    else:
        action = "nacked" if attempt.outcome != "done" else "already acked"
        if attempt.outcome == "snoozed" and attempt.sets.lacks_space:
            action = "snoozed until its set has space"
        log.error("rukun: %s: %s failed and was %s", job.topic, label(job), action, exc_info=error)


def as_failure(job: BaseJob, error: BaseException) -> RuntimeError:
    """SystemExit or gevent.Timeout would silently end one thread after another."""
    if isinstance(error, SystemExit):
        notices.warn_once("rukun: %s: sys.exit() in a handler fails only its job; to stop the "
                          "worker, pass stop= to run and set it", job.topic)
    return RuntimeError(f"the handler raised {error!r}")


class Runner:
    """The threads of one `run`.

    limits: of each topic's handler.
    grace: the seconds for which running handlers can continue after a stop.
    fatal: errors that end the run if no poll has succeeded yet. Others are retried."""

    def __init__(self, source: Consumer, handle: Callable[[Job[Any]], Any], concurrency: int,
                 visibility: float | None, stop: threading.Event | None,
                 limits: Mapping[str, Limits], *, grace: float = math.inf,
                 fatal: tuple[type[errors.Error], ...] = (), hung_handlers_max: int | None = None):
        check_handler(handle, concurrency)
        if inspect.iscoroutinefunction(handle):
            raise TypeError("handle: an async function requires a rukun.aio queue")
        self._source = source
        self._handle = handle
        self._visibility = visibility
        self._stop = stop or threading.Event()
        self._grace = grace
        self._until = math.inf  # when a stop no longer waits for handlers
        self._fatal = fatal
        self._settler = settler_of(source._client)
        self._failure: Exception | None = None
        self._is_terminated = False
        self._cancel = _rukun.cancel()
        self._jobs: queue.SimpleQueue[Job[Any] | None] = queue.SimpleQueue()
        self._mutex = threading.RLock()  # guards the scheduler, the timeouts and the threads
        self._changed = threading.Condition(self._mutex)
        self._scheduler = Scheduler(limits, concurrency, self._changed.notify_all,
                                    hung_handlers_max=hung_handlers_max)
        self._timeouts = Timeouts()
        self._threads: set[threading.Thread] = set()  # without the abandoned ones
        self._thread_of: dict[BaseJob, threading.Thread] = {}
        self._needing_thread: set[BaseJob] = set()

    def run(self) -> None:
        self._context = contextvars.copy_context()  # each job gets a copy of it
        with termination.on_sigterm(self._terminate):
            if self._visibility is None:
                # An error, such as a missing permission, reaches the caller.
                with errors.ignoring_outage():
                    self._source._visibility()
            if self._stop.is_set():  # otherwise the poller could start a job before the first check
                self._scheduler.is_stopping = True
            self._acks = Acks(self._source._client, self._settler, self._end_acks)
            poller = threading.Thread(target=self._poll, daemon=True, name="rukun-poll")
            try:
                poller.start()
                while poller.is_alive() and not self._scheduler.is_stopping and \
                        not self._stop.wait(self._scheduler.tick_seconds):
                    self._tick()
            finally:
                try:
                    self._finish(poller)
                finally:
                    self._acks.close()
                    self._settler.close()
        if (failure := self._failure or self._scheduler.failure) is not None:
            raise failure

    def unfinished(self) -> list[Job[Any]]:
        """After `run`: the jobs whose handlers are still running."""
        with self._mutex:
            return list(self._scheduler.jobs)

    def _terminate(self) -> None:
        # Setting an event takes a lock, which a signal handler must not.
        self._is_terminated = self._scheduler.is_stopping = True

    def _tick(self) -> None:
        self._acks.flush()  # in case no fetch follows
        with self._mutex:
            self._timeouts.tick()
            for interrupt in self._scheduler.tick():
                interrupt()
            for job in self._scheduler.write_off():
                if job in self._thread_of:
                    self._threads.remove(self._thread_of[job])

    def _finish(self, poller: threading.Thread) -> None:
        if self._is_terminated:
            self._stop.set()
        with self._mutex:
            self._until = min(self._until, clock.now() + self._grace)
            self._scheduler.stop()
        self._cancel.set()
        self._settler.stop()
        log.info("rukun: %s: stopping, with %d jobs running", self._source._label,
                 len(self._scheduler.jobs))
        if poller.is_alive():
            poller.join()

        def left() -> float:
            return min(max(self._until - clock.now(), 0), threading.TIMEOUT_MAX)

        with self._mutex:
            while self._scheduler.jobs and left() > 0:
                self._changed.wait(min(left(), self._scheduler.tick_seconds))
                self._tick()
            threads = list(self._threads)
        for thread in threads:
            thread.join(left())

    def _poll(self) -> None:
        try:
            self._drive(self._scheduler.dispatch())
        except (errors.Cancelled, errors.Closed):
            pass
        except Exception as error:
            self._failure = error
        finally:
            self._acks.flush()
            for _ in range(len(self._threads)):
                self._jobs.put(None)

    def _drive(self, steps: Steps[T]) -> T:
        outcome = None
        while True:
            with self._mutex:
                try:
                    step = steps.send(outcome)
                    while isinstance(step, Wait):
                        self._changed.wait(step.seconds)
                        step = next(steps)
                except StopIteration as end:
                    result: T = end.value
                    return result
            if isinstance(step, Fetch):
                self._acks.flush()
                outcome = self._take(step)
            else:
                outcome = self._carry_out(step)

    def _carry_out(self, step: Start | Requeue | Send | TakeToken) -> Any:
        try:
            if isinstance(step, Start):
                self._acks.hold()
                self._start(step.jobs)
            elif isinstance(step, Requeue):
                for job in step.jobs:
                    sending.give_back(job)
            elif isinstance(step, Send):
                step.job._attempt.settler = self._settler
                sending.send(step.job, step.request)
            else:
                return step.limiter.take()
        except errors.Error as error:
            return error
        return None

    def _take(self, fetch: Fetch) -> list[Job[Any]] | errors.Error:
        source = self._source._without(fetch.skipped)
        _rukun.cancel_use(self._cancel)
        try:
            jobs = source.take(visibility=self._visibility, max=fetch.jobs_max, keepalive=True,
                               wait=0 if self._fatal else min(fetch.wait, POLL_SECONDS))
        except errors.Error as error:
            if isinstance(error, (errors.Cancelled, errors.Closed, *self._fatal)):
                raise
            log.warning("rukun: %s: cannot consume: %s", source._label, error)
            return error
        finally:
            _rukun.cancel_use(None)  # requeueing must not be cancelled
        self._fatal = ()
        return jobs

    def _start(self, jobs: list[Job[Any]]) -> None:
        with self._mutex:
            self._needing_thread.update(jobs)
            count = len(self._scheduler.jobs.intersection(self._needing_thread))
            while len(self._threads) < count:
                thread = threading.Thread(target=self._work, daemon=True,
                                          name=f"rukun-{self._source._label}-{len(self._threads)}")
                try:
                    thread.start()
                except RuntimeError:  # the process has reached its limit of threads
                    for job in jobs:
                        self._scheduler.finish(job)
                    raise
                self._threads.add(thread)
        for job in jobs:
            self._jobs.put(job)

    def _work(self) -> None:
        thread = threading.current_thread()
        for job in iter(self._jobs.get, None):
            assert job is not None
            is_interrupted = False
            self._thread_of[job] = thread
            try:
                self._context.copy().run(self._process, job)
            except KeyboardInterrupt:
                if job._attempt.is_inherited:
                    raise
                log.exception("rukun: %s: %r was interrupted and requeued", job.topic, job)
                is_interrupted = True
            if job._attempt.is_inherited:
                return  # this is a forked child of the handler
            with self._mutex:
                del self._thread_of[job]
                self._needing_thread.discard(job)
                if thread not in self._threads:
                    return  # it was abandoned or written off
                if is_interrupted:  # as in 0.1.0, the other handlers continue
                    self._scheduler.concurrency -= 1
                    self._scheduler.is_stopping |= self._scheduler.concurrency == 0
                self._vacate(job)

    def _vacate(self, job: BaseJob) -> None:
        """The job's thread or task is done with it. The caller holds the mutex."""
        if job._attempt.is_batched:
            self._scheduler.note_ack(job)
        else:
            self._scheduler.finish(job)

    def _process(self, job: Job[Any]) -> None:
        job._attempt.settler = self._settler
        try:
            if job._attempt.is_open and self._drive(self._scheduler.admit(job)):
                with job:
                    self._handle_and_publish(job)
                if job._attempt.state is State.ACKING:
                    self._needing_thread.discard(job)
                    self._start_ack(job)
        except Exception as error:
            log_failure(job, error)

    def _may_batch(self, job: BaseJob) -> bool:
        return not self._stop.is_set() and self._scheduler.may_batch(job)

    def _start_ack(self, job: BaseJob) -> None:
        self._acks.start(job, requests.ack(job, job._attempt.result))

    def _end_acks(self, endings: list[Ending]) -> None:
        ended = [job for job, request, ending in endings if self._end_ack(job, request, ending)]
        with self._mutex:
            for job in ended:
                self._scheduler.finish(job)

    def _end_ack(self, job: Job[Any], request: Request, ending: bool | errors.Error) -> bool:
        """Returns False if a result is sent again, by itself and in a thread of its own. It can
        then wait for space, and its error fails the job."""
        attempt = job._attempt
        if ending is True:
            attempt.confirm(request)
            self._settler.note_progress()
            return True
        if request.result is not None and not isinstance(ending, _FINAL):
            with contextlib.suppress(RuntimeError):  # the process has reached its limit of threads
                threading.Thread(target=self._ack_again, args=[job], daemon=True,
                                 name="rukun-result").start()
                return False
        if isinstance(ending, errors.Error):
            attempt.note_error(ending)
            log_failure(job, ending)
        attempt.lose()
        return True

    def _ack_again(self, job: Job[Any]) -> None:
        try:
            if job._attempt.move(State.RUNNING):
                try:
                    job.ack(job._attempt.result)
                except errors.Full as error:
                    if not job._attempt.keeps_ack(error):
                        raise
                _resume_ack(job)
        except Exception as error:
            sending.exit_block(job, error)
            log_failure(job, error)
        finally:
            job._attempt.lose()
            with self._mutex:
                self._scheduler.finish(job)

    def _handle_and_publish(self, job: Job[Any]) -> None:
        attempt, timeout = job._attempt, self._scheduler.limits[job.topic].timeout
        try:
            if timeout is None:
                messages = self._call_handler(job)
            else:
                with self._timing(job, timeout):
                    messages = self._call_handler(job)
            if messages and attempt.outcome == "done":
                _publish_after_ack(job, messages)
            elif messages:
                job.ack(publish=messages)
            elif self._may_batch(job):
                attempt.batch()
            elif attempt.result is not None and attempt.state is State.RUNNING:
                job.ack(attempt.result)
        except Exception as error:
            if not attempt.keeps_ack(error):
                raise
        _resume_ack(job)

    @contextlib.contextmanager
    def _timing(self, job: Job[Any], timeout: float) -> Iterator[None]:
        """Surrounds a handler that has a timeout."""
        scope = waits.Scope()
        limit_keepalive(job, timeout)
        try:
            with self._mutex:
                self._timeouts.add(job, timeout,
                                   functools.partial(self._abandon, job, timeout, scope))
            with scope:
                yield
        finally:
            if not job._attempt.is_inherited:  # in a child, the locks may be held forever
                with self._mutex:
                    self._timeouts.remove(job)

    def _abandon(self, job: Job[Any], timeout: float, scope: waits.Scope) -> None:
        """A thread cannot be cancelled, so another one takes its place."""
        with self._mutex:
            while self._scheduler.is_running(job) and job._attempt.defers_timeout(timeout):
                self._changed.wait(SETTLING_CHECK_SECONDS)
            if not self._scheduler.is_running(job) or job._attempt.state is State.GIVEN_UP:
                return
            self._scheduler.abandon(job)
            nack = requests.time_out(job, timeout)
            if job in self._thread_of:
                self._threads.remove(self._thread_of[job])
        if nack is not None:
            with requests.requeueing(job):
                sending.send(job, nack)
        scope.end(job._attempt.timeout)  # after the nack, which the handler may be waiting for
        with self._mutex:
            self._scheduler.finish(job)

    def _call_handler(self, job: Job[Any]) -> list[Any]:
        """Returns the follow-up messages."""
        follow_ups.watch()
        try:
            return follow_ups.find(job, returned.finish(self._handle(job), job.check))
        except BaseException as error:
            if isinstance(error, (Exception, KeyboardInterrupt)) or job._attempt.is_inherited:
                raise
            raise as_failure(job, error) from error
        finally:
            self._leave(job)

    def _leave(self, job: BaseJob) -> None:
        if not job._attempt.is_inherited:
            with self._mutex:
                self._scheduler.leave(job)


def _resume_ack(job: BaseJob) -> None:
    if (request := requests.resumed_ack(job)) is not None:
        sending.settle(job, request)


def _publish_after_ack(job: BaseJob, messages: list[Any]) -> None:
    publishes = follow_ups.publishes(job, messages)
    while count := len(publishes):
        with follow_ups.publishing(job, publishes):
            sending.send(job, publishes[0])
        if len(publishes) == count:
            time.sleep(follow_ups.RETRY_SECONDS)
