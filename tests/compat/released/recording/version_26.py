"""Stores the tenants' keys and waiting jobs of version 26. See version_24.py for the arguments."""

from typing import Any

DAY = 86400 * 1000


def tenant_keys(store: Any, at: str) -> None:
    topic, unique = at + "scoped", {"key": "May"}
    for tenant in "acme", "globex":
        store("queue.publish", topic=topic, data=tenant, unique=unique, tenant=tenant)
        store.later(f"{at}the key of {tenant}", "queue.job", {"tenant": tenant}, topic=topic,
                    unique_key="May", tenant=tenant)


def waiting_parent(store: Any, at: str) -> None:
    """A debounced parent waits for its set, and has a successor."""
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


def store_all(store: Any, at: str) -> None:
    tenant_keys(store, at)
    waiting_parent(store, at)
