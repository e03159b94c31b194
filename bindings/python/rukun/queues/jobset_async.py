"""Job sets."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterable, AsyncIterator, Iterable, Mapping
from typing import Any, Literal

from .._base.tenancy import NoTenant, tenant_of
from .._base.values import Duration
from .._connection import paging, tracing, waits
from .._connection.calls import Calls
from ..records import Ending, JobSetInfo, JobSetResult
from . import jobset as jobsets
from ._jobsets import retention, steps
from ._jobsets.keys import KeyFunction, keys_of
from ._jobsets.submission import Submission
from .messages import Message, publish_options


async def _each(items: Iterable[Any]) -> AsyncIterator[Any]:
    for item in items:
        yield item


class JobSet:
    """See `rukun.JobSet`. `submit` also takes an async iterator."""

    def __init__(self, inner: jobsets.JobSet, calls: Calls):
        self._inner = inner
        self._call = calls.call
        self._codec = calls.client._codec
        self.topic = inner.topic
        self.name = inner.name

    async def submit(self, jobs: Iterable[Any] | AsyncIterable[Any], *,
                     on_complete: Message | None = None, on_success: Message | None = None,
                     ttl: Duration | None = None, keep: Duration | None = None, verify: bool = True,
                     group: str | None = None, delay: Duration = 0, priority: int = 0,
                     headers: Mapping[str, str] | None = None,
                     tenant: str | NoTenant | None = None, on_abort: Message | None = None,
                     key: KeyFunction | None = None, key_by_data: bool = False) -> JobSetInfo:
        jobsets.check_jobs(jobs, Iterable, AsyncIterable)
        tenant = tenant_of(tenant, retention.inherited_tenant(self.name))
        with tracing.send("submit", self.topic):
            submission = Submission(
                self._codec,
                self._inner._opening(on_complete, on_success, on_abort, ttl, keep, tenant),
                publish_options(None, group, delay, priority, headers=headers, tenant=tenant),
                verify, keys_of(key, key_by_data))
            if (earlier := await paging.run_async(submission.begin(),
                                                  self._call)) is not None:
                return earlier
            async for data in jobs if isinstance(jobs, AsyncIterable) else _each(jobs):
                if submission.add(data):
                    await paging.run_async(submission.flush(), self._call)
                    await asyncio.sleep(0)  # a repeat skips the stored jobs without a request
            info = await paging.run_async(submission.seal(), self._call)
            retention.unowned(self._inner._client).note_submit(self._inner._key)
            return info

    async def open(self, *, on_complete: Message | None = None, on_success: Message | None = None,
                   ttl: Duration | None = None, keep: Duration | None = None,
                   on_abort: Message | None = None,
                   tenant: str | NoTenant | None = None) -> JobSetInfo:
        return JobSetInfo._of(await self._call("jobset.open", **self._inner._opening(
            on_complete, on_success, on_abort, ttl, keep, tenant_of(tenant))))

    async def seal(self) -> JobSetInfo:
        return JobSetInfo._of(await self._call("jobset.seal", **self._inner._key))

    async def info(self) -> JobSetInfo:
        return JobSetInfo._of(await self._call("jobset.info", **self._inner._key))

    async def wait(self, timeout: Duration | None = None) -> JobSetInfo:
        with waits.awaiting((self.topic, self.name)):
            return await paging.run_async(steps.wait(self._inner._key, timeout), self._call)

    async def results(self, *, state: Ending | Literal["pending"] | None = None,
                      ) -> AsyncIterator[JobSetResult]:
        after = None
        while True:
            page, after = await paging.run_async(
                steps.results(self._codec, self._inner._key, state, after), self._call)
            for result in page:
                yield result
            if not after:
                return

    async def redrive(self) -> int:
        return await paging.run_async(steps.redrive(self._inner._key), self._call)

    async def cancel(self, *, keep: Duration | None = None) -> JobSetInfo:
        return await paging.run_async(steps.cancel(self._inner._key, keep), self._call)

    def __repr__(self) -> str:
        return repr(self._inner).replace("rukun.", "rukun.aio.", 1)
