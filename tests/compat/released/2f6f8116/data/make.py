"""Wrote this directory, with the build of 2f6f8116. See recording/release_data.py."""

import pathlib
import sqlite3

import rukun.outbox
from fixtures.aws import aws, notification, queue_arn, subscription, with_sqs
from kit import Access, Cluster, wait_until
from recording.machine_data import DAY, HOUR, YEAR
from recording.release_data import BACKLOG, BATCH, PADDING, main, secret, store_of

from ..stored import OUTBOX_OPTIONS, OUTBOX_VALUES, Invoice


class Store(store_of("bb09a4f")):
    @staticmethod
    def new_cluster(rukund: str, flags: list[str]) -> Cluster:
        return with_sqs(Cluster(rukund, flags=[*flags, "--memory-bytes", "64MiB"]))

    def dump(self) -> str:
        """Keys that are about to expire go first, so that none expires during the dump."""
        for key in self.redis("KEYS", "*"):
            if 0 <= self.redis("TTL", key) < 20:
                self.redis("DEL", key)
        return super().dump()

    def backlog(self, at):
        """More than stays in memory, with every kind of waiting message."""
        topic = at + "backlog"

        def options(n):
            return {"tenant": "t"} | (
                {"group": f"g{n}"}, {"unique": {"key": f"u{n}", "scope": "queued"}},
                {"priority": 9, "headers": {"n": str(n)}}, {"delay_ms": 30 * DAY})[n % 4]
        ids = [self("queue.publish", topic=topic, data=[n, PADDING], **options(n))["id"]
               for n in range(BACKLOG)]
        wait_until(lambda: self("queue.find", prefix=topic)["topics"][0]["disk_messages"], 60)
        for n in range(1, BACKLOG, BATCH):
            self.later(f"{topic}: unique key {n}", "queue.publish", {"id": ids[n]}, None,
                       topic=topic, data=0, **options(n))
        order = sorted(range(BACKLOG), key=lambda n: n % 4 != 2)
        for numbers, *span in (([n for n in order if n % 4 != 3], 29 * DAY, None),
                               (order, None, 31 * DAY)):
            self.later(topic, "queue.info", {"ready": len(numbers),
                       "delayed": BACKLOG - len(numbers)}, ..., *span, topic=topic)
            for first in range(0, len(numbers), BATCH):
                lines = [{"message": [n, PADDING]} | {
                    name: value for name, value in options(n).items()
                    if name not in ("unique", "delay_ms")} for n in numbers[first:first + BATCH]]
                self.later(f"{topic} from {first}", "queue.consume", {"messages": lines}, ...,
                           *span, topic=topic, max=BATCH, visibility_ms=DAY)

    def relay(self, at):
        """A copy, a follow-up and a dead letter, each on its way to a full topic."""
        store, later, source, work = self, self.later, at + "events", at + "work"
        targets = copy, follow, dead = at + "copy", at + "follow-up", at + "dead letter"
        for topic in targets:
            store("queue.configure", topic=topic, messages_max=1)
            store("queue.publish", topic=topic, data="first")
        route = {"topic": source, "to": copy, "filter": {"type": {"prefix": "order."}}}
        store("queue.subscribe", **route)
        store("queue.publish", topic=source, data=copy, tenant="t", headers={"type": "order.paid"})
        store("queue.configure", topic=work, dead_topic=dead)
        store("queue.publish", topic=work, messages=[{"data": dead, "tenant": "t"}] * 2)
        store("queue.ack", id=store("queue.consume", topic=work)["id"],
              publish=[{"topic": follow, "data": follow, "tenant": "t"}])
        store("queue.nack", id=store("queue.consume", topic=work)["id"], dead=True)
        later(at + "a subscription", "queue.subscriptions", {"subscriptions": [route]}, topic=source)
        later(at + "a waiting copy", "queue.info", {"outbox": 1}, topic=source)
        later(at + "two more wait", "queue.info", {"outbox": 2, "dead_topic": dead}, topic=work)
        for topic in targets:
            later(topic + " gets room", "queue.configure", {}, topic=topic, messages_max=0)
            for wanted in {"message": "first"}, {"message": topic, "tenant": "t"}:
                later(topic + " arrives", "queue.consume", wanted, topic=topic, wait_ms=20000,
                      visibility_ms=DAY)
        for kind in "refund", "order.new":
            later(at + kind, "queue.publish", {}, topic=source, data=kind, headers={"type": kind})
        later(at + "the filter applies", "queue.consume", {"message": "order.new"}, topic=copy,
              wait_ms=20000)

    def schedules(self, at):
        store, later, topic = self, self.later, at + "reports"
        message = {"headers": {"a": "b"}, "priority": 2, "group": "g", "tenant": "t"}
        yearly = {"name": at + "a", "cron": "30 2 1 6 *", "timezone": "Asia/Tokyo", "topic": topic,
                  "data": [1], "missed": "once", "overlap": "skip"} | message
        hourly = {"name": at + "b", "every_ms": HOUR, "topic": topic, "missed": "all"}
        next_at = store("schedule.set", **yearly)["next_at"]
        store("schedule.set", **hourly)
        store("schedule.pause", name=at + "b")
        later(at + "schedules", "schedule.list",
              {"schedules": [yearly, hourly | {"paused": True, "fired": 0}]}, prefix=at)
        later(at + "the next firing", "schedule.list", {"schedules": [{"next_at": next_at}]}, ...,
              DAY, prefix=at + "a")
        later(at + "a missed firing", "queue.consume", {"message": [1]} | message, None, None, YEAR,
              topic=topic, wait_ms=20000)

    def limits(self, at):
        store, later, topic = self, self.later, at + "fair"
        settings = {"in_flight_max": 9, "rate_max": 900, "tenant_in_flight_max": 2,
                    "tenant_rate_max": 800, "deliveries_max": 0}
        store("queue.configure", topic=topic, **settings)
        store("queue.publish", topic=topic, messages=[
            {"data": name, "tenant": name[0]} for name in ("a1", "a2", "a3", "b1")])
        later(at + "limits on delivery", "queue.info", settings, topic=topic)
        later(at + "tenants take turns", "queue.consume", {"messages": [
            {"message": name} for name in ("a1", "b1", "a2")]}, topic=topic, max=9)
        quota = {"prefix": at + "team/", "bytes_max": 1000000, "objects_max": 1}
        store("quota.set", **quota)
        store("queue.publish", topic=at + "team/a", data=1)
        later(at + "a quota", "quota.list", {"quotas": [quota]}, prefix=at)
        later(at + "which is full", "queue.publish", {"status": 507, "code": "full"},
              topic=at + "team/a", data=2)
        store("cache.configure", cache=at + "kept", policy="none")
        later(at + "a cache policy", "cache.stats", {"policy": "none"}, cache=at + "kept")

    def sqs(self, at):
        name = at[:-1]
        pair = self("token.access_key", self.token("token.create", "aws-" + name,
                                                   secret("aws-" + name), role="admin"))

        def store(action, **fields):
            answer = aws(self.cluster.nodes[0], pair, action, fields)
            assert answer["status"] == 200, (action, answer)
            return answer

        def later(what, action, wanted, restored=..., until=None, /, **fields):
            self.later(at + what, action, wanted, restored, until, **fields)
            for lines in (self.kept, self.restored) if restored is not None else (self.kept,):
                lines[-1]["pair"] = pair

        settings = {"FifoQueue": "true", "ContentBasedDeduplication": "true",
                    "VisibilityTimeout": "43200", "MessageRetentionPeriod": "1209600"}
        url = store("CreateQueue", QueueName=name + ".fifo", Attributes=settings,
                    tags={"team": "a"})["QueueUrl"]
        attributes = {"b": {"DataType": "Binary.png", "BinaryValue": "AP8="}}
        fields = {"QueueUrl": url, "MessageGroupId": "g", "MessageAttributes": attributes}
        sent = {body: store("SendMessage", MessageBody=body, **fields) for body in "abc"}
        handle = store("ReceiveMessage", QueueUrl=url)["Messages"][0]["ReceiptHandle"]
        later("a FIFO queue", "GetQueueAttributes", {"Attributes": settings | {
            "QueueArn": queue_arn(name + ".fifo")}}, QueueUrl=url, AttributeNames=["All"])
        later("its tags", "ListQueueTags", {"Tags": {"team": "a"}}, QueueUrl=url)
        if at == "late/":  # Within the five minutes of deduplication.
            later("a duplicate", "SendMessage", {}, None, HOUR, MessageBody="c", **fields)
        later("a receipt handle", "DeleteMessage", {}, None, HOUR, QueueUrl=url,
              ReceiptHandle=handle)
        later("its messages", "ReceiveMessage", {"Messages": [
            {"Body": body, "MessageId": sent[body]["MessageId"], "MessageAttributes": attributes,
             "Attributes": {"SequenceNumber": sent[body]["SequenceNumber"], "MessageGroupId": "g"}}
            for body in "bc"]}, {"Messages": [{"Body": body} for body in "abc"]}, HOUR,
            QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=20, AttributeNames=["All"],
            MessageAttributeNames=["All"])

        url = store("CreateQueue", QueueName=name)["QueueUrl"]
        topic = store("sns:CreateTopic", Name=name)["TopicArn"]
        store("sns:Subscribe", **subscription(topic, name, RawMessageDelivery="true",
                                              FilterPolicy='{"kind": ["order"]}'))
        for kind in "other", "order":
            later("an SNS topic", "sns:Publish", {}, **notification(topic, kind))
        later("its filter", "ReceiveMessage", {"Messages": [{"Body": "order"}]}, QueueUrl=url,
              WaitTimeSeconds=20)

    def removed(self, at):
        """The first step of each half."""
        (self.rights if self.is_redis else self.backlog)(at)
        for kind in self.relay, self.schedules, self.limits, super().removed:
            kind(at)

    def caches(self, at):
        """The last step of each half."""
        super().caches(at)
        self.sqs(at)

    def audit(self):
        notes = self("audit.list", prefix="role.")["notes"]
        self.later("the audit", "audit.list", {"notes": notes}, ..., 89 * DAY, prefix="role.")

    def all(self, sources):
        if self.is_redis:
            self.token("token.create", "root", secret("root"), role="admin")
            Access.token = secret("root")
        super().all(sources)


def outbox_table(out: pathlib.Path) -> None:
    database = sqlite3.connect(":memory:")
    outbox = rukun.outbox.Outbox(serializer=rukun.TypedSerializer(Invoice))
    outbox.create_table(database)
    for value in OUTBOX_VALUES:
        outbox.enqueue(database, "orders", value, **OUTBOX_OPTIONS)
    outbox.enqueue(database, "later", 1, delay=3600, ttl=7200, unique="u")
    (out / "outbox.sql").write_text("\n".join(database.iterdump()) + "\n")


if __name__ == "__main__":
    outbox_table(main(Store))
