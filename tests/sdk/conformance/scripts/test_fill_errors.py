"""What a cached function does about errors, with and without the option `on_error`."""

import pytest
from harness.conformance.drivers import UNENCODABLE
from harness.conformance.scripts.cached_function import CachedFunction
from harness.conformance.sdk import LONG_MS

pytestmark = pytest.mark.needs("fill")


def test_an_unreadable_cache_fails_the_call(sdk):
    script = CachedFunction(sdk, given="unread")
    script.expect("read key").reject("forbidden")
    script.fails("forbidden")


def test_with_on_error_an_unreadable_cache_runs_the_function(sdk):
    script = CachedFunction(sdk, given="unread", on_error=True)
    script.expect("read key").reject("forbidden")
    script.function_returns("new")
    script.returns("new")
    script.reports(1)


@pytest.mark.needs("empty_fill")
def test_with_on_error_a_function_can_still_return_no_value(sdk):
    script = CachedFunction(sdk, given="unread", on_error=True)
    script.expect("read key").reject("forbidden")
    script.call.event()
    script.call.control("resume")
    assert script.call.result() == {}


def test_with_on_error_a_rejected_put_does_not_run_the_function_again(sdk):
    script = CachedFunction(sdk, on_error=True)
    script.expect("ask key").reply(found=False, fill_token="T")
    script.function_returns("new")
    script.expect("put key").reject("forbidden")
    script.expect("release key", fill_token="T").reply(found=False)
    script.returns("new")
    script.reports(1)


def test_on_error_is_not_called_after_a_success(sdk):
    script = CachedFunction(sdk, given="fresh", on_error=True)
    script.returns("old")
    script.reports(0)


@pytest.mark.parametrize("returned", [False, True], ids=["raised", "returned"])
def test_on_error_does_not_hide_a_failure_of_the_function(sdk, returned):
    script = CachedFunction(sdk, on_error=True)
    script.expect("ask key").reply(found=False, fill_token="T")
    script.function_fails(returned=returned)
    script.expect("release key", fill_token="T").reply(found=False)
    script.fails("callback")
    script.reports(0)


@pytest.mark.parametrize("returned", [False, True], ids=["raised", "returned"])
def test_on_error_gets_a_failure_that_the_old_value_covers(sdk, returned):
    script = CachedFunction(sdk, given="stale", stale_if_error_ms=3 * LONG_MS, on_error=True)
    script.expect("ask retry").reply(found=False, fill_token="R")
    script.expect("ask key").reply(**script.stale(), fill_token="T")
    script.function_fails(returned=returned)
    script.expect("release key", fill_token="T").reply(found=False)
    script.expect("reread key").reply(**script.stale())
    script.ignored.add("release retry")
    script.expect("put retry").reply(version=1)
    script.returns("old")
    script.reports(1)


def test_a_result_that_cannot_be_encoded_fails_the_call(sdk):
    script = CachedFunction(sdk)
    script.expect("ask key").reply(found=False, fill_token="T")
    script.function_returns(UNENCODABLE)
    script.expect("release key", fill_token="T").reply(found=False)
    script.fails("invalid")


@pytest.mark.needs("thread_pools")
def test_a_failure_without_a_message_is_named_after_its_status(sdk):
    script = CachedFunction(sdk)
    script.expect("ask key").reply(found=False)
    script.call.event()
    script.call.control("resume", fail="")
    assert script.call.error().message == "the filler returned io"


@pytest.mark.parametrize("options", [
    {"ttl_ms": 0, "stale_ms": 1},
    pytest.param({"bad_options": True}, marks=pytest.mark.needs("bad_options"))],
    ids=["stale_without_ttl", "bad_options"])
def test_invalid_options_send_no_request(sdk, options):
    script = CachedFunction(sdk, given="unread", **options)
    assert script.call.error().code in ("invalid", "out_of_bounds")
    script.forbid()


def test_with_stale_if_error_a_key_leaves_space_for_the_retry_key(sdk):
    script = CachedFunction(sdk, given="unread", key="k" * 486, stale_if_error_ms=LONG_MS)
    if sdk.has("hashed_keys"):  # The key is hashed.
        assert len(script.expect("read key").fields["key"]) <= 485
    else:
        assert script.call.error().code in ("invalid", "out_of_bounds")
        script.forbid()


@pytest.mark.needs("handler_tasks")
def test_on_error_does_not_hide_that_the_client_is_closed(sdk):
    client = sdk.connect()
    client.do("close")
    assert client.fails("cache.fill", cache=sdk.name("cache"), key="k", ttl_ms=LONG_MS,
                        on_error=True) == "closed"


def test_bytes_are_stored_and_returned_as_bytes(sdk):
    script = CachedFunction(sdk)
    script.expect("ask key").forward()
    script.function_returns(b"\xff\0")
    script.expect("put key").forward()
    script.returns(b"\xff\0")
    script.call = script.client.start("cache.fill", **script.fields)
    script.returns(b"\xff\0")


def test_a_waiter_gets_bytes_as_bytes(sdk):
    script = CachedFunction(sdk)
    ask = script.expect("ask key")
    sdk.admin("cache.put", cache=ask.fields["cache"], key=ask.fields["key"], value=b"\xff\0")
    ask.forward()
    script.returns(b"\xff\0")
