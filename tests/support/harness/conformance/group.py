"""Lets the SDKs that run one scenario at the same time share its faults."""

from __future__ import annotations

import concurrent.futures
import threading
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")


class Group:
    """A barrier that a member can leave, so that one SDK's failure does not stop the others."""

    def __init__(self, size: int):
        self._size = size
        self._arrived = 0
        self._round: concurrent.futures.Future[Any] = concurrent.futures.Future()
        self._changed = threading.Condition()

    def together(self, action: Callable[[], T]) -> T:
        with self._changed:
            current: concurrent.futures.Future[T] = self._round
            self._arrived += 1
            self._changed.wait_for(lambda: current.done() or self._arrived == self._size)
            if not current.done():
                self._arrived, self._round = 0, concurrent.futures.Future()
                try:
                    current.set_result(action())
                except Exception as error:
                    current.set_exception(error)
                self._changed.notify_all()
        return current.result()

    def leave(self) -> None:
        with self._changed:
            self._size -= 1
            self._changed.notify_all()
