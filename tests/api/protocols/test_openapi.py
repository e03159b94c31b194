"""The OpenAPI document describes what a node does. The document drives these tests, so a new
operation or field is covered without a change here."""

import contextlib
import json
import pathlib
import re
import subprocess
import threading

import jsonschema
import pytest

from api.protocols.openapi_controls import use_controls, use_tags
from harness.engine_markers import needs_events
from harness.openapi import TOKEN, Api, admin_flags, is_valid, properties
from harness.openapi_samples import LONG_MS, Sample, forms
from harness.rukun_cluster import BUILD, ENGINE, JSON, MSGPACK, RAW, Cluster, free_ports, wait_until

ROOT = pathlib.Path(__file__).resolve().parents[3]
# These change the cluster itself, so they need a sequence of their own.
MEMBERSHIP = {f"cluster.{verb}" for verb in ("add", "promote", "remove", "replace", "transfer")}
# Their values come from earlier responses or have a syntax: not any text of the length is valid.
OPAQUE = {"id", "ids", "session", "after", "below", "fill_token", "position", "limits", "rules",
          "role", "to", "cron", "timezone"}


@contextlib.contextmanager
def new_api(folder):
    with Cluster(size=1, flags=admin_flags(folder)) as nodes:
        made = Api(nodes.wait_ready()["n1"])
        first = {"name": "first", "role": "admin"}
        wait_until(lambda: made.call("token.create", first).status == 200, what="the first token")
        yield made


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    with new_api(tmp_path_factory.mktemp("openapi")) as made:
        yield made


def operations(api):
    return [(name, schema) for name, schema in api.bodies.items() if name not in MEMBERSHIP]


@pytest.mark.full
def test_each_schema_is_valid_and_allows_its_default(api):
    for schema in api.document["components"]["schemas"].values():
        jsonschema.Draft202012Validator.check_schema(schema)
        for name, field in properties(schema).items():
            assert "default" not in field or is_valid(field, field["default"]), name


def test_every_schema_of_an_operation_is_used(api):
    text = (ROOT / "docs" / "api_spec.yaml").read_text()
    names = [name for name in api.document["components"]["schemas"] if "." in name]
    assert {"lock.acquire", "queue.consume.reply"} <= set(names)
    assert [name for name in names if f'"#/components/schemas/{name}"' not in text] == []


def test_each_path_that_the_node_serves_is_described(api):
    served = {path for source in (ROOT / "server/rukund/http").glob("http*.c")
              for path in re.findall(r'"(/[a-z./_]*)"', source.read_text())} - {"/v1/"}
    assert {"/raw/cache/", "/events", "/ui/login"} <= served
    for path in served:  # One that ends in a slash is a prefix.
        assert any(one == path or path.endswith("/") and one.startswith(path)
                   for one in api.document["paths"]), path
    for path, item in api.document["paths"].items():
        allowed = api.node.request("OPTIONS", re.sub(r"{\w+}", "x", path), None,
                                   {"Authorization": f"Bearer {TOKEN}"}).headers["Allow"]
        assert set(allowed.lower().split(", ")) - {"head"} == set(item) - {"head"}, path


def test_exactly_the_routes_with_security_need_a_token(api):
    schemes = api.document["components"]["securitySchemes"]
    assert (schemes["token"]["type"], schemes["token"]["scheme"]) == ("http", "bearer")
    assert {name for one in api.document["security"] for name in one} == set(schemes)
    for name, (_, _, route) in api.routes.items():
        answer = api.request(name, token=None, headers={"Origin": f"http://{api.node.http}"}
                             if name.startswith("ui.") else {})
        assert (answer.status == 401) == (route.get("security") != []), (name, answer)


# Defaults

def with_defaults(schema, value):
    if isinstance(value, list):
        return [with_defaults(schema["items"], item) for item in value]
    if not isinstance(value, dict):
        return value
    known = properties(schema)
    return ({name: field["default"] for name, field in known.items() if "default" in field} |
            {name: with_defaults(known.get(name, {}), item) for name, item in value.items()})


def comparable(value, name, key=""):
    """Without what differs between two equal requests: names, IDs, counters and clocks."""
    if isinstance(value, dict):
        return {inner: comparable(item, name, inner) for inner, item in value.items()
                if inner != "idle_ms"}  # A job set omits it while it is 0.
    if isinstance(value, list):
        return [comparable(item, name, key) for item in value]
    if re.fullmatch(r"(message_)?ids?|fence|version|session|token|hash|after|detail|.*_at|"
                    r".*ttl_ms|(oldest|held)_ms|bytes|incarnation", key):
        return type(value)
    if key == "lease_left_ms":
        return value > LONG_MS / 2
    return value.replace(name, "") if isinstance(value, str) else value


def outcome(api, operation, fields, fill):
    sample = Sample(api, operation)
    request = sample.request(fields)
    answer = api.call(operation, fill(api.bodies[operation], request))
    return comparable([answer.status, answer.data, sample.state()], sample.name)


@pytest.mark.full
def test_sending_a_default_equals_omitting_the_field(api):
    """In each form of a request, alone and together with each other field."""
    compared, common = 0, api.document["components"]["schemas"]["Call"]["properties"]
    for operation, schema in operations(api):
        own = {name: field for name, field in schema["properties"].items() if name not in common}
        if not any("default" in field for field in own.values()) and "messages" not in own:
            continue
        if operation.endswith(".top") or operation == "audit.list":
            continue  # No prefix limits these to the objects of a sample.
        choices = {name for form in forms(schema) for name in form}
        others = [[name] for name in own if name not in choices and not name.endswith("_json")]
        first, *rest = forms(schema)
        for fields in [first, *rest, *(first + other for other in others)]:
            assert outcome(api, operation, fields, with_defaults) == outcome(
                api, operation, fields, lambda _, request: request), (operation, fields)
            compared += 1
    assert compared > 80


def test_a_default_does_not_replace_the_setting_of_a_topic(api):
    topic = next(api.names)
    api.do("queue.configure", topic=topic, visibility_ms=100, retry_ms=0)
    api.do("queue.publish", topic=topic, data=1)
    api.do("queue.consume", **with_defaults(api.bodies["queue.consume"], {"topic": topic}))
    wait_until(lambda: api.do("queue.info", topic=topic)["ready"] == 1, 10, "the redelivery")


def test_default_page_sizes(api):
    """With more objects than a page holds."""
    stem = next(api.names)
    names = [f"{stem}-{n}" for n in range(101)]
    api.do("lock.acquire", owner="a", resources=[{"resource": name} for name in names],
           lease_ms=3_600_000)
    for name in names:
        api.do("queue.publish", topic=name, data=1)
        api.do("cache.put", cache=name, key="k", value=1)
        api.do("cache.put", key=name, value=1)
    for operation in ("lock.list", "queue.list", "queue.table", "queue.top", "queue.find",
                      "cache.top", "cache.list"):
        limit = api.bodies[operation]["properties"]["limit"]["default"]
        # The Redis engine counts topics and caches in the background.
        wait_until(lambda: limit in [len(value) for value in api.do(operation).values()
                                     if isinstance(value, list)], what=f"{operation}: {limit}")
    if ENGINE == "embedded":  # The scan finishes its current hash bucket.
        limit = api.bodies["cache.find"]["properties"]["limit"]["default"]
        assert limit <= len(api.do("cache.find")["keys"]) < limit + 16


# Limits

def limits(schema, valid):
    """(value, whether the schema allows it) at and just beyond each stated limit."""
    if "pattern" in schema:
        yield from ((text, is_valid(schema, text)) for text in ("a", "a" * 64, "a" * 65, "!" * 64))
        return
    for keyword, step in (("minimum", -1), ("maximum", 1)):
        if keyword in schema:
            yield from ((schema[keyword], True), (schema[keyword] + step, False))
    for stem, make in (("Length", lambda size: "a" * size),
                       ("Items", lambda size: [distinct(valid[0], n) for n in range(size)]),
                       ("Properties", lambda size: {f"h{n}": "" for n in range(size)})):
        for keyword, step in ((f"min{stem}", -1), (f"max{stem}", 1)):
            if keyword in schema and schema[keyword] + step >= 0:
                yield from ((make(schema[keyword]), True), (make(schema[keyword] + step), False))
    if "enum" in schema:
        yield from ((word, word != "other") for word in [*schema["enum"], "other"])
    if "propertyNames" in schema:
        yield from (({key: ""}, is_in) for key, is_in in limits(schema["propertyNames"], ""))
        yield from (({"h": text}, is_in)
                    for text, is_in in limits(schema["additionalProperties"], ""))
    for name, inner in schema.get("properties", {}).items():
        yield from ((valid | {name: value}, is_in)
                    for value, is_in in limits(inner, {"key": "u"} if name == "unique" else None))
    if schema.get("items", {}).get("type") == "string":
        yield from (([text], is_in) for text, is_in in limits(schema["items"], ""))


def distinct(item, number):
    if "value" in item:
        return item | {"key": f"k{number}"}
    return {"resource": f"{item['resource']}-{number}"} if "resource" in item else item


@pytest.mark.full
def test_the_stated_limits_are_the_real_ones(api):
    checked = set()
    for operation, schema in operations(api):
        sample = Sample(api, operation)
        requests = [sample.request(form) for form in forms(schema)]
        for name, field in schema["properties"].items():
            key = (name, json.dumps(field | {"description": ""}),
                   operation if sample.area in ("token", "role") else "")
            if key in checked:
                continue
            checked.add(key)
            request = next((one for one in requests if name in one), requests[0])
            for value, is_in in limits(field, request.get(name, sample.value(name, field))):
                if name == "wait_ms" or is_in and name in OPAQUE:  # Waits are tested below.
                    continue
                if name == "cost":  # A cost above the burst is rejected.
                    request = request | {"burst": schema["properties"]["burst"]["maximum"]}
                if operation == "token.create":
                    request = request | {"name": next(api.names)}
                answer = api.call(operation, request | {name: value})
                if answer.status == 501:
                    continue
                is_rejected = answer.status in (400, 413, 422) and re.search(
                    r"out of bounds|allowed|at most|one of|letters|SHA-256|64[ -]bit|bytes long",
                    answer["detail"]) is not None
                assert is_rejected != is_in, (operation, name, str(value)[:80], answer)
    assert len(checked) > 90


def test_the_limits_of_waits_and_call_headers(api):
    for operation, schema in operations(api):
        if "wait_ms" in schema["properties"]:
            for value, is_in in limits(schema["properties"]["wait_ms"], None):
                request = Sample(api, operation).request(forms(schema)[0]) | {"wait_ms": value}
                if operation in ("queue.job", "queue.watch"):
                    api.do("queue.ack", id=request["id"])
                if operation == "cache.get":
                    request["fill_ms"] = 1000
                assert api.call(operation, request).status == (200 if is_in else 422), request
    for parameter in api.routes["raw.put"][2]["parameters"]:
        name, schema = parameter["name"], parameter["schema"]
        for value, is_in in limits(schema, None) if parameter["in"] == "header" else ():
            if is_in and name in ("Rukun-Position", "Rukun-Fill-Token", "Rukun-Fence-Name"):
                continue
            answer = api.request("raw.put", b"1", {name: value}, key=f"{{{next(api.names)}}}")
            assert (answer.status in (400, 422)) != is_in, (name, value, answer)


# Responses

def call_every_form(api):
    for operation, schema in operations(api):
        for number, form in enumerate(forms(schema) * 2):
            encoding = JSON if number < len(forms(schema)) else MSGPACK
            if encoding == JSON or not any(name.endswith("_base64") for name in form):
                answer = api.call(operation, Sample(api, operation).request(form), encoding)
                assert answer.status == 200, (operation, form, answer)
        assert api.call(operation, {"no such field": 1}).status == 400
        assert api.call(operation, {"no such field": 1}, MSGPACK).status == 400


def use_locks(api):
    session = api.do("session.open", ttl_ms=LONG_MS, name="worker")["session"]
    api.do("session.open", ttl_ms=LONG_MS)
    one, other = next(api.names), next(api.names)
    for _ in range(2):
        api.do("lock.acquire", resource=one, owner="a", session=session, reentrant=True)
    api.do("lock.acquire", resource=other, owner="b", lease_ms=LONG_MS, client="c", seq=1)
    api.do("lock.cancel", client="c", seq=1)
    assert api.call("lock.acquire", {"resource": one, "owner": "b"})["code"] == "held"
    assert api.call("lock.acquire", {"resource": other, "owner": "c", "wait_ms": 1}).status != 200
    waiter = threading.Thread(target=api.call, args=("lock.acquire", {
        "resource": other, "owner": "a", "session": session, "wait_ms": 60000, "priority": 1}))
    waiter.start()
    wait_until(lambda: api.do("lock.info", resource=other)["waiters"], what="the waiter")
    api.do("lock.info", resource=one)
    assert api.do("lock.graph")["edges"] and api.do("lock.top")["locks"]
    api.do("lock.list", prefix=other)
    cycle = api.call("lock.acquire", {"resource": one, "owner": "b", "wait_ms": 60000})
    assert cycle["code"] == "deadlock"
    api.do("lock.release", resource=other, owner="b")
    waiter.join()
    shared = next(api.names)
    for owner in "ab":
        api.do("lock.acquire", resource=shared, owner=owner, mode="shared", lease_ms=LONG_MS)
    wait_until(lambda: "newest_ms" in api.do("lock.list", prefix=shared)["locks"][0])
    waiter = threading.Thread(target=api.call, args=("lock.acquire", {
        "resource": shared, "owner": "c", "wait_ms": 60000}))
    waiter.start()
    wait_until(lambda: any("newest_ms" in line for line in api.do("lock.top")["locks"]))
    for owner in "ab":
        api.do("lock.release", resource=shared, owner=owner)
    waiter.join()


def use_queues(api):
    for data in ({"data": None}, {"data_base64": "/w=="}):
        topic, value = next(api.names), {key.replace("data", "value"): data[key] for key in data}
        api.do("queue.configure", topic=topic, keep_ms=LONG_MS)
        api.do("queue.consume", topic=topic)
        api.do("queue.consume", topic=topic, max=2)
        api.do("queue.publish", topic=topic, messages=[
            data | {"priority": 1, "group": group, "headers": {"a": "b"}} for group in "ab"])
        first = api.do("queue.consume", topic=topic)["id"]
        api.do("queue.peek", topic=topic)
        api.do("queue.peek", topic=topic, limit=1, search="null")
        api.do("queue.peek", topic=topic, limit=1)
        api.do("queue.nack", id=first, reason="failed", delay_ms=0)
        ids = [one["id"] for one in api.do("queue.consume", topic=topic, max=2)["messages"]]
        api.do("queue.progress", ids=ids, **value)
        api.do("queue.job", id=first)
        api.do("queue.ack", ids=ids, **value)
        api.do("queue.job", id=first)
        api.do("queue.stats", topic=topic)
        api.do("queue.watch", id=first)
    for verb in ("ack", "nack", "return", "delete"):
        api.do(f"queue.{verb}", ids=[first])
    api.do("queue.extend", ids=[first], visibility_ms=100)
    api.do("queue.progress", ids=[first], value=1)
    use_reports(api)
    for verb in ("info", "stats", "peek", "purge", "discard_lost", "redrive", "drop", "pause"):
        api.call(f"queue.{verb}", {"topic": next(api.names)})


def use_reports(api):
    topic, message = next(api.names), {"data": 1, "publish_id": "once"}
    api.do("queue.configure", topic=topic, retry_jitter_ms=1)
    api.do("queue.info", topic=topic)
    api.do("queue.publish", topic=topic, messages=[message], report_duplicates=True)
    api.do("queue.publish", topic=topic, **message, report_duplicates=True)
    for form in ({}, {}, {"max": 1}):
        api.do("queue.consume", topic=topic, visibility_ms=100, wait_ms=15000, report_failures=True,
               **form)
    api.do("queue.peek", topic=topic, report_failures=True)


SET_STEPS = "on_complete", "on_success", "on_abort"


def use_job_sets(api):
    topic = next(api.names)
    api.do("queue.configure", topic=topic, keep_ms=LONG_MS)
    for name in "ab":
        api.do("jobset.open", topic=topic, name=name, origin=1, tenant="acme",
               **dict.fromkeys(SET_STEPS, {"topic": next(api.names), "data": 1}))
    api.do("queue.publish", topic=topic, jobset="a", messages=[{"data": 1, "tenant": "acme"}] * 3,
           jobset_keys=list("xyz"))
    api.do("jobset.seal", topic=topic, name="a", digest=1)
    wait_until(lambda: "idle_ms" in api.do("jobset.info", topic=topic, name="b"))
    api.do("jobset.info", topic=topic, name="a")
    for verb in "stats", "info", "peek":
        api.do(f"queue.{verb}", topic=topic)
    api.do("queue.ack", id=api.do("queue.consume", topic=topic)["id"], value=1)
    second, third = api.do("queue.consume", topic=topic, max=2)["messages"]
    api.do("queue.ack", id=second["id"], value_base64="/w==")
    api.do("queue.nack", id=third["id"], dead=True, reason="failed")
    api.do("queue.job", id=second["message_id"])
    api.do("queue.pause", topic=topic, group="g")
    api.do("queue.pause", topic=topic, tenant="globex")
    wait_until(lambda: "globex" in str(api.do("audit.list")), what="the audit entry")
    api.do("jobset.open", topic=topic, name="a")
    for limit in 1, 3:
        api.do("jobset.results", topic=topic, name="a", limit=limit)
        api.do("jobset.list", topic=topic, limit=limit)
        api.do("queue.finished", topic=topic, limit=limit)
    api.do("jobset.retain", topic=topic, name="a")
    api.do("jobset.cancel", topic=topic, name="a")
    for _ in range(5):  # more than a page
        api.do("queue.publish", topic=topic, jobset="b", messages=[{"data": 1}] * 1000,
               jobset_hashes=["0123456789abcdef"] * 1000)
    api.do("jobset.hashes", topic=topic, name="b")
    parents, debounced = next(api.names), {"data": 1, "unique": {"key": "k", "replace": True}}
    api.do("queue.configure", topic=parents, keep_ms=LONG_MS)
    parent = api.do("queue.publish", topic=parents, **debounced)["id"]
    api.do("queue.wait_for", id=api.do("queue.consume", topic=parents)["id"], to=topic, jobset="b")
    api.do("queue.peek", topic=parents)
    api.do("queue.job", id=parent)
    api.do("queue.redrive", topic=parents, ids=[parent])
    api.do("queue.publish", topic=parents, **debounced)
    api.do("queue.nack", id=api.do("queue.consume", topic=parents)["id"])
    api.do("queue.job", id=parent)


def consume_without_json_form(api):
    topic = next(api.names)
    api.call("queue.publish", {"topic": topic, "data": [b"no JSON form"]}, MSGPACK)
    assert api.call("queue.peek", {"topic": topic})["messages"][0]["encoding"] == "msgpack"
    assert api.call("queue.consume", {"topic": topic}).data == {"message": None}
    api.call("cache.put", {"key": topic, "value": [b""]}, MSGPACK)
    assert api.call("cache.get", {"keys": [topic]})["entries"][0]["encoding"] == "msgpack"
    key = {"topic": next(api.names), "name": "a"}
    api.do("queue.configure", topic=key["topic"], keep_ms=LONG_MS)
    api.do("jobset.open", **key)
    api.do("queue.publish", topic=key["topic"], jobset="a", data=1)
    delivery = api.do("queue.consume", topic=key["topic"])["id"]
    api.call("queue.ack", {"id": delivery, "value": [b""]}, MSGPACK)
    api.do("jobset.results", **key)
    api.do("queue.finished", topic=key["topic"])
    api.call("schedule.set", {"name": topic, "topic": topic, "every_ms": LONG_MS, "data": [b""]},
             MSGPACK)
    api.do("schedule.list", prefix=topic)
    api.do("schedule.delete", name=topic)


def use_jobs(api):
    source, work, failed = (next(api.names) for _ in range(3))
    limits = dict.fromkeys(("in_flight_max", "rate_max", "tenant_in_flight_max",
                            "tenant_rate_max"), 100)
    api.do("queue.configure", topic=work, dead_topic=failed, messages_max=2, **limits)
    api.do("queue.subscribe", topic=source, to=work, filter={"a": "b"})
    api.do("queue.subscribe", topic=source, to=failed, filter={"a": "c"})
    api.do("queue.subscriptions", topic=source, limit=1)
    api.do("queue.configure", topic=failed, messages_max=1)
    api.do("queue.publish", topic=source, messages=[
        {"data": 1, "tenant": "t", "headers": {"a": value}} for value in "bbbccd"])
    api.do("queue.consume", topics=[work], wait_ms=10000)
    api.do("queue.consume", topics=[work], wait_ms=10000, max=1)
    for topic in source, work:
        for verb in "info", "stats", "tenants", "peek":
            api.do(f"queue.{verb}", topic=topic)
    api.do("queue.outbox", topic=source, limit=1)
    api.do("queue.table", prefix=source)
    api.do("queue.find", prefix=source)
    api.do("queue.top", limit=1000)

    for name, when in (source, {"every_ms": 100}), (work, {"cron": "0 0 1 1 *"}):
        api.do("schedule.set", name=name, topic=next(api.names), priority=1, group="g", tenant="t",
               ttl_ms=LONG_MS, headers={"a": "b"}, data_base64="/w==", **when)
    wait_until(lambda: api.do("schedule.list", prefix=source)["schedules"][0]["fired"])
    api.do("schedule.delete", name=source)
    for prefix in "unused/a", "unused/b":
        api.do("quota.set", prefix=prefix, objects_max=1)
    api.call("cache.put", {"key": source, "value": 1, "fence": 1},
             headers={"Idempotency-Key": source})
    api.do("quota.list")


def use_caches(api):
    cache = next(api.names)
    api.do("cache.put", cache=cache, key="raw", value_base64="/w==", soft_ttl_ms=1)
    wait_until(lambda: api.do("cache.get", cache=cache, key="raw").get("stale"), what="staleness")
    api.do("cache.put", cache=cache, key="k", value=1, ttl_ms=LONG_MS, soft_ttl_ms=LONG_MS,
           tags=["t"])
    api.do("cache.get", cache=cache, key="k")
    api.do("cache.get", cache=cache, key="missing", fill_ms=1000)
    api.do("cache.get", cache=cache, keys=["raw", "k", "missing"])
    api.do("cache.find", cache=cache)
    api.do("cache.find", cache=cache, limit=1)
    api.do("cache.stats", cache=next(api.names))
    api.request("raw.get", cache=cache, key="raw")
    assert api.call("cache.put", {"cache": cache, "key": "k", "value": 1,
                                  "if_version": 0}).status in (409, 412)
    api.do("cache.delete", cache=cache, keys=["k", "missing"])
    limited = api.call("cache.configure", {"cache": cache, "bytes_max": 1 << 20})
    assert limited.status == (200 if ENGINE == "embedded" else 501)  # Redis evicts no entries.
    api.do("cache.put", cache=cache, entries=[{"key": "large", "value": "x" * 200_000}])


def use_tokens(api):
    name = next(api.names)
    api.do("token.create", name=name, role="app", ttl_ms=LONG_MS, limits="calls=100")
    token = api.do("token.rotate", name=name)["token"]
    api.do("token.list", prefix=name)
    api.do("role.set", name=name, rules=["lock.info"])
    api.do("role.set", name=next(api.names), rules=["lock.info"])
    assert api.call("token.list", {}, token=token).status == 403
    for operation, schema in operations(api):
        if "after" in schema["properties"] and "topic" not in schema["properties"]:
            api.do(operation, limit=1)


def use_raw_routes(api):
    topic = next(api.names)
    headers = {"Rukun-Priority": 1, "Rukun-Headers": "a%20b=c", "Rukun-Header-a": "b"}
    for publish, consume in (("raw.publish", "raw.consume"),
                             ("raw.publish.put", "raw.consume.get")):
        api.request(consume, topic=topic)
        api.request(publish, b"\xff", headers | {"Rukun-Tenant": "t"}, topic=topic)
        assert api.do("queue.peek", topic=topic)["messages"][0]["tenant"] == "t"
        taken = api.request(consume, topic=topic, wait_ms=1, visibility_ms=LONG_MS, consumer="c")
        assert api.request("raw.ack", topic=topic, id=taken.headers["Rukun-Id"])["ack"]
    api.do("cache.put", key=topic, value=[1])
    for accept in (JSON, MSGPACK):
        assert api.request("raw.get", None, {"Accept": accept}, cache="-", key=topic).type == accept
    for put, get in (("raw.put", "raw.get"), ("raw.put.post", "raw.get.head")):
        tag = api.request(put, b"\xff", {"Rukun-Ttl-Ms": LONG_MS}, key=topic).headers["ETag"]
        assert api.request(get, key=topic).type == RAW
        assert api.request(get, None, {"If-None-Match": tag}, key=topic).status == 304
        assert api.request(put, b"", {"If-Match": '"0"'}, key=topic).status == 412
        assert api.request("raw.delete", key=topic)["deleted"]
        assert api.request(get, key=topic).status == 404


def use_other_routes(api):
    origin = {"Origin": f"http://{api.node.http}"}
    api.request("ui.login", json.dumps({"token": TOKEN}), origin)
    api.request("ui.logout", None, origin)
    api.request("node.snapshot")
    api.request("node.snapshot_confirm")
    api.request("node.events", topic=["a", "b"], cache=["c"])
    api.request("node.events", lock=["d"], owner="a")
    api.request("node.metrics", None, {"Accept": "application/openmetrics-text"})
    for name, (method, _, route) in api.routes.items():
        if method == "GET" and "parameters" not in route:
            for accept in (JSON, MSGPACK):
                api.request(name, None, {"Accept": accept})


def change_members(api):
    node = {"name": "n2"}
    for verb, fields in (("transfer", {"to": "n1"}),
                         ("add", node | {"peer": f"127.0.0.1:{free_ports(1)[0]}"}),
                         ("promote", node), ("replace", node), ("remove", node)):
        assert api.call(f"cluster.{verb}", fields).status == 200, verb
        api.do("cluster.info")


def consume_with_details(api):
    topic = next(api.names)
    for form in {}, {"max": 2}:
        api.do("queue.publish", topic=topic, data=1)
        api.do("queue.consume", topic=topic, details=True, **form)


def time_out_a_job(api):
    for form in {}, {"max": 1}:
        topic = next(api.names)
        api.do("queue.configure", topic=topic, deliveries_max=2, visibility_ms=100)
        api.do("queue.publish", topic=topic, data=1)
        for _ in range(2):
            api.do("queue.consume", topic=topic, wait_ms=20000, **form)
    wait_until(lambda: api.do("queue.peek", topic=topic, dead=True)["messages"], what="the letter")


def list_consumers(api):
    topic = next(api.names)
    api.do("queue.consume", topic=topic)
    wait_until(lambda: api.do("queue.consumers", topic=topic)["consumers"], what="the consumer")
    for operation in "queue.history", "cache.history":
        wait_until(lambda: api.do(operation)["samples"], what="a sample")


def search_many_topics(api):
    with api.node.connect(token=TOKEN) as rpc:
        for _ in range(5):
            for number in [rpc.send("queue.configure", topic=next(api.names), dedup_ms=1)
                           for _ in range(500)]:
                rpc.wait(number)
    api.do("queue.find", sort="ready", deadline_ms=25_000)  # it first reads all those topics


def diagnose(api):
    name = next(api.names)
    api.do("queue.publish", topic=name, data=1)
    api.do("queue.nack", id=api.do("queue.consume", topic=name)["id"], dead=True)
    wait_until(lambda: api.request("node.diagnosis").data.get("dead_letters"))


def lose_the_quorum(api):
    own = api.node
    with Cluster() as nodes:
        try:
            leader = nodes.wait_ready().leader()
            api.node = next(node for node in nodes if node is not leader)
            wait_until(lambda: "leader" in api.call("session.open", {"forward": False},
                                                    token=None).data, what="a redirection")
            for node in nodes:
                if node is not api.node:
                    node.kill()
            for name in ("node.ready", "node.health"):
                wait_until(lambda: api.request(name, token=None).status == 503, what=name)
            wait_until(lambda: api.request("node.health", token=None)["peer_errors"])
            wait_until(lambda: api.request("node.diagnosis", token=None)["unchecked"])
            assert api.call("lock.list", {"deadline_ms": 100}, token=None).status in (503, 504)
        finally:
            api.node = own


def use_tls(api, folder):
    subprocess.run([BUILD / "clients/cli/rukun", "certs", "node", "n1", "--dir", folder],
                   check=True, capture_output=True)
    with Cluster(size=1, flags=["--tls", "prefer", "--tls-ca", folder / "ca.pem", "--tls-cert",
                                folder / "n1.pem", "--tls-key", folder / "n1.key"]) as nodes:
        api.check("node.health", nodes.wait_ready()["n1"].get("/health"))


def test_every_operation_succeeds(tmp_path):
    with new_api(tmp_path) as api:
        call_every_form(api)
        change_members(api)


@needs_events
def test_each_described_response_occurs_and_matches(api, tmp_path):
    for use in (diagnose, call_every_form, use_locks, use_queues, use_jobs, use_caches, use_tokens,
                use_raw_routes, use_other_routes, search_many_topics, list_consumers, use_job_sets,
                consume_with_details, time_out_a_job, consume_without_json_form, use_controls,
                use_tags, change_members):
        use(api)
    if ENGINE == "embedded":
        lose_the_quorum(api)
        use_tls(api, tmp_path)
        # These need a failure of a single group, a node that is catching up, or Redis. A filter
        # has the schema of any value, but is never binary. tests/api/sqs checks the field `sqs`,
        # test_usage_on_disk.py the problems of a backlog, and test_loading_from_disk.py `more`.
        # test_cluster_document.py checks `restored_at`. Two more need an impaired node.
        # Findings about these objects need a lasting fault, as in test_page_search.py and
        # test_findings.py.
        faults = {f"node.diagnosis:findings:{name}"
                  for name in ("cache", "command", "lock", "prefix", "schedule", "token")}
        # test_stuck.py, test_misplaced_node.py and test_lost_log_end.py check findings from these.
        faults |= {"node.diagnosis:findings:reason", *(f"node.health:{name}" for name in (
            "refused_connections", "refused_logins", "refused_publishes",
            "dialed_by_other_cluster", "started_from_copy"))}
        # test_full_caches.py checks these.
        faults |= {"cache.list:caches:fullest_bytes", "cache.list:caches:fullest_bytes_max"}
        # All operations on job sets share one shape. test_job_set_life.py checks `shrunk`.
        of_info = [step + suffix for step in SET_STEPS for suffix in ("", "_topic")]
        faults |= {f"jobset.{verb}:{name}" for verb in ("open", "seal", "cancel")
                   for name in (*of_info, "idle_ms", "shrunk")}
        faults |= {f"jobset.list:jobsets:{name}" for name in (*of_info, "shrunk")}
        faults |= {"jobset.info:shrunk", "jobset.seal:keyed", "jobset.cancel:keyed"}
        faults |= {"cache.delete:results:code", "node.health:reason",
                   "cluster.info:restored_at", "cluster.info:nodes:impaired",
                   "cluster.info:nodes:inodes_low",
                   "cluster.info:nodes:tls_unusable", "node.health:tls_problem",
                   "node.health:public_metrics", "node.health:redis_policy_unknown",
                   "node.health:redis_maxmemory_unknown",
                   "node.health:redis_scripts_lack_info", "session.keepalive:last_fence",
                   "session.keepalive:locks", "session.keepalive:locks:fence",
                   "node.health:backlog:lost_segment", "node.health:backlog:problem",
                   "node.health:redis_full", "queue.info:sqs", "queue.redrive:more",
                   "queue.discard_lost:more", "node.health:missing_shards",
                   "queue.subscriptions:subscriptions:filter_base64"}
        assert sorted(api.unseen() - faults) == []
    else:
        assert {one for one in api.unseen() if one.endswith(" 200")} == {"node.snapshot 200"}
