"""Job sets."""

from __future__ import annotations

from collections.abc import AsyncIterable, Iterable, Iterator, Mapping
from typing import Any, Literal

from .._base import values
from .._base.tenancy import NoTenant, tenant_of
from .._base.values import Duration
from .._connection import paging, tracing, waits
from .._connection.base_client import BaseClient
from ..records import Ending, JobSetInfo, JobSetResult
from ._jobsets import retention, steps
from ._jobsets.keys import KeyFunction, keys_of
from ._jobsets.submission import Submission
from .messages import Message, publish_options


def check_jobs(jobs: object, *kinds: type) -> None:
    if isinstance(jobs, (str, bytes, bytearray, Mapping)) or not isinstance(jobs, kinds):
        advice = "; use rukun.aio" if isinstance(jobs, AsyncIterable) else ""
        raise TypeError(f"jobs: expected a list or an iterator, got {type(jobs).__name__}{advice}")


class JobSet:
    """Jobs of one topic, with next steps that follow their end. Made by `Queue.jobset`."""

    def __init__(self, client: BaseClient, topic: str, name: str):
        self._client = client
        self._key = {"topic": topic, "name": name}
        self.topic = topic
        self.name = name

    def submit(self, jobs: Iterable[Any], *, on_complete: Message | None = None,
               on_success: Message | None = None, ttl: Duration | None = None,
               keep: Duration | None = None, verify: bool = True, group: str | None = None,
               delay: Duration = 0, priority: int = 0, headers: Mapping[str, str] | None = None,
               tenant: str | NoTenant | None = None, on_abort: Message | None = None,
               key: KeyFunction | None = None, key_by_data: bool = False) -> JobSetInfo:
        """Opens the set, adds a job for each item and seals it. Until the seal, a repeat adds the
        jobs that are missing. Without keys, it raises unless the list begins with the set's jobs.
        After the seal, it raises unless it has the same jobs. It raises Gone if the set was
        cancelled or has expired. A job's repeated submit of a sealed set whose name contains its
        message ID returns the state, and raises only if the list has a new item.

        key: returns a str or an int that identifies an item, such as its row ID. A repeat can then
            have other items, in any order. Items with the same key are one job.
        key_by_data: uses an item's data and its occurrence as its key.
        verify: with False, a repeat compares neither the jobs nor the next steps. Without keys,
            it skips as many items as the set has jobs, so the list must not change.
        group, delay, priority, headers: apply to each job, as in `Queue.publish`.
        tenant: of the set and of each job. If the set's name contains the calling job's message
            ID, the default is that job's tenant.

        The other arguments are those of `open`."""
        check_jobs(jobs, Iterable)
        tenant = tenant_of(tenant, retention.inherited_tenant(self.name))
        with tracing.send("submit", self.topic):
            submission = Submission(
                self._client._codec,
                self._opening(on_complete, on_success, on_abort, ttl, keep, tenant),
                publish_options(None, group, delay, priority, headers=headers, tenant=tenant),
                verify, keys_of(key, key_by_data))
            if (earlier := paging.run(submission.begin(),
                                      self._client.call)) is not None:
                return earlier
            for data in jobs:
                if submission.add(data):
                    paging.run(submission.flush(), self._client.call)
            info = paging.run(submission.seal(), self._client.call)
            retention.unowned(self._client).note_submit(self._key)
            return info

    def open(self, *, on_complete: Message | None = None, on_success: Message | None = None,
             ttl: Duration | None = None, keep: Duration | None = None,
             on_abort: Message | None = None,
             tenant: str | NoTenant | None = None) -> JobSetInfo:
        """Creates the set, or returns the existing one. Add jobs with `publish(jobset=name)`.
        It raises Exists if the set has other next steps, or another tenant.

        on_complete: published once, when the set is sealed and no job is pending.
        on_success: published once, when the set is sealed and every job is done.
        on_abort: published once, if the set is cancelled or expires.
        ttl: an unsealed set expires this long after its last addition. Default: 7 days.
        keep: how long the set and its results last after its end. Default: 7 days.
        tenant: of the set, and the default of its next steps."""
        return JobSetInfo._of(self._client.call("jobset.open", **self._opening(
            on_complete, on_success, on_abort, ttl, keep, tenant_of(tenant))))

    def _opening(self, on_complete: Message | None, on_success: Message | None,
                 on_abort: Message | None, ttl: Duration | None, keep: Duration | None,
                 tenant: str | None) -> dict[str, Any]:
        codec = self._client._codec
        return values.options(
            **self._key, tenant=tenant,
            on_complete=steps.next_step(codec, on_complete, "on_complete", tenant),
            on_success=steps.next_step(codec, on_success, "on_success", tenant),
            on_abort=steps.next_step(codec, on_abort, "on_abort", tenant),
            ttl_ms=None if ttl is None else values.milliseconds(ttl, "ttl"),
            keep_ms=None if keep is None else values.milliseconds(keep, "keep"))

    def seal(self) -> JobSetInfo:
        """Ends the adding. Only the follow-ups of a member can still join."""
        return JobSetInfo._of(self._client.call("jobset.seal", **self._key))

    def info(self) -> JobSetInfo:
        """Returns the state and the progress."""
        return JobSetInfo._of(self._client.call("jobset.info", **self._key))

    def wait(self, timeout: Duration | None = None) -> JobSetInfo:
        """Returns when the set has ended, or after `timeout` seconds. See `has_ended`."""
        with waits.awaiting((self.topic, self.name)):
            return paging.run(steps.wait(self._key, timeout), self._client.call)

    def results(self, *,
                state: Ending | Literal["pending"] | None = None) -> Iterator[JobSetResult]:
        """Yields the jobs that have ended, or those in one state, in the order in which they were
        added. It raises Gone if the set is `shrunk`."""
        after = None
        while True:
            page, after = paging.run(steps.results(self._client._codec, self._key, state, after),
                                     self._client.call)
            yield from page
            if not after:
                return

    def redrive(self) -> int:
        """Requeues the dead jobs, and returns their number."""
        return paging.run(steps.redrive(self._key), self._client.call)

    def cancel(self, *, keep: Duration | None = None) -> JobSetInfo:
        """Removes the pending jobs. Of the next steps, only `on_abort` is published afterwards.

        keep: deletes the set and its results after this time, even if it had already ended."""
        return paging.run(steps.cancel(self._key, keep), self._client.call)

    def __repr__(self) -> str:
        return f"<rukun.JobSet {self.name!r} of {self.topic!r}>"
