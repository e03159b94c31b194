"""Queues."""

from __future__ import annotations

import contextlib
import datetime
import logging
import threading
import time
import types
from collections.abc import Callable, Generator, Iterable, Mapping
from typing import TYPE_CHECKING, Any, Literal

from . import _rukun, errors, failures, filters, paging, process, records, restarts, values
from .messages import Message, ack_arguments, publish_options
from .messages import carry as carry  # noqa: F401 (rukun.queue.carry is a released name)
from .runner import Runner
from .settling import Settler
from .values import Duration

if TYPE_CHECKING:
    from .client import Client

log = logging.getLogger("rukun")

State = Literal["ready", "delayed", "in_flight"]

#: Where the topic's own visibility timeout cannot be read.
_VISIBILITY_DEFAULT = 30.0
_VISIBILITY_CACHE_SECONDS = 10.0
SETTLING_FAILED = "the handler returned after its attempt to settle the job had failed"
_UNSETTLED = "the consumer's loop continued or ended without settling the job"


def _headers(deliveries: Any, index: int) -> dict[str, str]:
    found: dict[str, str] = {}
    at = 0
    while name := _rukun.delivery_header_name(deliveries, index, at):
        found[name] = _rukun.delivery_header_value(deliveries, index, at)
        at += 1
    return found


class Job:
    """One delivery of a message.

        with job:
            handle(job.data)

    A normal exit acknowledges, an exception gives the message back with the topic's backoff
    (is recorded as its reason, and goes on), KeyboardInterrupt and its kin release it. A job that is neither
    entered nor settled when its loop asks for the next one is given back as failed, never
    acknowledged; `keep()` prevents that, for a job that another thread is to finish."""

    def __init__(self, client: Client, id: str, message_id: str, attempt: int, data: bytes,
                 encoding: int, received: float, headers: dict[str, str] | None = None,
                 keepalive: Any = None, topic: str = "", tenant: str | None = None):
        self._client = client
        self._keepalive = keepalive  # librukun extends the job while this is referenced
        self.headers = headers or {}
        self.topic = topic
        self.tenant = tenant
        self.id = id
        self.message_id = message_id
        self.attempt = attempt
        self.encoding = encoding
        self.raw = data
        self._received = received
        self._data: Any = ...
        self._is_kept = False
        self._settler: Settler | None = None  # of the worker that runs the job
        self._may_ack = True  # False once the application has tried anything but a plain ack
        self._process = process.current()  # that settles it implicitly
        self.is_settled = False

    @property
    def data(self) -> Any:
        """What was published: an object, or bytes."""
        if self._data is ...:
            self._data = self._client._codec.decode(self.raw, self.encoding)
        return self._data

    def ack(self, result: Any = None, *,
            publish: Message | Iterable[Message] | None = None) -> None:
        """The message is done. StaleDelivery: it was delivered again since, and is not.

        result: what `Queue.job` tells afterwards, where the topic is configured with keep_ms;
            what has a JSON form.
        publish: follow-up messages, which are published if and only if the ack is accepted."""
        if publish is not None:
            self._may_ack = False
            self._settle(_rukun.queue_ack_publish, self.id,
                         *ack_arguments(self._client._codec, result, publish))
        elif result is None:
            self._settle(_rukun.queue_ack, self.id)
        else:
            self._settle(_rukun.call, "queue.ack", self._ack_request(result))

    def _ack_request(self, result: Any) -> str:
        return values.to_json({"id": self.id, "value": self._client._codec.to_json(result)})

    def _settle(self, function: Callable[..., Any], *arguments: Any) -> None:
        if self._settler is None:
            function(self._client._handle(), *arguments)
        else:
            self._settler.call(function, self._client._handle(), *arguments)
        self.is_settled = True

    def progress(self, value: Any) -> None:
        """How far it is, for `Queue.job`: a number, or whatever has a JSON form of up to 4096
        bytes. Kept where the topic is configured with keep_ms. It does not extend the job."""
        self._client.call("queue.progress", id=self.id, value=self._client._codec.to_json(value))

    def nack(self, delay: Duration | None = None,
             reason: str | BaseException | None = None) -> None:
        """Gives the message back, to be ready after `delay` seconds; None: the topic's
        backoff.

        reason: any text, or an exception, which is recorded with a short traceback. It is cut
            to 1024 bytes. `Queue.job`, `Queue.peek`, the CLI and the web UI show it."""
        self._may_ack = False
        self._settle(_rukun.queue_fail, self.id, values.wait_milliseconds(delay, "delay"),
                     failures.reason_of(reason))

    def reject(self, reason: str | BaseException | None = None) -> None:
        """It can never be done: a dead letter at once. The reason, as of `nack`, stays
        with the message as its header "rukun-reason"; `Queue.peek(dead=True)` shows it."""
        self._may_ack = False
        self._settle(_rukun.queue_reject, self.id, failures.reason_of(reason))

    def release(self) -> None:
        """Gives the message back as if it had not been handed out: it counts neither as a
        delivery nor as a failure."""
        self._may_ack = False
        _rukun.queue_return(self._client._handle(), self.id)
        self.is_settled = True

    def extend(self, visibility: Duration) -> None:
        """From now on the message stays out of others' sight for that many seconds. A
        keepalive renews this timeout afterwards."""
        _rukun.queue_extend(self._client._handle(), self.id,
                            values.milliseconds(visibility, "visibility"))

    def check(self) -> None:
        """Raises if the job's keepalive has failed permanently: StaleDelivery if the message
        was redelivered, Gone if it was removed, Closed if the client was closed. It sends no
        request, and never raises for a job without a keepalive."""
        if self._keepalive is not None:
            _rukun.keepalive_check(self._keepalive)

    @property
    def is_lost(self) -> bool:
        """Whether `check` raises."""
        try:
            self.check()
        except errors.Error:
            return True
        return False

    def stop_keepalive(self) -> None:
        """Stops extending the job. Unless it is settled, it is redelivered after its
        visibility timeout."""
        _rukun.keepalive_stop(self._keepalive)

    def keep(self) -> Job:
        """The loop that gave this job does not give it back; whoever has it settles it."""
        self._is_kept = True
        return self

    @property
    def _is_inherited(self) -> bool:
        """A child that leaves a loop or a `with` block of its parent settles nothing."""
        return self._process != process.current()

    @property
    def _is_done_with(self) -> bool:
        return self.is_settled or self._is_kept or self._is_inherited

    def _give_back(self) -> None:
        """What cannot be told to the node now, the visibility timeout tells it later."""
        if self._is_done_with:
            return
        try:
            self.release()
        except errors.Error as error:
            log.debug("rukun: cannot requeue %s: %s", self.id, error)

    def _leave(self) -> None:
        """Its loop went on without a word: that counts, or a message that ends each loop
        would come for ever."""
        if self._is_done_with:
            return
        try:
            self.nack(0, _UNSETTLED)
        except errors.Error as error:
            log.debug("rukun: cannot requeue %s: %s", self.id, error)

    def __enter__(self) -> Job:
        self._process = process.current()
        self._is_kept = True
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: types.TracebackType | None) -> None:
        if self.is_settled or self._is_inherited:
            return
        if error is None and self._may_ack:
            self.ack()
            return
        try:
            if error is None:
                self.nack(reason=SETTLING_FAILED)
            elif isinstance(error, Exception):
                self.nack(reason=error)
            else:
                self.release()
        except errors.Error as second:
            log.debug("rukun: cannot requeue %s: %s", self.id, second)

    def __repr__(self) -> str:
        return f"<rukun.Job {self.id} attempt {self.attempt}>"


class Consumer:
    """What `Queue` and `Queues` have in common."""

    _client: Client
    _label: str  # for logs
    #: The topic argument and the options that select the topics in a consume.
    _selection: tuple[str | None, dict[str, Any]]

    def _visibility(self) -> float:
        raise NotImplementedError

    def take(self, *, visibility: Duration | None = None, max: int = 1,
             wait: Duration | None = 0, keepalive: bool = False) -> list[Job]:
        """Up to `max` jobs; none if there are none within the wait. Whoever takes them
        settles them.

        keepalive: the client extends each job in the background until it is settled, lost or
            garbage collected. This does not need the GIL. See `Job.check`."""
        if keepalive and visibility is None:
            visibility = self._visibility()
        topic, selection = self._selection
        return self._jobs(_rukun.queue_consume(
            self._client._handle(), topic,
            self._take_options(visibility, max, wait, keepalive) | selection))

    @staticmethod
    def _take_options(visibility: Duration | None, max: int,
                      wait: Duration | None, keepalive: bool = False) -> dict[str, Any]:
        return values.options(max=max, visibility_ms=None if visibility is None
                              else values.milliseconds(visibility, "visibility")) | {
                                  "wait_ms": values.wait_milliseconds(wait),
                                  "keepalive": keepalive}

    def _jobs(self, deliveries: Any) -> list[Job]:
        received = time.monotonic()
        return [Job(self._client, _rukun.delivery_id(deliveries, i),
                    _rukun.delivery_message_id(deliveries, i),
                    _rukun.delivery_attempt(deliveries, i),
                    _rukun.delivery_data(deliveries, i),
                    _rukun.delivery_encoding(deliveries, i), received,
                    _headers(deliveries, i), _rukun.delivery_keepalive(deliveries, i),
                    _rukun.delivery_topic(deliveries, i), _rukun.delivery_tenant(deliveries, i))
                for i in range(_rukun.deliveries_count(deliveries))]

    def consume(self, *, visibility: Duration | None = None, max: int = 1,
                wait: Duration | None = None,
                keepalive: bool = False) -> Generator[Job, None, None]:
        """Jobs as they come; ends when none came for `wait` seconds (None: never).

        visibility: seconds a job stays out of others' sight; by default the topic's.
        max: how many to take at a time. Those that wait here for their turn are extended
            as it comes, and dropped unprocessed if their time ran out before.
        keepalive: see `take`."""
        seconds = None if visibility is None else values.seconds(visibility, "visibility")
        if seconds is None and max > 1:
            seconds = self._visibility()
        while True:
            taken = self.take(visibility=visibility, max=max, wait=wait, keepalive=keepalive)
            if not taken:
                return
            yield from self._one_by_one(taken, seconds)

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
                        job._leave()
        finally:
            for job in reversed(taken):
                job._give_back()

    @staticmethod
    def _is_fresh(job: Job, visibility: float) -> bool:
        """Its visibility began when it was taken, so later ones of a batch get it anew."""
        if job._is_inherited:
            return False
        age = time.monotonic() - job._received
        if age < visibility / 4:
            return True
        try:
            job.extend(visibility)
        except (errors.StaleDelivery, errors.Gone):
            return False
        return True

    def run(self, handle: Callable[[Job], Any], *, concurrency: int = 8,
            visibility: Duration | None = None, stop: threading.Event | None = None) -> None:
        """Calls handle(job) for each message, in `concurrency` threads, until `stop` is set,
        SIGTERM or Ctrl-C. Running handlers then finish, and other received jobs are requeued.
        SIGTERM is handled while a `run` is in the main thread, unless the application has its
        own handler. It sets `stop`, and makes every `run` of the process return. Calling `run`
        for the same topic again then ends the process, except for a last run with `stop`.

        While a handler works, the visibility of its job is extended. A normal return
        acknowledges, an exception gives the message back with backoff, and is logged and
        recorded as the reason."""
        seconds = None if visibility is None else values.seconds(visibility, "visibility")
        origin = restarts.origin_of(stop)
        if restarts.is_restart(self._label, origin):
            while restarts.is_draining():
                time.sleep(restarts.POLL_SECONDS)
            restarts.end(self._label)
        with restarts.watching(self._label, origin):
            Runner(self, handle, concurrency, seconds, stop).run()


class Queue(Consumer):
    """The queue of one topic; made by `Client.queue`."""

    def __init__(self, client: Client, topic: str):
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
                tenant: str | None = None) -> str:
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
        tenant: within a priority, the tenants of a topic take turns.

        OutcomeUnknown: perhaps published; the same call with the same `id` is harmless."""
        return _rukun.queue_publish(self._client._handle(), self._topic,
                                    self._client._codec.encode(data),
                                    publish_options(
                                        id, group, delay, priority, ttl, headers, unique,
                                        unique_until, deliver_at, fence, fence_name, tenant))

    def publish_many(self, data: Iterable[Any], *, id: str | None = None,
                     ids: Iterable[str] | None = None, group: str | None = None,
                     delay: Duration = 0, priority: int = 0, ttl: Duration | None = None,
                     headers: Mapping[str, str] | None = None,
                     deliver_at: datetime.datetime | float | None = None,
                     fence: int | None = None, fence_name: str | None = None,
                     tenant: str | None = None) -> list[str]:
        """Puts messages into the topic, in this order, all or none; 1 to 1000; returns the
        message ids.

        id: of this call; the same call again adds nothing and returns the same ids.
        ids: instead, a publish id for each message, as of `publish`."""
        if isinstance(ids, str) or (id is not None and ids is not None):
            raise TypeError("publish_many: pass either id (one str for the batch) or ids "
                            "(a list with one str per message)")
        messages = [self._client._codec.encode(item) for item in values.several(data, "data")]
        options = publish_options(id, group, delay, priority, ttl, headers, deliver_at=deliver_at,
                                  fence=fence, fence_name=fence_name, tenant=tenant)
        if ids is None:
            return _rukun.queue_publish_many(self._client._handle(), self._topic, messages,
                                             options)
        lines = self._lines(messages, list(ids), options)
        return self._client.call("queue.publish", topic=self._topic, messages=lines)["ids"]

    @staticmethod
    def _lines(messages: list[tuple[bytes, int]], ids: list[str],
               options: dict[str, Any]) -> list[dict[str, Any]]:
        if len(ids) != len(messages):
            raise ValueError(f"ids: got {len(ids)} for {len(messages)} messages; pass one per message")
        if "fence" in options:
            raise TypeError("publish_many: fence cannot be combined with ids; use id")
        if "deliver_at_ms" in options:
            options = dict(options, deliver_at=options["deliver_at_ms"])
            del options["deliver_at_ms"]
        lines = []
        for (data, encoding), publish_id in zip(messages, ids):
            if encoding != _rukun.JSON:
                raise TypeError("publish_many: ids requires JSON data; use publish() for "
                                "bytes with an id")
            lines.append({"data": values.decode(data, encoding), "publish_id": publish_id,
                          **options})
        return lines

    _publish_options = staticmethod(publish_options)  # used by kombu-rukun

    def _visibility(self) -> float:
        """The topic's visibility timeout, cached for a few seconds."""
        if time.monotonic() >= self._visibility_expires:
            try:
                self._note_visibility(self.info())
            except errors.NotFound:
                self._note_visibility({})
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
        in_flight_max, rate_max: limit the unacked jobs, and the deliveries per second, across
            all consumers. The tenant_ settings do so for each tenant. 0 removes a limit."""
        self._client.call("queue.configure", topic=self._topic, **settings, **values.options(
            dead_topic=dead_topic, in_flight_max=in_flight_max, rate_max=rate_max,
            tenant_in_flight_max=tenant_in_flight_max, tenant_rate_max=tenant_rate_max))
        self._visibility_expires = 0.0

    def pause(self) -> None:
        """Nothing is handed out any more; publishing goes on."""
        self._client.call("queue.pause", topic=self._topic)

    def resume(self) -> None:
        self._client.call("queue.resume", topic=self._topic)

    def purge(self, *, dead: bool = False) -> int:
        """Removes all messages, or all dead letters; how many."""
        return self._client.call("queue.purge", topic=self._topic, dead=dead)["count"]

    def peek(self, *, dead: bool = False, limit: int = 100,
             state: State | None = None) -> list[dict[str, Any]]:
        """Messages, or dead letters, as they stand there, without handing them out.

        state: returns only the messages in this state."""
        return [self._decoded(line, "message") for line in paging.run(
            paging.peek(self._topic, dead, limit, state), self._client.call)]

    def _decoded(self, record: dict[str, Any], *fields: str) -> dict[str, Any]:
        """Applies the serializer to these fields. A value that it rejects stays JSON, so that
        a dead letter can still be inspected."""
        for field in record.keys() & fields:
            with contextlib.suppress(ValueError):
                record[field] = self._client._codec.from_json(record[field])
        return record

    def job(self, id: str) -> dict[str, Any]:
        """What became of a message, by the id that `publish` gave: state, attempts, failures,
        reason; and where the topic is configured with keep_ms also consumer, progress, result
        and the tries that failed, for that time after its end as well. NotFound: it is not
        known any more."""
        return self._decoded(self._client.call("queue.job", id=id), "progress", "result")

    def redrive(self, *, to: str | None = None, limit: int | None = None) -> int:
        """Requeues all dead letters that exist now, or the oldest `limit`, and returns their
        number. It stops early if the destination is full.

        to: any topic. By default, each dead letter returns to the topic that it came from."""
        return paging.run(paging.redrive(self._topic, to, limit), self._client.call)

    def subscribe(self, to: str, *, filter: filters.Filter | None = None) -> None:
        """Copies each message that is published to this topic to the topic `to`, if its headers
        match the filter. Subscribing again replaces the filter. While this topic has
        subscriptions, it keeps no new messages itself."""
        self._client.call("queue.subscribe", topic=self._topic, to=to,
                          **values.options(filter=filters.to_json(filter)))

    def unsubscribe(self, to: str) -> bool:
        """Returns whether the subscription existed."""
        return self._client.call("queue.unsubscribe", topic=self._topic, to=to)["deleted"]

    def subscriptions(self) -> list[records.Subscription]:
        return paging.run(paging.listing("queue.subscriptions", "subscriptions",
                                         topic=self._topic), self._client.call)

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
