"""Concurrent requests without threads. Only this module uses the SDK's private interface."""

from __future__ import annotations

import json
import select
from collections.abc import Callable, Iterable
from typing import Any

import rukun
from rukun import _rukun
from rukun._base import values

#: Sends a request whose outcome arrives on the given completion queue. Returns its number.
Request = Callable[[Any], int]

JSON: int = _rukun.JSON
RAW: int = _rukun.RAW


def operation(client: rukun.Client, name: str, **fields: Any) -> Request:
    """Like `Client.call`. The outcome is the response."""
    return lambda to: int(_rukun.call_start(client._handle(), name, values.to_json(fields), to))


def publish(client: rukun.Client, topic: str, data: bytes, encoding: int,
            settings: dict[str, Any]) -> Request:
    """Like `Queue.publish`, with its keyword arguments, for data that is already encoded."""
    options = rukun.Queue._publish_options(**settings)
    return lambda to: int(
        _rukun.queue_publish_start(client._handle(), topic, (data, encoding), options, to))


def take(client: rukun.Client, topic: str, visibility: float, count: int, wait: float) -> Request:
    """Like `Queue.take` with keepalive. Pass the outcome to `jobs`."""
    options = rukun.Queue._take_options(visibility, count, wait, keepalive=True)
    return lambda to: int(_rukun.queue_consume_start(client._handle(), topic, options, to))


def extend(client: rukun.Client, id: str, visibility: float) -> Request:
    """Like `Job.extend`."""
    milliseconds = values.milliseconds(visibility, "visibility")
    return lambda to: int(_rukun.queue_extend_start(client._handle(), id, milliseconds, to))


def jobs(client: rukun.Client, topic: str, outcome: Any) -> list[rukun.Job[Any]]:
    return client.queue(topic)._jobs(outcome)


def wait_readable(descriptors: list[int], timeout: float | None) -> None:
    """Yields to other greenlets if gevent or eventlet has patched `select`."""
    if not hasattr(select, "poll"):  # eventlet removes it
        select.select(descriptors, [], [], timeout)
        return
    poller = select.poll()
    for descriptor in descriptors:
        poller.register(descriptor, select.POLLIN)
    poller.poll(None if timeout is None else timeout * 1000)


class Calls:
    """Requests in flight. `descriptor` is readable when `collect` has work. Not thread-safe."""

    def __init__(self) -> None:
        self._completions = _rukun.completions_new()
        self._callbacks: dict[int, Callable[[Any], object]] = {}
        self.descriptor: int = _rukun.completions_fd(self._completions)

    def __len__(self) -> int:
        return len(self._callbacks)

    def start(self, request: Request, callback: Callable[[Any], object]) -> int:
        """`collect` passes the outcome, which can be a `rukun.Error`, to the callback."""
        number = request(self._completions)
        self._callbacks[number] = callback
        return number

    def cancel(self, number: int) -> None:
        """The client requeues any messages that the request has already received."""
        if number in self._callbacks:
            _rukun.pending_cancel(number)

    def collect(self) -> None:
        # A callback can start a request that reuses a number, so remove all numbers first.
        finished = [(self._callbacks.pop(number), outcome)
                    for number, outcome in _rukun.completions_take(self._completions)]
        for callback, outcome in finished:
            callback(json.loads(outcome) if isinstance(outcome, str) else outcome)


class Gatherer:
    """Runs requests concurrently and waits for them. Thread-safe."""

    def __init__(self) -> None:
        self._idle: list[Calls] = []

    def __call__(self, requests: Iterable[Request]) -> list[Any]:
        """Returns the outcomes in order. A failed request's outcome is its error."""
        try:
            calls = self._idle.pop()
        except IndexError:
            calls = Calls()
        outcomes: list[list[Any]] = []
        for request in requests:
            outcomes.append([])
            try:
                calls.start(request, outcomes[-1].append)
            except rukun.Error as error:
                outcomes[-1].append(error)
        while calls:
            wait_readable([calls.descriptor], None)
            calls.collect()
        self._idle.append(calls)
        return [outcome for outcome, in outcomes]
