"""Rukun for asyncio: the API of `rukun`, with `await`.

    async with await rukun.aio.connect("127.0.0.1:7501") as client:
        async with client.lock("orders/42", wait=5) as lock:
            ...
        async for job in client.queue("mail").consume():
            async with job:
                await send(job.data)

Calls block neither the loop nor a thread, so tens of thousands can be in flight on any event
loop that supports add_reader. Cancelling a task cancels its call. A lock or message that
arrived at the same moment is released before CancelledError propagates."""

from __future__ import annotations

import types
from collections.abc import Callable, Iterable
from typing import Any

from . import client as _client, records
from ._base import docstrings, values
from ._base.values import Duration
from ._connection import paging
from ._connection.calls import Calls, in_loop, in_thread
from ._connection.reports import Connection
from .caches import cache as _cache, near as _near
from .caches.cache_async import Cache, NearCache
from .limiters import limiter as _limiter
from .limiters.limiter_async import Limiter
from .locks import election as _election, lock as _lock
from .locks.election_async import Election, Leadership
from .locks.lock_async import Lock
from .queues import (job as _job, jobset as _jobset, queue as _queue, queues as _queues,
                     schedule as _schedule, selection as _selection)
from .queues._jobsets import steps
from .queues.job_async import Job
from .queues.jobset_async import JobSet
from .queues.queue_async import Consumer, Queue, Queues
from .queues.queues import Order
from .queues.schedule_async import Schedule
from .queues.selection_async import Selection, Tenant

__all__ = ["Cache", "Client", "Election", "Job", "Leadership", "Limiter", "Lock", "NearCache",
           "Queue", "Queues", "Schedule", "JobSet", "Selection", "Tenant", "connect"]


async def connect(endpoints: str | Iterable[str] | None = None, *, waits: int | None = None,
                  **options: Any) -> Client:
    """Opens a client. Takes the arguments of `rukun.Client`, and:

    waits: how many calls may wait for a lock or a message at once. Further calls raise Busy,
        because queueing them could deadlock. None: no limit.

    `on_state` runs in this event loop, and can be an async function."""
    if callable(options.get("on_state")):
        options["on_state"] = in_loop(options["on_state"])
    return Client(await in_thread(_client.Client, endpoints, undo=_client.Client.close,
                                  **options), waits)


class Client:
    """A client for asyncio, created by `connect`. See `rukun.Client`.

    A module can create one without an event loop, as `Client(rukun.Client(connect=False))`."""

    def __init__(self, inner: _client.Client, waits: int | None = None):
        self._inner = inner
        self._calls = Calls(inner, waits)

    @property
    def connection(self) -> Connection:
        return self._inner.connection

    async def close(self) -> None:
        await self._calls.close()

    def lock(self, name: str, *, on_lost: Callable[[Lock], object] | None = None,
             cancel_on_lost: bool = False, **options: Any) -> Lock:
        """See `rukun.Client.lock`.

        cancel_on_lost: cancels the holding task when the lock is lost. The `async with` block
            then raises LockLost.
        on_lost: called with the Lock, in that task's event loop. It can be an async function."""
        return Lock(self._inner.lock(name, **options), self._calls, on_lost, cancel_on_lost)

    def semaphore(self, name: str, limit: int, *,
                  on_lost: Callable[[Lock], object] | None = None,
                  cancel_on_lost: bool = False, **options: Any) -> Lock:
        return Lock(self._inner.semaphore(name, limit, **options), self._calls, on_lost,
                    cancel_on_lost)

    def locks(self, *names: str, on_lost: Callable[[Lock], object] | None = None,
              cancel_on_lost: bool = False, **options: Any) -> Lock:
        return Lock(self._inner.locks(*names, **options), self._calls, on_lost, cancel_on_lost)

    async def holders(self, name: str) -> list[records.Holder]:
        return list((await self.call("lock.info", resource=name))["holders"])

    def election(self, name: str) -> Election:
        return Election(self._inner.election(name), self._calls)

    def queue(self, topic: str) -> Queue:
        return Queue(self._inner.queue(topic), self._calls)

    def queues(self, *topics: str, order: Order = "strict", consumer: str | None = None) -> Queues:
        return Queues(self._inner.queues(*topics, order=order, consumer=consumer), self._calls)

    async def subscriptions(self) -> list[records.Subscription]:
        return await paging.run_async(paging.listing("queue.subscriptions", "subscriptions"),
                                      self.call)

    def schedule(self, name: str) -> Schedule:
        return Schedule(name, self._calls)

    async def schedules(self, prefix: str = "") -> list[records.Schedule]:
        return await paging.run_async(_schedule.listing(self._inner._codec, prefix), self.call)

    async def jobsets(self, prefix: str = "", *,
                      state: str | None = None) -> list[records.JobSetInfo]:
        return await paging.run_async(steps.listing(None, prefix, state), self.call)

    def limiter(self, name: str, rate: int, *, per: Duration = 1,
                burst: int | None = None) -> Limiter:
        return Limiter(self._inner.limiter(name, rate, per=per, burst=burst), self._calls)

    async def set_quota(self, prefix: str, *, bytes_max: int | None = None,
                        objects_max: int | None = None) -> None:
        await self.call("quota.set", prefix=prefix,
                        **values.options(bytes_max=bytes_max, objects_max=objects_max))

    async def delete_quota(self, prefix: str) -> bool:
        return bool((await self.call("quota.delete", prefix=prefix))["deleted"])

    async def quotas(self, prefix: str = "") -> list[records.Quota]:
        return await paging.run_async(
            paging.listing("quota.list", "quotas", prefix=prefix or None), self.call)

    def cache(self, name: str = "default", *, near: bool | _near.Near = False) -> Cache:
        """See `rukun.Client.cache`. A near cache hit does not yield to the event loop."""
        inner = self._inner.cache(name, near=near)
        if isinstance(inner, _near.NearCache):
            return NearCache(inner, self._calls)
        return Cache(inner, self._calls)

    async def call(self, operation: str, **fields: Any) -> dict[str, Any]:
        return await self._calls.call(operation, **fields)

    async def cluster(self) -> dict[str, Any]:
        return await self._calls.call("cluster.info")

    def __repr__(self) -> str:
        return repr(self._inner).replace("rukun.", "rukun.aio.", 1)

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, kind: type[BaseException] | None,
                        error: BaseException | None,
                        trace: types.TracebackType | None) -> None:
        await self.close()


for _own, _blocking in (
        (Client, _client.Client), (Cache, _cache.Cache), (NearCache, _near.NearCache),
        (Lock, _lock.Lock), (Election, _election.Election), (Leadership, _election.Leadership),
        (Limiter, _limiter.Limiter), (Consumer, _queue.Consumer), (Queue, _queue.Queue),
        (Queues, _queues.Queues), (Job, _job.Job), (JobSet, _jobset.JobSet),
        (Schedule, _schedule.Schedule), (Selection, _selection.Selection),
        (Tenant, _selection.Tenant)):
    docstrings.inherit(_own, _blocking)
