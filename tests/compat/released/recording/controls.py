"""Stores the queue features of state machine version 25. See version_24.py for the arguments."""

from typing import Any

DAY = 86400 * 1000


def plans_and_pauses(store: Any, at: str) -> None:
    topic = at + "controlled"
    store("queue.configure", topic=topic, rate_max=100, rate_period_ms=60000)
    store("queue.plan", topic=topic, tenant="daily", rate_max=1, rate_period_ms=DAY)
    store("queue.pause", topic=topic, tenant="paused")
    store("queue.pause", topic=topic, group="g", for_ms=365 * DAY)
    store("queue.publish", topic=topic, messages=[{"data": "daily", "tenant": "daily"}] * 2)
    store("queue.ack", id=store("queue.consume", topic=topic)["id"])
    store("queue.publish", topic=topic, messages=[
        {"data": "paused", "tenant": "paused"}, {"data": "grouped", "group": "g"},
        {"data": "free"}])
    store.later(at + "a period is kept", "queue.info", {"rate_period_ms": 60000}, topic=topic)
    store.later(at + "plans and pauses are kept", "queue.controls", {"controls": [
        {"group": "g", "paused": True},
        {"tenant": "daily", "rate_max": 1, "rate_period_ms": DAY, "paused": False},
        {"tenant": "paused", "paused": True}]}, ..., 300 * DAY, topic=topic)
    store.later(at + "a bucket stays empty", "queue.consume", {"messages": [{"message": "free"}]},
                ..., DAY // 2, topic=topic, max=9)


def debounce(store: Any, at: str) -> None:
    topic, unique = at + "debounced", {"key": "doc", "replace": True}
    store("queue.publish", topic=topic, data="old", unique=unique)
    job = store("queue.consume", topic=topic)
    store("queue.progress", id=job["id"], value=50)
    store("queue.nack", id=job["id"], delay_ms=0)
    store.later(at + "progress without history", "queue.job", {"progress": 50}, None, topic=topic,
                unique_key="doc")
    store.later(at + "a job is replaced", "queue.publish", {"replaced": True}, topic=topic,
                data="new", unique=unique)
    store.later(at + "and starts again", "queue.consume", {"message": "new", "attempt": 1},
                topic=topic)


def store_all(store: Any, at: str) -> None:
    plans_and_pauses(store, at)
    debounce(store, at)
