"""Wrote this directory, with the build of e1be994d. See recording/release_data.py.

It leaves out the kinds of objects that need a memory shortage or a large Redis. Their formats have
not changed."""

import shutil
import time
from typing import Any

from checks.stored import connect
from kit import wait_until
from recording.machine_data import DAY, YEAR
from recording.release_data import main, store_of

from ..stored import LONG_KEY, TTL, adapters, run_lua_and_c

INDEXED = 4200  # A cache gets an index from 4,097 entries in one data group.


class Store(store_of("39b9cda1")):
    unswept = shared_record = forwardings = lambda *_: None

    def later(self, what: str, /, *line: Any, **fields: Any) -> None:
        """Whether Redis still knows a dropped topic is not pinned."""
        if not (self.is_redis and what.endswith("a dropped topic")):
            super().later(what, *line, **fields)

    def caught_up(self) -> None:
        """n2 starts from an older copy, so its log position gets an offset."""
        node = self.cluster.nodes[1]
        copy = node.data.with_suffix(".copy")
        node.stop()
        shutil.copytree(node.data, copy)
        self.cluster.start()
        for number in range(30):
            self("cache.put", key="after the copy", value=number)
        time.sleep(2)
        node.stop()
        shutil.rmtree(node.data)
        copy.rename(node.data)
        self.cluster.start()
        wait_until(lambda: "has caught up" in node.log.read_text(), 60)
        time.sleep(2)
        self.later("a write after the copy", "cache.get", {"value": 29}, key="after the copy")

    def indexed(self, at: str) -> None:
        """All keys are in one data group. Its index is in the snapshots, and the logs change it."""
        cache, is_early = "indexed", at == "early/"
        if is_early:
            with connect(self.cluster) as client:
                client.cache(cache).put_many({f"{{a}}{n:04}": 0 for n in range(INDEXED)})
        assert self("cache.invalidate", cache=cache, prefix="{a}001" if is_early else "{a}002")["count"] == 10
        self("cache.put", cache=cache, key="{a}003" + at, value=0)
        self("cache.delete", cache=cache, key="{a}0040" if is_early else "{a}0041")
        for prefix, count in () if is_early else (("{a}002", 0), ("{a}003", 12), ("{a}004", 8), ("{a}", INDEXED - 40)):
            self.later(f"the indexed prefix {prefix}", "cache.invalidate", {"count": count}, cache=cache,
                       prefix=prefix)

    def awaited(self, at: str) -> None:
        """A set that is named after its owner, as in wait_for, has outlasted its keep_ms."""
        key = {"topic": at + "awaited", "name": "parts of job-7"}
        self("jobset.open", **key, keep_ms=100)
        self("queue.publish", topic=key["topic"], jobset=key["name"], data=1)
        self("jobset.seal", **key)
        self("jobset.retain", **key, owner="job-7", ttl_ms=YEAR)
        self("queue.ack", id=self.take(key["topic"])[0]["id"], value="kept")
        time.sleep(1)
        self.later(key["topic"], "jobset.results", {"results": [{"result": "kept"}]}, ..., 360 * DAY, **key)
        self.later(key["topic"] + " is released", "jobset.retain", {}, ..., 360 * DAY, **key,
                   owner="job-7", ttl_ms=100)
        self.later(key["topic"] + " then ends", "await", {"status": 404}, ..., None, operation="jobset.info",
                   wanted={"code": "not_found"}, **key)

    def corrected(self, at: str) -> None:
        """A redrive has replaced the data of a delayed job, and of one that waits for a retry."""
        topic = at + "corrected"
        key = {"topic": topic, "name": "s"}
        self("jobset.open", **key, ttl_ms=YEAR, keep_ms=YEAR)
        ids = self("queue.publish", topic=topic, jobset="s", messages=[
            {"data": "bad", "headers": {"a": "b"}}, {"data": "early", "delay_ms": 30 * DAY}])["ids"]
        self("jobset.seal", **key)
        self("queue.nack", id=self.take(topic)[0]["id"], delay_ms=30 * DAY)
        for id in ids:
            assert self("queue.redrive", topic=topic, ids=[id], data={"id": "ü"})["count"] == 1
        jobs = [{"message": {"id": "ü"}, "jobset": "s"} | more for more in ({"headers": {"a": "b"}}, {})]
        self.later(topic, "queue.consume", {"messages": [job | {"message_id": id} for job, id in zip(jobs, ids)]},
                   {"messages": jobs}, topic=topic, max=9, visibility_ms=DAY)

    def reserved(self, at: str) -> None:
        """A message and an entry are in the reserve of a full quota."""
        prefix = f"reserve/{at}"
        self("quota.set", prefix=prefix, objects_max=2)
        self("queue.publish", topic=prefix + "jobs", messages=[{"data": 1}, {"data": 2}])
        self("queue.publish", topic=prefix + "jobs", data=3, use_reserve=True)
        self("cache.put", cache=prefix + "results", key="k", value=4, use_reserve=True, ttl_ms=YEAR)
        self.later(prefix + "jobs", "queue.info", {"ready": 3}, topic=prefix + "jobs")
        self.later(prefix + "results", "cache.get", {"value": 4}, ..., 360 * DAY, cache=prefix + "results", key="k")

    def dropped_topics(self, at: str) -> None:
        """Two topics with routes are dropped, and one is created again. Neither repeats an ID."""
        for topic in at + "gone", at + "back":
            self("queue.subscribe", topic=topic, to=at + "listener")
            self("queue.unsubscribe", topic=topic, to=at + "listener")
            first = self("queue.publish", topic=topic, data="old", publish_id="p")["id"]
            self("queue.drop", topic=topic)
            self.later(topic + ": its old job", "queue.job", {"status": 404}, None, id=first)
            self.later(topic + ": its publish ID is free", "queue.publish", {"id": {"$not": first}},
                       topic=topic, data="later", publish_id="p")
        self("queue.publish", topic=topic, data="new")
        for topic, bodies in (at + "gone", ["later"]), (topic, ["new", "later"]):
            self.later(topic, "queue.consume", {"messages": [{"message": body} for body in bodies]},
                       topic=topic, max=9)

    def with_adapters(self) -> None:
        django, cachelib, limits = adapters(self.cluster)
        django.set(LONG_KEY, {"a": 1}, TTL)
        assert django.lock("report", timeout=86400).acquire(token="ü")
        for key, value in ("object", {1: (2,)}), ("number", 41), (LONG_KEY, "long"):
            assert cachelib.set(key, value)
        for key in "ip/1", LONG_KEY:
            limits.incr(key, TTL, 3)
        printed = run_lua_and_c(self.cluster, "store")
        assert printed == [["store", "true", "3"], ["1", "3"]], printed

    def removed(self, at: str) -> None:
        """The first step of each half."""
        for kind in super().removed, self.awaited, self.corrected, self.reserved, self.dropped_topics:
            kind(at)
        if not self.is_redis:  # The Redis engine does not store its index.
            self.indexed(at)
        if at == "late/":
            self.with_adapters()

    def all(self, bindings: str) -> None:
        if not self.is_redis:
            self.caught_up()
        super().all(bindings)

    def dump(self) -> str:
        """Skips the dump of 39b9cda1, which requires the keys of `unswept`."""
        redis = self.redis
        topics = [redis("HKEYS", key) for key in redis("KEYS", "q:*:info")]
        assert redis("HGET", "rukun:meta", "format") == b"8"
        assert all(any(field in fields for fields in topics) for field in (b"ended", b"idle_at"))
        return store_of("2f6f8116").dump(self)


if __name__ == "__main__":
    main(Store)
