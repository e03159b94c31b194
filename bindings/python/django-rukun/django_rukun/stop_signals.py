"""Handles SIGTERM and SIGINT in a worker, but not in the processes that its tasks fork.

A child inherits asyncio's handlers and wakeup socket. It would survive a SIGTERM, such as that of
`multiprocessing.Pool.terminate()`, and pass it on to the worker."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Any

#: The handlers that a running worker has replaced.
_replaced: dict[int, Any] = {}
_forking = threading.local()


@contextlib.contextmanager
def handled_by(handle: Callable[[int], None]) -> Iterator[None]:
    """Calls handle(number) in the running loop. Only the main thread can handle signals."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    loop = asyncio.get_running_loop()
    try:
        for number in signal.SIGTERM, signal.SIGINT:
            _replaced[number] = signal.getsignal(number) or signal.SIG_DFL
            loop.add_signal_handler(number, handle, number)
        yield
    finally:
        for replaced in _replaced:
            loop.remove_signal_handler(replaced)
        _restore()


def _restore() -> None:
    while _replaced:
        signal.signal(*_replaced.popitem())


def _block() -> None:
    """Holds signals back until the child has its own handlers."""
    _forking.blocked = _replaced.keys() - signal.pthread_sigmask(signal.SIG_BLOCK, list(_replaced))


def _unblock() -> None:
    signal.pthread_sigmask(signal.SIG_UNBLOCK, getattr(_forking, "blocked", ()))


def _reset_in_child() -> None:
    if _replaced:
        signal.set_wakeup_fd(-1)
        _restore()
        signal.signal(signal.SIGINT, signal.default_int_handler)  # not that of asyncio.run()
    _unblock()


os.register_at_fork(before=_block, after_in_parent=_unblock, after_in_child=_reset_in_child)
