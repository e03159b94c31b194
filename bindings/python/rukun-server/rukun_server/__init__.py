"""The commands `rukund` and `rukun`, which run the binaries in this package's `bin` directory."""

from __future__ import annotations

import os
import signal
import sys


def _execute(name: str) -> None:
    # Python ignores these signals at startup, and the binary would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    path = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bin", name)
    os.execv(path, [path, *sys.argv[1:]])


def rukund() -> None:
    """Replaces this process with the server."""
    _execute("rukund")


def rukun() -> None:
    """Replaces this process with the CLI."""
    _execute("rukun")
