"""The keys of a memoized function's arguments, and its behavior in an outage."""

import json

import pytest
from harness.conformance.drivers import encode
from harness.conformance.sdk import LONG_MS

needs = pytest.mark.needs


def start(sdk, client, **fields):
    return client.start("cache.fill", cache=sdk.name("cache"), ttl_ms=LONG_MS, **fields)


def computes(call, value):
    call.event()
    call.control("resume", value=encode(value))
    assert call.result()["value"] == value


@pytest.mark.parametrize("calls", [
    pytest.param([{"key": "a"}, {"key": "b"}], marks=needs("fill")),
    pytest.param([{"arguments": json.dumps([None, it])} for it in "ab"], marks=needs("memoize")),
], ids=["key", "arguments"])
def test_each_call_has_its_own_entry(sdk, calls):
    client = sdk.connect()
    for number, fields in enumerate(calls):
        computes(start(sdk, client, **fields), number)
    for number, fields in enumerate(calls):
        assert start(sdk, client, **fields).result()["value"] == number


@needs("memoize")
def test_a_call_stores_one_entry(sdk):
    proxy = sdk.proxy()
    computes(start(sdk, sdk.connect(proxy), arguments="[1]"), "value")
    assert len(proxy.exchanges("cache.put")) == 1


@needs("fill", "frozen_detection")
def test_only_a_caller_with_on_error_does_not_wait_for_an_unavailable_cluster(sdk):
    proxy = sdk.proxy()
    client = sdk.connect(proxy, deadline_ms=LONG_MS)
    proxy.freeze()
    patient = start(sdk, client, key="a")
    computes(start(sdk, client, key="b", on_error=True), "uncached")
    assert patient.poll_event(0.3) is None
    proxy.thaw()
    computes(patient, "cached")
