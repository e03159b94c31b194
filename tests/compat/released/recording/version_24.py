"""Stores the objects that state machine version 24 added.

Each function takes the Store of machine_data.py, and the prefix of its names."""

from typing import Any

DAY = 86400 * 1000


def slow_limiter(store: Any, at: str) -> None:
    limit = {"name": at + "resets", "rate": 1, "per_ms": 30 * DAY, "burst": 3}
    store("limit.take", cost=2, **limit)
    store.later(at + "a slow limiter continues", "limit.take", {"allowed": True, "remaining": 0},
                ..., 20 * DAY, **limit)


def counters(store: Any, at: str) -> None:
    """One counter has a queue of its own, and the other is in a cache with a chosen policy."""
    if not store.is_redis:
        store("cache.configure", cache=at + "chosen", policy="s3fifo")
    for cache in at + "counting", at + "chosen":
        store("cache.add", cache=cache, key="logins", delta=41)
        store.later(cache, "cache.add", {"value": 42}, cache=cache, key="logins", delta=1)


def set_hashes(store: Any, at: str) -> None:
    """The first job has no hash."""
    topic, hashes = at + "hashed", ["0123456789abcdef", "ff00000000000000"]
    store("jobset.open", topic=topic, name="s")
    store("queue.publish", topic=topic, jobset="s", data=0)
    store("queue.publish", topic=topic, jobset="s", messages=[{"data": 1}, {"data": 2}],
          jobset_hashes=hashes)
    store("jobset.seal", topic=topic, name="s")
    store.later(at + "a set has its hashes", "jobset.hashes", {"hashes": hashes}, topic=topic,
                name="s")


def store_all(store: Any, at: str) -> None:
    slow_limiter(store, at)
    counters(store, at)
    set_hashes(store, at)
