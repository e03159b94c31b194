"""Queues."""

from __future__ import annotations

import asyncio
import time
import types
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable
from typing import Any

from .. import _rukun, errors, values
from .. import queue as _queue
from ..values import Duration
from .calls import Calls, awaited, in_thread, until_over

#: Tasks that are cancelled together hear of it within this time. What is given back before
#: would go to one that is cancelled as well, and cost the message a delivery each time.
_TOGETHER_SECONDS = 0.01


class Job:
    """See `rukun.Job`."""

    def __init__(self, inner: _queue.Job, calls: Calls):
        self._inner = inner
        self._calls = calls
        self.id = inner.id
        self.message_id = inner.message_id
        self.attempt = inner.attempt

    @property
    def data(self) -> Any:
        return self._inner.data

    @property
    def raw(self) -> bytes:
        return self._inner.raw

    @property
    def encoding(self) -> int:
        return self._inner.encoding

    @property
    def headers(self) -> dict[str, str]:
        return self._inner.headers

    @property
    def is_settled(self) -> bool:
        return self._inner.is_settled

    async def ack(self, result: Any = None) -> None:
        if result is not None:
            await self._calls.call("queue.ack", id=self.id,
                                   value=self._calls.client._codec.to_json(result))
            self._inner.is_settled = True
            return
        await self._calls.run(_rukun.queue_ack_start, await self._handle(), self.id)
        self._inner.is_settled = True

    async def progress(self, value: Any) -> None:
        await self._calls.call("queue.progress", id=self.id,
                               value=self._calls.client._codec.to_json(value))

    async def nack(self, delay: Duration | None = None) -> None:
        await self._calls.run(_rukun.queue_nack_start, await self._handle(), self.id,
                              values.wait_milliseconds(delay, "delay"))
        self._inner.is_settled = True

    async def reject(self, reason: str | None = None) -> None:
        await in_thread(self._inner.reject, reason)

    async def release(self) -> None:
        task = asyncio.ensure_future(in_thread(self._inner.release))
        try:
            await asyncio.shield(task)
        except asyncio.CancelledError:
            await until_over(task)
            task.exception()  # nobody hears of it
            raise

    async def extend(self, visibility: Duration) -> None:
        await self._calls.run(_rukun.queue_extend_start, await self._handle(), self.id,
                              values.milliseconds(visibility, "visibility"))

    def check(self) -> None:
        self._inner.check()

    @property
    def is_lost(self) -> bool:
        return self._inner.is_lost

    def stop_keepalive(self) -> None:
        self._inner.stop_keepalive()

    def keep(self) -> Job:
        self._inner.keep()
        return self

    async def _handle(self) -> Any:
        return await self._calls.handle()

    async def _give_back(self) -> None:
        """Whoever is cancelled meanwhile. What cannot be told to the node now, the visibility
        timeout tells it later."""
        task = asyncio.ensure_future(in_thread(self._inner.release))
        await until_over(task)
        error = task.exception()
        if isinstance(error, errors.Error):
            _queue.log.debug("rukun: cannot requeue %s: %s", self.id, error)
        elif error is not None:
            raise error

    async def _leave(self, delay: float | None = 0) -> None:
        """As failed."""
        try:
            await self._calls.finish(_rukun.queue_nack_start, await self._handle(), self.id,
                                     values.wait_milliseconds(delay, "delay"))
            self._inner.is_settled = True
        except errors.Error as error:
            _queue.log.debug("rukun: cannot requeue %s: %s", self.id, error)

    def __repr__(self) -> str:
        return repr(self._inner).replace("rukun.", "rukun.aio.", 1)

    async def __aenter__(self) -> Job:
        self._inner.__enter__()
        return self

    async def __aexit__(self, kind: type[BaseException] | None,
                        error: BaseException | None,
                        trace: types.TracebackType | None) -> None:
        if self.is_settled or self._inner._is_inherited:
            return
        if error is None:
            await self._calls.finish(_rukun.queue_ack_start, await self._handle(), self.id)
            self._inner.is_settled = True
            return
        if isinstance(error, asyncio.CancelledError):
            await _together()
        if isinstance(error, Exception):
            await self._leave(None)
        else:
            await self._give_back()


async def _together() -> None:
    await until_over(asyncio.ensure_future(asyncio.sleep(_TOGETHER_SECONDS)))


class Queue:
    """See `rukun.Queue`."""

    def __init__(self, inner: _queue.Queue, calls: Calls):
        self._inner = inner
        self._calls = calls

    @property
    def topic(self) -> str:
        return self._inner.topic

    def __repr__(self) -> str:
        return repr(self._inner).replace("rukun.", "rukun.aio.", 1)

    async def publish(self, data: Any, **options: Any) -> str:
        ids: list[str] = await self._calls.run(
            _rukun.queue_publish_start, await self._handle(), self.topic,
            self._calls.client._codec.encode(data), self._inner._publish_options(**options))
        return ids[0]

    async def publish_many(self, data: Iterable[Any], *, id: str | None = None,
                           ids: Iterable[str] | None = None, **options: Any) -> list[str]:
        if isinstance(ids, str) or (id is not None and ids is not None):
            raise TypeError("publish_many: pass either id (one str for the batch) or ids "
                            "(a list with one str per message)")
        messages = [self._calls.client._codec.encode(item) for item in values.several(data, "data")]
        fields = self._inner._publish_options(id=id, **options)
        published: list[str]
        if ids is None:
            published = await self._calls.run(_rukun.queue_publish_many_start, await self._handle(),
                                              self.topic, messages, fields)
        else:
            lines = self._inner._lines(messages, list(ids), fields)
            published = (await self._call("queue.publish", messages=lines))["ids"]
        return published

    async def take(self, *, visibility: Duration | None = None, max: int = 1,
                   wait: Duration | None = 0, keepalive: bool = False) -> list[Job]:
        if keepalive and visibility is None:
            visibility = await self._visibility()
        deliveries = await self._calls.wait(
            _rukun.queue_consume_start, await self._handle(), self.topic,
            self._inner._take_options(visibility, max, wait, keepalive), undo=self._refuse)
        return self._jobs(deliveries)

    def _jobs(self, deliveries: Any) -> list[Job]:
        return [Job(job, self._calls) for job in self._inner._jobs(deliveries)]

    async def _refuse(self, deliveries: Any) -> None:
        await _together()
        for job in self._jobs(deliveries):
            await job._give_back()

    async def consume(self, *, visibility: Duration | None = None, max: int = 1,
                      wait: Duration | None = None,
                      keepalive: bool = False) -> AsyncGenerator[Job, None]:
        """See `rukun.Queue.consume`. Leaving the loop early does not close the generator at
        once. Use `contextlib.aclosing` if that matters."""
        seconds = None if visibility is None else values.seconds(visibility, "visibility")
        if seconds is None and max > 1:
            seconds = await self._visibility()
        while True:
            taken = await self.take(visibility=visibility, max=max, wait=wait,
                                    keepalive=keepalive)
            if not taken:
                return
            taken.reverse()
            try:
                while taken:
                    is_ours = seconds is None or await self._is_fresh(taken[-1], seconds)
                    job = taken.pop()
                    if not is_ours:
                        continue
                    try:
                        yield job
                    finally:
                        if not job._inner._is_done_with:
                            await _together()
                            await job._leave()
            finally:
                await self._give_back(taken)

    async def _give_back(self, jobs: list[Job]) -> None:
        left = [job for job in jobs if not job._inner._is_done_with]
        if left:
            await _together()
        for job in left:
            await job._give_back()

    @staticmethod
    async def _is_fresh(job: Job, visibility: float) -> bool:
        """Its visibility began when it was taken, so later ones of a batch get it anew."""
        if job._inner._is_inherited:
            return False
        if time.monotonic() - job._inner._received < visibility / 4:
            return True
        try:
            await job.extend(visibility)
        except (errors.StaleDelivery, errors.Gone):
            return False
        return True

    async def _visibility(self) -> float:
        if time.monotonic() >= self._inner._visibility_expires:
            try:
                self._inner._note_visibility(await self.info())
            except errors.NotFound:
                self._inner._note_visibility({})
        return self._inner._known_visibility

    async def run(self, handle: Callable[[Job], Awaitable[Any]], *, concurrency: int = 8,
                  visibility: Duration | None = None) -> None:
        """Awaits handle(job) for each message, `concurrency` at a time, until the task is
        cancelled. Running handlers are then cancelled too, and their jobs are requeued."""
        _queue._check_handler(handle, concurrency)
        seconds = None if visibility is None else values.seconds(visibility, "visibility")
        if seconds is None:
            await self._visibility()  # an error, such as a missing permission, reaches the caller
        workers = [asyncio.ensure_future(self._work(handle, seconds))
                   for _ in range(concurrency)]
        try:
            await asyncio.gather(*workers)
        finally:
            for worker in workers:
                worker.cancel()
            for worker in workers:
                await until_over(worker)

    async def _work(self, handle: Callable[[Job], Awaitable[Any]],
                    visibility: float | None) -> None:
        pause = 0.1
        while True:
            try:
                jobs = await self.take(visibility=visibility, wait=_queue._POLL_SECONDS,
                                       keepalive=True)
                pause = 0.1
            except errors.Closed:
                return
            except errors.Error as error:
                _queue.log.warning("rukun: %s: cannot consume: %s", self.topic, error)
                await asyncio.sleep(pause)
                pause = min(pause * 2, _queue._RETRY_SECONDS_MAX)
                continue
            for job in jobs:
                await self._process(handle, job)

    async def _process(self, handle: Callable[[Job], Awaitable[Any]], job: Job) -> None:
        try:
            async with job:
                await awaited(handle(job))
        except errors.Error as error:
            _queue.log.warning("rukun: %s: %r: %s", self.topic, job._inner, error)
        except Exception:
            _queue.log.exception("rukun: %s: %r failed and was nacked", self.topic,
                                 job._inner)

    async def _handle(self) -> Any:
        return await self._calls.handle()

    async def _call(self, operation: str, **fields: Any) -> dict[str, Any]:
        return await self._calls.call(operation, topic=self.topic, **fields)

    async def info(self) -> dict[str, Any]:
        return await self._call("queue.info")

    async def stats(self) -> dict[str, Any]:
        return await self._call("queue.stats")

    async def configure(self, **settings: Any) -> None:
        await self._call("queue.configure", **settings)
        self._inner._visibility_expires = 0.0

    async def pause(self) -> None:
        await self._call("queue.pause")

    async def resume(self) -> None:
        await self._call("queue.resume")

    async def purge(self, *, dead: bool = False) -> int:
        return int((await self._call("queue.purge", dead=dead))["count"])

    async def peek(self, *, dead: bool = False, limit: int = 100) -> list[dict[str, Any]]:
        return [self._inner._decoded(line, "message")
                for line in (await self._call("queue.peek", dead=dead, limit=limit))["messages"]]

    async def job(self, id: str) -> dict[str, Any]:
        return self._inner._decoded(await self._calls.call("queue.job", id=id),
                                    "progress", "result")

    async def redrive(self, *, to: str | None = None, limit: int | None = None) -> int:
        fields = values.options(to=to, limit=limit)
        return int((await self._call("queue.redrive", **fields))["count"])
