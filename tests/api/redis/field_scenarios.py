"""Runs one request against fresh objects, and describes everything that it has changed."""

import itertools
import json
import re
import time

from harness.rukun_cluster import RpcError, wait_until

HOUR = 3_600_000
#: Times are compared in these steps. Every duration of a scenario is a multiple, or near 0.
STEP = 1_200_000
HIGH = 10**15  # above every fencing token and version
#: These differ between equal scenarios.
UNSTABLE = {"detail", "bytes", "memory_bytes", "version", "fence", "incarnation", "position",
            "positions", "token", "index", "created_index", "session_name"}


class Scenario:
    """The names of all its objects start with `$t`. `objects` has what the other `$x` mean."""

    numbers = itertools.count()

    def __init__(self, rpc, area):
        self.rpc, self.area = rpc, area
        self.name = f"s{next(self.numbers):05}"
        self.t = "{" + self.name + "}"
        self.objects = {"$t": self.t, "$name": self.name, "$now+5h": now_ms() + 5 * HOUR}
        self.seen = []
        getattr(self, f"prepare_{area}")()

    def resolve(self, value):
        if isinstance(value, dict):
            return {key: self.resolve(item) for key, item in value.items()}
        if isinstance(value, list):
            return [self.resolve(item) for item in value]
        if isinstance(value, str):
            return self.objects.get(value, value.replace("$t", self.t))
        return value

    def do(self, operation, /, **fields):
        return self.rpc.call(operation, **self.resolve(fields))

    def note(self, operation, /, **fields):
        """Returns the error code, or None."""
        try:
            self.seen.append(self.do(operation, **fields))
            return None
        except RpcError as error:
            self.seen.append(error.code)
            return error.code

    def run(self, operation, fields, is_read):
        """Returns the error code or None, and the outcome."""
        self.request, self.seen = (operation, fields), []
        code = self.note(operation, **fields)
        if code is None and not is_read:
            self.note(operation, **fields)  # shows deduplication
            getattr(self, f"probe_{self.area}")()
        text = json.dumps(comparable(self.seen, now_ms())).replace(self.name, "NAME")
        ids = {}
        return code, re.sub(r"\b([mdf]a[a-z2-7]{20,}|s\d+-\w+)",
                            lambda match: f"ID{ids.setdefault(match[0], len(ids))}", text)

    def wait_for_relay(self):
        wait_until(lambda: not self.do("queue.info", topic="$t").get("outbox"))

    def prepare_queue(self):
        for topic in "$t", "$t/other", "$t/third":
            self.do("queue.configure", topic=topic, keep_ms=HOUR, retry_ms=STEP,
                    retry_max_ms=9 * HOUR, visibility_ms=2 * HOUR)
        messages = [{"data": n} for n in range(7)]
        messages += [{"data": "g", "group": "g"}] * 2
        messages += [{"data": "later", "delay_ms": HOUR, "tenant": "b"}]
        ids = self.do("queue.publish", topic="$t", messages=messages)["ids"]
        taken = [job["id"] for job in self.do("queue.consume", topic="$t", max=7)["messages"]]
        self.do("queue.nack", ids=taken[:2], dead=True, reason="first")
        self.do("queue.ack", ids=taken[2:4])
        self.do("queue.nack", id=taken[4], delay_ms=0)
        self.do("queue.publish", topic="$t/other", messages=[{"data": 1}, {"data": 2}])
        self.do("jobset.open", topic="$t/other", name="a")
        for selector in "tenant", "group":
            self.do("queue.pause", topic="$t", for_ms=HOUR, **{selector: "x"})
        self.do("queue.publish", topic="$t", messages=[
            {"data": 1, "group": group, "delay_ms": HOUR} for group in "yz"])
        self.objects |= {"$dead": ids[0], "$retried": ids[4], "$job": ids[5], "$delayed": ids[9],
                         "$delivery": taken[5]}

    def probe_queue(self):
        self.wait_for_relay()
        self.note("queue.job", id="$job")
        self.note("queue.job", id="$retried")
        self.note("queue.subscriptions", topic="$t/third")
        self.note("queue.info", topic="$t")
        self.note("queue.controls", topic="$t")
        if "jobset" in self.request[1]:
            self.note("jobset.hashes", topic="$t", name=self.request[1]["jobset"])
        self.note("queue.peek", topic="$t", dead=True)
        for topic in "$t", "$t/other":
            self.note("queue.peek", topic=topic, report_failures=True)
        self.note("queue.publish", topic="$t", fence=HIGH - 1, report_duplicates=True, messages=[
            {"data": 0, "publish_id": "x"}, {"data": 0, "unique": {"key": "u"}}])
        self.note("queue.consume", topic="$t", max=9, group_batch=True)

    def prepare_jobset(self):
        self.do("queue.configure", topic="$t/other")
        for topic, name in ("$t", "a"), ("$t", "b"), ("$t/other", "a"):
            self.do("jobset.open", topic=topic, name=name)
        self.do("queue.publish", topic="$t", jobset="a", messages=[{"data": n} for n in range(3)])
        taken = self.do("queue.consume", topic="$t", max=2)["messages"]
        self.do("queue.ack", ids=[job["id"] for job in taken])

    def probe_jobset(self):
        operation, fields = self.request
        self.note(operation, **fields | {"name": "twin"})
        self.note("jobset.seal", topic="$t", name="new")
        self.note("jobset.cancel", topic="$t", name="twin")
        for name in "new", "twin":
            self.note("jobset.info", topic="$t", name=name, wait_ms=10_000)
        self.wait_for_relay()
        self.seen.append(self.do("queue.info", topic="$t/other")["ready"])
        self.note("jobset.list", topic="$t")

    def prepare_lock(self):
        for resource in "$t", "$t/second":
            self.objects["$session"] = self.do("session.open", ttl_ms=5 * HOUR)["session"]
            self.do("lock.acquire", resource=resource, owner="a", lease_ms=2 * HOUR)

    def probe_lock(self):
        for resource in "$t", "$t/free":
            self.note("lock.info", resource=resource)
        self.note("lock.acquire", resource="$t/free", owner="b")
        for _ in range(2):
            self.note("lock.release", resource="$t/free", owner="a")
        self.note("lock.acquire", resource="$t/free", owner="c")

    prepare_session = prepare_lock

    def probe_session(self):
        self.note("lock.acquire", resource="$t/s", owner="a", session=self.seen[0]["session"])
        self.seen.append(self.do("lock.info", resource="$t/s")["holders"][0]["session_name"])

    def prepare_cache(self):
        for cache, key in ("$t", "$t/a"), ("$t", "$t/b"), ("$t/other", "$t/c"):
            self.do("cache.put", cache=cache, key=key, value=1)

    def probe_cache(self):
        for key in "$t/a", "$t/b", "$t/new":
            self.note("cache.get", cache="$t", key=key)
        self.note("cache.put", cache="$t", key="$t/a", value=3, fence=HIGH - 1)
        self.note("cache.get", cache="$t", key="$t/a")
        stats = self.do("cache.stats", cache="$t")
        self.seen.append([stats["bytes_max"], stats.get("policy")])

    def prepare_schedule(self):
        for name in "$t/a", "$t/b":
            self.do("schedule.set", name=name, topic="$t", every_ms=9 * HOUR)

    def probe_schedule(self):
        self.note("schedule.list", prefix="$t/new")
        self.seen[-1]["schedules"][0].pop("timezone", None)  # it must change next_at

    def prepare_quota(self):
        for prefix in "$t/a", "$t/b":
            self.do("quota.set", prefix=prefix, bytes_max=1 << 20)

    def probe_quota(self):
        self.seen.append(self.do("quota.list", prefix="$t/new")["quotas"])
        for prefix in "$t/a", "$t/b", "$t/new":  # a cluster has few
            self.do("quota.delete", prefix=prefix)

    def prepare_limit(self):
        pass

    def probe_limit(self):
        pass

    def prepare_token(self):
        self.do("token.create", name="$name", role="app")
        self.do("role.set", name="$name", rules=["queue.publish"])
        self.objects["$new"] = self.name + "-new"

    prepare_role = prepare_audit = prepare_token

    def probe_token(self):
        self.note("token.list", prefix="$name")


def now_ms():
    return round(time.time() * 1000)


def comparable(value, now, key=""):
    if isinstance(value, dict):
        return {name: comparable(item, now, name) for name, item in value.items()
                if name not in UNSTABLE}
    if isinstance(value, list):
        return [comparable(item, now) for item in value]
    if key == "hash":
        return value == "ab" * 32
    if key.endswith(("_at", "_until")) and 0 < abs(value - now) < 30 * 24 * HOUR:
        return round((value - now) / STEP)
    return round(value / STEP) if key.endswith("_ms") else value
