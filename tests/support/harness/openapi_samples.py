"""Valid requests for any operation, built from its schema and the names of its fields."""

from harness.openapi import properties
from harness.rukun_cluster import free_ports

LONG_MS = 600000
YEARLY = "0 0 1 1 *"


def forms(schema):
    """The lists of fields that a request needs: one list for each choice that the schema has."""
    found = [list(schema.get("required", []))]
    for part in schema.get("allOf", []):
        choices = [one["required"] for one in part.get("oneOf", [])
                   if not one["required"][0].endswith("_json")]
        # A field that is in two choices settles both.
        shared = {name for names in found for name in names if [name] in choices}
        found = [names + choice for names in found if not shared & set(names)
                 for choice in choices if choice[0] not in shared] + [
            names for names in found if shared & set(names) or not choices]
    return found


class Sample:
    """The objects that one request refers to, under a new name. `prepare` creates them."""

    def __init__(self, api, operation):
        self.api, self.operation = api, operation
        self.area = operation.split(".")[0]
        self.name = next(api.names)
        self.known = {}

    def prepare(self, fields):
        do, name, known = self.api.do, self.name, self.known
        if self.area in ("lock", "session") and "session" in fields:
            known["session"] = do("session.open", ttl_ms=LONG_MS)["session"]
        if self.area == "lock" and self.operation != "lock.acquire":
            tie = dict(known) or {"lease_ms": LONG_MS}
            known["fence"] = do("lock.acquire", resource=name, owner="a", **tie)["fence"]
        if self.area == "queue":
            do("queue.configure", topic=name, keep_ms=LONG_MS, visibility_ms=LONG_MS,
               retry_ms=LONG_MS, retry_max_ms=LONG_MS)
            do("queue.publish", topic=name, messages=[{"data": n} for n in range(3)])
            if "unique_key" in fields:
                do("queue.publish", topic=name, data=3, unique={"key": name})
        if self.area == "queue" and self.operation != "queue.subscribe":  # It would need force.
            known["id"] = do("queue.consume", topic=name)["id"]
        if "jobset" in fields or self.area == "jobset" and self.operation != "jobset.open":
            known["incarnation"] = do("jobset.open", topic=name, name=name)["incarnation"]
        if self.operation == "jobset.info":  # A wait ends at once.
            do("jobset.seal", topic=name, name=name)
        if self.area == "cache":
            do("cache.configure", cache=name, ttl_ms=LONG_MS)  # Tags need a TTL.
            known["if_version"] = do("cache.put", cache=name, key="k", value=1)["version"]
        if self.operation in ("token.rotate", "token.revoke", "token.access_key"):
            do("token.create", name=name, role="app")
        if self.area == "schedule" and self.operation != "schedule.set":
            do("schedule.set", name=name, topic=name, cron=YEARLY)
        if self.operation == "role.delete":
            do("role.set", name=name, rules=["lock.info"])

    def value(self, field, schema):
        step = {"topic": f"{self.name}-next", "data": 1}
        values = {
            "owner": "a", "key": "k", "k": "k", "keys": ["k"], "ids": [self.known.get("id")],
            "resources": [{"resource": self.name}], "unique": {"key": "u"}, "role": "app",
            "messages": [{"data": 1, "unique": {"key": "u"}}], "headers": {"a": "b"},
            "rules": ["lock.info"], "limits": "calls=100", "hash": "ab" * 32, "wait_ms": 1,
            "topics": [self.name], "publish": [{"topic": f"{self.name}-next", "data": 1}],
            "filter": {"a": "b"}, "dead_topic": f"{self.name}-failed", "cron": YEARLY,
            "timezone": "UTC", "on_complete": step, "on_success": step, "on_abort": step,
            "jobset_keys": ["k"], "jobset_hashes": ["0123456789abcdef"], "json_values": ["1"],
            "other_jobsets": [self.name], "other_topics": [self.name],
            "tags": ["t"], "entries": [{"key": "k", "value": 1}],
        } | self.known
        if self.operation.endswith("subscribe"):
            values["to"] = f"{self.name}-copy"
        if field in values:
            return values[field]
        if field.endswith("_base64"):
            return "/w=="
        if field in ("peer", "http", "rpc"):
            return f"127.0.0.1:{free_ports(1)[0]}"
        if "enum" in schema:
            return schema["enum"][-1]
        if schema.get("type") == "integer":
            return min(schema["maximum"], LONG_MS if field.endswith("_ms") else 2)
        return {"string": self.name, "boolean": True}.get(schema.get("type"), 1)

    def request(self, fields):
        """A request with these fields, limited to the sample's objects where that is possible."""
        known = properties(self.api.bodies[self.operation])
        fields = [*fields, *(name for name in ("cache", "prefix") if name in known)]
        if "unique_key" in fields and "topic" not in fields:
            fields.append("topic")
        self.prepare(fields)
        return {field: self.value(field, known[field]) for field in fields}

    def state(self):
        """What a request did to the objects."""
        call, name = self.api.call, self.name
        if self.area == "lock":
            return call("lock.info", {"resource": name}).data
        if self.area == "queue":
            # The relay empties the outbox in the background.
            info = call("queue.info", {"topic": name}).data
            return {key: value for key, value in info.items() if not key.startswith("outbox")}
        if self.area == "cache":
            return call("cache.get", {"cache": name, "key": "k"}).data
        return None
