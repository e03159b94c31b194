"""Wrote this directory, with the build of e5ec8546. See recording/release_data.py."""

import concurrent.futures
import time

from fixtures.clock import Clock
from kit import ask, call, wait_until
from recording.machine_data import DAY, HOUR, YEAR
from recording.release_data import BACKLOG, BATCH, PADDING, main, store_of

from ..stored import memoized


class Store(store_of("2f6f8116")):
    entries_per_call = 3  # of a memoized function

    def on_disk(self, topic):
        return self("queue.find", prefix=topic)["topics"][0].get("disk_messages")

    def mishaps(self):
        """One start with a clock that is two hours fast, and a segment that every node loses."""
        cluster, usual = self.cluster, self.cluster.environment
        cluster.stop()
        cluster.environment = usual | Clock(cluster.folder, time.time() * 1000 + 2 * HOUR).environment
        cluster.start()
        self("schedule.set", name="shifted", topic="shifted", cron="* * * * * *", overlap="skip")
        wait_until(lambda: self("schedule.list", prefix="shifted")["schedules"][0]["fired"])
        self.later("a schedule that fired early", "schedule.list",
                   {"schedules": [{"fired": {"$above": 0}}]}, prefix="shifted")
        for at in "early/", "late/":  # A group takes over the fast clock with its next write.
            self("queue.configure", topic=at + "appointment")
        for _ in range(BACKLOG):
            self("queue.publish", topic="lost", data=PADDING)
        wait_until(lambda: self.on_disk("lost"), 60)
        time.sleep(3)
        lost = self.on_disk("lost")
        for node in cluster.nodes:
            assert ask(node.http, "GET", "/snapshot").status == 200
        cluster.stop()
        for file in cluster.folder.glob("n?/backlog/*.seg"):
            file.unlink()
        cluster.environment = usual
        cluster.start()

        def is_blocked():
            _, answer = call(cluster.nodes[0].http, "queue.consume", topic="lost", max=BATCH)
            if answer.get("messages"):
                self("queue.ack", ids=[line["id"] for line in answer["messages"]])
            return answer.get("code") == "corrupt"
        wait_until(is_blocked, 60)
        time.sleep(10)  # Until every segment is marked.
        self.later("lost messages", "queue.discard_lost", {"count": lost}, topic="lost")

    def calendar(self, at):
        """With a lost offset, the message would be two hours early."""
        topic, due = at + "appointment", self.began_ms + HOUR
        self("queue.publish", topic=topic, data=1, deliver_at=due)
        self.later(topic, "queue.peek", {"messages": [{"state": "delayed", "due_at": due}]}, ...,
                   HOUR // 2, topic=topic)
        self.later(topic + " is due", "queue.consume", {"message": 1}, None, None, DAY, topic=topic,
                   wait_ms=20000)

    def long_outbox(self, at):
        """Copies for a full subscriber. The embedded engine moves them to disk."""
        source, copy = at + "bulk", at + "slow subscriber"
        count = BATCH if self.is_redis else BACKLOG
        self("queue.configure", topic=copy, messages_max=1)
        self("queue.subscribe", topic=source, to=copy)
        for n in range(count):
            self("queue.publish", topic=source, data=[n, PADDING], headers={"n": str(n)})
        self("queue.publish", topic=source, data="brief", ttl_ms=30 * DAY)
        wait_until(lambda: self.is_redis or self.on_disk(source), 60)
        self.later(source, "queue.info", {"outbox": count}, ..., 29 * DAY, topic=source)
        self.later(copy + " gets room", "queue.configure", {}, topic=copy, messages_max=0)
        take = {"topic": copy, "wait_ms": 20000, "visibility_ms": DAY}
        for n in range(count):
            self.later(f"{copy} gets {n}", "queue.consume",
                       {"message": [n, PADDING], "headers": {"n": str(n)}}, **take)
        self.later(copy + " gets the last", "queue.consume", {"message": "brief"}, ..., 29 * DAY,
                   **take)
        self.later(copy + " gets nothing expired", "queue.consume", {"message": None}, None, None,
                   31 * DAY, topic=copy, wait_ms=500)

    def small_messages(self, at):
        """Redis packs these, their topic's counters, and the responses of a client with few."""
        topic, lines = at + "small", []
        for n in range(200):
            fields = {"topic": topic, "data": n, "priority": n % 2 * 5, "headers": {"n": str(n)}}
            fields |= {"client": f"waiting-{at[:-1]}" if n < 198 else f"brief-{at[:-1]}",
                       "seq": n + 2, "first_unanswered": 1} | ({"ttl_ms": YEAR} if n % 3 else {})
            lines.append({"message": n, "headers": fields["headers"],
                          "message_id": self("queue.publish", **fields)["id"]})
            if n in (0, 100, 199):
                self.later(f"{topic}: a retry of {n}", "queue.publish",
                           {"id": lines[-1]["message_id"]}, None, HOUR // 6, **fields)
        lines = lines[1::2] + lines[::2]
        taken = self("queue.consume", topic=topic, max=10, visibility_ms=DAY)["messages"]
        self.later(topic, "queue.stats", {"published": 200, "delivered": 10}, None, topic=topic)
        self.later(topic + ": an ack", "queue.ack", {"ack": True}, None, HOUR, id=taken[-1]["id"])
        self.later(topic + " in order", "queue.consume", {"messages": lines[10:]},
                   {"messages": [{"message": line["message"]} for line in lines]}, HOUR, topic=topic,
                   max=200)

    def unconfirmed(self):
        """The embedded engine packs a client's responses once 2,048 are unconfirmed."""
        fields = {"key": "unconfirmed", "delta": 1, "client": "patient", "first_unanswered": 1}
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            sums = list(pool.map(lambda seq: self("cache.add", seq=seq, **fields), range(2, 2200)))
        for n in 0, 400, 2100:
            self.later(f"packed response {n}", "cache.add", {"value": sums[n]["value"]}, None,
                       HOUR // 6, seq=n + 2, **fields)

    def rights(self, at):
        """After a fast clock, downtime postpones a token's expiry, so its exact time is not pinned."""
        super().rights(at)
        for token in self.kept[-1]["is"]["tokens"]:
            for name in token.keys() & {"expires_at", "former_until"}:
                token[name] = {"$above": token[name] - 5000}

    def failures(self, at):
        store, later = self, self.later
        doomed, dead, fatal, snoozed, blocked = (
            at + name for name in ("doomed", "failed", "fatal", "snoozed", "overlapping"))
        key, brief = {"key": "k", "scope": "acked"}, {"visibility_ms": 100, "wait_ms": 20000}
        store("queue.configure", topic=dead)
        store("queue.configure", topic=doomed, deliveries_max=1, dead_topic=dead, keep_ms=DAY)
        store("queue.publish", topic=doomed, messages=[{"data": "Unique", "unique": key}, {"data": 2}])
        _, slow = store("queue.consume", topic=doomed, max=2, **brief)["messages"]
        wait_until(lambda: store("queue.info", topic=dead)["ready"] == 2)
        [line] = store("queue.peek", topic=dead, search="unique")["messages"]
        later(at + "a time of failure", "queue.peek", {"messages": [{"failed_at": line["failed_at"]}]},
              topic=dead, search="unique")
        later(at + "a job in a dead_topic", "queue.job", {"state": "dead"}, None, HOUR, id=slow["id"])
        later(at + "its late ack", "queue.ack", {"ack": True}, None, HOUR, id=slow["id"])
        later(at + "a redrive", "queue.redrive", {"count": 1}, topic=dead, limit=1)
        later(at + "which arrives", "queue.consume", {"message": "Unique"}, topic=doomed,
              wait_ms=20000)
        later(at + "a duplicate", "queue.publish", {}, topic=doomed, data=3, unique=key)
        later(at + "which is dropped", "queue.info", {"ready": 0}, topic=doomed)

        store("queue.publish", topic=fatal, data=1)
        for _ in range(2):
            store("queue.consume", topic=fatal, **brief)
        wait_until(lambda: store("queue.info", topic=fatal)["ready"])
        later(at + "two timeouts", "queue.consume", {"alone": True}, topic=fatal)

        store("queue.publish", topic=snoozed, data=1)
        store("queue.return", id=store("queue.consume", topic=snoozed)["id"], delay_ms=20 * DAY)
        later(snoozed, "queue.info", {"delayed": 1}, ..., 19 * DAY, topic=snoozed)
        later(snoozed + " is due", "queue.consume", {"message": 1}, None, None, 21 * DAY,
              topic=snoozed, wait_ms=20000)

        name = "blocked/" + at
        store("schedule.set", name=name, topic=blocked, every_ms=100, overlap="skip")
        wait_until(lambda: store("schedule.list", prefix=name)["schedules"][0]["blocked"])
        store("schedule.pause", name=name)
        later(at + "skipped firings", "schedule.list",
              {"schedules": [{"fired": 1, "skipped": {"$above": 0}, "blocked": True}]}, prefix=name)

    def removed(self, at):
        """The first step of each half."""
        for kind in (super().removed, self.calendar, self.long_outbox, self.small_messages,
                     self.failures):
            kind(at)
        memoized(self.cluster, "stored")
        assert len(self("cache.find", cache="copies")["keys"]) == self.entries_per_call

    def all(self, sources):
        if not self.is_redis:
            self.mishaps()
            self.unconfirmed()
        super().all(sources)


if __name__ == "__main__":
    main(Store)
