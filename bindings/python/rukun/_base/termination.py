"""Turns SIGTERM into a graceful stop of all workers of the process.

The handler is installed only while a worker runs in the main thread, and only if SIGTERM would
otherwise kill the process. Workers in other threads stop with that worker."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
import types
from collections.abc import Callable, Iterator

from .. import _rukun


class _Workers:
    """The workers of this process."""

    def __init__(self) -> None:
        self.stops: dict[object, Callable[[], object]] = {}
        self.installers: set[object] = set()
        self.is_terminating = False


_workers = _Workers()
_forking = threading.local()


def _on_sigterm(number: int, frame: types.FrameType | None) -> None:
    _workers.is_terminating = True
    for stop in _workers.stops.copy().values():
        stop()


def has_other_handler() -> bool:
    is_installed = signal.getsignal(signal.SIGTERM) is _on_sigterm
    return not is_installed and not _rukun.signal_is_default(int(signal.SIGTERM))


def _install() -> bool:
    if has_other_handler():
        return False
    try:
        signal.signal(signal.SIGTERM, _on_sigterm)
    except ValueError:  # not the main thread of the main interpreter
        return False
    return True


def _uninstall() -> None:
    if signal.getsignal(signal.SIGTERM) is _on_sigterm:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


def _block_for_fork() -> None:
    """A SIGTERM that reached the child before its handler is reset would be lost."""
    _forking.has_blocked = bool(_workers.installers) and \
        signal.SIGTERM not in signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def _unblock_after_fork() -> None:
    if getattr(_forking, "has_blocked", False):
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])


def _reset_in_child() -> None:
    """A process that a job handler forks must still die of SIGTERM."""
    global _workers
    _workers = _Workers()
    _uninstall()
    _unblock_after_fork()


os.register_at_fork(before=_block_for_fork, after_in_parent=_unblock_after_fork,
                    after_in_child=_reset_in_child)


@contextlib.contextmanager
def on_sigterm(stop: Callable[[], object]) -> Iterator[None]:
    """Calls stop() if SIGTERM arrives during the block. It runs in a signal handler, possibly
    more than once, so it must not block or take a lock."""
    workers, key = _workers, object()
    workers.stops[key] = stop
    try:
        if _install():
            workers.installers.add(key)
        if workers.is_terminating:
            stop()
        yield
    finally:
        del workers.stops[key]
        if key in workers.installers:
            workers.installers.remove(key)
            if not workers.installers and workers is _workers:
                _uninstall()
                workers.is_terminating = False
