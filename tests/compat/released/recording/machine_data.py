"""Writes a data-machine-N directory: data in a build's formats, and what must be found in them.

    python3 -m recording.machine_data RUKUND TOOL DIRECTORY

An earlier version of it wrote 3c74fb4/data. open_data.py opens these directories."""

import base64
import io
import json
import lzma
import os
import pathlib
import signal
import subprocess
import sys
import tarfile
import time

from checks.expectations import pattern
from fixtures.redis import Redis
from kit import Cluster, ask, call, free_ports, lack, wait_until
from open_data import metric_names
from recording import (cache_tags, controls, version_21, version_22, version_23, version_24,
                       version_26)

HOUR, DAY, YEAR = 3600 * 1000, 86400 * 1000, 365 * 86400 * 1000
FAR = 4102444800000  # the year 2100
MEMORY = "64MiB"  # messages move to disk above an eighth of it
BACKLOG, BATCH, PADDING = 160, 8, "x" * 60000
ANY_TEXT = {"$type": "str"}


class Store:
    """Stores things in a running cluster, and for each says what is to be found later: in the
    folders (or Redis), and in what is restored from a backup."""

    def __init__(self, cluster, is_redis=False):
        self.cluster = cluster
        self.is_redis = is_redis
        self.kept = []
        self.restored = []
        self.turn = 0
        self.began_ms = int(time.time() * 1000)

    def __call__(self, operation, headers=None, /, **fields):
        self.turn += 1
        node = self.cluster.nodes[self.turn % 3].http
        status, answer = call(node, operation, headers, **fields)
        assert status == 200, (operation, fields, answer)
        return answer

    def status(self, operation: str, /, **fields: object) -> int:
        """Sends a request that may be rejected."""
        return call(self.cluster.nodes[0].http, operation, **fields)[0]

    def later(self, what, operation, wanted, restored=..., until=None, since=None, /, **fields):
        """`restored`: what a restored cluster answers instead; None: it is not asked that.
        `until`, `since`: milliseconds after now in which it is so."""
        line = {"what": what, "call": operation, "with": fields}
        if until is not None:
            line["until"] = self.began_ms + until
        if since is not None:
            line["since"] = self.began_ms + since
        if wanted is not None:
            self.kept.append(line | {"is": wanted})
        if restored is not None:
            self.restored.append(line | {"is": wanted if restored is ... else restored})

    def later_bytes(self, what, path, data, kind):
        line = {"what": what, "get": path,
                "is": {"type": kind, "bytes": data.decode("latin-1")}}
        self.kept.append(line)
        self.restored.append(line)

    # --- locks

    def locks(self, at):
        store, later = self, self.later
        gone = {"holders": [], "waiters": []}
        refused = {"status": 409, "code": "held"}
        session = store("session.open", ttl_ms=DAY, name=at + "worker")["session"]
        names = [at + text for text in ("session", "lease", "grüße/\N{LOCK}")]
        fences = [store("lock.acquire", resource=names[0], owner="ada", session=session)["fence"]]
        for name in names[1:]:
            fences.append(store("lock.acquire", resource=name, owner="ada", lease_ms=DAY)["fence"])
        later(at + "a session", "session.keepalive", {"ok": True},
              {"status": 410, "code": "session_expired"}, 20 * HOUR, session=session)
        for name, fence in zip(names, fences):
            holder = {"owner": "ada", "mode": "exclusive", "fence": fence}
            later(name + " is held", "lock.info", {"holders": [holder]}, gone, 20 * HOUR,
                  resource=name)
            later(name + " is refused", "lock.acquire", refused, None, 20 * HOUR, resource=name,
                  owner="bob")
        later(at + "renewed", "lock.renew", {"renewed": True}, None, 20 * HOUR, resource=names[1],
              owner="ada", fence=fences[1])
        later(at + "released", "lock.release", {"released": True}, None, 20 * HOUR,
              resource=names[0], owner="ada", session=session, fence=fences[0])
        later(at + "fences go on above", "lock.acquire", {"fence": {"$above": max(fences)}},
              resource=at + "another", owner="bob")
        for owner in "ab":
            store("lock.acquire", resource=at + "shared", owner=owner, mode="shared",
                  lease_ms=DAY)
            store("lock.acquire", resource=at + "semaphore", owner=owner, limit=3, lease_ms=DAY)
            store("lock.acquire", resource=at + "reentrant", owner="a", reentrant=True,
                  lease_ms=DAY)
        later(at + "two share", "lock.info", {"mode": "shared", "holders": [
            {"owner": "a", "mode": "shared"}, {"owner": "b", "mode": "shared"}]}, gone, 20 * HOUR,
            resource=at + "shared")
        later(at + "a third of three", "lock.acquire", {"granted": True}, None, 20 * HOUR,
              resource=at + "semaphore", owner="c", limit=3)
        later(at + "and no fourth", "lock.acquire", refused, None, 20 * HOUR,
              resource=at + "semaphore", owner="d", limit=3)
        later(at + "held twice", "lock.info", {"holders": [{"owner": "a", "count": 2}]}, gone,
              20 * HOUR, resource=at + "reentrant")
        store("lock.acquire", resources=[{"resource": at + "one"}, {"resource": at + "two"}],
              owner="a", lease_ms=DAY)
        later(at + "several under one fence", "lock.release", {"released": True}, None, 20 * HOUR,
              resource=at + "one", owner="a")
        later(at + "go together", "lock.check", {"held": False}, ..., 20 * HOUR,
              resource=at + "two", owner="a")
        store("lock.acquire", resource=at + "min-hold", owner="a", min_hold_ms=7 * DAY)
        store("lock.release", resource=at + "min-hold", owner="a")
        later(at + "closed by min_hold_ms", "lock.acquire", refused, ..., 6 * DAY,
              resource=at + "min-hold", owner="b")
        store("lock.acquire", resource=at + "delay", owner="a", lock_delay_ms=DAY)
        store("lock.break", resource=at + "delay")
        later(at + "closed by lock_delay_ms", "lock.acquire", refused, ..., 20 * HOUR,
              resource=at + "delay", owner="b")

    # --- queues

    def queues(self, at):
        store, later = self, self.later
        topic = at + "ready"
        values = [{"n": 1, "ü": [None, True, 1.5, -2**53 + 1, "\N{LOCK}"]}, "text", [], None,
                  "x" * 5000]
        order = []
        for priority in range(10):
            order.insert(0, f"priority {priority}")
            store("queue.publish", topic=topic, data=order[0], priority=priority)
        sent = store("queue.publish", topic=topic, messages=[
            {"data": value, "priority": 0, "headers": {"trace": str(n), "naïve": "ja"}}
            for n, value in enumerate(values)])["ids"]
        lines = [{"message": text, "state": "ready"} for text in order]
        lines += [{"message": value, "headers": {"trace": str(n), "naïve": "ja"}}
                  for n, value in enumerate(values)]
        later(at + "what is ready", "queue.info", {"ready": len(lines), "paused": False},
              topic=topic)
        ids = [{"message_id": number} for number in sent]
        later(at + "by its id", "queue.peek", {"messages": [ids[0] | {"message": values[0]}]}, None,
              topic=topic, id=sent[0])
        taken = [{"message": line["message"], "attempt": 1} for line in lines]
        later(at + "in its order", "queue.consume", {"messages": taken}, topic=topic, max=100)
        later(at + "what was published is counted", "queue.stats", {"published": len(lines)},
              topic=topic)

        topic = at + "delayed"
        store("queue.publish", topic=topic, data="in 2100", deliver_at=FAR, group="g",
              headers={"a": "b"})
        store("queue.publish", topic=topic, data="in a month", delay_ms=30 * DAY, priority=4)
        far = {"message": "in 2100", "state": "delayed", "group": "g", "headers": {"a": "b"}}
        month = {"message": "in a month", "state": "delayed", "priority": 4}
        later(at + "delayed", "queue.peek", {"messages": [far, month]}, ..., 29 * DAY, topic=topic)
        if self.is_redis:  # else a delay goes on only while there is a leader
            later(at + "one is due", "queue.consume", {"message": "in a month"}, None, None,
                  31 * DAY, topic=topic)
        later(at + "nothing is due", "queue.consume", {"message": None}, ..., 29 * DAY, topic=topic)

        topic = at + "orders"
        store("queue.configure", topic=topic, deliveries_max=1, retry_ms=0)
        for text in "dead by count", "dead by hand":
            store("queue.publish", topic=topic, data=text, headers={"why": text})
        jobs = store("queue.consume", topic=topic, max=2)["messages"]
        store("queue.nack", id=jobs[0]["id"], delay_ms=0)
        store("queue.nack", id=jobs[1]["id"], dead=True)
        dead = [{"message": text, "state": "dead", "headers": {"why": text}}
                for text in ("dead by count", "dead by hand")]
        later(at + "dead letters", "queue.peek", {"messages": dead}, topic=topic, dead=True)
        later(at + "come back", "queue.redrive", {"count": 2}, topic=topic)
        later(at + "and are there", "queue.consume", {"messages": [
            {"message": line["message"]} for line in dead]}, topic=topic, max=9)

    def deliveries(self, at):
        store, later = self, self.later
        topic = at + "in flight"
        for text in "acked", "extended", "given back":
            store("queue.publish", topic=topic, data=text)
        jobs = store("queue.consume", topic=topic, max=3, visibility_ms=DAY, consumer="c")[
            "messages"]
        gone = {"status": 409, "code": "gone"}
        later(at + "in flight", "queue.info", {"in_flight": 3, "ready": 0},
              {"in_flight": 0, "ready": 3}, 20 * HOUR, topic=topic)
        later(at + "acknowledged", "queue.ack", {"ack": True}, gone, 20 * HOUR, id=jobs[0]["id"])
        later(at + "extended", "queue.extend", {"ok": True}, gone, 20 * HOUR, id=jobs[1]["id"],
              visibility_ms=DAY)
        later(at + "given back", "queue.nack", {"ok": True}, gone, 20 * HOUR, id=jobs[2]["id"],
              delay_ms=0)
        later(at + "delivered again", "queue.consume", {"message": "given back", "attempt": 2},
              {"message": "acked"}, 20 * HOUR, topic=topic)
        if self.is_redis:
            later(at + "time over", "queue.consume", {"messages": [{"attempt": 2}] * 3}, None,
                  None, 25 * HOUR, topic=topic, max=9)

        topic = at + "groups"
        store("queue.publish", topic=topic, messages=[
            {"data": "a1", "group": "a"}, {"data": "a2", "group": "a"}, {"data": "b1",
                                                                        "group": "b"}])
        later(at + "one of a group at a time", "queue.consume", {"messages": [
            {"message": "a1", "group": "a"}, {"message": "b1", "group": "b"}]}, topic=topic, max=9)

    def topics(self, at):
        store, later = self, self.later
        settings = {"visibility_ms": 12345, "deliveries_max": 7, "retry_ms": 111,
                    "retry_max_ms": 2222, "dedup_ms": 7 * DAY, "ttl_ms": YEAR,
                    "messages_max": 1000, "bytes_max": 1000000}
        topic = at + "paused"
        store("queue.configure", topic=topic, **settings)
        store("queue.pause", topic=topic)
        store("queue.publish", topic=topic, data="waits")
        later(at + "settings", "queue.info", {"paused": True, **settings}, topic=topic)
        later(at + "resumed", "queue.resume", {"ok": True}, topic=topic)
        later(at + "what waited comes", "queue.consume", {"message": "waits"}, ..., 360 * DAY,
              topic=topic)
        store("queue.publish", topic=at + "fences", data=1, fence=10, fence_name="l")
        if not self.is_redis:  # there they go a day after their last use
            later(at + "a lower fence", "queue.publish", {"status": 409, "code": "stale_fence"},
                  topic=at + "fences", data=1, fence=9, fence_name="l")

    def one_of_a_kind(self, at):
        store, later, topic = self, self.later, at + "kinds"
        store("queue.configure", topic=topic, dedup_ms=7 * DAY)
        first = store("queue.publish", topic=topic, data=1, publish_id="p")["id"]
        later(at + "a publish id", "queue.publish", {"id": first}, None, 6 * DAY, topic=topic,
              data=2, publish_id="p")
        for scope in "queued", "acked", "window":
            unique = {"key": "ü " + scope, "scope": scope}
            first = store("queue.publish", topic=topic, data=scope, unique=unique)["id"]
            later(at + "unique, " + scope, "queue.publish", {"id": first}, None,
                  6 * DAY if scope == "window" else None, topic=topic, data=scope, unique=unique)
        later(at + "nothing was added", "queue.info", {"ready": 4}, None, 6 * DAY, topic=topic)
        # A response is kept for a minute after its deadline, and recording can take longer than that.
        request = {"topic": at + "requests", "data": 1, "client": "compat" + at[:-1], "seq": 7,
                   "deadline_ms": HOUR // 6}
        first = store("queue.publish", **request)["id"]
        later(at + "a request once more", "queue.publish", {"id": first}, None, HOUR // 6,
              **request)

    def jobs(self, at):
        store, later = self, self.later
        source, copy, fair = at + "events", at + "events copy", at + "fair"
        route = {"topic": source, "to": copy, "filter": {"type": {"prefix": "order."}}}
        store("queue.configure", topic=copy, messages_max=1)
        store("queue.subscribe", **route)
        store("queue.publish", topic=source, messages=[
            {"data": n, "tenant": "t", "headers": {"type": "order.paid"}} for n in range(2)])
        wait_until(lambda: store("queue.info", topic=source).get("outbox") == 1)
        later(at + "a subscription", "queue.subscriptions", {"subscriptions": [route]},
              topic=source)
        later(at + "an outbox", "queue.outbox", {"outboxes": [{"to": copy, "count": 1}]},
              topic=source)
        later(at + "the first copy", "queue.consume", {"message": 0, "tenant": "t"}, topic=copy)
        later(at + "more room", "queue.configure", {"ok": True}, topic=copy, messages_max=0)
        later(at + "the second copy", "queue.consume", {"message": 1}, topic=copy, wait_ms=20000)

        settings = {"in_flight_max": 9, "rate_max": 900, "tenant_in_flight_max": 2,
                    "tenant_rate_max": 800, "dead_topic": at + "failed", "deliveries_max": 0}
        store("queue.configure", topic=fair, **settings)
        store("queue.publish", topic=fair, messages=[
            {"data": name, "tenant": name[0]} for name in ("a1", "a2", "a3", "b1")])
        later(at + "limits on delivery", "queue.info", settings, topic=fair)
        later(at + "tenants take turns", "queue.consume", {"messages": [
            {"message": name} for name in ("a1", "b1", "a2")]}, topic=fair, max=9)

        schedule = {"name": at + "yearly", "cron": "30 2 1 6 *", "timezone": "Europe/Berlin",
                    "topic": at + "reports", "data": [1], "headers": {"a": "b"}, "missed": "skip"}
        store("schedule.set", **schedule)
        later(at + "a schedule", "schedule.list", {"schedules": [schedule]},
              prefix=schedule["name"])
        quota = {"prefix": at + "team/", "bytes_max": 1000000, "objects_max": 1000}
        store("quota.set", **quota)
        later(at + "a quota", "quota.list", {"quotas": [quota]}, prefix=at)

    def failures(self, at):
        store, later = self, self.later
        topic, dead, suspect, blocked = (at + name for name in ("doomed", "lost", "bad", "blocked"))
        key = {"key": "k", "scope": "acked"}
        store("queue.configure", topic=topic, deliveries_max=1, dead_topic=dead, keep_ms=DAY)
        store("queue.configure", topic=dead)
        store("queue.publish", topic=topic, data=1, unique=key)
        store("queue.publish", topic=suspect, data=2)
        for name in topic, suspect, suspect:
            assert store("queue.consume", topic=name, visibility_ms=100, wait_ms=20000)["id"]
        wait_until(lambda: all(store("queue.info", topic=name)["ready"] for name in (dead, suspect)))
        [line] = store("queue.peek", topic=dead)["messages"]
        later(at + "a time of failure", "queue.peek", {"messages": [
            {"failed_at": line["failed_at"], "headers": line["headers"]}]}, topic=dead)
        later(at + "its redrive", "queue.redrive", {"count": 1}, topic=dead)
        later(at + "its return", "queue.consume", {"message": 1}, topic=topic, wait_ms=20000)
        later(at + "a duplicate", "queue.publish", {"ok": True}, topic=topic, data=3, unique=key)
        later(at + "its unique key", "queue.info", {"ready": 0}, topic=topic)
        later(at + "two timeouts", "queue.consume", {"message": 2, "alone": True}, topic=suspect)

        store("schedule.set", name=blocked, topic=blocked, every_ms=100, overlap="skip")
        wait_until(lambda: store("schedule.list", prefix=blocked)["schedules"][0]["blocked"])
        store("schedule.pause", name=blocked)
        later(at + "a blocked schedule", "schedule.list",
              {"schedules": [{"fired": 1, "blocked": True}]}, prefix=blocked)

    def job_sets(self, at):
        store, later = self, self.later
        topic, dead, summaries = (at + name for name in ("parts", "failed parts", "summaries"))
        named, results = {"topic": topic, "name": "import"}, [1, "x" * 100, "x" * 1000]
        store("queue.configure", topic=topic, dead_topic=dead)
        store("jobset.open", **named, on_complete={"topic": summaries, "data": "complete"})
        store("queue.publish", topic=topic, jobset="import", jobset_offset=0, jobset_checksum=7,
              messages=[{"data": n} for n in range(5)])
        for value in results:
            store("queue.ack", id=store("queue.consume", topic=topic)["id"], value=value)
        store("queue.nack", id=store("queue.consume", topic=topic)["id"], dead=True, reason="bad")
        pending = 1
        if not self.is_redis:
            pending += len(self.spill(topic, lambda n: {}, jobset="import"))
            self.wait_on_disk(topic)
        store("jobset.seal", **named)
        later(at + "a set", "jobset.info",
              {"state": "running", "pending": pending, "added": 5, "checksum": 7}, **named)
        later(at + "its results", "jobset.results", {"results": [
            *({"result": value} for value in results), {"index": 3, "reason": "bad"}]}, **named)
        later(at + "its other jobs", "queue.purge", {"ok": True}, topic=topic)
        later(at + "its next step", "queue.consume", {"message": "complete"}, topic=summaries,
              wait_ms=20000)
        later(at + "its dead job", "queue.redrive", {"count": 1}, topic=dead)
        later(at + "is a member", "queue.consume", {"message": 3, "jobset": "import"}, topic=topic,
              wait_ms=20000)
        later(at + "and counts again", "jobset.info",
              {"pending": 1, "done": 3, "dead": 0, "removed": pending}, **named)

    def keyed_sets(self, at):
        store, later = self, self.later
        topic, aborts = at + "rows", at + "aborts"
        named = {"topic": topic, "name": "rows"}
        store("jobset.open", **named, on_abort={"topic": aborts, "data": "aborted"})
        rows = {"topic": topic, "jobset": "rows", "messages": [{"data": 1}, {"data": 2}]}
        store("queue.publish", **rows, jobset_keys=["a", "b"])
        later(at + "a set knows its keys", "queue.publish", {"added": 3}, **rows,
              jobset_keys=["b", "c"])
        later(at + "is cancelled", "jobset.cancel", {"state": "cancelled"}, **named)
        later(at + "and reports that", "queue.consume", {"message": "aborted"}, topic=aborts,
              wait_ms=20000)

    # --- caches

    def caches(self, at):
        store, later = self, self.later
        for cache in None, at + "profiles":
            named = {} if cache is None else {"cache": cache}
            if cache is not None:
                store("cache.configure", **named, ttl_ms=0, **(
                    {} if self.is_redis else {"bytes_max": 1 << 22, "policy": "lru"}))
            values = {"json": {"a": [1, -2.5, "ü", None, True]}, "grüße/\N{LOCK}": "ja",
                      "null": None, "number": 2**53 - 1, "large": "y" * 9000}
            for key, value in values.items():
                version = store("cache.put", key=at + key, value=value, **named)["version"]
                later(f"{at}{key} in {cache}", "cache.get", {
                    "found": True, "value": value, "version": version}, key=at + key, **named)
            store("cache.put", key=at + "raw", value_base64=base64.b64encode(b"\0\xff").decode(),
                  **named)
            later(f"{at}raw in {cache}", "cache.get", {"value_base64": "AP8="}, key=at + "raw",
                  **named)
            store("cache.add", key=at + "counter", delta=41, **named)
            later(f"{at}counter in {cache}", "cache.add", {"value": 42}, key=at + "counter",
                  delta=1, **named)
            later(f"{at}number goes on", "cache.add", {"value": 2**53}, key=at + "number", delta=1,
                  **named)
        # {"b": h'00ff', 5: [1]}, which has no JSON form.
        packed = b"\x82\xa1b\xc4\x02\x00\xff\x05\x91\x01"
        body = b"\x82\xa1k" + bytes([0xa0 | len(at + "msgpack")]) + (at + "msgpack").encode() + \
            b"\xa1v" + packed
        answer = ask(self.cluster.nodes[0].http, "POST", "/cache/put", body,
                     {"Content-Type": "application/msgpack"})
        assert answer.status == 200, answer
        self.later_bytes(at + "msgpack", f"/raw/cache/-/{at}msgpack", packed,
                         "application/vnd.msgpack")
        store("cache.put", key=at + "year", value=1, ttl_ms=YEAR, soft_ttl_ms=YEAR - DAY)
        later(at + "lives for a year", "cache.get", {"found": True, "value": 1}, ..., 360 * DAY,
              key=at + "year")
        later(at + "and no longer", "cache.get", {"found": False}, None, None, 366 * DAY,
              key=at + "year")
        store("cache.put", key=at + "stale", value="old", soft_ttl_ms=1)
        later(at + "stale", "cache.get", {"value": "old", "stale": True}, key=at + "stale")
        version = store("cache.put", key=at + "deleted", value=1)["version"]
        store("cache.delete", key=at + "deleted")
        above = {"version": {"$above": version}}
        later(at + "deleted", "cache.get", {"found": False}, key=at + "deleted")
        later(at + "versions go on above", "cache.put", above, key=at + "deleted", value=2)
        later(at + "a version still counts", "cache.put", {"status": 412}, key=at + "json",
              value=1, if_version=version + 10**6)  # keys of two groups can have equal versions
        store("cache.put", key=at + "{fenced}", value=1, fence=10, fence_name="l")
        if not self.is_redis:
            later(at + "fenced", "cache.put", {"status": 409, "code": "stale_fence"},
                  key=at + "{fenced}", value=1, fence=9, fence_name="l")
        if not self.is_redis:  # there it is over after a minute
            token = store("cache.get", key=at + "filled", fill_ms=60000)["fill_token"]
            void = store("cache.get", key=at + "users/1", fill_ms=60000)["fill_token"]
            store("cache.invalidate", prefix=at + "users/")
            later(at + "an invalidated prefix", "cache.put", {"status": 409}, key=at + "users/1",
                  value=1, fill_token=void)
            later(at + "a fill token", "cache.put", {"ok": True}, {"status": 409},
                  key=at + "filled", value=1, fill_token=token)

    def members(self):
        """Last: who is there, and that it is still the same history."""
        info = self("cluster.info")
        same = {"reconciled": True, "nodes": [
            {"name": node["name"], "number": node["number"], "role": "voter", "up": True}
            for node in info["nodes"]], "groups": [{"id": group["id"]} for group in info["groups"]]}
        self.later("members", "cluster.info", same | {name: info[name] for name in
                                                      ("cluster", "history", "slots")},
                   {"history": {"$not": info["history"]}, "nodes": [{"role": "voter"}] * 3,
                    "groups": same["groups"]})
        position = ask(self.cluster.nodes[0].http, "POST", "/cache/put",
                       {"k": "position", "v": "seen"}).headers["Rukun-Position"]
        self.later("a position of then", "cache.get", {"value": "seen"}, key="position",
                   position=position)

    def group_batches(self, at):
        """Group `a` was delivered and returned, so it waits behind `b`."""
        topic = at + "batches"
        options = {"topic": topic, "group_batch": True, "details": True}
        self("queue.publish", topic=topic,
             messages=[{"data": n, "group": group} for n, group in enumerate("aab")])
        taken = self("queue.consume", max=2, **options)["messages"]
        self("queue.nack", ids=[line["id"] for line in taken], delay_ms=0)
        again = [{"message": line["message"], "deliveries": 2,
                  "first_delivered_at": line["first_delivered_at"]} for line in taken]
        self.later(at + "a batch of a group", "queue.consume",
                   {"messages": [{"message": 2}, *again]}, max=9, **options)

    def sqs_queue(self, at):
        """Its definition is in group 0."""
        name = at.replace("/", "-") + "queue.fifo"
        answer = ask(self.cluster.sqs, "POST", "/",
                     {"QueueName": name,
                      "Attributes": {"FifoQueue": "true", "VisibilityTimeout": "0"}},
                     {"Content-Type": "application/x-amz-json-1.0",
                      "X-Amz-Target": "AmazonSQS.CreateQueue"})
        assert answer.status == 200, answer.json
        self.later(at + "an SQS queue", "queue.info", {"sqs": "fifo", "visibility_ms": 0},
                   topic=name)

    def spill(self, topic, options, **fields):
        """Publishes more than stays in memory. Only the small part of each body is expected."""
        ids = []
        for first in range(0, BACKLOG, BATCH):
            ids += self("queue.publish", topic=topic, **fields, messages=[
                {"data": {"n": n, "padding": PADDING}} | options(n)
                for n in range(first, first + BATCH)])["ids"]
        return ids

    def wait_on_disk(self, topic):
        wait_until(lambda: self("queue.find", prefix=topic)["topics"][0]["disk_messages"] > 0,
                   what=f"{topic} is on disk")

    def later_consumed(self, topic, lines):
        for first in range(0, len(lines), BATCH):
            self.later(f"{topic} from {first}", "queue.consume",
                       {"messages": lines[first:first + BATCH]}, topic=topic, max=BATCH,
                       visibility_ms=DAY)

    def backlog(self, topic):
        """Segments with every kind of waiting message."""
        def options(n):
            kinds = ({"group": f"g{n}"}, {"unique": {"key": f"u{n}", "scope": "queued"}},
                     {"priority": 9, "headers": {"n": str(n)}}, {"deliver_at": FAR})
            return {"tenant": "t"} | kinds[n % 4]

        ids = self.spill(topic, options)
        self.wait_on_disk(topic)
        self.later(topic, "queue.info", {"ready": BACKLOG * 3 // 4, "delayed": BACKLOG // 4},
                   topic=topic)
        for n in range(1, BACKLOG, BATCH):
            self.later(f"{topic}: unique key {n}", "queue.publish", {"id": ids[n]}, None,
                       topic=topic, data=0, **options(n))
            self.later(f"{topic}: delayed message {n + 2}", "queue.peek", {"messages": [
                {"message": {"n": n + 2}, "state": "delayed"}]}, None, topic=topic, id=ids[n + 2])
        ready = sorted((n for n in range(BACKLOG) if n % 4 != 3), key=lambda n: n % 4 != 2)
        self.later_consumed(topic, [
            {"message": {"n": n}} | {name: value for name, value in options(n).items()
                                     if name in ("tenant", "group", "headers")} for n in ready])

    def dead_backlog(self, topic):
        self.spill(topic, lambda n: {})
        for _ in range(0, BACKLOG, BATCH):
            taken = self("queue.consume", topic=topic, max=BATCH)["messages"]
            self("queue.nack", ids=[line["id"] for line in taken], dead=True)
        self.wait_on_disk(topic)
        self.later(topic, "queue.redrive", {"count": BACKLOG}, topic=topic, limit=BACKLOG)
        self.later_consumed(topic, [{"message": {"n": n}} for n in range(BACKLOG)])

    def all(self):
        """Once for the snapshots, and once more for the logs behind them."""
        for at in "early/", "late/":
            if not self.is_redis:
                (self.backlog if at == "early/" else self.dead_backlog)(at + "backlog")
            self.locks(at)
            self.queues(at)
            self.deliveries(at)
            self.one_of_a_kind(at)
            self.topics(at)
            self.jobs(at)
            self.failures(at)
            self.job_sets(at)
            self.keyed_sets(at)
            version_21.store_all(self, at)
            version_22.store_all(self, at)
            version_23.store_all(self, at)
            version_24.store_all(self, at)
            cache_tags.store_all(self, at)
            controls.store_all(self, at)
            version_26.store_all(self, at)
            self.group_batches(at)
            self.sqs_queue(at)
            self.caches(at)
            for n in range(600 if at == "early/" else 0):
                self("cache.put", key=f"filler/{n}", value=n)
        self.members()


def prove(store, lines):
    """Each line that changes nothing is so right now: a mistake here is no loss later."""
    for line in lines:
        if line.get("call") in ("queue.info", "queue.peek", "cache.get", "lock.info",
                                "cluster.info", "queue.stats") and "since" not in line:
            _, seen = call(store.cluster.nodes[0].http, line["call"], **line["with"])
            missing = lack(seen, pattern(line["is"]))
            assert not missing, f"{line['what']}: {missing} in {seen!r:.2000}"


def pack(path, cluster):
    """The folders of all nodes, without whose they were and when."""
    def plain(member):
        member.uid = member.gid = member.mtime = 0
        member.uname = member.gname = ""
        return member
    with tarfile.open(path, "w:xz", preset=9 | lzma.PRESET_EXTREME) as archive:
        for node in cluster.nodes:
            with open(f"{node.data}/reserve", "r+b") as reserve:    # its noise does not compress
                reserve.write(bytes(os.fstat(reserve.fileno()).st_size))
            archive.add(node.data, node.name, filter=plain)


def dump(redis):
    """All keys as commands that make them again: a character is a byte."""
    def command(*words):
        out.write(json.dumps([(word if isinstance(word, bytes) else str(word).encode())
                              .decode("latin-1") for word in words]) + "\n")
    out, cursor, keys = io.StringIO(), b"0", set()
    while True:
        cursor, some = redis("SCAN", cursor, "COUNT", 1000)
        keys |= set(some)
        if cursor == b"0":
            break
    reads = {b"string": ("SET", ["GET"], []), b"hash": ("HSET", ["HGETALL"], []),
             b"list": ("RPUSH", ["LRANGE"], [0, -1]),
             b"zset": ("ZADD", ["ZRANGE"], [0, -1, "WITHSCORES"])}
    for key in sorted(keys):
        write, read, rest = reads[redis("TYPE", key)]
        value = redis(*read, key, *rest)
        if write == "ZADD":
            value = [word for pair in zip(value[1::2], value[::2]) for word in pair]
        command(write, key, *(value if isinstance(value, list) else [value]))
        end = redis("PEXPIRETIME", key)
        if end > 0:
            command("PEXPIREAT", key, end)
    return out.getvalue()


def start(cluster):
    """The first node also listens for SQS, on `cluster.sqs`."""
    cluster.sqs = f"127.0.0.1:{free_ports(1)[0]}"
    cluster.flags += ["--sqs", cluster.sqs]
    cluster.nodes[0].start()
    del cluster.flags[-2:]
    cluster.start()


def embedded(rukund, tool, out):
    flags = ["--cluster", "compat", "--snapshot-threshold-bytes", "4000", "--memory-bytes", MEMORY]
    with Cluster(rukund, flags=flags) as cluster:
        start(cluster)
        store = Store(cluster)
        store.all()
        prove(store, store.kept)
        backup = cluster.folder / "backup"
        subprocess.run([tool, "--endpoints", cluster.rpc, "snapshot", "save", backup], check=True,
                       env=os.environ | {"RUKUN_RUKUND": rukund})
        (out / "backup.xz").write_bytes(lzma.compress(backup.read_bytes(), preset=9))
        store.ended_ms = int(time.time() * 1000)
        # Two as in an upgrade, one as in a fall.
        cluster.nodes[2].stop(signal.SIGKILL)
        for node in cluster.nodes[:2]:
            assert node.stop() == 0
        for node in cluster.nodes:
            snapshots = list((node.data / "snap").glob("*.snap"))
            segments = list((node.data / "backlog").rglob("*.seg"))
            print(f"{node.name}: {len(snapshots)} snapshots, {len(segments)} segments")
            assert snapshots and segments
        pack(out / "nodes.tar.xz", cluster)
        return store


def with_redis(rukund, out):
    with Cluster(rukund, flags=["--cluster", "compat"]) as cluster:
        redis = Redis(cluster.folder / "redis")
        cluster.flags += ["--engine", "redis", "--redis-url", f"redis://127.0.0.1:{redis.port}"]
        start(cluster)
        store = Store(cluster, is_redis=True)
        store.all()
        prove(store, store.kept)
        # Those of locks and quotas are shown by whoever leads them, and those of SQS only
        # with its listener.
        store.metrics = [name for name in metric_names(cluster)
                         if not name.startswith(("rukun_lock", "rukun_quota", "rukun_sqs"))]
        store.ended_ms = int(time.time() * 1000)
        assert cluster.stop() == [0, 0, 0]
        # On a slow machine, idempotency records of a minute would expire during the comparison.
        for key in redis("KEYS", "*"):
            if 0 <= redis("PTTL", key) < 10_000:
                redis("DEL", key)
        (out / "redis.txt").write_text(dump(redis))
        digest = redis("DEBUG", "DIGEST")
        redis("FLUSHALL")
        redis.load(out / "redis.txt")
        assert redis("DEBUG", "DIGEST") == digest
        redis.close()
        pack(out / "redis-nodes.tar.xz", cluster)
        return store


def main():
    rukund, tool = (os.path.abspath(program) for program in sys.argv[1:3])
    out = pathlib.Path(sys.argv[3])
    if (out / "expect.json.xz").exists():
        sys.exit(f"{out} already has data, which must not change; name another directory")
    out.mkdir(exist_ok=True)
    first, second = embedded(rukund, tool, out), with_redis(rukund, out)
    expect = json.dumps({
        "stored_ms": first.ended_ms, "redis_stored_ms": second.ended_ms, "folders": first.kept,
        "backup": first.restored, "redis": second.kept, "redis_metrics": second.metrics},
        ensure_ascii=False, indent=0) + "\n"
    (out / "expect.json.xz").write_bytes(lzma.compress(expect.encode()))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main()
