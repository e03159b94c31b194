"""Seeded histories of one tenant's requests, drawn from the node's OpenAPI document.

An operation joins if a field can confine it to one tenant. A field joins if it is a boolean or a
word, or has an entry in `Actor.values`. `unplanned_fields` lists the others."""

import random

from harness.openapi import inline
from harness.rukun_cluster import RpcError, wait_until

HOUR, DAY = 3_600_000, 86_400_000
FAMILIES = ("queue", "jobset", "schedule")
#: Each confines a request to one tenant. Names of groups, sets and schedules include the tenant.
ADDRESSES = ("tenant", "id", "ids", "name")
#: The history leaves out these fields, because they ...
LEFT_OUT = {
    "after", "limit", "wait_ms", "after_revision", "deliver_at", "cron", "timezone",  # page or wait
    "fence", "fence_name", "to",  # concern whole topics
    "other_topics", "other_jobsets",  # only delay an eviction
    "client", "seq", "first_unanswered", "deadline_ms", "position", "forward",  # belong to any call
    "messages", "results", "json_values", "v",  # are other forms of a field
    "added", "digest", "incarnation", "origin", "jobset_offset",  # resume a submit
    "jobset_checksum", "jobset_incarnation", "jobset_keys", "jobset_hashes", "use_reserve",
}
#: Members of a response that depend on time, or on the whole topic.
UNSTABLE = {"after", "examined", "revision", "incarnation", "origin", "idle_ms", "bytes",
            "consumer", "position"}
WEIGHTS = {"queue.publish": 12, "take": 5, "queue.ack": 5, "queue.nack": 3, "queue.job": 3,
           "queue.resume": 3, "queue.peek": 2, "jobset.open": 2, "queue.wait_for": 3,
           "schedule.set": 2}


def operations(node):
    """The request schemas of the operations that one tenant can use for itself, by name."""
    document = node.get("/openapi.json").data
    schemas = inline(document, document)["components"]["schemas"]
    return {name: schema for name, schema in schemas.items()
            if name.count(".") == 1 and name.split(".")[0] in FAMILIES
            and set(ADDRESSES) & set(schema.get("properties", ()))}


def choices_of(schema):
    return [True, False] if schema.get("type") == "boolean" else schema.get("enum")


def is_left_out(field):
    return field in LEFT_OUT or field.endswith(("_json", "_base64"))


def unplanned_fields(schemas):
    known = Actor(None, "", "", 0, {}).values("")
    return {f"{name}: {field}" for name, schema in schemas.items()
            for field, kind in schema["properties"].items()
            if not (field in known or choices_of(kind) or is_left_out(field))}


def call_to_the_end(rpc, operation, **fields):
    """Follows the cursor, and joins the lists and counts of all pages."""
    whole = page = rpc.call(operation, **fields)
    while page.get("after"):
        page = rpc.call(operation, **fields, after=page["after"])
        whole = whole | {key: whole[key] + value for key, value in page.items()
                         if isinstance(value, list) or key == "count"}
    return whole


class Actor:
    """One tenant in one topic. `outcomes` has its requests and their responses."""

    def __init__(self, rpc, topic, tenant, seed, schemas):
        self.rpc, self.topic, self.tenant, self.schemas = rpc, topic, tenant, schemas
        self.random = random.Random(seed)
        self.messages, self.deliveries = [], []  # IDs, oldest first
        self.message_ids = {}  # by delivery ID
        self.sleepers = set()  # the messages that the node must wake
        self.labels = {}  # for IDs, which differ between topics
        self.outcomes, self.succeeded = [], set()

    def own_name(self, kind):
        return f"{self.topic}-{self.tenant}-{kind}{self.random.randrange(2)}"

    def recent(self, ids):
        return self.random.choice(ids[-4:] or ["none"])

    def key(self):
        return f"key{self.random.randrange(3)}"

    def unique(self):
        return {"key": self.key()} | self.random.choice(
            [{"scope": "acked"}, {"scope": "queued"}, {"scope": "window"},
             *[{"scope": "acked", "replace": True}] * 3])

    def next_message(self):
        return {"topic": self.topic, "tenant": self.tenant, "data": self.data(),
                "unique": self.unique()}

    def data(self):
        return f"{self.tenant} {self.random.randrange(10**6)}"

    def values(self, operation):
        """For each field, a function that draws its value. All tenants use the same keys."""
        by_message = operation in ("queue.job", "queue.peek", "queue.delete", "queue.redrive")
        ids = self.messages if by_message else self.deliveries
        pick = self.random.choice
        return {
            "topic": lambda: self.topic, "tenant": lambda: self.tenant,
            "id": lambda: self.recent(ids), "ids": lambda: [self.recent(ids)],
            "name": lambda: self.own_name("name"), "jobset": lambda: self.own_name("name"),
            "to": lambda: self.topic,  # only where it is required
            "group": lambda: self.own_name("group"), "owner": lambda: self.tenant,
            "unique": self.unique, "unique_key": self.key, "publish_id": self.key,
            "search": self.key, "data": self.data, "value": self.data, "reason": self.data,
            "headers": lambda: {"note": self.data()}, "priority": lambda: pick([0, 5]),
            "publish": lambda: [self.next_message()],
            **dict.fromkeys(["on_complete", "on_success", "on_abort"], self.next_message),
            **dict.fromkeys(["in_flight_max", "rate_max"], lambda: pick([2, 30])),
            **dict.fromkeys(["rate_period_ms", "every_ms", "ttl_ms", "keep_ms", "for_ms",
                             "visibility_ms"], lambda: DAY),
            "delay_ms": lambda: pick([0, HOUR]),
        }

    def draw(self, operation):
        schema, values = self.schemas[operation], self.values(operation)
        kinds = schema["properties"]
        addresses = [field for field in ADDRESSES if field in kinds]
        # The tenant of a new message, set or schedule is no alternative to its other fields.
        creates = "priority" in kinds or "on_complete" in kinds
        chosen = {*schema.get("required", ()), "topic", "every_ms", "value",
                  *(addresses if creates else [self.random.choice(addresses)])}
        if creates:
            chosen.add("data")
        if "tenant" in chosen:
            chosen.add("unique_key")
        chosen |= {field for field in kinds if field not in {*ADDRESSES, "unique_key"}
                   and not is_left_out(field)
                   and self.random.random() < (0.6 if field == "unique" else 0.2)}
        if "rate_max" in chosen:
            chosen.add("rate_period_ms")  # The default period would end during the test.
        if operation in ("queue.nack", "queue.wait_for") and "dead" not in chosen:
            chosen.add("delay_ms")  # So would the default delay.
        return {field: values[field]() if field in values else self.random.choice(choices_of(kind))
                for field, kind in kinds.items() if field in chosen}

    def step(self, neighbor=None, may_take=True):
        names = [*self.schemas, *["take"] * may_take]
        [operation] = self.random.choices(names, [WEIGHTS.get(name, 1) for name in names])
        if operation == "take":
            self.take(neighbor)
        else:
            self.request(operation, **self.draw(operation))

    def request(self, operation, /, **fields):
        try:
            response = call_to_the_end(self.rpc, operation, **fields)
            self.succeeded.add(operation)
        except RpcError as error:
            response = {"error": [error.problem["code"], error.problem.get("field")]}
        if operation == "queue.wait_for" and "error" not in response:
            self.sleepers.add(self.message_ids[fields["id"]])
        if operation == "queue.tenants":
            response.pop("count", None)  # of all tenants
        if operation in ("queue.publish", "schedule.run") and "id" in response:
            self.messages.append(response["id"])
        self.outcomes.append((operation, self.stable(fields), self.stable(response)))
        self.settle()
        return response

    def take(self, neighbor=None):
        """Consumes all that is ready. A neighbor gets its own deliveries."""
        taken = []
        while jobs := self.rpc.call("queue.consume", topic=self.topic, max=1000,
                                    visibility_ms=DAY)["messages"]:
            taken += jobs
        for actor in filter(None, [self, neighbor]):
            own = [job for job in taken if job.get("tenant") == actor.tenant]
            actor.deliveries += [job["id"] for job in own]
            actor.message_ids |= {job["id"]: job["message_id"] for job in own}
            actor.messages += [job["message_id"] for job in own]
            actor.outcomes.append(("take", {}, actor.stable(own)))

    def stable(self, value, key=""):
        if isinstance(value, dict):
            return {name: self.stable(inner, name) for name, inner in value.items()
                    if name not in UNSTABLE and not name.endswith(("_at", "-at", "-time"))}
        if isinstance(value, list):
            return [self.stable(inner, key) for inner in value]
        if key in ("id", "ids", "message_id", "replaced_by"):
            return self.labels.setdefault(value, len(self.labels))
        return value.replace(self.topic, "TOPIC") if isinstance(value, str) else value

    def jobs(self, **fields):
        return call_to_the_end(self.rpc, "queue.peek", topic=self.topic, tenant=self.tenant,
                               **fields)["messages"]

    def sets(self):
        return call_to_the_end(self.rpc, "jobset.list", topic=self.topic,
                               prefix=f"{self.topic}-{self.tenant}-")["jobsets"]

    def settle(self):
        """Waits for the work that a request leaves to the node."""
        def is_settled():
            sets = self.sets()
            jobs = self.jobs() if sets else []
            members = [job.get("jobset") for job in jobs]
            ended = {one["name"] for one in sets if "ended_at" in one}
            self.sleepers &= {job["message_id"] for job in jobs if job["state"] == "delayed"}
            if any(job["message_id"] in self.sleepers and job["waiting_for"]["name"] in ended
                   for job in jobs):
                return False
            return all(one["pending"] == members.count(one["name"])
                       and not (one["pending"] and one["state"] == "cancelled")
                       and (one["pending"] or one["state"] != "running") for one in sets) \
                and not self.rpc.call("queue.info", topic=self.topic).get("outbox")
        wait_until(is_settled, what="the sets and the outbox")

    def look(self):
        """Adds all that the tenant can read about itself to its outcomes."""
        for dead in False, True:
            self.request("queue.peek", topic=self.topic, tenant=self.tenant, dead=dead)
        for message in dict.fromkeys(self.messages):
            self.request("queue.job", id=message)
        self.outcomes.append(("sets", {}, self.stable(self.sets())))

    def schedules(self):
        lines = call_to_the_end(self.rpc, "schedule.list", prefix=self.topic)["schedules"]
        return [line["name"] for line in lines if line.get("tenant") == self.tenant]

    def delete(self):
        """The steps of the recipe "Delete a tenant"."""
        own = {"topic": self.topic, "tenant": self.tenant}
        self.request("queue.pause", **own)
        for name in self.schedules():
            self.request("schedule.delete", name=name)
        for one in self.sets():
            if one.get("tenant") == self.tenant:
                self.request("jobset.cancel", topic=self.topic, name=one["name"], keep_ms=100)
        while sum(self.request("queue.remove", **own, **part).get("count", 0)
                  for part in ({}, {"dead": True}, {"finished": True})):
            pass
        self.request("queue.plan", **own)
        self.request("queue.resume", **own)

    def remains(self):
        own = {"topic": self.topic, "tenant": self.tenant}
        finished = call_to_the_end(self.rpc, "queue.finished", topic=self.topic)["jobs"]
        found = [*self.jobs(), *self.jobs(dead=True), *self.sets(), *self.schedules(),
                 *self.rpc.call("queue.controls", **own)["controls"],
                 *self.rpc.call("queue.tenants", **own)["tenants"],
                 *(job for job in finished
                   if job["id"] in self.messages or job.get("tenant") == self.tenant)]
        statuses = [self.request("queue.job", id=message) for message in set(self.messages)]
        return found + [status for status in statuses if "error" not in status]
