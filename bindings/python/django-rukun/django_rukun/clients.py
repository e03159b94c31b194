"""Django creates a backend for each thread. Backends with the same settings share a client."""

from __future__ import annotations

import os
from typing import Any

import rukun

_clients: dict[tuple[int, str], rukun.Client] = {}


def shared_client(endpoints: Any, options: dict[str, Any]) -> rukun.Client:
    """The client connects on first use in each process, so a lock or queue that is created from it
    at import time works in forked workers too."""
    key = os.getpid(), repr((endpoints, sorted(options.items())))
    if key not in _clients:
        lazy: dict[str, Any] = {**options, "connect": False}
        _clients.setdefault(key, rukun.Client(endpoints, **lazy))
    return _clients[key]
