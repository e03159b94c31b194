"""Queues."""

from __future__ import annotations

import asyncio
import datetime
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterable, Mapping
from typing import Any

from .. import _rukun, errors, records
from .._base import values
from .._base.tenancy import NoTenant
from .._base.values import Duration
from .._connection import paging, tracing
from .._connection.calls import Calls
from ..limiters.limiter_async import Limiter
from . import queue as _queue, queues as _queues
from ._attempts import requests, sending_async, settlements
from ._jobsets import steps
from ._requests import filters, publishing
from ._requests.updates import Updates
from ._running import restarts, runner
from ._running.limits import Limits
from ._running.runner_async import Runner
from .job_async import Job
from .jobset_async import JobSet
from .messages import publish_options
from .selection import State, pause_fields, required_name
from .selection_async import Selection, Tenant


class Consumer:
    """What `Queue` and `Queues` have in common."""

    def __init__(self, inner: _queue.Consumer, calls: Calls):
        self._inner = inner
        self._calls = calls

    async def _visibility(self) -> float:
        raise NotImplementedError

    def _without(self, topics: set[str]) -> Consumer:
        return type(self)(self._inner._without(topics), self._calls) if topics else self

    async def take(self, *, visibility: Duration | None = None, max: int = 1,
                   wait: Duration | None = 0, keepalive: bool = False) -> list[Job[Any]]:
        if keepalive and visibility is None:
            visibility = await self._visibility()
        topic, selection = self._inner._selection
        options = self._inner._take_options(visibility, max, wait, keepalive) | selection
        deliveries = await self._calls.wait(_rukun.queue_consume_start, await self._calls.handle(),
                                            topic, options, undo=self._refuse)
        return self._jobs(deliveries)

    def _jobs(self, deliveries: Any) -> list[Job[Any]]:
        jobs = self._inner._jobs(deliveries, Job)
        for job in jobs:
            job._calls = self._calls
        return jobs

    async def _refuse(self, deliveries: Any) -> None:
        await sending_async.give_back(self._calls, self._jobs(deliveries))

    async def consume(self, *, visibility: Duration | None = None, max: int = 1,
                      wait: Duration | None = None,
                      keepalive: bool | None = None) -> AsyncGenerator[Job[Any], None]:
        """See `rukun.Queue.consume`. Leaving the loop early does not close the generator at
        once. Use `contextlib.aclosing` if that matters."""
        seconds = values.optional_seconds(visibility, "visibility")
        is_kept_alive = visibility is None and keepalive is None
        if seconds is None and max > 1 and not is_kept_alive:
            seconds = await self._visibility()
        while True:
            if is_kept_alive:
                visibility = await self._renewable_visibility()
                is_kept_alive = keepalive = visibility is not None
            taken = await self.take(visibility=visibility, max=max, wait=wait,
                                    keepalive=bool(keepalive))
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
                        await self._fail_if_unsettled(job)
            finally:
                await sending_async.give_back(self._calls, taken)

    async def _renewable_visibility(self) -> float | None:
        try:
            return await self._visibility()
        except errors.Error as error:
            return await paging.run_async(self._inner._assumed_visibility(error), self._calls.call)

    async def _fail_if_unsettled(self, job: Job[Any]) -> None:
        await settlements.finish(job._attempt, has_failed=True)
        if job._attempt.is_left_to_loop:
            await sending_async.together()
            with requests.requeueing(job):
                await sending_async.settle(self._calls, job,
                                           requests.nack(job, 0, requests.UNSETTLED))

    @staticmethod
    async def _is_fresh(job: Job[Any], visibility: float) -> bool:
        if job._attempt.is_inherited:
            return False
        try:
            if _queue.needs_extension(job, visibility):
                await job.extend(visibility)
        except (errors.StaleDelivery, errors.Gone):
            return False
        return True

    async def run(self, handle: Callable[[Job[Any]], Awaitable[Any]], *, concurrency: int = 8,
                  visibility: Duration | None = None, stop: asyncio.Event | None = None,
                  timeout: Duration | None = None, limit: Limiter | None = None,
                  cancel_with_job: bool = False, hung_handlers_max: int | None = None) -> None:
        """Awaits handle(job) for each message, `concurrency` at a time.

        When `stop` is set, or on SIGTERM as in `rukun.Queue.run`, running handlers finish and it
        returns. If its task is cancelled, they are cancelled too and their jobs are requeued.
        `timeout` cancels a handler's task. With `cancel_with_job`, so does `Queue.cancel`.
        `hung_handlers_max` is as in `rukun.Queue.run`."""
        values.event(stop, "stop")
        limits = dict.fromkeys(self._inner._topics, Limits(timeout, limit, cancel_with_job))
        runner.check_handler(handle, concurrency)
        seconds = values.optional_seconds(visibility, "visibility")
        topic = self._inner._label
        origin = restarts.origin_of(stop)
        if restarts.is_restart(topic, origin):
            while restarts.is_draining():
                await asyncio.sleep(restarts.POLL_SECONDS)
            await asyncio.sleep(restarts.EXIT_SECONDS)  # another task may be cleaning up
            restarts.end(topic)
        with restarts.watching(topic, origin):
            await Runner(self, handle, concurrency, seconds, stop or asyncio.Event(), limits,
                         hung_handlers_max).run()

    def __repr__(self) -> str:
        return repr(self._inner).replace("rukun.", "rukun.aio.", 1)


class Queues(Consumer):
    """See `rukun.Queues`."""

    _inner: _queues.Queues

    @property
    def topics(self) -> list[str]:
        return self._inner.topics

    async def _visibility(self) -> float:
        inner = self._inner
        if not inner._has_several:
            return await Queue(inner._queues[inner._label], self._calls)._visibility()
        with tracing.expecting("not_found"):
            return await paging.run_async(inner._shortest_visibility(), self._call_briefly)

    async def _call_briefly(self, operation: str, **fields: Any) -> dict[str, Any]:
        try:
            return await asyncio.wait_for(self._calls.call(operation, **fields),
                                          _queues.SLOW_TOPIC_SECONDS)
        except asyncio.TimeoutError:
            raise errors.Unavailable(f"{operation} got no response in time") from None


class Queue(Consumer):
    """See `rukun.Queue`."""

    _inner: _queue.Queue

    @property
    def topic(self) -> str:
        return self._inner.topic

    async def publish(self, data: Any, *, id: str | None = None, group: str | None = None,
                      delay: Duration = 0, priority: int = 0, ttl: Duration | None = None,
                      headers: Mapping[str, str] | None = None, unique: str | None = None,
                      unique_until: str = "acked",
                      deliver_at: datetime.datetime | float | None = None, fence: int | None = None,
                      fence_name: str | None = None, tenant: str | None = None,
                      jobset: str | None = None, replace: bool = False,
                      delay_max: Duration | None = None) -> str:
        with tracing.send("publish", self.topic) as span:
            ids: list[str] = await self._calls.run(
                _rukun.queue_publish_start, await self._calls.handle(), self.topic,
                self._calls.client._codec.encode(data),
                publish_options(id, group, delay, priority, ttl, headers, unique, unique_until,
                                deliver_at, fence, fence_name, tenant, jobset, replace, delay_max))
            return span.sent(ids[0])

    async def publish_detailed(self, data: Any, **options: Any) -> records.Published:
        with tracing.send("publish", self.topic) as span:
            published = records.Published._of(*await self._calls.run(
                _rukun.queue_publish_detailed_start, await self._calls.handle(), self.topic,
                self._calls.client._codec.encode(data), publish_options(**options)))
            span.sent(published.id)
            return published

    async def publish_many(self, data: Iterable[Any], *, id: str | None = None,
                           ids: Iterable[str] | None = None, group: str | None = None,
                           delay: Duration = 0, priority: int = 0, ttl: Duration | None = None,
                           headers: Mapping[str, str] | None = None,
                           deliver_at: datetime.datetime | float | None = None,
                           fence: int | None = None, fence_name: str | None = None,
                           tenant: str | None = None, jobset: str | None = None,
                           atomic: bool = True) -> list[str]:
        with tracing.send("publish", self.topic) as span:
            batch = publishing.Batch(
                self._calls.client._codec, self.topic, data, ids, atomic, publish_options(
                    id, group, delay, priority, ttl, headers, deliver_at=deliver_at, fence=fence,
                    fence_name=fence_name, tenant=tenant, jobset=jobset))
            start = getattr(_rukun, f"{batch.function}_start")
            with batch.sending(span):
                for arguments in batch.requests:
                    batch.ids += await self._calls.run(
                        start, await self._calls.handle(), *arguments)
            return span.sent_many(batch.ids)

    async def _visibility(self) -> float:
        if time.monotonic() >= self._inner._visibility_expires:
            try:
                with tracing.expecting("not_found"):
                    self._inner._note_visibility(await self.info())
            except errors.NotFound:
                self._inner._note_visibility({})
        return self._inner._known_visibility

    async def _call(self, operation: str, **fields: Any) -> dict[str, Any]:
        return await self._calls.call(operation, topic=self.topic, **fields)

    async def info(self) -> dict[str, Any]:
        return await self._call("queue.info")

    async def stats(self) -> dict[str, Any]:
        return await self._call("queue.stats")

    async def configure(self, *, dead_topic: str | None = None, in_flight_max: int | None = None,
                        rate_max: int | None = None, tenant_in_flight_max: int | None = None,
                        tenant_rate_max: int | None = None, **settings: Any) -> None:
        await self._call("queue.configure", **settings, **values.options(
            dead_topic=dead_topic, in_flight_max=in_flight_max, rate_max=rate_max,
            tenant_in_flight_max=tenant_in_flight_max, tenant_rate_max=tenant_rate_max))
        self._inner._visibility_expires = 0.0

    async def pause(self, duration: Duration | None = None) -> None:
        await self._call("queue.pause", **pause_fields(duration))

    async def resume(self) -> None:
        await self._call("queue.resume")

    async def purge(self, *, dead: bool = False) -> int:
        return int((await self._call("queue.purge", dead=dead))["count"])

    async def peek(self, *, dead: bool = False, limit: int = 100,
                   state: State | None = None,
                   search: str | None = None) -> list[dict[str, Any]]:
        return await paging.run_async(self._inner._peek(dead, limit, state, search),
                                      self._calls.call)

    async def job(self, id: str) -> dict[str, Any]:
        return self._inner._decoded(await self._call("queue.job", id=id), "progress", "result")

    async def status(self, id: str) -> records.JobStatus:
        return self._inner._status(await self._call("queue.job", id=id))

    async def wait(self, id: str, timeout: Duration | None = None) -> records.JobStatus:
        return self._inner._status(
            await paging.run_async(paging.wait(self.topic, id, timeout), self._calls.call))

    def updates(self, id: str,
                timeout: Duration | None = None) -> AsyncIterator[records.JobStatus]:
        return Updates(self.topic, id, timeout, self._inner._status).asynchronous(self._calls.call)

    async def cancel(self, id: str) -> bool:
        return await paging.run_async(paging.cancel(self.topic, id=id), self._calls.call)

    async def status_by_key(self, key: str) -> records.JobStatus:
        return self._inner._status(
            await self._call("queue.job", unique_key=required_name(key, "key")))

    async def cancel_by_key(self, key: str) -> bool:
        return await paging.run_async(
            paging.cancel(self.topic, unique_key=required_name(key, "key")), self._calls.call)

    async def redrive(self, *, to: str | None = None, limit: int | None = None,
                      ids: Iterable[str] | None = None, data: Any = ...) -> int:
        return await paging.run_async(self._inner._redrive(to, limit, ids, data), self._calls.call)

    def jobset(self, name: str) -> JobSet:
        return JobSet(self._inner.jobset(name), self._calls)

    async def jobsets(self, prefix: str = "", *,
                      state: str | None = None) -> list[records.JobSetInfo]:
        return await paging.run_async(steps.listing(self.topic, prefix, state), self._calls.call)

    async def subscribe(self, to: str, *, filter: filters.Filter | None = None,
                        force: bool = False) -> None:
        await self._call("queue.subscribe", to=to,
                         **values.options(filter=filters.to_json(filter), force=force or None))

    async def unsubscribe(self, to: str) -> bool:
        return bool((await self._call("queue.unsubscribe", to=to))["deleted"])

    async def subscriptions(self) -> list[records.Subscription]:
        return await paging.run_async(paging.listing("queue.subscriptions", "subscriptions"),
                                      self._call)

    def tenant(self, name: str | NoTenant) -> Tenant:
        return Tenant(self._inner.tenant(name), self._calls)

    def group(self, name: str) -> Selection:
        return Selection(self._inner.group(name), self._calls)

    async def controls(self) -> list[records.Control]:
        return await paging.run_async(paging.listing("queue.controls", "controls"), self._call)

    async def blocked_groups(self) -> list[records.BlockedGroup]:
        return await paging.run_async(paging.listing("queue.groups", "groups"), self._call)

    async def tenants(self, *, limit: int = 100) -> list[records.Tenant]:
        return list((await self._call("queue.tenants", limit=limit))["tenants"])

    async def outbox(self) -> list[records.Outbox]:
        return await paging.run_async(paging.listing("queue.outbox", "outboxes"), self._call)

    async def consumers(self) -> list[records.Consumer]:
        return list((await self._call("queue.consumers"))["consumers"])
