"""Waits for the batched acks of a blocking worker, so that its handlers' threads need not."""

from __future__ import annotations

import selectors
import socket
import threading
from collections.abc import Callable
from typing import Any

from .. import _rukun, hooks, process
from ..job import BaseJob
from ..settling import Settler


class Acks:
    """on_end: receives jobs, each with the error of its ack or with a number."""

    def __init__(self, settler: Settler, on_end: Callable[[list[tuple[BaseJob, Any]]], None]):
        self._settler = settler
        self._on_end = on_end
        self._process = process.current()
        self._completions = _rukun.completions_new()
        self._jobs: dict[int, BaseJob] = {}
        self._mutex = threading.Lock()  # librukun reuses the number of a call that has ended
        self._closed, self._closer = socket.socketpair()
        self._thread = threading.Thread(target=self._run, daemon=True, name="rukun-acks")
        self._thread.start()

    def start(self, job: BaseJob) -> None:
        with self._mutex:
            number = _rukun.queue_ack_batched_start(job._client._handle(), job.id,
                                                    self._completions)
            hooks.keep_context(number)
            self._jobs[number] = job

    def close(self) -> None:
        if self._process != process.current():
            return
        self._cancel()
        with self._closed, self._closer:
            self._closer.send(b"x")  # a forked child may keep the socket open
            self._thread.join()

    def _cancel(self) -> None:
        with self._mutex:
            for number in self._jobs:
                _rukun.pending_cancel(number)

    def _run(self) -> None:
        # gevent replaces the selector with a cooperative one, and its threads survive a fork.
        with self._settler.pending(self._cancel), selectors.DefaultSelector() as selector:
            selector.register(_rukun.completions_fd(self._completions), selectors.EVENT_READ)
            selector.register(self._closed, selectors.EVENT_READ, True)
            while not any(key.data for key, _ in selector.select()) and \
                    self._process == process.current():
                with self._mutex:
                    ended = _rukun.completions_take(self._completions)
                    outcomes = [(self._jobs.pop(number), outcome) for number, outcome in ended]
                    for number, _ in ended:
                        hooks.contexts.pop(number, None)
                self._on_end(outcomes)
