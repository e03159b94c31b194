"""Wrote this directory, with the build of b43979c4. See recording/release_data.py."""

from kit import call, wait_until
from recording.machine_data import DAY, HOUR, YEAR
from recording.release_data import BACKLOG, PADDING, main, store_of

from ..stored import submitted

COUNTS = "state", "total", "pending", "done", "dead", "removed", "added", "checksum"


class Store(store_of("e5ec8546")):
    def __call__(self, operation, headers=None, /, **fields):
        """A response is kept for a minute after its deadline, which a slow machine would exceed."""
        patience = {"deadline_ms": HOUR // 6} if "client" in fields else {}
        return super().__call__(operation, headers, **patience | fields)

    def take(self, topic, count=1):
        return self("queue.consume", topic=topic, max=count, visibility_ms=DAY,
                    wait_ms=20000)["messages"]

    def ready(self, topic):
        return call(self.cluster.nodes[0].http, "queue.info", topic=topic)[1].get("ready")

    def fill(self, topic, items, name="s", **opening):
        """Returns the key of a new set, and the IDs of its jobs."""
        key = {"topic": topic, "name": name}
        self("jobset.open", **key, ttl_ms=YEAR, keep_ms=YEAR, **opening)
        return key, self("queue.publish", topic=topic, jobset=name, jobset_offset=0,
                         jobset_checksum=77, messages=[{"data": item} for item in items])["ids"]

    def remember(self, key, until=360 * DAY):
        """A restore gives new message IDs. After a fast clock, downtime postpones the expiry."""
        what, info = f"the set {key['name']} of {key['topic']}", self("jobset.info", **key)
        rows = self("jobset.results", **key, limit=1000)["results"]
        del info["bytes"]
        if "expires_at" in info:
            info["expires_at"] = {"$above": info["expires_at"] - 5000}
        self.later(what, "jobset.info", info, {name: info[name] for name in COUNTS}, until, **key)
        self.later(what + ": its results", "jobset.results", {"results": rows}, {"results": [
            {name: row[name] for name in row if name != "id"} for row in rows]}, until, **key,
            limit=1000)

    def work(self, topic, count, until=None):
        self.later(f"{topic}: {count} jobs run", "work", {"acked": count}, ..., until, topic=topic,
                   count=count)

    def wait_for(self, what, operation, wanted, restored=..., until=None, /, **fields):
        self.later(what, "await", wanted, restored, until, operation=operation, wanted=wanted,
                   **fields)

    def step(self, topic, event, until=None, wanted=None, **counts):
        headers = {f"rukun-jobset-{name}": str(n) for name, n in {"event": event, **counts}.items()}
        self.later(f"{topic}: the step {event}", "queue.consume",
                   {"messages": [{"message": event, "headers": headers} | (wanted or {})]}, ...,
                   until, topic=topic, max=9, wait_ms=20000, visibility_ms=DAY)

    def open_set(self, at):
        topic, until = at + "adding", 360 * DAY
        options = {"priority": 2, "group": "g", "tenant": "t"}
        step = {"topic": topic + " step", "data": "complete", "headers": {"a": "b"}} | options
        key, _ = self.fill(topic, "abc", on_complete=step)
        self("queue.ack", id=self.take(topic)[0]["id"], value=1)
        self.remember(key)
        more = {"topic": topic, "jobset": "s", "data": "d"}
        for what, operation, wanted, fields in [
                ("the same step", "jobset.open", {"created": False}, key | {"on_complete": step}),
                ("another step", "jobset.open", {"status": 409, "code": "exists"},
                 key | {"on_complete": step | {"data": 1}}),
                ("a repeat", "queue.publish", {"status": 412}, more | {"jobset_offset": 0}),
                ("the next job", "queue.publish", {}, more | {"jobset_offset": 3}),
                ("the seal", "jobset.seal", {"pending": 3}, key | {"added": 4})]:
            self.later(f"{topic}: {what}", operation, wanted, ..., until, **fields)
        self.work(topic, 3, until)
        self.step(step["topic"], "complete", until, options, total=4, done=4)
        self.later(topic + " expires", "queue.consume", {"message": None}, None, None, 2 * YEAR,
                   topic=topic)

    def running_set(self, at):
        """More than one record of rows, results of each size, a follow-up and a job in flight."""
        topic, steps = at + "running", at + "running steps"
        key, ids = self.fill(topic, range(300), on_success={"topic": steps, "data": "success"})
        self("jobset.seal", **key)
        jobs = self.take(topic, 298)
        for job, result in zip(jobs, (7, {"url": "/thumbs/ü.png"}, "long " * 200)):
            self("queue.ack", id=job["id"], value=result)
        self("queue.ack", id=jobs[3]["id"], publish=[{"topic": topic, "data": 0, "jobset": "s"}])
        self("queue.ack", ids=[job["id"] for job in jobs[4:-1]])
        self.remember(key, None)
        self.later(topic + " is counted", "queue.stats", {"jobsets_running": 1}, topic=topic)
        self.later(topic + ": a member", "queue.consume", {"jobset": "s"}, topic=topic,
                   visibility_ms=100)
        self.later(topic + ": the job in flight", "queue.return", {}, None, HOUR, id=jobs[-1]["id"])
        self.work(topic, 4, HOUR)
        self.step(steps, "success", HOUR, total=301, done=301)

    def failed_set(self, at):
        """It is complete, and a redrive from its dead_topic publishes the other step."""
        topic, letters, steps = (at + name for name in ("partial", "partial dead", "partial steps"))
        self("queue.configure", topic=topic, dead_topic=letters, deliveries_max=1)
        key, _ = self.fill(topic, "abc", **{"on_" + event: {"topic": steps, "data": event}
                                            for event in ("complete", "success")})
        self("jobset.seal", **key)
        good, bad = self.take(topic, 2)
        self("queue.ack", id=good["id"])
        self("queue.nack", id=bad["id"], reason="invalid row ü")
        self("queue.consume", topic=topic, visibility_ms=100)
        wait_until(lambda: self.ready(letters) == 2)
        until = 360 * DAY
        self.remember(key)
        self.step(steps, "complete", done=1, dead=2)
        self.later(topic + ": a redrive", "queue.redrive", {"count": 2}, ..., until, topic=letters)
        self.work(topic, 2, until)
        self.step(steps, "success", until, done=3, dead=0)

    def ended_sets(self, at):
        topic = at + "ended"
        for name, operation in ("cancelled", "jobset.cancel"), ("removed", "jobset.seal"):
            key, ids = self.fill(topic, "ab", name)
            self("queue.ack", id=self.take(topic)[0]["id"], value=name)
            self(operation, **key)
            if name == "removed":
                self("queue.delete", id=ids[1])
            wait_until(lambda: self("jobset.info", **key)["removed"])
            self.remember(key)
        key = {"topic": topic, "name": "stale ü"}
        self("jobset.open", **key, ttl_ms=100, keep_ms=YEAR)
        wait_until(lambda: self("jobset.info", **key)["state"] == "expired")
        self.remember(key)
        self.wait_for(topic + " is listed", "jobset.list", {"jobsets": [
            {"state": state} for state in ("cancelled", "complete", "expired")]}, ..., 360 * DAY,
            prefix=topic)
        self.later(topic + " is deleted in time", "await", {"jobsets": []}, None, None, 2 * YEAR,
                   operation="jobset.list", wanted={"jobsets": []}, topic=topic)

    def set_on_disk(self, at):
        """The index on disk ties members to their set, and dead letters to their source."""
        topic, letters, until = at + "large", at + "large dead", 29 * DAY
        key = {"topic": topic, "name": "s"}
        self("queue.configure", topic=topic, dead_topic=letters)
        self("jobset.open", **key, keep_ms=YEAR)
        ids = [self("queue.publish", topic=topic, jobset="s", data=[n, PADDING])["id"]
               for n in range(2 * BACKLOG)]
        self("jobset.seal", **key)
        for _ in range(BACKLOG):
            self("queue.nack", id=self.take(topic)[0]["id"], dead=True)
        wait_until(lambda: self.ready(letters) == BACKLOG, 60)
        wait_until(lambda: self.on_disk(topic) and self.on_disk(letters), 60)
        self.later(topic + " is purged", "queue.purge", {"count": BACKLOG}, topic=topic)
        self.wait_for(topic + " then ends", "jobset.info",
                      {"state": "complete", "dead": BACKLOG, "removed": BACKLOG}, **key)
        self.later(letters + ": a redrive", "queue.redrive", {"count": 1}, topic=letters, limit=1)
        self.later(letters + ": it arrives", "queue.consume",
                   {"message": [0, PADDING], "jobset": "s"}, topic=topic, wait_ms=20000)
        self.later(letters + " is purged", "queue.purge", {}, topic=letters)
        for id in ids[BACKLOG // 2], ids[BACKLOG - 1]:
            self.later(letters + ": its job is removed", "await", {"status": 404}, None, until,
                       operation="queue.job", wanted={"code": "not_found"}, id=id)

    def identities(self, at):
        """Jobs in a dead_topic, one that has returned from there, and one whose letter is gone."""
        topic, letters, until = at + "payments", at + "failed payments", 29 * DAY
        self("queue.configure", topic=topic, dead_topic=letters, keep_ms=20 * DAY)
        returned, deleted, waiting, doomed, newer = self(
            "queue.publish", topic=topic, messages=[{"data": n} for n in range(5)])["ids"]
        for job in self.take(topic, 4):
            self("queue.nack", id=job["id"], dead=True, reason="declined")
        wait_until(lambda: self.ready(letters) == 4)
        self("queue.redrive", topic=letters, ids=[returned])
        self("queue.delete", id=self("queue.peek", topic=letters)["messages"][0]["message_id"])
        wait_until(lambda: self("queue.job", id=deleted)["state"] == "removed")
        wait_until(lambda: self("queue.job", id=returned)["state"] == "ready")
        self.later(topic + ": finished jobs", "queue.finished",
                   self("queue.finished", topic=topic), None, 19 * DAY, topic=topic)
        self.later(topic + ": a pinned record", "queue.job", self("queue.job", id=waiting), None,
                   until, id=waiting)
        self.later(topic + ": a redrive by ID", "queue.redrive", {"count": 1}, None, until,
                   topic=letters, ids=[waiting])
        self.wait_for(topic + ": it arrives", "queue.job", {"state": "ready"}, None, until, id=waiting)
        self.later(topic + ": each has its ID", "queue.consume", {"messages": [
            {"message_id": id} for id in (newer, returned, waiting)]},
            {"messages": [{"message": 4}, {"message": 0}]}, until, topic=topic, max=9)
        self.later(topic + ": a purge", "queue.purge", {"count": 1}, {"count": 2}, until,
                   topic=letters)
        self.wait_for(topic + ": its notice", "queue.job", {"state": "removed"}, None, until,
                      id=doomed)

    def controls(self, at):
        store, later, topic = self, self.later, at + "controls"
        store("queue.configure", topic=topic, retry_jitter_ms=1234)
        store("queue.publish", topic=topic, messages=[{"data": "snoozed"}, {"data": "failed"}])
        snoozed, failed = self.take(topic, 2)
        store("queue.return", id=snoozed["id"], delay_ms=20 * DAY, snooze=True)
        store("queue.nack", id=failed["id"], delay_ms=0)
        later(topic + ": jitter", "queue.info", {"retry_jitter_ms": 1234}, topic=topic)
        later(topic + ": a failure", "queue.peek", {"messages": [{"failures": 1}]}, ..., 19 * DAY,
              topic=topic, state="ready", report_failures=True)
        later(topic + ": a snoozed job goes last", "queue.consume",
              {"messages": [{"message": "failed"}, {"message": "snoozed"}]}, None, None, 21 * DAY,
              topic=topic, max=2)

        topic = at + "burst"  # On Redis, the numbers of its messages run ahead of the clock.
        burst = store("queue.publish", topic=topic, messages=[{"data": 0}] * 500)["ids"]
        later(topic, "queue.job", store("queue.job", id=burst[-1]), None, id=burst[-1])

    def responses(self, at):
        """Stored responses with the new parts."""
        topic, client = at + "retried", {"client": "new-" + at[:-1], "first_unanswered": 1}
        twice = [{"data": 1, "publish_id": "p"}, {"data": 2, "publish_id": "q"}]
        self("queue.publish", topic=topic, messages=twice[:1])
        self("queue.nack", id=self.take(topic)[0]["id"], delay_ms=0)
        for seq, (operation, fields) in enumerate([
                ("jobset.open", {"topic": topic, "name": "s"}),
                ("queue.publish", {"topic": topic, "messages": twice, "jobset": "s",
                                   "report_duplicates": True}),
                ("queue.consume", {"topics": [topic + " not", topic], "order": "rotate", "max": 2,
                                   "report_failures": True, "visibility_ms": DAY, "wait_ms": 1000}),
                ("cache.add", {"key": topic, "delta": 5})], 2):
            fields |= client | {"seq": seq}
            self.later(f"{topic}: {operation}", operation, self(operation, **fields), None,
                       HOUR // 6, **fields)

    def reserve(self):
        """The last start has a Redis URL with reserve=1."""
        cluster, redis = self.cluster, self.redis
        cluster.stop()
        redis("CONFIG", "SET", "maxmemory", "1gb")
        cluster.flags[cluster.flags.index("--redis-url") + 1] += "?reserve=1"
        cluster.start()
        wait_until(lambda: self("queue.publish", topic="reserved", data=1) and
                   redis("EXISTS", "q:{reserved}:reserve"), pause=0.5)
        self.work("reserved", self.ready("reserved"))

    def removed(self, at):
        """The first step of each half."""
        if not self.is_redis and at == "early/":
            self.set_on_disk(at)
        for kind in (super().removed, self.open_set, self.running_set, self.failed_set,
                     self.ended_sets, self.identities, self.controls, self.responses):
            kind(at)
        submitted(self.cluster)

    def all(self, sources):
        super().all(sources)
        if self.is_redis:
            self.reserve()


if __name__ == "__main__":
    main(Store)
