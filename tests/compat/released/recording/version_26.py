"""Stores the tenants' keys and waiting jobs of version 26. See version_24.py for the arguments."""

from typing import Any

DAY = 86400 * 1000


def tenant_keys(store: Any, at: str) -> None:
    topic, unique = at + "scoped", {"key": "May"}
    store("queue.publish", topic=topic, data=1, unique=unique, tenant="acme")
    for tenant in "acme", "globex":
        store.later(f"{at}a publish of {tenant}", "queue.publish", {"ok": True}, topic=topic,
                    data=2, unique=unique, tenant=tenant)
    store.later(at + "a key belongs to its tenant", "queue.peek", {"messages": [
        {"message": 1, "tenant": "acme"}, {"message": 2, "tenant": "globex"}]}, topic=topic)


def waiting_parent(store: Any, at: str) -> None:
    """A debounced parent waits for its set, and holds up its successor."""
    topic, parts, unique = at + "parents", at + "parts", {"key": "doc", "replace": True}
    store("jobset.open", topic=parts, name="s")
    store("queue.publish", topic=parts, jobset="s", data=0)
    store("jobset.seal", topic=parts, name="s")
    store("queue.publish", topic=topic, data="old", unique=unique)
    store("queue.wait_for", id=store("queue.consume", topic=topic)["id"], to=parts, jobset="s",
          delay_ms=DAY)
    store("queue.publish", topic=topic, data="new", unique=unique)
    store.later(at + "a parent waits", "queue.peek", {"messages": [
        {"message": "old", "waiting_for": {"topic": parts, "name": "s"}}, {"message": "new"}]},
        ..., DAY // 2, topic=topic)
    woken = [{"message": "old"}] if store.is_redis else []  # by the nodes, when they are stopped
    store.later(at + "its successor waits too", "queue.consume", {"messages": woken}, ...,
                DAY // 2, topic=topic, max=2)


def store_all(store: Any, at: str) -> None:
    tenant_keys(store, at)
    waiting_parent(store, at)
