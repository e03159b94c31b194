"""Stores the objects that state machine version 23 added.

Each function takes the Store of machine_data.py, and the prefix of its names."""

from typing import Any

DAY = 86400 * 1000


def extended_messages(store: Any, at: str) -> None:
    """Removing a topic's TTL extends the message that took it."""
    topic = at + "extended"
    store("queue.configure", topic=topic, ttl_ms=DAY)
    store("queue.publish", {"Idempotency-Key": topic}, topic=topic, data=1)  # with a fingerprint
    store("queue.configure", topic=topic, ttl_ms=0)
    store.later(topic, "queue.consume", {"message": 1}, topic=topic)


def expired_minimum_hold(store: Any, at: str) -> None:
    """The lock stays closed after its lease, until a break."""
    lock = {"resource": at + "minimum hold"}
    store("lock.acquire", owner="crashed", lease_ms=100, min_hold_ms=7 * DAY, **lock)
    assert store.status("lock.acquire", owner="next", wait_ms=1500, **lock) != 200
    store.later(at + "a break reopens it", "lock.break", {"released": True}, ..., 6 * DAY, **lock)


def store_all(store: Any, at: str) -> None:
    extended_messages(store, at)
    expired_minimum_hold(store, at)
