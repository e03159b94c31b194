"""The state of a kombu connection in one process."""

from __future__ import annotations

import atexit
import collections
import socket
import time
import weakref
from collections.abc import Mapping
from typing import Any

import rukun
from rukun._base import process

from . import calls, worker
from .link import CONNECTION_ERRORS, Link
from .queues import Queues
from .receiver import POLL_SECONDS, REQUEUE, Consumer, Receiver, Window

_VISIBILITY = 30.0
#: How long deliveries may keep an event loop from its other work.
_DELIVERY_SECONDS = 0.005
#: Lets a caller with a timeout of zero start a fetch for its next call.
_WAIT_SECONDS_MIN = 0.05
_OVERLOAD_SECONDS = 0.25
#: Between checks whether a task that has timed out before can start.
_ISOLATION_SECONDS = 0.02

#: For each cluster, the settlements that wait for the end of an outage.
_unsent: process.Local[collections.defaultdict[object, dict[str, str]]] = process.Local(
    lambda: collections.defaultdict(dict))
_open: process.Local[weakref.WeakSet[Broker]] = process.Local(weakref.WeakSet)
#: Closed connections whose clients still extend the deliveries of running tasks.
_lingering: process.Local[set[Broker]] = process.Local(set)


@atexit.register
def _close_all() -> None:
    """Requeues unacknowledged messages now instead of after the visibility timeout."""
    for broker in list(_open.get()):
        broker.close()
    for broker in list(_lingering.get()):
        with broker.link.cleanup("requeue unfinished tasks"):
            broker.settle_closed(list(broker.continuing), REQUEUE)


def _is_stale(job: rukun.Job[Any]) -> bool:
    try:
        job.check()
    except rukun.Error as error:
        return isinstance(error, rukun.StaleDelivery)
    return False


class Broker:
    def __init__(self, client_options: dict[str, Any], prefix: str,
                 options: Mapping[str, Any]) -> None:
        self.link = Link(client_options, prefix)
        self.visibility = float(options.get("visibility", _VISIBILITY))
        self.queues = Queues(self.link, options.get("deliveries_max"))
        endpoints = client_options.get("endpoints") or ""
        self._cluster = (
            frozenset(endpoints.split(",") if isinstance(endpoints, str) else endpoints),
            client_options.get("token"))
        self.receiver = Receiver(self.link, self.visibility, _unsent.get()[self._cluster])
        #: By channel.
        self.windows: dict[object, Window] = collections.defaultdict(Window)
        #: By channel and consumer tag.
        self.consumers: dict[tuple[object, str], Consumer] = {}
        #: The deliveries of closed channels whose tasks are still running.
        self.continuing: dict[str, rukun.Job[Any]] = {}
        self._loop: Any = None
        self._has_timer = False
        self._maintained_at = 0.0
        self._is_closed = False
        _open.get().add(self)

    def cancel(self, channel: object, tag: str) -> None:
        consumer = self.consumers.pop((channel, tag), None)
        if consumer is not None:
            self.receiver.remove(consumer)
            self.queues.remove_consumer(consumer.queue)

    def close_channel(self, channel: object) -> None:
        for owner, tag in list(self.consumers):
            if owner is channel:
                self.cancel(channel, tag)
        window = self.windows.pop(channel, None)
        if window is not None:
            self.continuing.update(self.receiver.withdraw(window, worker.continuing_deliveries()))
            self.receiver.release(window)

    def settle_closed(self, ids: list[str], operation: str) -> None:
        """Acks or requeues messages that were delivered on a channel that is closed by now."""
        for id in ids:
            self.receiver.amend(id, operation)
        ids = [id for id in ids if id in self.continuing]
        try:
            self.receiver.settle_now(operation, ids)
        finally:
            for id in ids:
                self.continuing.pop(id, None)
            self._close_client_if_idle()

    def close(self) -> None:
        if self._is_closed:
            return
        self._is_closed = True
        self.detach()
        if self.link.is_overloaded:  # kombu retries without a pause if it can reconnect.
            time.sleep(_OVERLOAD_SECONDS)
        try:
            for channel in list(self.windows):
                self.close_channel(channel)
            self.receiver.close()
            self.queues.close()
        finally:
            _lingering.get().add(self)
            self._close_client_if_idle()

    @property
    def expects_acks(self) -> bool:
        """Whether an ack on one of its closed channels can still have an effect."""
        return bool(self.continuing or _unsent.get()[self._cluster])

    def _close_client_if_idle(self) -> None:
        if not self.continuing and self in _lingering.get():
            _lingering.get().discard(self)
            self.link.client.close()

    def _maintain(self) -> None:
        if self.consumers and time.monotonic() - self._maintained_at >= POLL_SECONDS / 2:
            self._maintained_at = time.monotonic()
            self._check_deliveries()
            self.queues.maintain()

    def _check_deliveries(self) -> None:
        """Makes a worker reconnect if tasks that it holds for later were redelivered during a
        pause. Nothing else makes Celery forget them, so they would run twice."""
        if not worker.is_ready():
            return
        stale = {job.id for window in list(self.windows.values())
                 for job in list(window.jobs.values()) if _is_stale(job)}
        if stale and (count := len(stale - worker.continuing_deliveries())):
            raise rukun.Dropped(
                f"{count} waiting tasks were redelivered because this worker did not respond for "
                f"{self.visibility:g} s; raise the visibility option if pauses last this long")

    def drain(self, timeout: float | None) -> None:
        """Waits for a message and delivers it."""
        deadline = time.monotonic() + (float("inf") if timeout is None else timeout)
        is_first = True
        try:
            self._maintain()
            while not self._deliver(is_single=True):
                if not is_first and time.monotonic() >= deadline:
                    raise socket.timeout()
                is_first = False
                self._wait(deadline)
                self._maintain()
        except CONNECTION_ERRORS as error:
            self._share_failure(error)
            raise

    def _wait(self, deadline: float) -> None:
        now = time.monotonic()
        # A long poll that outlasted the caller's wait would keep messages from other consumers.
        self.receiver.wanted_until = max(deadline, now + _WAIT_SECONDS_MIN)
        try:
            self.receiver.fetch()
            limit = _ISOLATION_SECONDS if self.receiver.needs_polling else POLL_SECONDS
            calls.wait_readable(self.receiver.descriptors, min(max(deadline - now, 0), limit))
        finally:
            self.receiver.wanted_until = 0.0

    def _share_failure(self, error: rukun.Error) -> None:
        """Green pools read control commands on a second connection, which Celery replaces only
        when the main connection fails. A short outage must therefore fail both or neither."""
        queues = [consumer.queue for consumer in self.consumers.values()]
        if len(queues) == 1 and queues[0].endswith(".pidbox") and ".reply." not in queues[0]:
            for other in list(_open.get()):
                if other is not self and other._cluster == self._cluster and any(
                        not consumer.no_ack for consumer in other.consumers.values()):
                    other.receiver.interrupt(error)

    def _deliver(self, is_single: bool) -> bool:
        """Delivers buffered messages, and returns whether there were any.

        is_single: stop after a message that needs no ack. Callers that collect replies or
            events count one per call."""
        found = self.receiver.next()
        if found is None:
            return False
        deadline = time.monotonic() + _DELIVERY_SECONDS
        while found is not None:
            consumer, job = found
            consumer.deliver(job)
            if self._is_closed or (consumer.no_ack if is_single else time.monotonic() > deadline):
                break
            found = self.receiver.next()
        return True

    def attach(self, loop: Any) -> None:
        self._loop = loop
        for descriptor in self.receiver.descriptors:
            loop.add_reader(descriptor, self.on_readable)
        self.receiver.is_evented = True
        self.receiver.fetch()

    def detach(self) -> None:
        loop, self._loop = self._loop, None
        self.receiver.is_evented = False
        for descriptor in self.receiver.descriptors:
            if loop is not None and descriptor in loop.readers:
                loop.remove(descriptor)

    def on_readable(self) -> None:
        self._deliver(is_single=False)
        if not self._is_closed:
            self._maintain()
        if self.receiver.needs_polling and self._loop is not None and not self._has_timer:
            self._has_timer = True
            self._loop.call_later(_ISOLATION_SECONDS, self._on_timer)

    def _on_timer(self) -> None:
        """Only wakes the loop, because it does not reconnect after the error of a timer."""
        self._has_timer = False
        self.receiver.wake()
