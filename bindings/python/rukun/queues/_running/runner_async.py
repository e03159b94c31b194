"""The tasks behind `Queue.run`: they carry out a scheduler's steps."""

from __future__ import annotations

import asyncio
import logging
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from typing import Any, Protocol, TypeVar

from ... import errors
from ..._base import termination
from ..._connection import waits
from ..._connection.calls import Calls, until_over
from ...limiters.limiter_async import Limiter
from .._attempts import requests, sending_async
from .._attempts.attempt import Request, State
from .._attempts.base_job import limit_keepalive
from .._attempts.settling import Settler
from ..job_async import Job
from . import follow_ups, returned_async, runner
from .limits import Limits
from .scheduler import Fetch, Requeue, Scheduler, Send, Start, Step, Steps, TakeToken, Wait

log = logging.getLogger("rukun")

T = TypeVar("T")

#: Handlers that ignore their cancellation. An event loop has only weak references to tasks.
_abandoned: set[asyncio.Future[Any]] = set()


class Consumer(Protocol):
    """What a runner uses of a `Queue` or of `Queues`."""

    _calls: Calls

    @property
    def _inner(self) -> runner.Consumer: ...

    async def _visibility(self) -> float: ...

    def _without(self, topics: set[str]) -> Consumer: ...

    async def take(self, *, visibility: float | None = ..., max: int = ..., wait: float = ...,
                   keepalive: bool = ...) -> list[Job[Any]]: ...


class Runner:
    """The tasks of one `run`: one fetches, and each job has its own.

    limits: of each topic's handler."""

    def __init__(self, queue: Consumer, handle: Callable[[Job[Any]], Awaitable[Any]],
                 concurrency: int, visibility: float | None, stop: asyncio.Event,
                 limits: Mapping[str, Limits], hung_handlers_max: int | None = None):
        self._queue = queue
        self._calls = queue._calls
        self._handle = handle
        self._visibility = visibility
        self._loop = asyncio.get_running_loop()
        self._stop = stop
        self._settler = runner.settler_of(queue._calls.client)
        self._scheduler = Scheduler(limits, concurrency, self._wake,
                                    hung_handlers_max=hung_handlers_max)
        self._is_cancelling = False  # this runner cancels its handlers
        self._tasks: dict[asyncio.Task[None], Job[Any] | None] = {}
        self._written_off: weakref.WeakSet[asyncio.Task[None]] = weakref.WeakSet()
        self._fetching: asyncio.Task[Any] | None = None
        self._sleepers: set[asyncio.Future[None]] = set()
        self._ended: asyncio.Future[None] = self._loop.create_future()
        self._failure: BaseException | None = None

    async def run(self) -> None:
        with termination.on_sigterm(self._terminate):
            # SIGTERM is watched first, or only the other runs would see one that arrives now.
            if self._visibility is None:
                # An error, such as a missing permission, reaches the caller.
                with errors.ignoring_outage():
                    await self._queue._visibility()
            await self.serve()

    async def serve(self) -> None:
        """`run` without its handling of SIGTERM."""
        watcher = asyncio.create_task(self._watch_stop())
        poller = self._spawn(self._poll())
        try:
            # The ticks also deliver a signal that arrives just before the loop sleeps.
            while self._tasks:
                await asyncio.wait([self._ended], timeout=self._scheduler.tick_seconds)
                for interrupt in self._scheduler.tick():
                    interrupt()
                self._write_off()
        finally:
            self._is_cancelling = True
            self._begin_stop()
            for task in (watcher, *self._tasks.keys() - {poller}, *self._written_off):
                task.cancel()
            for task in (watcher, *self._tasks):
                await until_over(task)
            # A task that is cancelled before its first step leaves its job behind.
            await sending_async.give_back(self._calls, list(self._scheduler.jobs))
            self._settler.close()
        if (failure := self._failure or self._scheduler.failure) is not None:
            raise failure

    def _write_off(self) -> None:
        if jobs := set(self._scheduler.write_off()):
            for task in [task for task, job in self._tasks.items() if job in jobs]:
                del self._tasks[task]
                self._written_off.add(task)
                _abandoned.add(task)
                task.add_done_callback(_forget)
        if self._scheduler.failure is not None and not self._settler.is_stopping:
            self._begin_stop()

    def _spawn(self, coroutine: Coroutine[Any, Any, None],
               job: Job[Any] | None = None) -> asyncio.Task[None]:
        task = self._loop.create_task(coroutine)
        self._tasks[task] = job
        task.add_done_callback(self._on_done)
        return task

    def _on_done(self, task: asyncio.Task[None]) -> None:
        self._tasks.pop(task, None)
        if not task.cancelled() and task.exception() is not None:
            self._failure = self._failure or task.exception()
            self._begin_stop()
        if not self._tasks:
            _resolve(self._ended)

    def _terminate(self) -> None:
        self._scheduler.is_stopping = True
        if not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._stop.set)

    async def _watch_stop(self) -> None:
        await self._stop.wait()
        self._begin_stop()

    def _begin_stop(self) -> None:
        self._settler.stop()
        self._scheduler.stop()
        if self._fetching is not None:
            self._fetching.cancel()

    def _wake(self) -> None:
        while self._sleepers:
            _resolve(self._sleepers.pop())

    async def _sleep(self, seconds: float | None) -> None:
        self._sleepers.add(woken := self._loop.create_future())
        timer = None if seconds is None else self._loop.call_later(seconds, _resolve, woken)
        try:
            await woken
        finally:
            self._sleepers.discard(woken)
            if timer is not None:
                timer.cancel()

    async def _poll(self) -> None:
        await self._drive(self._scheduler.dispatch())

    async def _drive(self, steps: Steps[T]) -> T:
        outcome: Any = None
        while True:
            try:
                step = steps.send(outcome)
            except StopIteration as end:
                result: T = end.value
                return result
            try:
                outcome = await self._carry_out(step)
            except asyncio.CancelledError:
                if not isinstance(step, (Fetch, Wait)):
                    raise
                uncancel()
                self._scheduler.stop()  # its next steps requeue the jobs that it holds
                outcome = []

    async def _carry_out(self, step: Step) -> Any:
        if isinstance(step, Fetch):
            self._fetching = asyncio.current_task()
            try:
                return await self._take(step)
            finally:
                self._fetching = None
        if isinstance(step, Wait):
            await self._sleep(step.seconds)
        elif isinstance(step, Start):
            for job in step.jobs:
                self._spawn(self._process(job), job)
        else:
            return await carry_out(self._calls, self._settler, step)
        return None

    async def _take(self, fetch: Fetch) -> list[Job[Any]] | errors.Error:
        source = self._queue._without(fetch.skipped)
        try:
            return await source.take(visibility=self._visibility, max=fetch.jobs_max,
                                     wait=min(fetch.wait, runner.POLL_SECONDS), keepalive=True)
        except errors.Closed:
            self._scheduler.stop()
            return []
        except errors.Error as error:
            log.warning("rukun: %s: cannot consume: %s", source._inner._label, error)
            return error

    async def _process(self, job: Job[Any]) -> None:
        attempt, timeout = job._attempt, self._scheduler.limits[job.topic].timeout
        attempt.settler = self._settler
        try:
            if await self._drive(self._scheduler.admit(job)):
                async with job:
                    await conclude(self._calls, job, self._call_handler(job) if timeout is None
                                   else self._call_with_timeout(job, timeout), self._may_batch)
                if attempt.state is State.ACKING:
                    await self._ack_in_batch(job)
        except asyncio.CancelledError:
            await sending_async.give_back(self._calls, [job])
            raise
        except Exception as error:
            runner.log_failure(job, error)
        finally:
            self._scheduler.finish(job)

    def _may_batch(self, job: Job[Any]) -> bool:
        return not self._stop.is_set() and self._scheduler.may_batch(job)

    async def _ack_in_batch(self, job: Job[Any]) -> None:
        self._scheduler.note_ack(job)
        try:
            await sending_async.settle(self._calls, job,
                                       Request("queue_ack_batched", (job.id,), "done"))
        except BaseException:
            job._attempt.lose()
            raise

    async def _call_with_timeout(self, job: Job[Any], timeout: float) -> list[Any]:
        """The handler gets its own task, because it may ignore its cancellation."""
        scope = waits.Scope()

        async def call() -> list[Any]:
            limit_keepalive(job, timeout)
            with scope:
                return await self._call_handler(job)

        task = asyncio.ensure_future(call())
        task.add_done_callback(_forget)
        try:
            await asyncio.sleep(0)  # other handlers may block the loop before this one starts
            await asyncio.wait([task], timeout=timeout)
            while job._attempt.defers_timeout(timeout) and not task.done():
                await asyncio.wait([task], timeout=runner.SETTLING_CHECK_SECONDS)
        except asyncio.CancelledError:
            task.cancel()
            await until_over(task)
            raise
        if task.done():
            return task.result()
        self._scheduler.abandon(job)
        nack = requests.time_out(job, timeout)
        scope.end(job._attempt.timeout)
        _abandoned.add(task)
        if nack is not None:
            with requests.requeueing(job):
                await sending_async.send(self._calls, job, nack)
        return []

    async def _call_handler(self, job: Job[Any]) -> list[Any]:
        """Returns the follow-up messages. A cancellation that is not meant for `run`, such as
        that of a task which the handler awaits, fails only the job."""
        follow_ups.watch()
        own = asyncio.current_task()
        assert own is not None
        job._attempt.interrupt = own.cancel
        try:
            return follow_ups.find(job, await returned_async.run_handler(job, self._handle))
        except asyncio.CancelledError as error:
            if not (self._is_cancelling or job.is_lost):
                # asyncio.run() may cancel this task before the one of `run`.
                await sending_async.together()
            if self._is_cancelling or job._attempt.is_inherited:
                raise
            uncancel()
            job.check()
            raise runner.as_failure(job, error) from error
        except (Exception, KeyboardInterrupt, SystemExit, GeneratorExit):
            raise
        except BaseException as error:  # a release would repeat the job forever
            raise runner.as_failure(job, error) from error
        finally:
            job._attempt.interrupt = None
            self._scheduler.leave(job)


async def carry_out(calls: Calls, settler: Settler, step: Requeue | Send | TakeToken) -> Any:
    try:
        if isinstance(step, Requeue):
            await sending_async.give_back(calls, step.jobs)
        elif isinstance(step, Send):
            step.job._attempt.settler = settler
            await sending_async.send(calls, step.job, step.request)
        else:
            return await Limiter(step.limiter, calls).take()
    except errors.Error as error:
        return error
    return None


async def conclude(calls: Calls, job: Job[Any], handler: Awaitable[list[Any]],
                   may_batch: Callable[[Job[Any]], bool]) -> None:
    """Awaits the handler, and acks with its follow-ups or its result unless a batch does so."""
    attempt = job._attempt
    try:
        messages = await handler
        if messages and attempt.outcome == "done":
            await _publish_after_ack(calls, job, messages)
        elif messages:
            await job.ack(publish=messages)
        elif may_batch(job):
            attempt.batch()
        elif attempt.result is not None and attempt.state is State.RUNNING:
            await job.ack(attempt.result)
    except Exception as error:
        if not attempt.keeps_ack(error):
            raise
    if (request := requests.resumed_ack(job)) is not None:
        await sending_async.settle(calls, job, request)


async def _publish_after_ack(calls: Calls, job: Job[Any], messages: list[Any]) -> None:
    publishes = follow_ups.publishes(job, messages)
    while count := len(publishes):
        with follow_ups.publishing(job, publishes):
            await sending_async.send(calls, job, publishes[0])
        if len(publishes) == count:
            await asyncio.sleep(follow_ups.RETRY_SECONDS)


def uncancel() -> None:
    withdraw = getattr(asyncio.current_task(), "uncancel", lambda: 0)  # Python 3.11
    while withdraw() > 0:
        pass


def _forget(task: asyncio.Future[Any]) -> None:
    _abandoned.discard(task)
    if not task.cancelled():
        task.exception()  # that of an abandoned handler is not logged


def _resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)
