"""Stores the objects that state machine version 21 and Redis format 8 added or changed.

Each function takes the Store of machine_data.py, and the prefix of its names."""

import time
from typing import Any

HOUR, DAY = 3600 * 1000, 86400 * 1000
INDEXED = 4200  # A cache gets an index from 4,097 entries in one data group.


def newest_grant(store: Any, at: str) -> None:
    name = at + "permits"
    for owner in "ab":
        store("lock.acquire", resource=name, owner=owner, limit=2, lease_ms=DAY)
        time.sleep(0.05)
    store.later(name + ": the newest grant", "lock.list",
                {"locks": [{"owner": "a", "newest_ms": {"$above": 0}}]}, None, 20 * HOUR, prefix=name)


def indexed_cache(store: Any, at: str) -> None:
    """The first invalidation builds the index, and the later writes change it."""
    cache = {"cache": at + "indexed"}
    for number in range(INDEXED):
        store("cache.put", **cache, key=f"{{a}}{number:04}", value=0)
    assert store("cache.invalidate", **cache, prefix="{a}001")["count"] == 10
    store("cache.put", **cache, key="{a}002 added", value=0)
    store("cache.delete", **cache, key="{a}0030")
    for prefix, count in ("{a}001", 0), ("{a}002", 11), ("{a}003", 9), ("{a}", INDEXED - 30):
        store.later(f"{at}the indexed prefix {prefix}", "cache.invalidate", {"count": count},
                    **cache, prefix=prefix)


def retained_sets(store: Any, at: str) -> None:
    """A named owner extends a set's keep_ms, and the owner * does not."""
    topic = at + "retained"
    for name, owner in ("named", "job-7"), ("any", "*"):
        key = {"topic": topic, "name": name}
        store("jobset.open", **key, keep_ms=100)
        store("queue.publish", topic=topic, jobset=name, data=1)
        store("jobset.seal", **key)
        store("jobset.retain", **key, owner=owner, ttl_ms=365 * DAY)
        store("queue.ack", id=store("queue.consume", topic=topic)["id"], value="kept")
    time.sleep(0.3)
    store.later(topic + ": a named owner", "jobset.results", {"results": [{"result": "kept"}]}, ...,
                360 * DAY, topic=topic, name="named")
    store.later(topic + ": the owner *", "jobset.open", {"created": True}, topic=topic, name="any")


def running_retained_set(store: Any, at: str) -> None:
    """The build that opens the data completes this set, so it decides that * extends nothing."""
    topic = at + "retained and running"
    key = {"topic": topic, "name": "any"}
    store("jobset.open", **key, ttl_ms=365 * DAY, keep_ms=100)
    store("queue.publish", topic=topic, jobset="any", data=1)
    store("jobset.seal", **key)
    store("jobset.retain", **key, owner="*", ttl_ms=365 * DAY)
    store.later(topic + ": its job", "work", {"acked": 1}, ..., 360 * DAY, topic=topic, count=1)
    store.later(topic + ": it expires", "await", {"status": 404}, ..., 360 * DAY,
                operation="jobset.info", wanted={"code": "not_found"}, **key)


def edited_jobs(store: Any, at: str) -> None:
    """A redrive replaces the data of a waiting job, unless the new data exceed bytes_max."""
    topic = at + "edited"
    store("queue.configure", topic=topic, bytes_max=4096)
    store("jobset.open", topic=topic, name="s")
    ids = store("queue.publish", topic=topic, jobset="s", messages=[
        {"data": "failed"}, {"data": "delayed", "delay_ms": 30 * DAY}])["ids"]
    store("jobset.seal", topic=topic, name="s")
    store("queue.nack", id=store("queue.consume", topic=topic)["id"], delay_ms=30 * DAY)
    assert store.status("queue.redrive", topic=topic, ids=ids[:1], data="x" * 8192) != 200
    for id in ids:
        assert store("queue.redrive", topic=topic, ids=[id], data="edited")["count"] == 1
    job = {"message": "edited", "jobset": "s"}
    store.later(topic, "queue.consume", {"messages": [job | {"message_id": id} for id in ids]},
                {"messages": [job, job]}, topic=topic, max=9)


def dropped_topics(store: Any, at: str) -> None:
    """Redis keeps a few counters of a dropped topic. A new topic of that name repeats no ID."""
    for topic, bodies in (at + "dropped", []), (at + "recreated", ["new"]):
        store("queue.subscribe", topic=topic, to=at + "listener")
        store("queue.unsubscribe", topic=topic, to=at + "listener")
        first = store("queue.publish", topic=topic, data="old", publish_id="p")["id"]
        store("queue.drop", topic=topic)
        for body in bodies:
            store("queue.publish", topic=topic, data=body)
        store.later(topic + ": its old job", "queue.job", {"status": 404}, None, id=first)
        store.later(topic + ": its publish ID is free", "queue.publish", {"id": {"$not": first}},
                    topic=topic, data="later", publish_id="p")
        store.later(topic, "queue.consume",
                    {"messages": [{"message": body} for body in (*bodies, "later")]}, topic=topic,
                    max=9)


def store_all(store: Any, at: str) -> None:
    for kind in newest_grant, retained_sets, running_retained_set, edited_jobs, dropped_topics:
        kind(store, at)
    # The Redis engine does not store its index. One large cache is enough for the other engine.
    if not store.is_redis and at == "late/":
        indexed_cache(store, at)
