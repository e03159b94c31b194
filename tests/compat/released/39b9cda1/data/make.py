"""Wrote this directory, with the build of 39b9cda1. See recording/release_data.py.

It leaves out the bulky kinds of objects whose formats have not changed."""

import contextlib
import re
import time
import unittest.mock

from checks.expectations import QUOTA, RESULT, run_set
from checks.stored import connect
from kit import call, wait_until
from recording.machine_data import DAY, HOUR, YEAR
from recording.release_data import main, store_of

from ..stored import KEYS, ROWS, rate, submit

MIB = 1 << 20


class Store(store_of("b43979c4")):
    mishaps = unconfirmed = long_outbox = backlog = sizes = small_messages = lambda *_: None

    def __call__(self, operation, headers=None, /, **fields):
        answer = super().__call__(operation, headers, **fields)
        answer.pop("idle_ms", None)
        return answer

    def keyed_set(self, at):
        """More than one record of keys. It is resumed and then cancelled, or it expires."""
        topic, steps, until = at + "by key", at + "aborts", 360 * DAY
        key, step = {"topic": topic, "name": "s"}, {"topic": steps, "data": "abort", "priority": 2}

        def rows(*numbers):
            return {"topic": topic, "jobset": "s", "messages": [{"data": n} for n in numbers],
                    "jobset_keys": [f"row ü {n}" for n in numbers]}
        self("jobset.open", **key, on_abort=step, ttl_ms=YEAR, keep_ms=YEAR)
        self("queue.publish", **rows(*range(260)))
        self("queue.ack", ids=[job["id"] for job in self.take(topic, 2)],
             json_values=["1", '{"a":"ü"}'])
        self.remember(key)
        for what, operation, wanted, fields in [
                ("the same step", "jobset.open", {"created": False}, key | {"on_abort": step}),
                ("one new key", "queue.publish", {"added": 261}, rows(259, 0, 999, 100)),
                ("its end", "jobset.cancel", {"total": 261}, key)]:
            self.later(f"{topic}: {what}", operation, wanted, ..., until, **fields)
        self.step(steps, "abort", None, {"priority": 2}, done=2)

    def steps(self, at):
        """Steps that are published, finished and skipped, and sets that have outlived their keep."""
        until = 29 * DAY
        for name, keep_ms, operation, event in [
                ("unacked", YEAR, "jobset.seal", "complete"), ("acked", YEAR, "jobset.seal", "complete"),
                ("overdue", 100, "jobset.seal", "complete"), ("aborted", YEAR, "jobset.cancel", "abort")]:
            topic, steps, field = at + name, f"{at}{name} steps", "on_" + event
            key = {"topic": topic, "name": "s"}
            self("jobset.open", **key, keep_ms=keep_ms, **{
                "on_" + one: {"topic": steps, "data": one} for one in ("complete", "abort")})
            self("queue.publish", topic=topic, jobset="s", data=1)
            self("queue.ack", id=self.take(topic)[0]["id"], value=name)
            self(operation, **key, **{"keep_ms": YEAR} if event == "abort" else {"digest": 77})
            wait_until(lambda: self.ready(steps))
            if name == "acked":
                self("queue.ack", id=self.take(steps)[0]["id"])
                wait_until(lambda: self("jobset.info", **key)[field] == "finished")
            self.remember(key, until)
            if name != "acked":
                self.work(steps, 1)
            if name == "unacked":
                self.wait_for(topic + ": its step ends", "jobset.info", {field: "finished"}, None,
                              until, **key)

    def repairs(self, at):
        """One job is repaired now. The set outlives its keep, so the other can be repaired later."""
        topic, steps = at + "repaired", at + "repaired steps"
        key = {"topic": topic, "name": "s"}
        self("jobset.open", **key, keep_ms=1000, on_success={"topic": steps, "data": "success"})
        ids = self("queue.publish", topic=topic, jobset="s", messages=[{"data": "bad"}] * 2)["ids"]
        self("jobset.seal", **key)
        self("queue.nack", ids=[job["id"] for job in self.take(topic, 2)], dead=True)
        self("queue.redrive", topic=topic, ids=ids[:1], data={"name": "ü"})
        self("queue.nack", id=self.take(topic)[0]["id"], dead=True)
        self.wait_for(topic + " is listed", "jobset.list", {"jobsets": [{"dead": 2}]}, topic=topic,
                      state="failed")
        self.later(topic + ": the new data", "queue.peek", {"messages": [
            {"message": "bad"}, {"message": {"name": "ü"}}]}, topic=topic, dead=True)
        self.later(topic + ": a redrive", "queue.redrive", {"count": 2}, topic=topic)
        self.work(topic, 2)
        self.step(steps, "success", done=2)

    def evictions(self, at):
        """Under a quota, the oldest set is retained, and the next one has lost its results."""
        topic, node, until = f"tight/{at}parts", self.cluster.nodes[0].http, 360 * DAY
        kept, shrunk = ({"topic": topic, "name": name} for name in ("kept", "0"))
        self("quota.set", prefix="tight/" + at, bytes_max=QUOTA)
        assert run_set(node, topic, "kept")
        self("jobset.retain", **kept, ttl_ms=YEAR, owner="report")
        for number in range(60):
            assert run_set(node, topic, str(number))
            time.sleep(0.2)
            if self("jobset.info", **shrunk).get("shrunk"):
                break
        for what, operation, wanted, fields in [
                ("a shrunk set", "jobset.info", {"shrunk": True, "total": 1, "done": 1}, shrunk),
                ("its results", "jobset.results", {"status": 409, "code": "gone"}, shrunk),
                ("its name", "jobset.open", {"created": False}, shrunk),
                ("another owner", "jobset.retain", {}, kept | {"ttl_ms": 100, "owner": "other"}),
                ("more sets", "crowd", {}, {"topic": topic}),
                ("a retained set", "jobset.results", {"results": [{"result": RESULT}]}, kept)]:
            self.later(f"{topic}: {what}", operation, wanted, ..., until, **fields)

    def prefixes(self, at):
        cache = at + "filling"
        fills = {key: {"cache": cache, "key": key, "value": 1, "fill_token": self(
            "cache.get", cache=cache, key=key, fill_ms=60000)["fill_token"]} for key in ("a/1", "b/1")}
        self("cache.invalidate", cache=cache, prefix="a/")
        self.later(cache + ": an invalidated fill", "cache.put", {"status": 409, "code": "void_token"},
                   None, HOUR, **fills["a/1"])

    @contextlib.contextmanager
    def redis_filled(self, percent):
        used = int(re.search(rb"used_memory:(\d+)", self.redis("INFO", "memory"))[1])
        for number in range((128 * MIB * percent // 100 - used) // MIB):
            self.redis("SETRANGE", f"filler:{number}", MIB - 100, "x")
        self.redis("CONFIG", "SET", "maxmemory", 128 * MIB)
        yield
        self.redis("CONFIG", "SET", "maxmemory", 0)
        self.redis("DEL", *self.redis("KEYS", "filler:*"))

    def forwardings(self, at):
        """Memory has been short, so the oldest jobs in a dead_topic exist only as their letters."""
        topic, letters, until = at + "forwarded", at + "forwarded dead", 29 * DAY
        self("queue.configure", topic=topic, dead_topic=letters)
        ids = self("queue.publish", topic=topic, messages=[{"data": n} for n in range(140)])["ids"]
        self("queue.nack", ids=[job["id"] for job in self.take(topic, 140)], dead=True, reason="declined")
        wait_until(lambda: self.ready(letters) == 140, 60)
        record = self("queue.job", id=ids[2])
        if self.is_redis:
            with self.redis_filled(80):
                wait_until(lambda: self.redis("EXISTS", "q:{%s}:forwardings" % topic), 90)
        else:
            count = 0  # The records are evicted before the first cache entry.
            while count == 0 or self("cache.stats", cache="filler")["entries"] == count:
                self("cache.put", cache="filler", key=str(count), value="x" * 500000)
                count += 1
            self("cache.drop", cache="filler")
        status = {name: record[name] for name in ("state", "attempts", "reason", "published_at")}
        self.later(topic + ": a status", "queue.job", status, None, until, id=ids[2])
        self.later(topic + ": a delete", "queue.delete", {}, None, until, id=ids[1])
        self.later(topic + ": a redrive", "queue.redrive", {"count": 1}, topic=letters, limit=1)
        self.later(topic + ": it keeps its ID", "queue.consume", {"message_id": ids[0]},
                   {"message": 0}, until, topic=topic, wait_ms=20000)
        self.wait_for(topic + ": the others", "queue.info", {"ready": 138}, {"ready": 139}, until,
                      topic=letters)

    def shared_record(self):
        """A nearly full Redis stores the response of a delete with its slot."""
        fields = {"key": "deleted once", "client": "deleter", "seq": 2, "first_unanswered": 1}
        with self.redis_filled(95):
            wait_until(lambda: call(self.cluster.nodes[0].http, "cache.put", key=str(time.time()),
                                    value=1, ttl_ms=100)[0] == 507, 90, pause=0.5)
            self.turn = 2  # The same node is next.
            answer = self("cache.delete", **fields)
        assert self.redis("KEYS", "rukun:{*}:cache:*")
        self("cache.put", key=fields["key"], value=1, ttl_ms=YEAR)
        self.later("a repeated delete", "cache.delete", answer, None, HOUR // 6, **fields)
        self.later("has no effect", "cache.get", {"found": True}, key=fields["key"])

    def unswept(self):
        """A prefix is cleared by a rule. Without SCAN, the nodes cannot delete its entries."""
        redis, keys = self.redis, [f"a/{n}" for n in range(20)]
        redis("DEBUG", "POPULATE", 200000, "filler")
        for deadline_ms in (100, 200, 400, 800, 1600, 3200) * 3:  # It scans for a quarter of that.
            for key in *keys, "b/1":
                self("cache.put", cache="cleared", key=key, value=1, ttl_ms=YEAR)
            status, _ = call(self.cluster.nodes[0].http, "cache.invalidate", cache="cleared",
                             prefix="a/", deadline_ms=deadline_ms)
            if status == 200 and redis("EXISTS", "{cache:names}:clears"):
                break
        redis("ACL", "SETUSER", "default", "-scan")
        self("cache.put", cache="cleared", key="a/new", value=1, ttl_ms=YEAR)
        self.later("a cleared prefix", "cache.get", {"entries": [{"found": False}] * 20 + [
            {"found": True}] * 2}, cache="cleared", keys=[*keys, "b/1", "a/new"])
        self.kept.insert(0, self.kept.pop())

    def with_sdk(self):
        def interrupted():
            yield from ROWS[:2]
            raise ConnectionError
        with connect(self.cluster) as client, \
                unittest.mock.patch("rukun.jobsets.submission._BATCH_MAX", 2):
            for kind in KEYS:
                submit(client, "sealed", kind, ROWS)
                with contextlib.suppress(ConnectionError):
                    submit(client, "open", kind, interrupted())
            rate(client, lambda: "stored")
            time.sleep(0.3)
            assert rate(client, lambda: 1 / 0) == "stored"  # This stores the retry key.

    def removed(self, at):
        """The first step of each half."""
        if at == "early/":
            self.forwardings(at)
        if at == "early/" and self.is_redis:
            self.shared_record()
        for kind in (super().removed, self.keyed_set, self.steps, self.repairs, self.evictions,
                     self.prefixes):
            kind(at)
        if at == "late/":
            self.with_sdk()

    def all(self, sources):
        super().all(sources)
        if self.is_redis:
            self.unswept()

    def dump(self) -> str:
        """Leaves out the keys that only made the scan slow."""
        redis = self.redis
        redis("ACL", "SETUSER", "default", "+scan")
        for first in range(0, 200000, 10000):
            redis("DEL", *(f"filler:{n}" for n in range(first, first + 10000)))
        assert redis("EXISTS", "{cache:names}:clears") and len(redis("KEYS", "*cleared*a/*")) > 1
        return super().dump()


if __name__ == "__main__":
    main(Store)
