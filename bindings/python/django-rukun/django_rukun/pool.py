"""The threads of a worker.

ThreadPoolExecutor does not suit tasks: a multiprocessing child that one of its threads forks
tries to join that thread when it exits, and ends with code 1 (seen with Python 3.11)."""

from __future__ import annotations

import concurrent.futures
import queue
import threading
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")


class Pool:
    """Runs functions in up to `size` threads."""

    def __init__(self, size: int):
        self._calls: queue.SimpleQueue[
            tuple[concurrent.futures.Future[Any], Callable[[], Any]] | None] = queue.SimpleQueue()
        self._size = size
        self._threads: list[threading.Thread] = []

    def submit(self, function: Callable[[], T]) -> concurrent.futures.Future[T]:
        future: concurrent.futures.Future[T] = concurrent.futures.Future()
        future.set_running_or_notify_cancel()
        self._calls.put((future, function))
        if len(self._threads) < self._size:
            thread = threading.Thread(target=self._work, name=f"rukun-task-{len(self._threads)}")
            thread.start()
            self._threads.append(thread)
        return future

    def _work(self) -> None:
        for future, function in iter(self._calls.get, None):
            try:
                future.set_result(function())
            except BaseException as error:
                future.set_exception(error)
            del future, function  # they refer to the job, and keep it alive

    def close(self) -> None:
        """Waits for the submitted functions."""
        for _ in self._threads:
            self._calls.put(None)
        for thread in self._threads:
            thread.join()
