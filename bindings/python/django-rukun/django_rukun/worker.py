"""The loop of `manage.py rukun_worker`: takes tasks from several queues for a pool of threads."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import os
import socket
import threading
import uuid
from collections.abc import Awaitable, Callable
from typing import Any

import rukun
import rukun.aio
from django.db import close_old_connections, reset_queries  # type: ignore[import]
from rukun.queues._running.limits import Limits
from rukun.queues._running.runner_async import Runner
from rukun.queues._running.scheduler import Fetch

from . import stop_signals
from .attempt import Attempt, Verdict
from .fetcher import Fetcher
from .pool import Pool
from .records import log
from .tasks import RukunBackend, current_job

_BURST_CHECK_SECONDS = 1
#: Retrying does not help after these.
_FATAL = (rukun.Closed, rukun.Forbidden, rukun.Invalid, rukun.OutOfBounds, rukun.Unauthorized)


class _Runner(Runner):
    """The SDK's asyncio worker, which gets its jobs from a `Fetcher`."""

    def __init__(self, backend: RukunBackend, topics: list[str],
                 handle: Callable[[rukun.aio.Job[Any]], Awaitable[None]], concurrency: int,
                 is_burst: bool, stop: asyncio.Event):
        queues = list(map(rukun.aio.Client(backend.client).queue, topics))
        super().__init__(queues[0], handle, concurrency, backend.visibility, stop,
                         dict.fromkeys(topics, Limits()))
        self._fetcher = Fetcher(queues, backend.visibility)
        self._attempts_max = backend.max_attempts
        self._is_burst = is_burst

    def _write_off(self) -> None:
        """A cancelled task keeps its slot, because it also keeps its thread of the pool."""

    async def _poll(self) -> None:
        try:
            await super()._poll()
        finally:
            await self._fetcher.close()

    async def _take(self, fetch: Fetch) -> list[rukun.aio.Job[Any]] | rukun.Error:
        was_idle = not self._scheduler.jobs
        try:
            jobs = await self._fetcher.take(fetch.skipped, 0 if self._is_burst else fetch.wait)
        except rukun.Error as error:
            if self._is_burst or isinstance(error, _FATAL):
                raise
            log.warning("cannot consume tasks, retrying: %s", error)
            return error
        for job in jobs:  # max_attempts usually ends a task before the topic's own limit does
            job.is_final |= job.alone and job.failures + 1 >= self._attempts_max
        if self._is_burst and not jobs and not fetch.skipped:
            if was_idle:
                self._scheduler.stop()
            elif self._scheduler.jobs:  # they may enqueue further tasks
                await self._sleep(_BURST_CHECK_SECONDS)
        return jobs


class Worker:
    """Holds a task only while a thread is free for it, so idle workers get the others. Queues
    take turns, and an empty queue occupies no thread."""

    def __init__(self, backend: RukunBackend, queues: list[str], concurrency: int, is_burst: bool):
        self.id = f"{socket.gethostname()}/{os.getpid()}/{uuid.uuid4().hex[:8]}"
        self._backend = backend
        self._topics = [backend.topic(name) for name in queues]
        self._is_burst = is_burst
        self._pool = Pool(concurrency)
        self._concurrency = concurrency
        self._stopping = threading.Event()

    async def run(self) -> None:
        """Returns after SIGTERM or SIGINT, once the running tasks have finished."""
        self._stop = asyncio.Event()
        with stop_signals.handled_by(self._on_signal), contextlib.closing(self._pool):
            await _Runner(self._backend, self._topics, self._process, self._concurrency,
                          self._is_burst, self._stop).serve()

    def _on_signal(self, number: int) -> None:
        if self._stopping.is_set():
            log.warning("exiting without waiting; the running tasks will run again")
            os._exit(128 + number)
        log.info("stopping after the running tasks; repeat the signal to exit immediately")
        self._stopping.set()
        self._stop.set()

    async def _process(self, job: rukun.aio.Job[Any]) -> None:
        context = contextvars.copy_context()
        verdict = await asyncio.wrap_future(self._pool.submit(
            lambda: context.run(self._attempt, job)))
        if verdict.action == "release":
            await job.release()
        elif verdict.action == "snooze":
            await job.snooze(verdict.delay)
        elif verdict.action == "retry":
            await job.nack(reason=verdict.reason)
        elif verdict.action == "reject":
            log.error("dead-lettering message %s: %.1000s", job.message_id, verdict.reason)
            await job.reject(verdict.reason)

    def _attempt(self, job: rukun.aio.Job[Any]) -> Verdict:
        """Treats database connections as Django does around a request."""
        current_job.set(job)
        try:
            reset_queries()
            close_old_connections()
            try:
                return Attempt(self._backend, job, self.id, self._stopping).run()
            finally:
                close_old_connections()
        except BaseException as error:  # such as SystemExit from a module that a task imports
            log.exception("cannot process message %s", job.message_id)
            return Verdict("retry", error)
