"""Warns about locks that stay held after the program has dropped their objects.

Garbage collection does not release them. The warning is delayed, because a dropped lock is
harmless in a program that closes its client or exits soon afterwards."""

from __future__ import annotations

import contextlib

from ... import _rukun
from ..._base import notices, process
from ..._connection import background
from .grants import Grant

DELAY_SECONDS = 3.0
_THREADS_MAX = 16

_pending: process.Local[set[Grant]] = process.Local(set)


def report(grant: Grant, name: str, has_lease: bool) -> None:
    """Runs in a finalizer, where starting a `threading.Thread` could deadlock."""
    pending = _pending.get()
    # Python aborts the process if a sub-interpreter exits while it has a thread.
    if len(pending) >= _THREADS_MAX or _rukun.in_subinterpreter():
        _warn(name, has_lease)
        return

    def warn_later() -> None:
        background.sleep(DELAY_SECONDS)
        if grant.is_held:
            _warn(name, has_lease)
        pending.discard(grant)

    pending.add(grant)
    with contextlib.suppress(RuntimeError):  # the interpreter is shutting down
        background.start_detached(warn_later)


def _warn(name: str, has_lease: bool) -> None:
    notices.warn_once("rukun: lock %s was dropped without release() and stays held until %s; use "
                      "a with block, or keep a reference to hold it on purpose", name,
                      "its lease expires" if has_lease else "its client closes",
                      subject=None if has_lease else name)
