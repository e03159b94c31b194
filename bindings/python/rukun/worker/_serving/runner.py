"""The runner of a `Worker`. Blocking handlers get threads, and async ones get tasks.

Fetching, timeouts and batched acks stay in the threads of the blocking runner. They therefore
continue while a handler blocks the event loop."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
import threading
from collections.abc import Mapping
from typing import Any

from ... import errors
from ..._base import clock
from ..._connection.base_client import deadline
from ..._connection.calls import Calls
from ...queues import job_async
from ...queues._attempts import requests, sending
from ...queues._attempts.attempt import State
from ...queues._running import follow_ups, runner, runner_async
from ...queues._running.limits import Limits
from ...queues._running.scheduler import Fetch, Start, Wait
from ...queues.job import Job
from .handlers import Dispatcher
from .loop import Loop

log = logging.getLogger("rukun")

_REQUEUE_SECONDS = 2.0
#: How long an aborted run waits for the settlements that are in flight.
_ABORT_SECONDS = 2.0
_ADMISSION_CHECK_SECONDS = 0.05


class WorkerRunner(runner.Runner):
    def __init__(self, source: runner.Consumer, dispatcher: Dispatcher, loop: Loop, calls: Calls,
                 concurrency: int, visibility: float, stop: threading.Event,
                 limits: Mapping[str, Limits], **options: Any):
        super().__init__(source, self._handle_in_thread, concurrency, visibility, stop, limits,
                         **options)
        self._dispatcher = dispatcher
        self._loop = loop
        self._calls = calls
        self._tasks: set[asyncio.Task[None]] = set()  # only the loop uses it
        self._given_up: list[Job[Any]] = []

    def abort(self) -> None:
        """Stops the run from any thread. No running handler can fail its job from now on."""
        with self._mutex:
            self._until = min(self._until, clock.now() + _ABORT_SECONDS)
            self._scheduler.stop()
            self._give_up([job for job in self._scheduler.jobs if not job._attempt.is_settling])
        self._cancel.set()

    def _give_up(self, jobs: list[Job[Any]]) -> None:
        for job in jobs:
            if job._attempt.move(State.GIVEN_UP):
                self._given_up.append(job)
                self._scheduler.finish(job)

    def requeue_unfinished(self) -> bool:
        """After `run`. Returns whether there was any such job. During an outage, the jobs are
        redelivered after their visibility timeout instead."""
        with self._mutex:
            self._give_up(self.unfinished())
        is_reachable = True
        for job in self._given_up:
            log.warning("rukun: %s: %r did not finish before the shutdown", job.topic, job)
            job.stop_keepalive()
            try:
                if is_reachable:
                    with deadline(_REQUEUE_SECONDS):
                        sending.release(job, requests.release(job))
            except errors.Error as error:
                is_reachable = isinstance(error, (errors.StaleDelivery, errors.Gone))
            job._attempt.lose()
        if self._given_up or self.unfinished():
            self._loop.cancel(self._tasks)  # they may use resources that the lifespan closes next
        return bool(self._given_up)

    def _handle_in_thread(self, job: Job[Any]) -> Any:
        try:
            return self._dispatcher.handle(job)
        except KeyboardInterrupt:
            self._stop.set()
            raise

    def _tick(self) -> None:
        super()._tick()
        with self._mutex:  # a blocked loop must not hold up the fetches for blocking handlers
            for job in filter(self._dispatcher.is_async, self._scheduler.jobs):
                self._scheduler.note_start(job)

    def _start(self, jobs: list[Job[Any]]) -> None:
        if for_tasks := list(filter(self._dispatcher.is_async, jobs)):
            self._loop.call_soon(functools.partial(self._spawn, for_tasks), self._context.copy())
        if len(for_tasks) < len(jobs):
            super()._start([job for job in jobs if not self._dispatcher.is_async(job)])

    def _spawn(self, jobs: list[Job[Any]]) -> None:
        loop = asyncio.get_running_loop()
        for job in jobs:
            self._tasks.add(loop.create_task(self._process_in_task(job)))

    async def _process_in_task(self, job: Job[Any]) -> None:
        attempt, task = job._attempt, asyncio.current_task()
        assert task is not None
        attempt.settler = self._settler
        try:
            if attempt.is_open and await self._admit(job):
                async with job_async.view(job, self._calls) as view:
                    handler = self._call_async(job, view, task)
                    await runner_async.conclude(self._calls, view, handler, self._may_batch)
                if attempt.state is State.ACKING:
                    self._start_ack(job)
        except KeyboardInterrupt:
            log.exception("rukun: %s: %r was interrupted and requeued", job.topic, job)
        except Exception as error:
            runner.log_failure(job, error)
        finally:
            self._tasks.discard(task)
            if attempt.timeout is None and not attempt.is_inherited:  # see `_abandon`
                with self._mutex:
                    self._vacate(job)

    async def _admit(self, job: Job[Any]) -> bool:
        steps, outcome = self._scheduler.admit(job), None
        while True:
            try:
                with self._mutex:
                    step = steps.send(outcome)
            except StopIteration as end:
                return bool(end.value)
            assert not isinstance(step, (Fetch, Start))
            if isinstance(step, Wait):
                outcome = None
                await asyncio.sleep(_ADMISSION_CHECK_SECONDS)
            else:
                outcome = await runner_async.carry_out(self._calls, self._settler, step)

    async def _call_async(self, job: Job[Any], view: job_async.Job[Any],
                          task: asyncio.Task[Any]) -> list[Any]:
        """Returns the follow-up messages."""
        attempt, timeout = job._attempt, self._scheduler.limits[job.topic].timeout

        def cancel() -> None:
            if attempt.interrupt is not None:  # the handler has not returned meanwhile
                task.cancel()

        follow_ups.watch()
        attempt.interrupt = functools.partial(self._loop.call_soon, cancel)
        try:
            with contextlib.nullcontext() if timeout is None else self._timing(job, timeout):
                return follow_ups.find(view, await self._dispatcher.handle_async(view))
        except (Exception, GeneratorExit):
            raise
        except KeyboardInterrupt:
            self._stop.set()
            raise
        except BaseException as error:
            if attempt.is_inherited:
                raise
            if isinstance(error, asyncio.CancelledError):
                runner_async.uncancel()
                job.check()
            raise runner.as_failure(job, error) from error
        finally:
            attempt.interrupt = None
            self._leave(job)
