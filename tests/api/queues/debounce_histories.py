"""Seeded histories of debounced jobs, and the properties that each must have.

A job's data is its document and a version, which rises with each edit."""

import dataclasses
import random

from api.protocols.test_api_calls import unique
from api.queues.topics import Topic
from harness.rukun_cluster import wait_until

DAY = 86_400_000
DOCUMENTS = [(tenant, key) for tenant in ("", "acme") for key in ("a", "b")]
WEIGHTS = {"edit": 8, "edit_under_a_short_ttl": 1, "take": 8, "ack": 3, "retry": 2, "bury": 3,
           "snooze": 2, "wait": 4, "finish_a_child": 2, "end_a_delay": 3, "redrive_a_page": 2,
           "change_the_plan": 1}


@dataclasses.dataclass
class Run:
    """A job from its delivery until it fails or ends. Only a wait lets it outlast a delivery."""

    version: int
    delivery: str | None
    has_waited: bool = False
    sleeper: str | None = None  # its message ID, while the node must wake it


def document_of(job):
    return job.get("tenant", ""), job["message"]["key"]


def version_of(job):
    return job["message"]["version"]


class History:
    def __init__(self, node, seed, has_dead_topic=False):
        self.random, self.log = random.Random(seed), []
        self.jobs, self.children = Topic(None), Topic(None)
        self.letters = Topic(None, unique("letters") if has_dead_topic else self.jobs.name)
        self.accepted = dict.fromkeys(DOCUMENTS, 0)  # the last version of each kind
        self.delivered, self.acked = dict(self.accepted), dict(self.accepted)
        self.runs, self.versions = {}, {}  # by document; by the ID of a delivered message
        self.excused = set()  # see `redrive_a_page`
        self.move_to(node)
        self.jobs.call("configure", ttl_ms=DAY, deliveries_max=0, keep_ms=DAY)
        if has_dead_topic:
            self.jobs.call("configure", dead_topic=self.letters.name)

    def move_to(self, node):
        """Deliveries and wake-ups do not survive a restore or a migration."""
        if self.jobs.rpc:
            self.jobs.rpc.close()
        self.rpc = self.jobs.rpc = self.children.rpc = self.letters.rpc = node.connect()
        self.runs = {document: Run(run.version, None, True)
                     for document, run in self.runs.items() if run.has_waited}
        self.versions = {}

    def check(self, condition, text):
        assert condition, f"{text}, after: {self.log[-40:]}"

    def stored(self, document=None):
        return [job for job in self.jobs.lines("peek", "messages")
                if "key" in job["message"] and document in (None, document_of(job))]

    def set_name(self, document, run):
        return f"{document[0]}-{document[1]}-{run.version}"

    def running(self):
        found = [item for item in self.runs.items() if item[1].delivery]
        return self.random.choice(found) if found else (None, None)

    def settle(self, verb, keeps_wait=False, **fields):
        document, run = self.running()
        if run:
            self.log.append((verb, document, run.version, fields))
            self.jobs.call(verb, id=run.delivery, **fields)
            run.delivery = None
            if not (keeps_wait and run.has_waited):
                del self.runs[document]
        return document, run

    # The steps.

    def edit(self, document=None):
        tenant, key = document = document or self.random.choice(DOCUMENTS)
        self.accepted[document] += 1
        self.excused.discard(document)
        self.log.append(("edit", document, self.accepted[document]))
        self.jobs.call("publish", data={"key": key, "version": self.accepted[document]},
                       unique={"key": key, "replace": True},
                       delay_ms=self.random.choice([0, 0, DAY // 24]),
                       **{"tenant": tenant} if tenant else {})

    def edit_under_a_short_ttl(self):
        """The raise must extend the job. A new job could expire before it, so this takes none."""
        fresh = [job for job in self.stored() if job["attempt"] == 0 and "unique_key" in job
                 and version_of(job) == self.accepted[document_of(job)]
                 and version_of(job) > self.delivered[document_of(job)]]
        if fresh:
            self.jobs.call("configure", ttl_ms=100)
            self.edit(document_of(fresh[0]))
            self.jobs.call("configure", ttl_ms=DAY)

    def take(self):
        for job in self.jobs.consume(self.random.choice([1, 4])):
            document, version = document_of(job), version_of(job)
            self.log.append(("take", document, version))
            run = self.runs.setdefault(document, Run(version, None))
            self.check(run.version == version and not run.delivery, "two jobs of a key overlap")
            self.check(self.versions.setdefault(job["message_id"], version) == version,
                       "a delivered job has new data")
            self.check(version >= self.delivered[document] or document in self.excused,
                       "old data follows newer data")
            self.delivered[document] = max(self.delivered[document], version)
            run.delivery, run.sleeper = job["id"], None

    def ack(self):
        document, run = self.settle("ack")
        if run:
            self.acked[document] = run.version

    def retry(self):
        self.settle("nack", delay_ms=self.random.choice([0, DAY // 24]))

    def bury(self):
        self.settle("nack", dead=True)

    def snooze(self):
        self.settle("return", True, snooze=True, delay_ms=self.random.choice([0, DAY // 24]))

    def wait(self):
        document, run = self.running()
        if not run:
            return
        name = self.set_name(document, run)
        own = {"topic": self.children.name, "name": name}
        if self.rpc.call("jobset.open", **own)["created"]:
            self.children.call("publish", data=name, jobset=name)
        has_ended = "ended_at" in self.rpc.call("jobset.seal", **own)
        self.log.append(("wait", document, run.version))
        self.jobs.call("wait_for", id=run.delivery, to=own["topic"], jobset=name,
                       delay_ms=DAY // 24)
        self.check(self.jobs.call("job", id=run.delivery)["waiting_for"] == own, "no link")
        run.sleeper, run.delivery, run.has_waited = run.delivery, None, True
        if has_ended:
            self.await_wake_up(run)

    def await_wake_up(self, run):
        wait_until(lambda: self.jobs.call("job", id=run.sleeper)["state"] == "ready",
                   what="the wake-up")
        run.sleeper = None

    def finish_a_child(self):
        for child in self.children.consume(1):
            self.children.call("ack", id=child["id"])
            for document, run in self.runs.items():
                if run.sleeper and self.set_name(document, run) == child["message"]:
                    self.await_wake_up(run)

    def end_a_delay(self):
        """As the job's timer would."""
        if delayed := [job for job in self.stored() if job["state"] == "delayed"]:
            self.jobs.call("redrive", ids=[self.random.choice(delayed)["message_id"]])

    def await_outboxes(self):
        for name in {self.jobs.name, self.letters.name}:
            wait_until(lambda name=name: not any(
                line["outbox"] for line in self.rpc.call("queue.table", prefix=name)["topics"]
                if "outbox" in line), what="the relay")

    def dead_letters(self):
        self.await_outboxes()
        if self.letters.name == self.jobs.name:
            return self.jobs.lines("peek", "messages", dead=True)
        exists = self.rpc.call("queue.list", prefix=self.letters.name)["topics"]
        return self.letters.lines("peek", "messages") if exists else []

    def redrive_a_page(self):
        """A letter from a `dead_topic` is known to run if no newer job holds its key."""
        if not (letters := self.dead_letters()):
            return
        letter = self.random.choice(letters)
        document, version = document_of(letter), version_of(letter)
        self.log.append(("redrive", document, version))
        if self.letters.name != self.jobs.name and version < self.accepted[document] and all(
                version_of(job) < self.accepted[document] for job in self.stored(document)):
            self.excused.add(document)
        self.letters.call("redrive", **{"limit": 1} if letter is letters[0]
                          else {"ids": [letter["message_id"]]})
        self.await_outboxes()

    def change_the_plan(self):
        self.jobs.call("plan", tenant="acme", **self.random.choice(
            [{}, {"in_flight_max": 1}, {"rate_max": 3, "rate_period_ms": DAY}]))

    def run(self, steps):
        for name in self.random.choices(list(WEIGHTS), list(WEIGHTS.values()), k=steps):
            getattr(self, name)()

    def finish(self):
        """Lets everything succeed. Then each document must have its last version."""
        marker = Topic(self.rpc)
        marker.publish("expires after the short TTL", ttl_ms=200)
        wait_until(lambda: not marker.call("peek")["messages"], what="the short TTL")
        self.jobs.call("plan", tenant="acme")
        for _ in range(200):
            for step in self.finish_a_child, self.end_a_delay, self.redrive_a_page, self.take:
                step()
            self.ack()
            if not (self.stored() or self.dead_letters()):
                break
        for document in set(DOCUMENTS) - self.excused:
            self.check(self.acked[document] == self.accepted[document],
                       f"{document} ends with version {self.acked[document]}")
        self.rpc.close()
