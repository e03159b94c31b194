"""Stores the cache tags of state machine version 25. See version_24.py for the arguments."""

from typing import Any

YEAR = 365 * 86400 * 1000


def store_all(store: Any, at: str) -> None:
    cache = at + "tagged"
    store("cache.put", cache=cache, entries=[
        {"key": key, "value": 1, "ttl_ms": YEAR, "tags": ["all", key]} for key in ("a", "b", "c")])
    store("cache.invalidate", cache=cache, tags=["a"])
    store.later(at + "an invalidated tag", "cache.get", {"found": False}, cache=cache, key="a")
    store.later(at + "an entry has its tags", "cache.get", {"tags": ["all", "b"]}, ..., YEAR // 2,
                cache=cache, key="b")
