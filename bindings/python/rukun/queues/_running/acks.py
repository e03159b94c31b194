"""Sends the acks of successful handlers in the background, so that no slot waits for one.

librukun merges plain acks. Those with a result are merged here in the same way: they are held from
the start of a fetch's jobs until the next fetch."""

from __future__ import annotations

import collections
import json
import selectors
import socket
import threading
from collections.abc import Callable
from typing import Any

from ... import _rukun, errors
from ..._base import process, values
from ..._connection import hooks, retries
from ..._connection.base_client import BaseClient
from .._attempts import results
from .._attempts.attempt import Request
from .._attempts.settling import Settler

#: A job with its ack.
Ack = tuple[Any, Request]
#: An ack, and whether the cluster has confirmed it or else the error of its request.
Ending = tuple[Any, Request, "bool | errors.Error"]


class Acks:
    """on_end: receives the acks that have ended, in any thread."""

    def __init__(self, client: BaseClient, settler: Settler,
                 on_end: Callable[[list[Ending]], None]):
        self._client = client
        self._settler = settler
        self._on_end = on_end
        self._process = process.current()
        self._completions = _rukun.completions_new()
        self._calls: dict[int, list[Ack]] = {}
        self._held: list[Ack] | None = None
        self._mutex = threading.Lock()  # librukun reuses the number of a call that has ended
        self._closed, self._closer = socket.socketpair()
        self._thread = threading.Thread(target=self._run, daemon=True, name="rukun-acks")
        self._thread.start()

    def start(self, job: Any, request: Request) -> None:
        if request.result is not None and results.fits(request.result):
            with self._mutex:
                if self._held is not None:
                    return self._held.append((job, request))
        self._send([(job, request)])

    def hold(self) -> None:
        with self._mutex:
            self._held = self._held or []

    def flush(self) -> None:
        """Sends the acks that are held, and holds no further ones."""
        with self._mutex:
            held, self._held = self._held, None
        by_topic = collections.defaultdict(list)
        for ack in held or ():
            by_topic[ack[0].topic].append(ack)
        for acks in by_topic.values():
            for first in range(0, len(acks), results.BATCH_MAX):
                self._send(acks[first:first + results.BATCH_MAX])

    def _send(self, acks: list[Ack]) -> None:
        try:
            with self._mutex:
                number = self._start_call(acks)
                hooks.keep_context(number)
                self._calls[number] = acks
        except errors.Error as error:
            self._on_end(_endings(acks, error))

    def _start_call(self, acks: list[Ack]) -> int:
        (job, request), handle = acks[0], self._client._handle()
        if request.result is None:
            return int(_rukun.queue_ack_batched_start(handle, job.id, self._completions))
        arguments = request.arguments if len(acks) == 1 else ("queue.ack", values.to_json({
            "ids": [job.id for job, _ in acks], "json_values": [ack.result for _, ack in acks]}))
        return int(retries.call_with(_rukun.RETRY_UNTIL_FULL, _rukun.call_start, handle,
                                     *arguments, self._completions))

    def close(self) -> None:
        if self._process != process.current():
            return
        self._cancel()
        with self._closed, self._closer:
            self._closer.send(b"x")  # a forked child may keep the socket open
            self._thread.join()

    def _cancel(self) -> None:
        with self._mutex:
            for number in self._calls:
                _rukun.pending_cancel(number)

    def _run(self) -> None:
        # gevent replaces the selector with a cooperative one, and its threads survive a fork.
        with self._settler.pending(self._cancel), selectors.DefaultSelector() as selector:
            selector.register(_rukun.completions_fd(self._completions), selectors.EVENT_READ)
            selector.register(self._closed, selectors.EVENT_READ, True)
            while not any(key.data for key, _ in selector.select()) and \
                    self._process == process.current():
                endings: list[Ending] = []
                with self._mutex:
                    for number, response in _rukun.completions_take(self._completions):
                        endings += _endings(self._calls.pop(number), response)
                        hooks.contexts.pop(number, None)
                self._on_end(endings)


def _endings(acks: list[Ack], response: Any) -> list[Ending]:
    if isinstance(response, errors.Error):
        return [(job, request, response) for job, request in acks]
    if len(acks) == 1:
        return [(*acks[0], True)]
    return [(job, request, bool(line["ack"]))
            for (job, request), line in zip(acks, json.loads(response)["results"])]
