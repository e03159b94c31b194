"""The tasks behind `Queue.run`: each slot polls for a job and runs it."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, TypeVar

from .. import errors, runner, termination, values
from ..handling import backpressure, crashes, follow_ups
from ..handling.limits import RECHECK_SECONDS, Limits, Pace, must_keep
from ..job import log
from ..limiter import Decision
from .calls import awaited, until_over
from .limiter import Limiter

if TYPE_CHECKING:
    from .queue import Consumer, Job

T = TypeVar("T")

#: Tasks that are cancelled together hear of it within this time. What is given back before
#: would go to one that is cancelled as well, and cost the message a delivery each time.
_TOGETHER_SECONDS = 0.01
_SIGNAL_SECONDS = 0.5
_HELD_BACK_CHECK_SECONDS = 0.5

#: Handlers that ignore their cancellation. An event loop has only weak references to tasks.
_abandoned: set[asyncio.Future[Any]] = set()


async def together() -> None:
    await until_over(asyncio.ensure_future(asyncio.sleep(_TOGETHER_SECONDS)))


class Runner:
    """The tasks of one `run`."""

    def __init__(self, queue: Consumer, handle: Callable[[Job], Awaitable[Any]], concurrency: int,
                 visibility: float | None, stop: asyncio.Event, limits: Limits):
        self._queue = queue
        self._handle = handle
        self._concurrency = concurrency
        self._visibility = visibility
        self._loop = asyncio.get_running_loop()
        self._stop = stop
        self._limits = limits
        self._settler = runner.settler_of(queue._inner)
        self._is_stopping = False
        self._is_cancelling = False  # this runner cancels its handlers
        self._idle: set[asyncio.Task[Any] | None] = set()  # slots whose wait can be interrupted
        self._slots: set[asyncio.Task[Any]] = set()
        self._running: dict[Job, asyncio.Task[Any] | None] = {}  # with their slots
        self._replaced: dict[asyncio.Task[Any] | None, Job] = {}  # slots that end with their job
        self._isolating: asyncio.Task[Any] | None = None  # the slot that has cleared _may_poll
        self._active_count = 0  # slots that poll, requeue or run a job
        self._poll_count = 0  # polls in flight, each of which may need a token
        self._turn = asyncio.Lock()  # held by the slot that polls for the next token
        self._may_poll = asyncio.Event()  # clear while one slot deals with a suspect
        self._may_poll.set()
        self._has_paused = asyncio.Event()  # a slot has become inactive

    async def run(self) -> None:
        with termination.on_sigterm(self._terminate):
            # SIGTERM is watched first, or only the other runs would see one that arrives now.
            if self._visibility is None:
                # An error, such as a missing permission, reaches the caller.
                with errors.ignoring_outage():
                    await self._queue._visibility()
            self._slots = {asyncio.create_task(self._work()) for _ in range(self._concurrency)}
            watcher = asyncio.create_task(self._watch_stop())
            try:
                await self._supervise()
            finally:
                self._is_stopping = self._is_cancelling = True
                tasks = [watcher, *self._slots]
                for task in tasks:
                    task.cancel()
                for task in tasks:
                    await until_over(task)
                self._settler.close()

    async def _supervise(self) -> None:
        """Waits until all slots have ended or one has failed."""
        while True:
            done, pending = await asyncio.wait(self._slots, timeout=_HELD_BACK_CHECK_SECONDS,
                                               return_when=asyncio.FIRST_EXCEPTION)
            if not pending or any(not slot.cancelled() and slot.exception() for slot in done):
                await asyncio.gather(*done)
                return
            for job in backpressure.held_back(self._running):
                self._replace(job)

    def _replace(self, job: Job) -> None:
        """A new slot takes over from the one whose job is held back."""
        if (slot := self._running[job]) not in self._replaced:
            self._replaced[slot] = job
            self._slots.add(asyncio.create_task(self._work()))
            self._end_isolation(slot)
        self._has_paused.set()

    def _end_isolation(self, slot: asyncio.Task[Any] | None) -> None:
        if self._isolating is slot:
            self._isolating = None
            self._may_poll.set()

    def _held_back(self) -> set[Job]:
        return backpressure.held_back(self._replaced.values())

    def _terminate(self) -> None:
        self._is_stopping = True
        if not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._stop.set)

    async def _watch_stop(self) -> None:
        # A signal that arrives just before the loop sleeps is handled only when it wakes up.
        stopped = asyncio.ensure_future(self._stop.wait())
        try:
            while not stopped.done():
                await asyncio.wait([stopped], timeout=_SIGNAL_SECONDS)
        finally:
            stopped.cancel()
        self._is_stopping = True
        self._settler.stop()
        self._interrupt()

    def _interrupt(self) -> None:
        for slot in filter(None, self._idle):
            slot.cancel()
        self._idle.clear()

    async def _unless_interrupted(self, waiting: Awaitable[T]) -> T | None:
        slot = asyncio.current_task()
        self._idle.add(slot)
        try:
            return await waiting
        except asyncio.CancelledError:
            if slot in self._idle and not self._is_stopping:
                raise
            _uncancel()
            return None
        finally:
            self._idle.discard(slot)

    async def _work(self) -> None:
        slot = asyncio.current_task()
        assert slot is not None
        while not self._is_stopping:
            if not self._may_poll.is_set():
                await self._unless_interrupted(self._may_poll.wait())
                continue
            pace = self._limits.pace
            if pace is not None and not await self._unless_interrupted(self._wait_for_token(pace)):
                continue
            source = self._queue._without(
                backpressure.saturated(self._replaced.values(), self._concurrency))
            wait = runner.POLL_SECONDS if source is self._queue else \
                backpressure.PARTIAL_POLL_SECONDS
            if source is None:
                await self._unless_interrupted(asyncio.sleep(wait))
                continue
            self._active_count += 1
            try:
                jobs = await self._unless_interrupted(self._take(source, wait)) or []
                if not self._may_poll.is_set():
                    await self._queue._give_back(jobs)
                else:
                    await self._run_all(await self._isolate(jobs))
            except errors.Closed:
                return
            finally:
                self._active_count -= 1
                self._has_paused.set()
            if self._replaced.pop(slot, None) is not None:
                self._slots.remove(slot)
                return

    async def _wait_for_token(self, pace: Pace) -> bool:
        async with self._turn:
            while (seconds := pace.seconds_until(self._poll_count + 1)) > 0:
                await asyncio.sleep(min(seconds, RECHECK_SECONDS))
        return True

    async def _take(self, source: Consumer, wait: float) -> list[Job]:
        pause = 0.0
        while not self._is_stopping:
            self._poll_count += 1
            try:
                return await source.take(visibility=self._visibility, wait=wait, keepalive=True)
            except errors.Closed:
                raise
            except errors.Error as error:
                log.warning("rukun: %s: cannot consume: %s", source._inner._label, error)
                await asyncio.sleep(pause := runner.pause_after(error, pause))
            finally:
                self._poll_count -= 1
        return []

    async def _isolate(self, jobs: list[Job]) -> list[Job]:
        """Runs suspects while the other slots pause. Returns the first jobs that are none."""
        if crashes.suspect_topic(jobs) is None:
            return jobs
        self._may_poll.clear()
        slot = self._isolating = asyncio.current_task()
        try:
            while (topic := crashes.suspect_topic(jobs)) is not None:
                await self._run_alone(jobs)
                pace = self._limits.pace
                if slot in self._replaced or (pace is not None and pace.tokens() < 1):
                    return []
                jobs = await self._unless_interrupted(self._take(self._queue._only(topic), 0)) or []
        finally:
            self._end_isolation(slot)
        return jobs

    async def _run_alone(self, jobs: list[Job]) -> None:
        held, others = crashes.split(jobs, len(self._running) > len(self._held_back()))
        has_polls = self._active_count > 1 + len(self._running)
        self._interrupt()
        try:
            await self._queue._give_back(others)
            await self._unless_interrupted(self._wait_for_others(held if has_polls else []))
        except BaseException:
            await self._queue._give_back(held)
            raise
        await self._run_all([job for job in held if not job.is_lost])

    async def _wait_for_others(self, held: list[Job]) -> None:
        """A cancelled poll may already have a message, which librukun requeues on arrival. One
        round trip on the held job outlasts that response, and another one the requeueing."""
        for job in held * 2:
            with contextlib.suppress(errors.Error):
                await job.extend(self._visibility or await self._queue._visibility())
        while self._active_count > 1 + len(self._held_back()) and not self._is_stopping:
            self._has_paused.clear()
            await self._has_paused.wait()

    async def _run_all(self, jobs: list[Job]) -> None:
        if self._is_stopping:
            await self._queue._give_back(jobs)
            return
        for job in jobs:
            self._running[job] = asyncio.current_task()
            try:
                await self._process(job)
            finally:
                del self._running[job]

    async def _process(self, job: Job) -> None:
        job._settler = self._settler
        limiter, pace = self._limits.limiter, self._limits.pace
        try:
            if limiter and pace and \
                    not await self._admit(job, Limiter(limiter, self._queue._calls), pace):
                return
            async with job:
                await self._handle_and_publish(job, self._limits.timeout)
        except Exception as error:
            runner.log_failure(job, error)

    async def _handle_and_publish(self, job: Job, timeout: float | None) -> None:
        try:
            if timeout is None:
                messages = await self._call_handler(job)
            else:
                messages = await self._call_with_timeout(job, timeout)
            if messages:
                await job.ack(publish=messages)
        except Exception as error:
            if not job._keeps_ack(error):
                raise
        if (request := job._resume_ack()) is not None:
            await job._settle(job._calls.run, request)

    async def _admit(self, job: Job, limiter: Limiter, pace: Pace) -> bool:
        """Whether the job can start. Otherwise it is snoozed, requeued or lost, and never fails."""
        pace.reserve()
        try:
            delay = pace.record(job, await _take_token(limiter))
            if delay is not None and not await _snooze_or_keep(job, delay):
                return False
            while delay is not None:
                pace.reserve()
                if not self._is_stopping:
                    await self._unless_interrupted(asyncio.sleep(min(delay, RECHECK_SECONDS)))
                if self._is_stopping or job.is_lost:
                    await self._queue._give_back([job])
                    job.stop_keepalive()
                    return False
                delay = pace.record(job, await _take_token(limiter))
        except asyncio.CancelledError:
            await self._queue._give_back([job])
            raise
        return True

    async def _call_with_timeout(self, job: Job, timeout: float) -> list[Any]:
        """The handler gets its own task, because it may ignore its cancellation."""
        async def call() -> list[Any]:
            job._limit_keepalive(timeout)
            return await self._call_handler(job)

        task = asyncio.ensure_future(call())
        task.add_done_callback(_forget)
        try:
            await asyncio.sleep(0)  # other handlers may block the loop before this one starts
            await asyncio.wait([task], timeout=timeout)
            while job._defers_timeout(timeout) and not task.done():
                await asyncio.wait([task], timeout=runner.SETTLING_CHECK_SECONDS)
        except asyncio.CancelledError:
            task.cancel()
            await until_over(task)
            raise
        if task.done():
            return task.result()
        nack = job._time_out(timeout)
        task.cancel()
        _abandoned.add(task)
        if nack is not None:
            with job._requeueing():
                await job._send(job._calls.finish, nack)
        return []

    async def _call_handler(self, job: Job) -> list[Any]:
        """Returns the follow-up messages. A cancellation that is not meant for `run`, such as
        that of a task which the handler awaits, fails only the job."""
        created = follow_ups.watch()
        try:
            result = await awaited(self._handle(job))
            for task in follow_ups.unfinished_tasks(result):
                while not task.done():
                    await asyncio.sleep(runner.SETTLING_CHECK_SECONDS)
            return follow_ups.find(job, self._handle, result, created)
        except asyncio.CancelledError as error:
            if not self._is_cancelling:
                await together()  # asyncio.run() may cancel this task before the one of `run`
            if self._is_cancelling or job._is_inherited:
                raise
            _uncancel()
            raise RuntimeError(f"the handler raised {error!r}") from error


def _uncancel() -> None:
    uncancel = getattr(asyncio.current_task(), "uncancel", lambda: 0)  # Python 3.11
    while uncancel() > 0:
        pass


def _forget(task: asyncio.Future[Any]) -> None:
    _abandoned.discard(task)
    if not task.cancelled():
        task.exception()  # that of an abandoned handler is not logged


async def _snooze_or_keep(job: Job, delay: float) -> bool:
    """Returns whether the job stays in its slot."""
    try:
        await job._send(job._calls.finish,
                        ("queue_snooze", (job.id, values.milliseconds(delay, "delay"))))
    except errors.Error as error:
        return must_keep(job, error)
    return False


async def _take_token(limiter: Limiter) -> Decision | errors.Error:
    try:
        return await limiter.take()
    except errors.Error as error:
        return error
