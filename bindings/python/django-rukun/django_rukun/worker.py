"""The loop of `manage.py rukun_worker`: takes tasks from several queues for a pool of threads."""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import threading
import uuid

import rukun
import rukun.aio
from django.db import close_old_connections, reset_queries  # type: ignore[import]
from rukun.handling import crashes

from . import stop_signals
from .attempt import Attempt, Verdict
from .pool import Pool
from .records import log
from .tasks import RukunBackend

_POLL_SECONDS = 20
_RETRY_SECONDS = 1
#: Retrying does not help after these.
_FATAL = (rukun.Closed, rukun.Forbidden, rukun.Invalid, rukun.OutOfBounds, rukun.Unauthorized)


class Worker:
    """Holds a task only while a thread is free for it, so idle workers get the others. Queues
    take turns, and an empty queue occupies no thread."""

    def __init__(self, backend: RukunBackend, queues: list[str], concurrency: int, is_burst: bool):
        self.id = f"{socket.gethostname()}/{os.getpid()}/{uuid.uuid4().hex[:8]}"
        self._backend = backend
        self._topics = [backend.topic(name) for name in queues]
        self._is_burst = is_burst
        self._pool = Pool(concurrency)
        self._free_threads = asyncio.Semaphore(concurrency)
        self._concurrency = concurrency
        self._may_take = asyncio.Event()  # clear while one consumer deals with a suspect
        self._may_take.set()
        self._stopping = threading.Event()
        self._consumers: list[asyncio.Task[None]] = []
        self._running: set[asyncio.Task[None]] = set()
        self._started_count = 0

    async def run(self) -> None:
        """Returns after SIGTERM or SIGINT, once the running tasks have finished."""
        client = rukun.aio.Client(self._backend.client)
        with stop_signals.handled_by(self._on_signal), contextlib.closing(self._pool):
            while not self._stopping.is_set():  # in a burst, tasks may enqueue further tasks
                started_before = self._started_count
                await self._serve(client)
                if self._started_count == started_before:
                    break

    async def _serve(self, client: rukun.aio.Client) -> None:
        self._consumers = [asyncio.create_task(self._consume(client.queue(topic)))
                           for topic in self._topics]
        await asyncio.wait(self._consumers, return_when=asyncio.FIRST_EXCEPTION)
        for consumer in self._consumers:
            consumer.cancel()
        outcomes = await asyncio.gather(*self._consumers, return_exceptions=True)
        await asyncio.gather(*self._running)
        for outcome in outcomes:
            if isinstance(outcome, Exception):
                raise outcome

    def _on_signal(self, number: int) -> None:
        if self._stopping.is_set():
            log.warning("exiting without waiting; the running tasks will run again")
            os._exit(128 + number)
        log.info("stopping after the running tasks; repeat the signal to exit immediately")
        self._stopping.set()
        for consumer in self._consumers:
            consumer.cancel()

    async def _consume(self, queue: rukun.aio.Queue) -> None:
        while True:
            await self._may_take.wait()
            try:
                if await self._start_ready(queue):
                    continue
                if self._is_burst:
                    return
                await self._start_next(queue)
            except rukun.Error as error:
                if self._is_burst or isinstance(error, _FATAL):
                    raise
                log.warning("cannot consume from %s, retrying: %s", queue.topic, error)
                await asyncio.sleep(_RETRY_SECONDS)

    async def _start_ready(self, queue: rukun.aio.Queue) -> bool:
        """Waits for a free thread, and starts a task. Returns False if the queue has none."""
        await self._free_threads.acquire()
        job, is_started = None, False
        try:
            if self._may_take.is_set():
                job = await self._take(queue, 0)
            if not self._may_take.is_set():
                if job is not None:
                    await job.release()
                return True
            if job is not None and not job.alone:
                self._start(job)
                is_started = True
        finally:
            if not is_started:
                self._free_threads.release()
        if job is not None and job.alone:
            await self._isolate(queue, job)
        return job is not None

    async def _start_next(self, queue: rukun.aio.Queue) -> None:
        """Waits for a task, without reserving a thread."""
        while (job := await self._take(queue, _POLL_SECONDS)) is None:
            if not self._may_take.is_set():
                return
        if self._free_threads.locked() or not self._may_take.is_set():
            await job.release()
        elif job.alone:
            await self._isolate(queue, job)
        else:
            await self._free_threads.acquire()
            self._start(job)

    async def _isolate(self, queue: rukun.aio.Queue, job: rukun.aio.Job | None) -> None:
        """Runs the queue's suspects one at a time while all other queues pause."""
        self._may_take.clear()
        try:
            while job is not None and job.alone:
                # max_attempts usually ends a task before the topic's own limit does.
                job.last_attempt |= job.attempt >= self._backend.max_attempts
                held, returned = crashes.split([job], bool(self._running))
                if returned:
                    await job.release()
                await self._start_when_idle(held)
                await self._wait_until_idle()
                job = await self._take(queue, 0)
            if job is not None:
                await self._start_when_idle([job])
        finally:
            self._may_take.set()

    async def _start_when_idle(self, jobs: list[rukun.aio.Job]) -> None:
        for job in jobs:
            try:
                await self._wait_until_idle()
                await self._free_threads.acquire()
            except asyncio.CancelledError:
                with contextlib.suppress(rukun.Error):
                    await job.release()
                raise
            if job.is_lost:
                self._free_threads.release()
            else:
                self._start(job)

    async def _wait_until_idle(self) -> None:
        async with contextlib.AsyncExitStack() as threads:
            for _ in range(self._concurrency):
                await threads.enter_async_context(self._free_threads)

    async def _take(self, queue: rukun.aio.Queue, wait: float) -> rukun.aio.Job | None:
        jobs = await queue.take(visibility=self._backend.visibility, wait=wait, keepalive=True)
        return jobs[0] if jobs else None

    def _start(self, job: rukun.aio.Job) -> None:
        self._started_count += 1
        running = asyncio.create_task(self._process(job))
        self._running.add(running)
        running.add_done_callback(self._running.discard)

    async def _process(self, job: rukun.aio.Job) -> None:
        try:
            verdict = await asyncio.wrap_future(self._pool.submit(lambda: self._attempt(job)))
            if verdict.action == "ack":
                await job.ack()
            elif verdict.action == "release":
                await job.release()
            elif verdict.action == "retry":
                await job.nack(reason=verdict.reason)
            else:
                log.error("dead-lettering message %s: %s", job.message_id, verdict.reason)
                await job.reject(verdict.reason)
        except rukun.Error as error:
            log.warning("cannot settle message %s: %s", job.message_id, error)
        finally:
            self._free_threads.release()

    def _attempt(self, job: rukun.aio.Job) -> Verdict:
        """Treats database connections as Django does around a request."""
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
