"""Queues."""

from __future__ import annotations

import contextlib
import datetime
import threading
import time
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from .. import _rukun, errors, records
from .._base import unset, values
from .._base.tenancy import NoTenant
from .._base.values import Duration
from .._connection import paging, tracing, waits
from .._connection.base_client import BaseClient
from ._attempts import requests, sending
from ._attempts.base_job import BaseJob
from ._jobsets import steps
from ._requests import filters, publishing
from ._requests.updates import Updates
from ._running import restarts
from ._running.limits import Limits
from ._running.runner import Runner
from .job import Job
from .jobset import JobSet
from .messages import publish_options
from .selection import Selection, State, Tenant, pause_fields, required_name

if TYPE_CHECKING:
    from ..limiters.limiter import Limiter

#: Where the topic's own visibility timeout cannot be read.
_VISIBILITY_DEFAULT = 30.0
_VISIBILITY_CACHE_SECONDS = 10.0


def _headers(deliveries: Any, index: int) -> dict[str, str]:
    found: dict[str, str] = {}
    at = 0
    while name := _rukun.delivery_header_name(deliveries, index, at):
        found[name] = _rukun.delivery_header_value(deliveries, index, at)
        at += 1
    return found


def needs_extension(job: BaseJob, visibility: float) -> bool:
    """The timeout of a whole batch began when it was taken, so later jobs restart theirs."""
    return time.monotonic() - job._received >= visibility / 4


class Consumer:
    """What `Queue` and `Queues` have in common."""

    _client: BaseClient
    _label: str  # for logs
    #: The topic argument and the options that select the topics in a consume.
    _selection: tuple[str | None, dict[str, Any]]

    def _visibility(self) -> float:
        raise NotImplementedError

    @property
    def _topics(self) -> list[str]:
        only, selection = self._selection
        return list(selection.get("topics", [only]))

    def _without(self, topics: set[str]) -> Consumer:
        """The same consumer without some of its topics. At least one must remain."""
        assert not topics
        return self

    def take(self, *, visibility: Duration | None = None, max: int = 1,
             wait: Duration | None = 0, keepalive: bool = False) -> list[Job]:
        """Up to `max` jobs; none if there are none within the wait. Whoever takes them
        settles them.

        keepalive: the client extends each job in the background until it is settled, lost or
            garbage collected. This does not need the GIL. See `Job.check`."""
        if keepalive and visibility is None:
            visibility = self._visibility()
        topic, selection = self._selection
        options = self._take_options(visibility, max, wait, keepalive) | selection
        handle = self._client._handle()
        return self._jobs(waits.call(options["wait_ms"], _rukun.queue_consume, handle, topic,
                                     options))

    @staticmethod
    def _take_options(visibility: Duration | None, max: int,
                      wait: Duration | None, keepalive: bool = False) -> dict[str, Any]:
        return values.options(max=values.number(max, "max"),
                              visibility_ms=values.optional(visibility, "visibility")) | {
            "wait_ms": values.wait_milliseconds(wait), "keepalive": keepalive}

    def _jobs(self, deliveries: Any, kind: type[BaseJob] = Job) -> list[Any]:
        received = time.monotonic()
        jobs = [kind(self._client, _rukun.delivery_id(deliveries, i),
                     _rukun.delivery_message_id(deliveries, i),
                     _rukun.delivery_attempt(deliveries, i),
                     _rukun.delivery_data(deliveries, i),
                     _rukun.delivery_encoding(deliveries, i), received,
                     _headers(deliveries, i), _rukun.delivery_keepalive(deliveries, i),
                     _rukun.delivery_topic(deliveries, i), _rukun.delivery_tenant(deliveries, i))
                for i in range(_rukun.deliveries_count(deliveries))]
        for i, job in enumerate(jobs):
            (job.failures, job.jobset, job.group, job.priority, job.published_at, job.alone,
             job.is_final) = _rukun.delivery_details(deliveries, i)
        return jobs

    def consume(self, *, visibility: Duration | None = None, max: int = 1,
                wait: Duration | None = None,
                keepalive: bool | None = None) -> Generator[Job, None, None]:
        """Jobs as they come; ends when none came for `wait` seconds (None: never).

        visibility: seconds a job stays out of others' sight; by default the topic's.
        max: how many to take at a time. Those that wait here for their turn are extended
            as it comes, and dropped unprocessed if their time ran out before.
        keepalive: see `take`. By default it is on, unless you pass `visibility`."""
        seconds = values.optional_seconds(visibility, "visibility")
        is_kept_alive = visibility is None and keepalive is None
        if seconds is None and max > 1 and not is_kept_alive:
            seconds = self._visibility()
        while True:
            if is_kept_alive:
                visibility = self._renewable_visibility()
                is_kept_alive = keepalive = visibility is not None
            taken = self.take(visibility=visibility, max=max, wait=wait, keepalive=bool(keepalive))
            if not taken:
                return
            yield from self._one_by_one(taken, seconds)

    def _renewable_visibility(self) -> float | None:
        try:
            return self._visibility()
        except errors.Error as error:
            return paging.run(self._assumed_visibility(error), self._client.call)

    def _assumed_visibility(self, error: errors.Error) -> paging.Steps[float | None]:
        """For a keepalive whose topic's timeout cannot be read. None if the token cannot extend a
        job either, because the topic's timeout may be longer than the assumed one."""
        if isinstance(error, errors.Forbidden):
            try:
                yield "queue.extend", {"id": "none", "visibility_ms": 1000}  # matches no delivery
            except errors.Error as rejection:
                if isinstance(rejection, errors.Forbidden):
                    return None
        elif not errors.is_outage(error):
            raise error
        return self._assume_visibility()

    def _assume_visibility(self) -> float:
        """The last known timeout, which then counts as current for a few seconds."""
        raise NotImplementedError

    def _one_by_one(self, taken: list[Job],
                    visibility: float | None) -> Generator[Job, None, None]:
        taken.reverse()
        try:
            while taken:
                is_ours = visibility is None or self._is_fresh(taken[-1], visibility)
                job = taken.pop()
                if is_ours:
                    try:
                        yield job
                    finally:
                        # This counts as a failure, or a job that ends each loop returns forever.
                        if job._attempt.is_left_to_loop:
                            with requests.requeueing(job):
                                job.nack(0, requests.UNSETTLED)
        finally:
            for job in reversed(taken):
                sending.give_back(job)

    @staticmethod
    def _is_fresh(job: Job, visibility: float) -> bool:
        if job._attempt.is_inherited:
            return False
        try:
            if needs_extension(job, visibility):
                job.extend(visibility)
        except (errors.StaleDelivery, errors.Gone):
            return False
        return True

    def run(self, handle: Callable[[Job], Any], *, concurrency: int = 8,
            visibility: Duration | None = None, stop: threading.Event | None = None,
            timeout: Duration | None = None, limit: Limiter | None = None,
            cancel_with_job: bool = False, hung_handlers_max: int | None = None) -> None:
        """Calls handle(job) for each message, in `concurrency` threads, until `stop` is set,
        SIGTERM or Ctrl-C. Running handlers then finish, and other received jobs are requeued.
        SIGTERM is handled while a `run` is in the main thread, unless the application has its
        own handler. It sets `stop`, and makes every `run` of the process return. Calling `run`
        for the same topic again then ends the process, except for a last run with `stop`.

        While a handler works, the visibility of its job is extended. A normal return
        acknowledges, an exception gives the message back with backoff, and is logged and
        recorded as the reason. Returned `rukun.Message`s are published with the ack. A returned
        generator, `map` or future is finished first, and its exception fails the job. Each job
        starts with a copy of the caller's context variables.

        timeout: fails the attempt of a handler that runs this long. Its thread is abandoned,
            and its waits in this SDK raise JobTimeout.
        limit: a rate limiter. Each job takes a token, or is snoozed if there is none.
        cancel_with_job: only for `rukun.aio`.
        hung_handlers_max: stops and raises HungHandlers when this many handlers are still running
            30 s after their timeout or the cancellation of their job. Default: no limit."""
        if cancel_with_job:
            raise TypeError("cancel_with_job: a thread cannot be cancelled; call job.check() in "
                            "the handler, or use a rukun.aio queue")
        values.event(stop, "stop")
        limits = dict.fromkeys(self._topics, Limits(timeout, limit))
        seconds = values.optional_seconds(visibility, "visibility")
        origin = restarts.origin_of(stop)
        if restarts.is_restart(self._label, origin):
            while restarts.is_draining():
                time.sleep(restarts.POLL_SECONDS)
            restarts.end(self._label)
        with restarts.watching(self._label, origin):
            Runner(self, handle, concurrency, seconds, stop, limits,
                   hung_handlers_max=hung_handlers_max).run()


class Queue(Consumer):
    """The queue of one topic; made by `Client.queue`."""

    def __init__(self, client: BaseClient, topic: str):
        self._client = client
        self._topic = self._label = topic
        self._selection = topic, {}
        self._known_visibility = _VISIBILITY_DEFAULT
        self._visibility_expires = 0.0

    @property
    def topic(self) -> str:
        return self._topic

    def publish(self, data: Any, *, id: str | None = None, group: str | None = None,
                delay: Duration = 0, priority: int = 0, ttl: Duration | None = None,
                headers: Mapping[str, str] | None = None, unique: str | None = None,
                unique_until: str = "acked",
                deliver_at: datetime.datetime | float | None = None,
                fence: int | None = None, fence_name: str | None = None,
                tenant: str | None = None, jobset: str | None = None, replace: bool = False,
                delay_max: Duration | None = None) -> str:
        """Puts a message into the topic, durably; returns its id.

        data: bytes, or what has a JSON form.
        id: of this publish; another one of the same id within the topic's window adds
            nothing and returns the first one's message id.
        group: messages of one group are delivered one after the other, in order.
        delay, ttl: seconds. priority: 0 to 9, 9 first.
        headers: names and texts that travel with it.
        unique: a key of which the topic has one message at a time; another publish adds
            nothing and returns the first one's message id. unique_until: "acked", "queued"
            (until it is handed out) or "window" (the topic's dedup window).
        deliver_at: not before this time: a datetime with its zone, or seconds since 1970.
        fence: of the lock that this writer holds; StaleFence if the topic, or fence_name,
            has seen a higher one.
        tenant: within a priority, the tenants of a topic take turns. Each has its own IDs and keys.
        jobset: the name of an open job set that the message joins.
        replace: debounces. A job with the key `unique` that was never delivered takes this data and
            these options. Otherwise this message is a new job, which waits while the earlier one is
            in flight or waits for a job set, and else removes it.
        delay_max: with `replace`, the longest delay after the first undelivered publish.

        OutcomeUnknown: perhaps published; the same call with the same `id` is harmless."""
        with tracing.send("publish", self._topic) as span:
            return span.sent(_rukun.queue_publish(
                self._client._handle(), self._topic, self._client._codec.encode(data),
                publish_options(id, group, delay, priority, ttl, headers, unique, unique_until,
                                deliver_at, fence, fence_name, tenant, jobset, replace, delay_max)))

    def publish_detailed(self, data: Any, **options: Any) -> records.Published:
        """Like `publish`, but also tells whether `id` or `unique` made the message a duplicate,
        and whether it has replaced a waiting job."""
        with tracing.send("publish", self._topic) as span:
            published = records.Published._of(*_rukun.queue_publish_detailed(
                self._client._handle(), self._topic, self._client._codec.encode(data),
                publish_options(**options)))
            span.sent(published.id)
            return published

    def publish_many(self, data: Iterable[Any], *, id: str | None = None,
                     ids: Iterable[str] | None = None, group: str | None = None,
                     delay: Duration = 0, priority: int = 0, ttl: Duration | None = None,
                     headers: Mapping[str, str] | None = None,
                     deliver_at: datetime.datetime | float | None = None,
                     fence: int | None = None, fence_name: str | None = None,
                     tenant: str | None = None, jobset: str | None = None,
                     atomic: bool = True) -> list[str]:
        """Puts messages into the topic, in this order, all or none; 1 to 1000; returns the
        message ids. An item can be a `rukun.Message` of this topic, whose own options take
        precedence.

        id: of this call; the same call again adds nothing and returns the same ids.
        ids: instead, a publish id for each message, as of `publish`.
        atomic: with False, it takes any number of messages and sends them in several requests.
            After an error, some may be stored, so pass `id` and repeat the call."""
        with tracing.send("publish", self._topic) as span:
            batch = publishing.Batch(
                self._client._codec, self._topic, data, ids, atomic, publish_options(
                    id, group, delay, priority, ttl, headers, deliver_at=deliver_at, fence=fence,
                    fence_name=fence_name, tenant=tenant, jobset=jobset))
            with batch.sending(span):
                for arguments in batch.requests:
                    handle = self._client._handle()  # before the lookup: see greenlets
                    batch.ids += getattr(_rukun, batch.function)(handle, *arguments)
            return span.sent_many(batch.ids)

    _publish_options = staticmethod(publish_options)  # used by kombu-rukun

    def _visibility(self) -> float:
        """The topic's visibility timeout, cached for a few seconds."""
        if time.monotonic() >= self._visibility_expires:
            try:
                with tracing.expecting("not_found"):
                    self._note_visibility(self.info())
            except errors.NotFound:
                self._note_visibility({})
        return self._known_visibility

    def _assume_visibility(self) -> float:
        self._visibility_expires = time.monotonic() + _VISIBILITY_CACHE_SECONDS
        return self._known_visibility

    def _note_visibility(self, info: Mapping[str, Any]) -> None:
        self._known_visibility = info.get("visibility_ms", 0) / 1000 or _VISIBILITY_DEFAULT
        self._visibility_expires = time.monotonic() + _VISIBILITY_CACHE_SECONDS

    def info(self) -> dict[str, Any]:
        """State and settings of the topic."""
        return self._client.call("queue.info", topic=self._topic)

    def stats(self) -> dict[str, Any]:
        """Counters of the topic."""
        return self._client.call("queue.stats", topic=self._topic)

    def configure(self, *, dead_topic: str | None = None, in_flight_max: int | None = None,
                  rate_max: int | None = None, tenant_in_flight_max: int | None = None,
                  tenant_rate_max: int | None = None, **settings: Any) -> None:
        """Settings as in the API reference: visibility_ms, deliveries_max ...

        dead_topic: where dead letters go. "" restores <topic>/dead.
        in_flight_max, rate_max: limit the unacked jobs, and the deliveries per rate_period_ms
            (a second), across all consumers. The tenant_ settings do so for each tenant without
            a plan. 0 removes a limit."""
        self._client.call("queue.configure", topic=self._topic, **settings, **values.options(
            dead_topic=dead_topic, in_flight_max=in_flight_max, rate_max=rate_max,
            tenant_in_flight_max=tenant_in_flight_max, tenant_rate_max=tenant_rate_max))
        self._visibility_expires = 0.0

    def pause(self, duration: Duration | None = None) -> None:
        """Stops delivery for `duration`, or else until `resume`. Publishing still works."""
        self._client.call("queue.pause", topic=self._topic, **pause_fields(duration))

    def resume(self) -> None:
        """Ends a `pause`, but not those of tenants and groups."""
        self._client.call("queue.resume", topic=self._topic)

    def purge(self, *, dead: bool = False) -> int:
        """Removes all messages, or all dead letters; how many."""
        return self._client.call("queue.purge", topic=self._topic, dead=dead)["count"]

    def peek(self, *, dead: bool = False, limit: int = 100,
             state: State | None = None, search: str | None = None) -> list[dict[str, Any]]:
        """Messages, or dead letters, as they stand there, without handing them out.

        state: returns only the messages in this state.
        search: returns only those whose payload or failure reason contains this text."""
        return paging.run(self._peek(dead, limit, state, search), self._client.call)

    def _peek(self, dead: bool, limit: int, state: State | None, search: str | None,
              **selector: str) -> paging.Steps[list[dict[str, Any]]]:
        lines = yield from paging.peek(self._topic, dead, limit, state, search, **selector)
        return [self._decoded(line, "message") for line in lines]

    def _decoded(self, record: dict[str, Any], *fields: str) -> dict[str, Any]:
        """Applies the serializer to these fields. A value that it rejects stays JSON, so that
        a dead letter can still be inspected."""
        for field in record.keys() & fields:
            with contextlib.suppress(ValueError):
                record[field] = self._client._codec.from_json(unset.stripped(record[field]))
        return record

    def job(self, id: str) -> dict[str, Any]:
        """What became of a message, by the id that `publish` gave: state, attempts, failures,
        reason; and where the topic is configured with keep_ms also consumer, progress, result
        and the tries that failed, for that time after its end as well. NotFound: it is not
        known any more, or belongs to another topic."""
        return self._decoded(self._client.call("queue.job", topic=self._topic, id=id),
                             "progress", "result")

    def status(self, id: str) -> records.JobStatus:
        """`job` as a typed record."""
        return self._status(self._client.call("queue.job", topic=self._topic, id=id))

    def wait(self, id: str, timeout: Duration | None = None) -> records.JobStatus:
        """Returns the job's status once it is done, dead or removed, or its current status after
        `timeout` seconds. In a topic without keep_ms, the end of a job raises NotFound.
        If the job is replaced, the wait continues with its successor, whose status has an `id`."""
        return self._status(paging.run(paging.wait(self._topic, id, timeout), self._client.call))

    def updates(self, id: str, timeout: Duration | None = None) -> Iterator[records.JobStatus]:
        """Yields the job's status, and again whenever its state, attempts or progress change, until
        it has ended. A slow reader skips to the latest status. In a topic without keep_ms, an ack
        or a removal ends the iteration without a status. Raises TimeoutError after `timeout`.
        If the job is replaced, the statuses of its successor follow instead of its removal."""
        return Updates(self._topic, id, timeout, self._status).blocking(self._client.call)

    def _status(self, response: dict[str, Any]) -> records.JobStatus:
        return records.JobStatus._of(self._decoded(response, "progress", "result"))

    def cancel(self, id: str) -> bool:
        """Deletes the job in any state, and returns whether it existed. A running handler sees
        `Job.is_cancelled`. The ID of another topic's job raises Invalid."""
        return paging.run(paging.cancel(self._topic, id=id), self._client.call)

    def status_by_key(self, key: str) -> records.JobStatus:
        """The status and `id` of the job that holds a unique key. NotFound: no job holds it.
        In a topic with jobs of tenants, a miss is Invalid; use `Tenant.status_by_key` there."""
        return self._status(self._client.call("queue.job", topic=self._topic,
                                              unique_key=required_name(key, "key")))

    def cancel_by_key(self, key: str) -> bool:
        """Cancels the job that holds a unique key, and a debounced job that it waits for."""
        return paging.run(paging.cancel(self._topic, unique_key=required_name(key, "key")),
                          self._client.call)

    def redrive(self, *, to: str | None = None, limit: int | None = None,
                ids: Iterable[str] | None = None, data: Any = ...) -> int:
        """Requeues all dead letters that exist now, or the oldest `limit`, and returns their
        number. It stops early if the destination is full.

        to: any topic. By default, each dead letter returns to the topic that it came from.
        ids: requeues only these dead letters. A delayed job among them becomes ready at once.
        data: replaces the data of the one job in `ids`, which keeps its ID and its job set."""
        return paging.run(self._redrive(to, limit, ids, data), self._client.call)

    def _redrive(self, to: str | None, limit: int | None, ids: Iterable[str] | None,
                 data: Any) -> paging.Steps[int]:
        if data is ...:
            return paging.redrive(self._topic, to, limit, ids)
        if ids is None or limit is not None:
            raise TypeError("redrive: with data, pass one ID in ids, and no limit")
        return steps.repair(self._client._codec, values.options(topic=self._topic, to=to),
                            values.texts(ids, "ids"), data)

    def jobset(self, name: str) -> JobSet:
        """The topic's job set of that name. No I/O."""
        return JobSet(self._client, self._topic, name)

    def jobsets(self, prefix: str = "", *, state: str | None = None) -> list[records.JobSetInfo]:
        """Returns the topic's job sets whose names start with the prefix.

        state: only the sets in that state, or with "failed" the complete ones with dead jobs."""
        return paging.run(steps.listing(self._topic, prefix, state), self._client.call)

    def subscribe(self, to: str, *, filter: filters.Filter | None = None,
                  force: bool = False) -> None:
        """Copies each message that is published to this topic to the topic `to`, if its headers
        match the filter. Subscribing again replaces the filter. While this topic has
        subscriptions, it keeps no new messages itself. A first subscription therefore needs
        `force` if the topic is paused, has limits on delivery or has a consumer."""
        self._client.call("queue.subscribe", topic=self._topic, to=to,
                          **values.options(filter=filters.to_json(filter), force=force or None))

    def unsubscribe(self, to: str) -> bool:
        """Returns whether the subscription existed."""
        return self._client.call("queue.unsubscribe", topic=self._topic, to=to)["deleted"]

    def subscriptions(self) -> list[records.Subscription]:
        """Returns the subscriptions to this topic."""
        return paging.run(paging.listing("queue.subscriptions", "subscriptions",
                                         topic=self._topic), self._client.call)

    def tenant(self, name: str | NoTenant) -> Tenant:
        """One tenant of the topic, which need not have messages. No I/O."""
        return Tenant(self, name)

    def group(self, name: str) -> Selection:
        """One ordering group of the topic. No I/O."""
        return Selection(self, "group", name)

    def controls(self) -> list[records.Control]:
        """Returns the paused groups, and then the tenants with a plan or a pause."""
        return paging.run(paging.listing("queue.controls", "controls", topic=self._topic),
                          self._client.call)

    def blocked_groups(self) -> list[records.BlockedGroup]:
        """Returns the groups whose first message is in flight, paused or delayed, oldest first."""
        return paging.run(paging.listing("queue.groups", "groups", topic=self._topic),
                          self._client.call)

    def tenants(self, *, limit: int = 100) -> list[records.Tenant]:
        """Returns the tenants with the most messages, up to 1,000."""
        return self._client.call("queue.tenants", topic=self._topic, limit=limit)["tenants"]

    def outbox(self) -> list[records.Outbox]:
        """Returns, for each destination, how many copies, follow-ups and dead letters of this
        topic the cluster has yet to move there."""
        return paging.run(paging.listing("queue.outbox", "outboxes", topic=self._topic),
                          self._client.call)

    def consumers(self) -> list[records.Consumer]:
        """Returns the consumers that are waiting, or have polled recently."""
        return self._client.call("queue.consumers", topic=self._topic)["consumers"]

    def __repr__(self) -> str:
        return f"<rukun.Queue {self._topic!r}>"
