"""Recognizes the keys of Django's sessions, and reads their latest values."""

from __future__ import annotations

import sys
import time
from typing import Any

import rukun
from rukun import _rukun
from rukun._connection import retries
from rukun.backends._shared.store import Store

from .cache_options import setting

OUTAGES = (rukun.CannotConnect, rukun.Unavailable, rukun.OutcomeUnknown)
#: The least time for the local read, if the linearizable one has used up the deadline.
_LOCAL_READ_SECONDS = 1.0


def _engine() -> Any:
    return getattr(sys.modules.get(setting("SESSION_ENGINE", "")), "SessionStore", None)


def is_session(key: object) -> bool:
    # Both of Django's engines for caches use a prefix that starts with the default.
    return isinstance(key, str) and key.startswith(
        getattr(_engine(), "cache_key_prefix", "django.contrib.sessions.cache"))


def decides_session(method: str, key: object) -> bool:
    """Whether a hidden error of this call would lose a session, or keep one after its logout."""
    has_database_copy = hasattr(_engine(), "get_model_class")
    return is_session(key) and (method == "delete" or not has_database_copy)


def read(store: Store, name: str) -> Any:
    """A visitor's next request can reach another process, which must see the login or logout.

    Django takes an error for a missing session, and deletes the cookie. With `stale_reads`, a
    node's own copy therefore serves while there is no quorum. Both reads share one deadline."""
    options = store.cache._client._options
    if not options["stale_reads"]:
        return store.get(name, True)
    began = time.monotonic()
    try:
        return retries.call_with_fallback(True, lambda: store.get(name, True))
    except OUTAGES:
        _rukun.deadline_use(own_ms := _rukun.deadline_use(0))
    whole = (own_ms or options["deadline_ms"]) / 1000
    with rukun.deadline(max(whole - (time.monotonic() - began), min(whole, _LOCAL_READ_SECONDS))):
        return store.get(name)
