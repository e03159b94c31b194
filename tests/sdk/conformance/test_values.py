"""A value is the same in every language, and over HTTP."""

import base64
import json
from typing import Any

import msgpack
import pytest
from harness.conformance.drivers import Fields
from harness.conformance.sdk import Client, Sdk

needs = pytest.mark.needs

#: Each list needs the capability that is its key.
VALUES: dict[str, list[Any]] = {
    "": [True, False, 0, -1, 2**32, 2**53 - 1, -(2**53 - 1), 0.1, -2.5, 1e300, 1e-05,
         0.30000000000000004, "", "1.10", "6063e25", "true", "Zoë 😀", "a\0b", '"\\\n', "\x7f",
         [], {}, [[], {}], {"b": 1, "a": [None, 1.5, {"c": ""}]}, {"": 0}, {"1": "one"},
         {"__proto__": {"a": 1}}, b"\0\xff", bytes(range(256))],
    "int64": [2**53 + 1, 2**63 - 1, -2**63, {"id": [2**62 + 1]}],
    "uint64": [2**63, 2**64 - 1, {"id": 2**64 - 1}],
    "whole_floats": [1.0, [0.0, 0], 123456789012345680.0],
}


def values_of(sdk: Sdk) -> dict[str, Any]:
    return {f"{capability}{index}": value for capability, values in VALUES.items()
            if sdk.has(capability) for index, value in enumerate(values)}


def exact(value: Any) -> object:
    """A form in which 1, 1.0 and true differ."""
    return value if isinstance(value, bytes) else json.dumps(value, sort_keys=True)


def http(sdk: Sdk, method: str, body: str) -> Fields:
    response = sdk.deployment.nodes[0].request(
        "POST", "/" + method.replace(".", "/"), body.encode(),
        {"Content-Type": "application/json", **sdk.deployment.headers})
    assert response.status == 200, response
    return dict(response.data)


def to_http(field: str, value: Any) -> Fields:
    return {f"{field}_base64": base64.b64encode(value).decode()} if isinstance(value, bytes) \
        else {field: value}


def from_http(field: str, item: Fields) -> Any:
    return base64.b64decode(item[f"{field}_base64"]) if f"{field}_base64" in item else item[field]


def read(sdk: Sdk, client: Client, cache: str, key: str) -> Any:
    """A client can miss another client's write for a moment."""
    def entry() -> Fields | None:
        found = client.do("cache.get", cache=cache, key=key)
        return found if found["found"] else None
    return sdk.wait(entry, f"the key {key} exists")["value"]


def test_every_sdk_reads_the_cache_values_of_every_other(sdk: Sdk) -> None:
    client, cache, values = sdk.connect(), sdk.name("cache"), values_of(sdk)
    written = sdk.together(dict[str, set[str]])
    for command in [client.start("cache.put", cache=cache, key=key, value=value)
                    for key, value in values.items()]:
        command.result()
    entries = http(sdk, "cache.get", json.dumps({"cache": cache, "keys": list(values)}))["entries"]
    assert [exact(from_http("value", entry)) for entry in entries] == \
        list(map(exact, values.values()))
    written[cache] = set(values)
    sdk.together(lambda: None)
    for source, keys in written.items():
        for key in keys & values.keys():
            assert exact(read(sdk, client, source, key)) == exact(values[key]), source


def test_messages_to_and_from_http(sdk: Sdk) -> None:
    client, topic, values = sdk.connect(), sdk.name("topic"), [*values_of(sdk).values(), None]
    for value in values:
        client.publish(topic, value)
    messages = http(sdk, "queue.consume", json.dumps({"topic": topic, "max": 100}))["messages"]
    assert [exact(from_http("message", item)) for item in messages] == list(map(exact, values))
    for value in values:
        http(sdk, "queue.publish", json.dumps({"topic": topic, **to_http("data", value)}))
    jobs = client.jobs(client.start("queue.take", topic=topic, max=100))
    assert [exact(job.data) for job in jobs] == list(map(exact, values))


@needs("worker")
def test_a_value_of_another_language_harms_no_other_job(sdk: Sdk) -> None:
    """The handler reads each job's data. A foreign one may succeed or fail, but only by itself."""
    topic = sdk.topic(deliveries_max=1, visibility_ms=600_000)
    foreign = [msgpack.Timestamp(2**62), msgpack.ExtType(5, b"x"), {(1, 2): 3}, {1: 2}, [b"\xff"],
               float("nan"), 2**64 - 1]
    values = [item for value in foreign for item in (value, "ordinary")]
    sdk.admin("queue.publish", topic=topic, messages=[{"data": value} for value in values])
    worker = sdk.connect().start("queue.run", topic=topic, echo=True,
                                 concurrency=len(values) if sdk.has("worker_concurrency") else 1)
    sdk.wait_for_stats(topic, ready=0, in_flight=0, delayed=0)
    worker.control("stop")
    worker.result()
    assert sdk.admin("queue.peek", topic=topic, dead=True, search="ordinary")["messages"] == []
    assert sdk.admin("queue.stats", topic=topic)["acked"] >= len(foreign)


def test_values_from_json_and_msgpack_writers(sdk: Sdk) -> None:
    client, cache = sdk.connect(), sdk.name("cache")
    http(sdk, "cache.put", f'{{"cache": "{cache}", "key": "json", "value": [1.10, 6063e25]}}')
    assert read(sdk, client, cache, "json") == [1.1, 6063e25]
    values = [value for value in values_of(sdk).values() if not isinstance(value, bytes)]
    sdk.admin("cache.put", cache=cache, key="msgpack", value=values)
    assert exact(read(sdk, client, cache, "msgpack")) == exact(values)


def test_the_stored_encoding_is_that_of_the_releases(sdk: Sdk) -> None:
    """Without `Accept`, /raw returns the stored bytes. See docs/internals/sdk-formats.md."""
    client, key = sdk.connect(), sdk.name("key").replace("/", "-")
    structured = b'{"a":[1,"x",true]}' if sdk.driver.protocol == "http" else \
        b"\x81\xa1a\x93\x01\xa1x\xc3"
    for value, stored in ({"a": [1, "x", True]}, structured), (b"\0\xff", b"\0\xff"):
        client.do("cache.put", cache="default", key=key, value=value)
        assert sdk.deployment.nodes[0].request(
            "GET", f"/raw/cache/default/{key}", headers=sdk.deployment.headers).body == stored


@needs("int64")
def test_a_counter_has_64_bits(sdk: Sdk) -> None:
    client, cache = sdk.connect(), sdk.name("cache")
    for delta, total in ((2**62 + 1, 2**62 + 1), (-2**63, 1 - 2**62)):
        assert exact(client.do("cache.add", cache=cache, key="n", delta=delta)["value"]) == \
            exact(total)


def test_large_values(sdk: Sdk) -> None:
    client, name, value = sdk.connect(), sdk.name("large"), "0123456789" * 30_000
    client.do("cache.put", cache=name, key="k", value=value)
    assert client.fails("cache.put", cache=name, key="k", value=value * 4) in (
        "too_large", "out_of_bounds")
    is_intact = client.do("cache.get", cache=name, key="k")["value"] == value
    assert is_intact
