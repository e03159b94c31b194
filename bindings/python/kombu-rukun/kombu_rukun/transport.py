"""Celery and kombu on the queues of Rukun.

    import kombu_rukun  # makes rukun:// known
    app = Celery(broker="rukun://10.0.0.1:7500;rukun://10.0.0.2:7500")

Messages are durable before publish returns. One that a worker has is kept out of others' sight
for as long as the worker lives and has not settled it, however long its task or ETA is; a dead
worker's messages come back after `visibility` seconds. Priorities are 0 to 9, 9 first.

With TLS the scheme is rukuns://, and a token stands where others have a password:
rukuns://:NAME.SECRET@10.0.0.1:7500. `broker_use_ssl` may name files: ca_certs, certfile, keyfile.

broker_transport_options: `visibility` (30), and `client`, options of `rukun.Client`."""

from __future__ import annotations

import collections
import itertools
import logging
import os
import socket
import threading
import time
from collections.abc import Callable
from queue import Empty
from typing import Any
from urllib.parse import quote, unquote

import rukun
from kombu.transport import virtual  # type: ignore[import]

log = logging.getLogger("kombu_rukun")

#: What `broker_use_ssl` calls the files that a client has.
_FILES = {"ca_certs": "ca", "certfile": "cert", "keyfile": "key"}

_VISIBILITY = 30.0
_IDS_MAX = 1000
_BATCH = 32
_WAIT_SECONDS = 20.0
#: Where several queues wait for one slot, each has it for so long.
_TURN_SECONDS = 0.2
_PAUSE_SECONDS = 1.0


def _give_back(job: rukun.Job) -> None:
    """As if it had not been taken. What cannot be told now, the visibility timeout tells."""
    try:
        job.release()
    except rukun.Error as error:
        log.warning("%s could not be given back: %s", job.id, error)


class _Keeper:
    """What a process has and has not settled: kept out of others' sight meanwhile."""

    def __init__(self, client: rukun.Client, visibility: float) -> None:
        self._client = client
        self._visibility = visibility
        self._jobs: dict[str, tuple[str, rukun.Job, _Slots | None]] = {}
        self._lock = threading.Lock()
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._run, name="kombu-keep", daemon=True)
        self._thread.start()

    def add(self, tag: str, queue: str, job: rukun.Job, slots: _Slots | None) -> None:
        with self._lock:
            self._jobs[tag] = queue, job, slots

    def take(self, tag: str) -> rukun.Job | None:
        """It is about to be settled, and leaves its place to the next."""
        with self._lock:
            _, job, slots = self._jobs.pop(tag, (None, None, None))
        if slots is not None:
            slots.give()
        return job

    def close(self) -> None:
        self._end.set()
        self._thread.join()

    def _run(self) -> None:
        while not self._end.wait(self._visibility / 3):
            with self._lock:
                held = sorted((queue, job.id) for queue, job, _ in self._jobs.values())
            for _, lines in itertools.groupby(held, lambda line: line[0]):
                ids = [line[1] for line in lines]
                for first in range(0, len(ids), _IDS_MAX):
                    self._extend(ids[first:first + _IDS_MAX])

    def _extend(self, ids: list[str]) -> None:
        fields = {"ids": ids, "visibility_ms": int(self._visibility * 1000)}
        for _ in range(2):
            try:
                self._client.call("queue.extend", **fields)
                return
            except rukun.Cancelled:
                continue  # a consumer was cancelled, and all waits with it
            except rukun.Error as error:
                log.warning("messages could not be kept: %s", error)
                return


class _Inbox:
    """Messages that came and were not handed out yet, with a descriptor for event loops."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._messages: collections.deque[tuple[str, dict[str, Any]]] = collections.deque()
        self.descriptor, self._wake = os.pipe()
        for end in (self.descriptor, self._wake):
            os.set_blocking(end, False)

    def put(self, queue: str, messages: list[dict[str, Any]]) -> None:
        with self._changed:
            self._messages += [(queue, message) for message in messages]
            self._changed.notify()
        try:
            os.write(self._wake, b"1")
        except BlockingIOError:
            pass  # it is readable

    def get(self, timeout: float | None) -> tuple[str, dict[str, Any]] | None:
        with self._changed:
            self._changed.wait_for(lambda: self._messages, timeout)
            return self._messages.popleft() if self._messages else None

    def take_back(self, queue: str) -> list[dict[str, Any]]:
        """Those of a queue that nobody listens to any more."""
        with self._changed:
            theirs = [message for name, message in self._messages if name == queue]
            others = [line for line in self._messages if line[0] != queue]
            self._messages = collections.deque(others)
        return theirs

    def calm(self) -> None:
        try:
            os.read(self.descriptor, 4096)
        except BlockingIOError:
            pass

    def close(self) -> None:
        os.close(self.descriptor)
        os.close(self._wake)


class _Taker:
    """Waits for the messages of one queue, as many as the channel may have."""

    def __init__(self, channel: Channel, queue: str, no_ack: bool) -> None:
        self._channel = channel
        self.queue = queue
        self._no_ack = no_ack
        self.is_ended = False
        self._thread = threading.Thread(target=self._run, name=f"kombu-{queue}", daemon=True)
        self._thread.start()

    def join(self, seconds: float) -> bool:
        self._thread.join(seconds)
        return not self._thread.is_alive()

    def _run(self) -> None:
        slots = None if self._no_ack else self._channel.slots
        while not self.is_ended:
            most, wait = (_BATCH, _WAIT_SECONDS) if slots is None else slots.take(self)
            jobs = self._take(most, wait) if most > 0 else []
            if slots is not None and len(jobs) < most:
                slots.give(most - len(jobs))
            if jobs:
                self._channel.connection.arrived(self.queue, jobs, slots)

    def _take(self, most: int, wait: float) -> list[rukun.Job]:
        transport = self._channel.connection
        try:
            jobs: list[rukun.Job] = transport.cluster.queue(self.queue).take(
                visibility=transport.visibility, max=most, wait=wait)
        except (rukun.Cancelled, rukun.Closed):
            return []
        except rukun.Error as error:
            log.warning("%s: %s", self.queue, error)
            time.sleep(_PAUSE_SECONDS)
            return []
        if self.is_ended:
            for job in jobs:
                _give_back(job)
            return []
        return jobs


class _Slots:
    """How many messages a channel may have that are not settled."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._taken = 0
        self._max = 0  # 0: any number
        self.takers = 1

    def take(self, taker: _Taker) -> tuple[int, float]:
        """How many messages the taker may wait for, and how long: what is free is shared
        out, and the last ones go round among the queues. 0 of them: it ended."""
        with self._changed:
            while not taker.is_ended and 0 < self._max <= self._taken:
                self._changed.wait(_PAUSE_SECONDS)
            if taker.is_ended:
                return 0, 0
            free = self._max - self._taken if self._max > 0 else _BATCH * self.takers
            most = min(max(free // self.takers, 1), _BATCH)
            self._taken += most
            return most, _TURN_SECONDS if most == free and self.takers > 1 else _WAIT_SECONDS

    def give(self, number: int = 1) -> None:
        with self._changed:
            self._taken -= number
            self._changed.notify_all()

    def limit(self, most: int) -> None:
        with self._changed:
            self._max = most
            self._changed.notify_all()


class _ChannelState:
    """What a channel has in one process. Threads and locks do not survive a fork."""

    def __init__(self) -> None:
        self.slots = _Slots()
        self.takers: dict[str, _Taker] = {}  # by consumer tag
        self.bindings: dict[str, rukun.Lock] = {}


class _Link:
    """What a transport has in one process."""

    def __init__(self, cluster: rukun.Client, visibility: float) -> None:
        self.cluster = cluster
        self.keeper = _Keeper(cluster, visibility)
        self.inbox = _Inbox()

    def close(self) -> None:
        self.keeper.close()
        self.cluster.close()
        self.inbox.close()


class Channel(virtual.Channel):  # type: ignore[misc]
    """Queues are topics. Who has bound a queue is told by a shared lock that ends with the
    process, so that broadcasts and replies reach those who listen now."""

    supports_fanout = True

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)
        self._states: dict[int, _ChannelState] = {}  # by PID
        self._published = 0

    @property
    def _own(self) -> _ChannelState:
        pid = os.getpid()
        return self._states.get(pid) or self._states.setdefault(pid, _ChannelState())

    @property
    def slots(self) -> _Slots:
        return self._own.slots

    @property
    def _client(self) -> rukun.Client:
        client: rukun.Client = self.connection.cluster
        return client

    # --- messages

    def _put(self, queue: str, message: dict[str, Any], **_: Any) -> None:
        expiration = message["properties"].get("expiration")
        self._client.queue(queue).publish(
            message, priority=self._get_message_priority(message),
            ttl=None if expiration is None else max(int(expiration), 1) / 1000)
        self._published += 1

    def basic_publish(self, *arguments: Any, **named: Any) -> Any:
        """An exchange may route one message to several queues, with one publish each."""
        before = self._published
        try:
            return super().basic_publish(*arguments, **named)
        except rukun.Error as error:
            if self._published != before:
                error.outcome = "unknown"
            raise

    def _get(self, queue: str, timeout: float | None = None) -> dict[str, Any]:
        jobs = self._client.queue(queue).take(visibility=self.connection.visibility,
                                              wait=timeout or 0)
        if not jobs:
            raise Empty()
        messages: list[dict[str, Any]] = self.connection.kept(queue, jobs, None)
        if not messages:
            raise Empty()
        return messages[0]

    def basic_consume(self, queue: str, no_ack: bool, callback: Any, consumer_tag: str,
                      **named: Any) -> None:
        super().basic_consume(queue, no_ack, callback, consumer_tag, **named)
        self._own.takers[consumer_tag] = _Taker(self, queue, no_ack)
        self.slots.takers = len(self._own.takers)

    def basic_cancel(self, consumer_tag: str) -> None:
        taker = self._own.takers.pop(consumer_tag, None)
        if taker is not None:
            taker.is_ended = True
            while not taker.join(0.05):
                self._client.interrupt()  # the other queues' wait anew
            self.slots.takers = max(len(self._own.takers), 1)
            self.connection.give_back(taker.queue)
        super().basic_cancel(consumer_tag)

    def basic_qos(self, prefetch_size: int = 0, prefetch_count: int = 0,
                  apply_global: bool = False) -> None:
        super().basic_qos(prefetch_size, prefetch_count, apply_global)
        self.slots.limit(prefetch_count or 0)

    def basic_get(self, queue: str, no_ack: bool = False, **named: Any) -> Any:
        message = super().basic_get(queue, no_ack=no_ack, **named)
        if message is not None and no_ack:
            self._settle(message.delivery_tag, is_done=True)
        return message

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        self._settle(delivery_tag, is_done=True)
        super().basic_ack(delivery_tag, multiple)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        self._settle(delivery_tag, is_done=not requeue)
        self.qos.ack(delivery_tag)  # nothing is left for the base class to put back

    def _restore(self, message: Any) -> None:
        self._settle(message.delivery_tag, is_done=False)

    def _settle(self, tag: str, *, is_done: bool) -> None:
        job = self.connection.take(tag)
        if job is None:
            return
        if not is_done:
            _give_back(job)
            return
        try:
            job.ack()
        except (rukun.StaleDelivery, rukun.Gone) as error:
            log.warning("%s: %s", job.id, error)

    # --- queues

    def _size(self, queue: str) -> int:
        try:
            return int(self._client.queue(queue).info()["ready"])
        except rukun.NotFound:
            return 0

    def _purge(self, queue: str) -> int:
        try:
            return self._client.queue(queue).purge()
        except rukun.NotFound:
            return 0

    def _delete(self, queue: str, *_: Any, **__: Any) -> None:
        try:
            self._client.call("queue.drop", topic=queue)
        except rukun.NotFound:
            pass

    # --- who has bound what

    @staticmethod
    def _place(exchange: str, *parts: str) -> str:
        return "/".join(["kombu", quote(exchange, safe=""),
                         *(quote(part or "", safe="") for part in parts)])

    def _queue_bind(self, exchange: str, routing_key: str, pattern: str, queue: str) -> None:
        name = self._place(exchange, routing_key, pattern, queue)
        if name not in self._own.bindings:
            self._own.bindings[name] = self._client.lock(name, shared=True, wait=0).acquire()

    def _bound(self, exchange: str) -> list[tuple[str, str, str]]:
        """By all processes that are there now."""
        prefix, after, found = self._place(exchange, ""), None, []
        while True:
            page: dict[str, Any] = {} if after is None else {"after": after}
            answer = self._client.call("lock.list", prefix=prefix, limit=1000, **page)
            found += [line["resource"][len(prefix):] for line in answer["locks"]]
            after = answer.get("after")
            if after is None:
                return [tuple(map(unquote, name.split("/"))) for name in found]  # type: ignore

    def _lookup(self, exchange: str, routing_key: str, default: str | None = None) -> list[str]:
        """By this process's bindings, and by those of others where it has none."""
        table = self.state.exchanges.get(exchange, {}).get("table", [])
        kind = self.typeof(exchange)
        found = kind.lookup(table, exchange, routing_key, default) or \
            kind.lookup(self._bound(exchange), exchange, routing_key, default)
        return list(found) or ([default] if default else [])

    def _put_fanout(self, exchange: str, message: dict[str, Any], routing_key: str,
                    **named: Any) -> None:
        for queue in {queue for _, _, queue in self._bound(exchange)}:
            self._put(queue, message, **named)

    def close(self) -> None:
        bindings, self._own.bindings = self._own.bindings, {}
        for lock in bindings.values():
            try:
                lock.release()
            except rukun.Error as error:
                log.debug("%s: %s", lock.name, error)
        super().close()


class Transport(virtual.Transport):  # type: ignore[misc]
    """See the module."""

    Channel = Channel
    default_port = 7500
    driver_type = "rukun"
    driver_name = "rukun"
    connection_errors = (*virtual.Transport.connection_errors, rukun.CannotConnect,
                         rukun.Unavailable, rukun.Closed)
    channel_errors = (*virtual.Transport.channel_errors, rukun.Error)
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"]))

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)
        self._links: dict[int, _Link] = {}  # by PID

    @property
    def _link(self) -> _Link:
        """A process that inherited the connection connects again on first use."""
        pid = os.getpid()
        if pid not in self._links:
            link = _Link(rukun.Client(self._endpoints(), **self._client_options()),
                         self.visibility)
            if self._links.setdefault(pid, link) is not link:  # another thread was faster
                link.close()
        return self._links[pid]

    @property
    def cluster(self) -> rukun.Client:
        return self._link.cluster

    @property
    def keeper(self) -> _Keeper:
        return self._link.keeper

    @property
    def inbox(self) -> _Inbox:
        return self._link.inbox

    def take(self, tag: str) -> rukun.Job | None:
        """The unsettled job of a message, if this process received it."""
        link = self._links.get(os.getpid())
        return None if link is None else link.keeper.take(tag)

    def driver_version(self) -> str:
        return rukun.__version__

    def _endpoints(self) -> str | None:
        params = self.client
        if not params.hostname:
            return None
        hosts = [f"{params.hostname}:{params.port or self.default_port}"]
        for url in params.alt or ():
            place = url.split("://", 1)[-1].split("?", 1)[0].split("/", 1)[0]
            hosts.append(place.rsplit("@", 1)[-1])
        is_secure = bool(params.ssl) or params.transport_cls == "rukuns"
        return ",".join(f"tls://{host}" if is_secure else host for host in dict.fromkeys(hosts))

    def _client_options(self) -> dict[str, Any]:
        """What the address and `broker_use_ssl` say, unless `client` says otherwise."""
        params, options = self.client, {}
        if params.password:
            is_whole = not params.userid or "." in params.password
            options["token"] = (params.password if is_whole
                                else f"{params.userid}.{params.password}")
        given = params.ssl if isinstance(params.ssl, dict) else {}
        for name, value in given.items():
            name = name.removeprefix("ssl_")
            if name in _FILES:
                options[_FILES[name]] = value
            elif not value:  # cert_reqs, check_hostname
                raise ValueError(f"{name}: the nodes' certificates are always checked")
        return {**options, **params.transport_options.get("client", {})}

    def establish_connection(self) -> Any:
        options = self.client.transport_options
        self.visibility = float(options.get("visibility", _VISIBILITY))
        self._links[os.getpid()] = _Link(
            rukun.Client(self._endpoints(), **self._client_options()), self.visibility)
        return super().establish_connection()

    def close_connection(self, connection: Any) -> None:
        super().close_connection(connection)
        link = self._links.get(os.getpid())
        if link is not None:
            link.close()

    # --- messages come in threads, and are handed out in the one that asks

    def kept(self, name: str, jobs: list[rukun.Job],
             slots: _Slots | None) -> list[dict[str, Any]]:
        """Those that kombu made; others are given back as failed."""
        messages = []
        for job in jobs:
            try:
                properties = job.data["properties"]
                properties["delivery_info"]["redelivered"] = job.attempt > 1
                tag = properties["delivery_tag"]
            except (KeyError, TypeError, ValueError):
                log.error("%s in %s is no message of kombu", job.id, name)
                if slots is not None:
                    slots.give()
                self._settle(job.nack, job)
                continue
            self.keeper.add(tag, name, job, slots)
            messages.append(job.data)
        return messages

    @staticmethod
    def _settle(call: Callable[[], None], job: rukun.Job) -> None:
        try:
            call()
        except rukun.Error as error:
            log.warning("%s: %s", job.id, error)

    def arrived(self, name: str, jobs: list[rukun.Job], slots: _Slots | None) -> None:
        messages = self.kept(name, jobs, slots)
        if slots is None:  # to a consumer that acknowledges nothing
            for message in messages:
                job = self.keeper.take(message["properties"]["delivery_tag"])
                if job is not None:
                    self._settle(job.ack, job)
        self.inbox.put(name, messages)

    def give_back(self, name: str) -> None:
        for message in self.inbox.take_back(name):
            job = self.keeper.take(message["properties"]["delivery_tag"])
            if job is not None:
                _give_back(job)

    def drain_events(self, connection: Any, timeout: float | None = None) -> None:
        """Hands out what is there, after waiting for the first."""
        found = self.inbox.get(timeout)
        if found is None:
            raise socket.timeout()
        while found is not None:
            self._deliver(found[1], found[0])
            found = self.inbox.get(0)

    def register_with_event_loop(self, connection: Any, loop: Any) -> None:
        loop.add_reader(self.inbox.descriptor, self.on_readable, connection, loop)

    def on_readable(self, connection: Any, loop: Any) -> None:
        self.inbox.calm()
        try:
            self.drain_events(connection, timeout=0)
        except socket.timeout:
            pass
