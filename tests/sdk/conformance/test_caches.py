"""Cache entries, read-your-writes and single-flight fills."""

import pytest
from harness.conformance.drivers import encode
from harness.conformance.sdk import LONG_MS, Sdk

needs = pytest.mark.needs


def test_put_get_and_delete(sdk: Sdk) -> None:
    client, entry = sdk.connect(), {"cache": sdk.name("cache"), "key": "k"}
    assert not client.do("cache.get", **entry)["found"]
    version = client.do("cache.put", **entry, value=[1, 2], ttl_ms=LONG_MS)["version"]
    found = client.do("cache.get", **entry)
    assert (found["value"], found["version"]) == ([1, 2], version)
    assert LONG_MS / 2 < sdk.admin("cache.get", **entry)["ttl_ms"] <= LONG_MS
    assert [client.do("cache.delete", **entry)["deleted"] for _ in range(2)] == [True, False]
    assert not client.do("cache.get", **entry)["found"]


def test_conditional_puts(sdk: Sdk) -> None:
    client, entry = sdk.connect(), {"cache": sdk.name("cache"), "key": "k"}
    version = client.do("cache.put", **entry, value=1, if_absent=True)["version"]
    assert client.fails("cache.put", **entry, value=2, if_absent=True) == "exists"
    assert client.fails("cache.put", **entry, value=2, if_version=version + 1) == "version_mismatch"
    assert client.do("cache.put", **entry, value=3, if_version=version)["version"] > version


def test_a_counter(sdk: Sdk) -> None:
    client, entry = sdk.connect(), {"cache": sdk.name("cache"), "key": "k"}
    assert client.do("cache.add", **entry, delta=2**40)["value"] == 2**40
    assert client.do("cache.add", **entry, delta=-3)["value"] == 2**40 - 3


def indexes(position: str) -> dict[str, int]:
    pairs = (pair.split("=") for pair in position.partition(":")[2].split(",") if pair)
    return {group: int(index) for group, index in pairs}


def test_a_client_reads_its_own_writes(sdk: Sdk) -> None:
    """A follower rarely lags, so this also checks what each read asks of the node."""
    proxy, cache = sdk.proxy(), sdk.name("cache")
    client = sdk.connect(proxy)
    for value in range(12):
        entry = {"cache": cache, "key": f"k{value % 4}"}
        client.do("cache.put", **entry, value=value)
        assert client.do("cache.get", **entry)["value"] == value
        written, read = proxy.exchanges("cache.put")[-1], proxy.exchanges("cache.get")[-1].request
        assert read.get("consistency") != "local" and written.response is not None
        if "position" in read:
            for group, index in indexes(written.response.get("position", "")).items():
                assert indexes(read["position"]).get(group, 0) >= index


@needs("fill")
class TestFill:
    def test_one_caller_computes_for_all(self, sdk: Sdk) -> None:
        fill = {"cache": sdk.name("cache"), "key": "k", "ttl_ms": LONG_MS}
        first = sdk.connect().start("cache.fill", **fill)
        first.event()
        waiters = [sdk.start_waiting_fill(**fill) for _ in range(2)]
        first.control("resume", value=encode({"n": 1}))
        assert [command.result()["value"] for command in (first, *waiters)] == [{"n": 1}] * 3
        assert sdk.connect().do("cache.fill", **fill)["value"] == {"n": 1}

    def test_waiters_take_over_a_slow_fill_one_at_a_time(self, sdk: Sdk) -> None:
        proxy, fill = sdk.proxy(), {"cache": sdk.name("cache"), "key": "k", "ttl_ms": LONG_MS}
        client = sdk.connect(proxy)
        callers = [client.start("cache.fill", **fill, wait_ms=200) for _ in range(3)]
        for caller in callers:
            caller.event()
        grants = [it.request for it in proxy.exchanges("cache.get")
                  if "fill_token" in (it.response or {})]
        assert len(grants) == 3 and any(it.get("takeover_ms") == 200 for it in grants)
        for caller in callers:
            caller.control("resume", value=encode(1))
        assert [caller.result()["value"] for caller in callers] == [1] * 3

    def test_the_next_caller_computes_after_a_failure(self, sdk: Sdk) -> None:
        proxy, fill = sdk.proxy(), {"cache": sdk.name("cache"), "key": "k", "ttl_ms": LONG_MS}
        first = sdk.connect(proxy).start("cache.fill", **fill)
        first.event()
        second = sdk.start_waiting_fill(**fill)
        first.control("resume", fail="no database")
        assert first.error().code == "callback"
        sdk.wait(proxy.has_returned_fill_token, "the fill token is given up")
        second.event()
        second.control("resume", value=encode(2))
        assert second.result()["value"] == 2

    def test_a_result_from_before_an_invalidation_is_not_stored(self, sdk: Sdk) -> None:
        proxy, cache = sdk.proxy(), sdk.name("cache")
        command = sdk.connect(proxy).start("cache.fill", cache=cache, key="k", ttl_ms=LONG_MS)
        command.event()
        entry = {"cache": cache, "key": proxy.exchanges("cache.get")[-1].request["key"]}
        sdk.admin("cache.delete", **entry)
        command.control("resume", value=encode("outdated"))
        command.event()
        assert not sdk.admin("cache.get", **entry)["found"]
        command.control("resume", value=encode("current"))
        assert command.result()["value"] == sdk.admin("cache.get", **entry)["value"] == "current"
