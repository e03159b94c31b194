"""Ends a process that starts `Queue.run` again after SIGTERM has stopped it.

After SIGTERM, `run` returns and the program can clean up, but an endless loop around `run` would
ignore the signal. The cleanup can include a last run of the same topic,
which has a `stop` event and is called from another place."""

from __future__ import annotations

import contextlib
import os
import signal
import sys
import threading
import traceback
from collections.abc import Iterator

from ..._base import notices, process, termination

#: How long a program can take to exit by itself after its runs have returned.
EXIT_SECONDS = 5.0
POLL_SECONDS = 0.05


class _Runs:
    def __init__(self) -> None:
        self.stopped: list[tuple[str, object]] = []  # the topics and origins that SIGTERM stopped
        self.draining: set[object] = set()


_runs = process.Local(_Runs)


def origin_of(stop: object) -> object:
    """Identifies the calling `run`, so that all iterations of a loop have the same origin."""
    if stop is None:
        return None
    caller = sys._getframe(1).f_back
    module = "" if caller is None else caller.f_globals.get("__name__", "")
    if caller is None or module.partition(".")[0] in ("asyncio", "threading", "concurrent"):
        return stop  # the stack does not show where the task or thread was created
    return tuple((frame.f_code, line) for frame, line in traceback.walk_stack(caller))


@contextlib.contextmanager
def watching(topic: str, origin: object) -> Iterator[None]:
    """Records whether SIGTERM stops the run inside the block."""
    runs, key = _runs.get(), object()
    try:
        with termination.on_sigterm(lambda: runs.draining.add(key)):
            yield
    finally:
        if key in runs.draining:
            runs.stopped += [(topic, None), (topic, origin)]
            runs.draining.remove(key)
            if not runs.draining:
                timer = threading.Timer(EXIT_SECONDS, _warn_of_survival)
                timer.daemon = True
                with contextlib.suppress(RuntimeError):  # the interpreter is shutting down
                    timer.start()


def _warn_of_survival() -> None:
    notices.warn_once("rukun: SIGTERM stopped queue.run %g s ago, but the process is still "
                      "running; exit when run returns, or install a SIGTERM handler", EXIT_SECONDS)


def is_restart(topic: str, origin: object) -> bool:
    """If True, the caller takes no jobs, waits while `is_draining`, and calls `end`."""
    return (topic, origin) in _runs.get().stopped and not termination.has_other_handler()


def is_draining() -> bool:
    """Whether other runs are still finishing their jobs."""
    return bool(_runs.get().draining)


def end(topic: str) -> None:
    """Never returns. Another thread ends only itself, because the main one may be cleaning up."""
    notices.warn_once("rukun: %s: exiting, because a run that SIGTERM stopped was restarted; "
                      "leave the loop when run returns", topic)
    with contextlib.suppress(ValueError):  # not the main thread
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        for stream in sys.stdout, sys.stderr:
            with contextlib.suppress(AttributeError, OSError, ValueError):
                stream.flush()
        os.kill(os.getpid(), signal.SIGTERM)  # unlike SystemExit, the loop cannot catch it
    raise SystemExit(128 + signal.SIGTERM)  # PID 1 ignores the signal
