"""Fetches, buffers and settles the messages of a connection, without threads.

A channel with several queues and a prefetch limit asks its queues in turn, and reserves free
slots only for the round trip of such a request. Empty queues are long-polled without a
reservation. When the slots are full, the long polls are cancelled and any surplus is requeued.

A task that has timed out once is not prefetched again, because a second crash would make it a
suspect although it never started. While a queue delivers such tasks, a Celery worker fetches only
for the free slots of its pool."""

from __future__ import annotations

import collections
import dataclasses
import functools
import math
import os
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any

import rukun
from rukun.queues._running import crashes

from . import calls, isolation, worker
from .link import CONNECTION_ERRORS, Link, log

ACK = "queue.ack"
REQUEUE = "queue.return"

#: A long poll fails only after its wait, so this is part of the time to detect an outage.
POLL_SECONDS = 2.0
#: How long an empty queue is skipped while the other queues keep all slots busy.
_EMPTY_SECONDS = 0.05
#: A timeout that is noticed this late is from before a pause of the process.
_LATE_SECONDS = 0.5
#: A `get` waits for a long poll that ends this soon, instead of cancelling it.
_STEAL_SECONDS = 0.1
_BATCH_MAX = 64
_IDS_MAX = 1000


@dataclasses.dataclass(eq=False)
class Window:
    """The unacknowledged messages of a channel, and the consumers that share its limit."""

    limit: int = 0
    jobs: dict[str, rukun.Job[Any]] = dataclasses.field(default_factory=dict)
    #: The consumer whose turn is next comes first.
    consumers: list[Consumer] = dataclasses.field(default_factory=list)


@dataclasses.dataclass(eq=False)
class Consumer:
    window: Window
    queue: str
    no_ack: bool
    deliver: Callable[[rukun.Job[Any]], object]
    request: int | None = None
    #: When the request's wait ends.
    due: float = 0.0
    reserved: int = 0
    buffered: int = 0
    empty_until: float = 0.0
    is_cancelling: bool = False
    is_active: bool = True
    #: Whether its last fetch had a task that has timed out before.
    is_recovering: bool = False


class Receiver:
    """Thread-safe. It never waits for the cluster while it holds its mutex."""

    def __init__(self, link: Link, visibility: float, unsent: dict[str, str]) -> None:
        """unsent: the operation for each delivery that could not be settled. It outlives the
        connection, so that a task that finishes during an outage does not run again."""
        self._link = link
        self._visibility = visibility
        self._unsent = unsent
        self._mutex = threading.RLock()
        self._calls = calls.Calls()
        self._consumers: list[Consumer] = []
        self._settling: dict[str, str] = {}
        # Control commands need no ack, and must not wait behind prefetched tasks.
        self._buffers: dict[bool, collections.deque[tuple[Consumer, rukun.Job[Any]]]] = {
            True: collections.deque(), False: collections.deque()}
        self._isolation: isolation.Isolation | None = None
        self._isolated: Consumer | None = None  # whose queue has the flagged messages
        self._budget = crashes.Budget(isolation.SECONDS_MAX)
        self._suspect: isolation.Suspect | None = None  # the latest
        self._error: rukun.Error | None = None
        self._wake_read, self._wake_write = os.pipe()
        for descriptor in self._wake_read, self._wake_write:
            weakref.finalize(self, os.close, descriptor).atexit = False
        self._is_signalled = False
        #: One of them is readable when `next` has work.
        self.descriptors = [self._calls.descriptor, self._wake_read]
        #: Whether an event loop watches the descriptors.
        self.is_evented = False
        #: Until when a caller waits for messages. No fetch starts later.
        self.wanted_until = 0.0

    def add(self, consumer: Consumer) -> None:
        with self._mutex:
            self._consumers.append(consumer)
            if not consumer.no_ack:
                consumer.window.consumers.append(consumer)
            self.fetch()

    def remove(self, consumer: Consumer) -> None:
        """Requeues the messages that the consumer has not seen yet."""
        with self._mutex:
            consumer.is_active = False
            self._consumers.remove(consumer)
            if not consumer.no_ack:
                consumer.window.consumers.remove(consumer)
            self._cancel(consumer)
            ids = [job.id for job in iter(lambda: self._unbuffer(consumer), None)]
            if self._isolation is not None and consumer is self._isolated:
                ids += [self._isolation.held.id] if self._isolation.held else []
                self._end_isolation()
            self._send(REQUEUE, ids)
            self.fetch()
        self._wait(lambda: consumer.request is None and self._settling.keys().isdisjoint(ids))

    def steal(self, consumer: Consumer) -> rukun.Job[Any] | None:
        """Ends a consumer's long poll, and takes its next message if it has one."""
        with self._mutex:
            due = consumer.due
            # A cancelled poll hides the message that it has just got until it is requeued.
            if due - time.monotonic() > _STEAL_SECONDS:
                self._cancel(consumer)
        self._wait(lambda: consumer.request is None or consumer.due != due)
        return self._unbuffer(consumer)

    def _unbuffer(self, consumer: Consumer) -> rukun.Job[Any] | None:
        """Takes a consumer's oldest undelivered message out of the buffer and the window."""
        with self._mutex:
            buffer = self._buffers[consumer.no_ack]
            for entry in buffer:
                if entry[0] is consumer:
                    buffer.remove(entry)
                    consumer.buffered -= 1
                    consumer.window.jobs.pop(entry[1].id, None)
                    return entry[1]
            return None

    def next(self) -> tuple[Consumer, rukun.Job[Any]] | None:
        """The next message to deliver. Raises the error of a request that failed."""
        with self._mutex:
            self._calls.collect()
            try:
                error, self._error = self._error, None
                if error is not None:
                    raise error
                found = self._pop()
                self._resend()
                # Celery does not count this task against its pool until it is delivered.
                if found is None or not self._is_recovering():
                    self.fetch()
                return found
            finally:
                self._signal()

    def interrupt(self, error: rukun.Error) -> None:
        """Makes `next` raise the error."""
        with self._mutex:
            self._error = error
            self._signal()

    def wake(self) -> None:
        """Makes a descriptor readable until the next call of `next`."""
        with self._mutex:
            self._signal(has_work=True)

    def _pop(self) -> tuple[Consumer, rukun.Job[Any]] | None:
        for buffer in self._buffers.values():
            while buffer:
                consumer, job = buffer.popleft()
                consumer.buffered -= 1
                if not job.is_lost:
                    return consumer, job
                consumer.window.jobs.pop(job.id, None)
                self._send(REQUEUE, [job.id])
        return None

    def _signal(self, has_work: bool = False) -> None:
        has_work = has_work or self._error is not None or any(self._buffers.values())
        if has_work and not self._is_signalled:
            os.write(self._wake_write, b"1")
        elif self._is_signalled and not has_work:
            os.read(self._wake_read, 1)
        self._is_signalled = has_work

    def _wait(self, is_done: Callable[[], bool]) -> None:
        """Only sleeps, because eventlet lets a single greenlet watch a descriptor."""
        deadline = time.monotonic() + self._link.deadline
        while True:
            with self._mutex:
                self._calls.collect()
                self._signal()
                if is_done() or self._link.is_down or time.monotonic() >= deadline:
                    return
            time.sleep(0.001)

    def fetch(self) -> None:
        """Starts the requests that free slots allow, and cancels those they no longer do."""
        with self._mutex:
            wait = POLL_SECONDS if self.is_evented else min(
                self.wanted_until - time.monotonic(), POLL_SECONDS)
            self._continue_isolation(may_fetch=wait > 0)
            for consumer in self._consumers:
                is_unlimited = self._isolation is None and self._free(consumer.window) is None
                if wait > 0 and (consumer.no_ack or is_unlimited):
                    self._start(consumer, _BATCH_MAX, wait)
            if self._isolation is not None:
                return
            for window in {consumer.window for consumer in self._consumers}:
                if (free := self._free(window)) == 0:
                    for consumer in window.consumers:
                        if not consumer.reserved:
                            self._cancel(consumer)
                elif free and wait > 0 and window.consumers:
                    self._share(window, free, wait)

    def _free(self, window: Window) -> int | None:
        """How many more messages the channel takes. None: any number."""
        limits = [window.limit - len(window.jobs)] if window.limit else []
        if any(consumer.is_recovering for consumer in window.consumers) and \
                (slots := worker.free_slots(self._link)) is not None:
            limits.append(slots - len(self._buffers[False]))
        return max(min(limits), 0) if limits else None

    @property
    def needs_polling(self) -> bool:
        """While this is true, `next` can have work although no descriptor is readable."""
        return self._isolation is not None or self._is_recovering()

    def _is_recovering(self) -> bool:
        return any(consumer.is_recovering for consumer in self._consumers)

    def _unsettled(self) -> set[str]:
        return {id for consumer in self._consumers for id in consumer.window.jobs}

    def _isolate(self, consumer: Consumer, suspect: rukun.Job[Any],
                 others: list[rukun.Job[Any]]) -> None:
        for other in self._consumers:
            if not other.no_ack:
                self._cancel(other)
                others += iter(functools.partial(self._unbuffer, other), None)
        now, is_probe = time.monotonic(), self._isolation is not None
        if self._isolation is None:
            self._isolation = isolation.Isolation(self._link, self._visibility, self._unsettled(),
                                                  self._budget.seconds(now))
        state, self._isolated = self._isolation, consumer
        if suspect.is_final and not is_probe and state.is_busy(self._unsettled()):
            others.append(suspect)  # a running task that crashes would make it a dead letter
        else:
            crashes.log_pause(suspect, max(state.ends_at - now, 0))
            state.held, state.is_extending = suspect, True
            visibility = isolation.visibility_of(suspect, self._visibility)
            self._calls.start(calls.extend(self._link.client, suspect.id, visibility),
                              lambda _: setattr(state, "is_extending", False))
        self._send(REQUEUE, [job.id for job in others])

    def _continue_isolation(self, may_fetch: bool) -> None:
        """Takes the next step once nothing runs, and every ack and requeue has arrived."""
        state, consumer = self._isolation, self._isolated
        if state is None or consumer is None:
            return
        now, unsettled = time.monotonic(), self._unsettled()
        if state.is_busy(unsettled) and now < state.drains_until:
            return
        if state.has_delivered and state.held is None and now >= state.ends_at:
            self._end_isolation()
            return
        if self._suspect is not None and self._suspect.is_running(unsettled):
            return
        if state.is_extending or self._settling or any(
                other.request is not None or other.buffered
                for other in self._consumers if not other.no_ack):
            return
        if state.held is not None:
            self._buffer(consumer, state.held)
            state.note_running([state.held.id])
            self._suspect = isolation.Suspect(self._link, self._visibility, state.held.id)
            state.held, state.has_delivered = None, True
            self._signal()
        elif 0 < consumer.window.limit <= len(consumer.window.jobs):
            self._end_isolation()
        elif may_fetch:
            state.is_probing = True
            self._start(consumer, 1, 0)

    def _end_isolation(self) -> None:
        if self._isolation is not None:
            self._budget.end_pause(time.monotonic(), self._isolation.ends_at)
        self._isolation = self._isolated = None

    def _share(self, window: Window, free: int, wait: float) -> None:
        consumers = window.consumers
        free -= sum(other.reserved for other in consumers)
        now = time.monotonic()
        due = [consumer for consumer in consumers if len(consumers) > 1
               and consumer.request is None and not consumer.buffered
               and consumer.empty_until <= now]
        for index, consumer in enumerate(due):
            if free > 0:
                consumer.reserved = min(-(-free // (len(due) - index)), _BATCH_MAX)
                free -= consumer.reserved
                self._start(consumer, consumer.reserved, 0)
                consumers.remove(consumer)
                consumers.append(consumer)
        if free > 0:
            for consumer in consumers:
                self._start(consumer, min(max(free // len(consumers), 1), _BATCH_MAX), wait)

    def _start(self, consumer: Consumer, count: int, wait: float) -> None:
        if consumer.request is not None or consumer.buffered:
            return
        if consumer.is_recovering and REQUEUE in self._settling.values():
            consumer.reserved = 0
            return  # newer tasks would overtake the requeued ones
        topic = self._link.prefix + consumer.queue
        consumer.due = time.monotonic() + wait
        consumer.request = self._calls.start(
            calls.take(self._link.client, topic, self._visibility, count, wait),
            functools.partial(self._on_fetched, consumer, count, consumer.due))

    def _cancel(self, consumer: Consumer) -> None:
        if consumer.request is not None and not consumer.is_cancelling:
            consumer.is_cancelling = True
            self._calls.cancel(consumer.request)

    def _on_fetched(self, consumer: Consumer, count: int, due: float, outcome: Any) -> None:
        consumer.request, consumer.reserved, consumer.is_cancelling = None, 0, False
        is_surplus = self._is_surplus(consumer)
        if isinstance(outcome, rukun.Error):
            if consumer.is_active and not isinstance(outcome, rukun.Cancelled):
                self._fail(outcome, due)
            return
        self._link.observe(outcome)
        jobs = calls.jobs(self._link.client, self._link.prefix + consumer.queue, outcome)
        accepted = len(jobs)
        if is_surplus:
            accepted = 0
        elif not consumer.no_ack:
            # Suspects wait for their turn in `_isolate`.
            consumer.is_recovering = any(job.failures for job in jobs) and \
                not any(job.alone for job in jobs) and worker.state_of(self._link) is not None
            accepted = len(jobs) if (free := self._free(consumer.window)) is None else free
        is_empty = len(jobs) < count and len(jobs) <= accepted
        consumer.empty_until = time.monotonic() + _EMPTY_SECONDS if is_empty else 0.0
        if not (is_surplus or consumer.no_ack):
            jobs = [job for job in jobs if not self._postpone(job)]
            suspect = next((job for job in jobs if job.alone), None)
            if accepted and suspect is not None:
                self._isolate(consumer, suspect, [job for job in jobs if job is not suspect])
                return
            self._end_isolation()
        for job in jobs[:accepted]:
            self._buffer(consumer, job)
        self._send(REQUEUE, [job.id for job in jobs[accepted:]])

    def _is_surplus(self, consumer: Consumer) -> bool:
        """Whether all messages of the fetch that has just ended are to be requeued."""
        state = self._isolation
        if state is None or consumer.no_ack:
            return not consumer.is_active
        is_probe = state.is_probing and consumer is self._isolated
        state.is_probing = False
        return not is_probe

    def _postpone(self, job: rukun.Job[Any]) -> bool:
        """Requeues a task that has timed out before and must wait for its ETA or a suspect."""
        if not (job.alone or job.failures):
            return False
        seconds, other = isolation.seconds_until_eta(self._link, job), self._suspect
        if seconds <= 0 and job.alone and other is not None and other.is_running(self._unsettled()):
            seconds = crashes.postponement(time.monotonic() - other.started_at)
            if not other.has_postponed_a_task:
                other.has_postponed_a_task = True
                crashes.log_postponement(job, crashes.BESIDE_SUSPECT)
        if seconds > 0:
            self._send(REQUEUE, [job.id], delay_ms=math.ceil(seconds * 1000))
        return seconds > 0

    def _buffer(self, consumer: Consumer, job: rukun.Job[Any]) -> None:
        consumer.buffered += 1
        self._buffers[consumer.no_ack].append((consumer, job))
        if not consumer.no_ack:
            consumer.window.jobs[job.id] = job

    def _fail(self, error: rukun.Error, due: float) -> None:
        # A process that was paused or busy finds old timeouts, which say nothing about now.
        is_old = time.monotonic() > due + self._link.deadline + _LATE_SECONDS
        if not (is_old and isinstance(error, CONNECTION_ERRORS)):
            self._link.observe(error)
            self._error = error

    def delivered(self, window: Window) -> list[str]:
        """The unsettled messages that the application has seen, oldest first."""
        with self._mutex:
            buffered = {job.id for _, job in self._buffers[False]}
            return [id for id in window.jobs if id not in buffered]

    def amend(self, id: str, operation: str) -> None:
        """Settles a message of a closed channel, if an outage has kept it from being requeued."""
        if id in self._unsent:
            self._unsent[id] = operation

    def settle(self, window: Window, ids: list[str], operation: str) -> None:
        """Acks or requeues delivered messages. Under an event loop it does not wait."""
        with self._mutex:
            jobs = [window.jobs.pop(id) for id in ids if id in window.jobs]
            ids = [job.id for job in jobs]
            if self.is_evented:
                self._send(operation, ids)
                self.fetch()
                return
            self._settling.update(dict.fromkeys(ids, operation))
            self.fetch()
        try:
            self.settle_now(operation, ids)
        finally:
            with self._mutex:
                for id in ids:
                    self._settling.pop(id, None)
                if self._isolation is not None:
                    self.wake()

    def settle_now(self, operation: str, ids: list[str]) -> None:
        for first in range(0, len(ids), _IDS_MAX):
            try:
                _log_failures(operation,
                              self._link.call(operation, ids=ids[first:first + _IDS_MAX]))
            except CONNECTION_ERRORS:
                self._unsent.update(dict.fromkeys(ids[first:], operation))
                raise

    def settle_soon(self, operation: str, ids: list[str]) -> None:
        with self._mutex:
            self._send(operation, ids)

    def _send(self, operation: str, ids: list[str], **fields: Any) -> None:
        for first in range(0, len(ids), _IDS_MAX):
            batch = ids[first:first + _IDS_MAX]
            self._settling.update(dict.fromkeys(batch, operation))
            self._calls.start(
                calls.operation(self._link.client, operation, ids=batch, **fields),
                functools.partial(self._on_settled, operation, batch, time.monotonic()))

    def _on_settled(self, operation: str, ids: list[str], due: float, outcome: Any) -> None:
        for id in ids:
            self._settling.pop(id, None)
        if isinstance(outcome, CONNECTION_ERRORS):
            self._unsent.update(dict.fromkeys(ids, operation))
            self._fail(outcome, due)
        elif isinstance(outcome, rukun.Error):
            log.warning("%s failed for %s: %s", operation, ", ".join(ids), outcome)
        else:
            _log_failures(operation, outcome)

    def _resend(self) -> None:
        batches = collections.defaultdict(list)
        for id in list(self._unsent):
            batches[self._unsent.pop(id, None)].append(id)
        for operation in ACK, REQUEUE:
            self._send(operation, batches[operation])

    def withdraw(self, window: Window, ids: set[str]) -> dict[str, rukun.Job[Any]]:
        """Takes those of the messages that are in the window out of it."""
        with self._mutex:
            return {id: window.jobs.pop(id) for id in ids if id in window.jobs}

    def release(self, window: Window) -> None:
        """Requeues the messages of a channel whose consumers have been removed."""
        with self._mutex:
            ids = list(window.jobs)
            if self._link.is_down:
                self._unsent.update(dict.fromkeys(ids, REQUEUE))
            else:
                self._send(REQUEUE, ids)
            window.jobs.clear()
        self._wait(lambda: not self._settling)

    def close(self) -> None:
        self._wait(lambda: not self._settling)
        with self._mutex:
            self._unsent.update(self._settling)


def _log_failures(operation: str, response: dict[str, Any]) -> None:
    for result in response.get("results", ()):
        if operation == ACK and result.get("code") == "stale_delivery":
            log.warning("message %s was redelivered before its ack and can be processed twice; "
                        "raise the visibility option if pauses or outages last this long",
                        result["id"])
