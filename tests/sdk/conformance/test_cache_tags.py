"""Cache tags, and batches of puts."""

import json
from typing import Any

import pytest
from harness.conformance.drivers import encode
from harness.conformance.proxy import DropResponse, Intercept, Intercepted, Reject
from harness.conformance.sdk import LONG_MS, Client, Sdk

needs = pytest.mark.needs


def put_many(entries: dict[str, Any]) -> dict[str, Any]:
    return {"keys": list(entries), "items": [encode(value) for value in entries.values()]}


def found(client: Client, cache: str, keys: str) -> str:
    return "".join(key for key in keys if client.do("cache.get", cache=cache, key=key)["found"])


def test_a_tag_deletes_only_its_entries(sdk: Sdk) -> None:
    client, cache = sdk.connect(), sdk.name("cache")
    for key, tags in ("a", ["t", "ü/{1}"]), ("b", ["ü/{1}"]), ("c", ["u"]), ("d", []):
        client.do("cache.put", cache=cache, key=key, value=1, ttl_ms=LONG_MS, tags=tags)
        assert sdk.admin("cache.get", cache=cache, key=key).get("tags", []) == tags
        assert client.do("cache.get", cache=cache, key=key).get("tags", tags) == tags
    client.do("cache.invalidate_tags", cache=cache, tags=["ü/{1}", "unused"])
    assert found(client, cache, "abcd") == "cd"
    assert client.fails("cache.put", cache=cache, key="e", value=1, tags=["t"]) == "invalid"


@pytest.mark.parametrize("tags", [{"tags": [""]}, {"tags": ["t"] + [*"abcdefghijklmnop", ""]}],
                         ids=["alone", "late"])
def test_an_empty_tag_deletes_nothing(sdk: Sdk, tags: dict[str, Any]) -> None:
    client, cache = sdk.connect(), sdk.name("cache")
    client.do("cache.put", cache=cache, key="a", value=1, ttl_ms=LONG_MS, tags=["t"])
    code = client.fails("cache.invalidate_tags", cache=cache, **tags)
    assert code in ("invalid", "out_of_bounds")
    assert found(client, cache, "a") == "a"


@pytest.mark.parametrize("count, requests", [(0, []), (16, [16]), (40, [16, 16, 8])])
def test_any_number_of_tags_is_invalidated(sdk: Sdk, count: int, requests: list[int]) -> None:
    proxy, cache = sdk.proxy(), sdk.name("cache")
    client = sdk.connect(proxy)
    for key, tag in ("a", "t0"), ("b", f"t{count - 1}"), ("c", "other"):
        client.do("cache.put", cache=cache, key=key, value=1, ttl_ms=LONG_MS, tags=[tag])
    client.do("cache.invalidate_tags", cache=cache, tags=[f"t{i}" for i in range(count)])
    assert [len(it.request["tags"]) for it in proxy.exchanges("cache.invalidate")] == requests
    assert found(client, cache, "abc") == ("c" if count else "abc")


@needs("fill")
def test_a_fill_runs_again_if_its_tag_is_invalidated(sdk: Sdk) -> None:
    client, cache = sdk.connect(), sdk.name("cache")
    fill = {"cache": cache, "key": "k", "ttl_ms": LONG_MS, "tags": ["t", "u"]}
    command = client.start("cache.fill", **fill)
    for value, tag in ("outdated", "u"), ("current", "other"):
        command.event()
        sdk.admin("cache.invalidate", cache=cache, tags=[tag])
        command.control("resume", value=encode(value))
    assert command.result()["value"] == client.do("cache.fill", **fill)["value"] == "current"
    sdk.admin("cache.invalidate", cache=cache, tags=["t"])
    command = client.start("cache.fill", **fill)
    command.event()
    command.control("resume", value=encode("new"))
    assert command.result()["value"] == "new"


@needs("near")
def test_a_near_cache_follows_tags_and_batches(sdk: Sdk) -> None:
    proxy, cache = sdk.proxy(), sdk.name("cache")
    client = sdk.connect(proxy)

    def read() -> Any:
        return client.do("cache.get", cache=cache, key="a", near=True).get("value")

    def is_hit() -> bool:
        before = len(proxy.exchanges("cache.get"))
        read()
        return len(proxy.exchanges("cache.get")) == before

    for value, is_own in (1, True), (2, False):
        sdk.wait(is_hit, "a copy")
        client.do("cache.put_many", cache=cache, ttl_ms=LONG_MS, tags=["t"],
                  **put_many({"a": value, "b": 0}))
        assert read() == value
        sdk.wait(is_hit, "a copy")
        if is_own:
            client.do("cache.invalidate_tags", cache=cache, tags=["t"])
            assert read() is None
        else:
            sdk.admin("cache.invalidate", cache=cache, tags=["t"])
            sdk.wait(lambda: read() is None, "the invalidation")


@pytest.mark.parametrize("values", [
    [{"a": [1.5, True]}, "ü\n\"", json.loads("[" * 63 + "1" + "]" * 63)],
    [b"\xff\0", b"\xff", b"\xfe" * 20_000]], ids=["json", "bytes"])
def test_put_many_stores_what_put_stores(sdk: Sdk, values: list[Any]) -> None:
    client, cache = sdk.connect(), sdk.name("cache")
    entries = dict(zip(["a", 'b"\\', "ü"], values))
    versions = client.do("cache.put_many", cache=cache, ttl_ms=LONG_MS, tags=["t"],
                         **put_many(entries))["versions"]
    for key, value in entries.items():
        entry = client.do("cache.get", cache=cache, key=key)
        assert (entry["value"], entry["version"]) == (value, versions[key])
        stored = sdk.admin("cache.get", cache=cache, key=key)
        assert stored["tags"] == ["t"] and LONG_MS / 2 < stored["ttl_ms"] <= LONG_MS


def test_put_many_sends_one_request_per_thousand(sdk: Sdk) -> None:
    proxy, cache = sdk.proxy(), sdk.name("cache")
    entries = {f"k{number}": number for number in range(1010)}
    versions = sdk.connect(proxy).do("cache.put_many", cache=cache, **put_many(entries))["versions"]
    assert versions.keys() == entries.keys()
    assert sorted(len(it.request["entries"]) for it in proxy.exchanges("cache.put")) == [10, 1000]


def test_a_repeated_batch_is_stored_once(sdk: Sdk) -> None:
    proxy, cache = sdk.proxy(), sdk.name("cache")
    client = sdk.connect(proxy)
    proxy.script("cache.put", DropResponse())
    versions = client.do("cache.put_many", cache=cache, **put_many({"a": 1, "b": 2}))["versions"]
    first = proxy.exchanges("cache.put")[0].response or {}
    assert versions == {line["key"]: line["version"] for line in first["results"]}


def test_an_entry_that_a_batch_rejects_fails_the_call(sdk: Sdk) -> None:
    proxy, cache = sdk.proxy(), sdk.name("cache")
    client = sdk.connect(proxy)

    def receive(request: Intercepted) -> None:
        if "entries" not in request.exchange.request:
            return request.fail(Reject("too_large").problem)
        results = {"a": {"version": 7}, "b": {"code": "too_large"}}
        return request.respond({"ok": False, "results": [
            {"key": entry["key"]} | results[entry["key"]]
            for entry in request.exchange.request["entries"]]})

    proxy.script("cache.put", Intercept(receive))
    error = client.start("cache.put_many", cache=cache, **put_many({"a": 1, "b": 2})).error()
    assert (error.code, error.outcome) == ("too_large", "unknown")
