"""The requests of a cached function with `stale_if_error`, which coordinates on the retry key."""

import pytest
from harness.conformance.scripts.cached_function import CachedFunction
from harness.conformance.sdk import LONG_MS

pytestmark = pytest.mark.needs("fill")

MARK = {"value": True, "soft_ttl_ms": 1000, "ttl_ms": 61_000, "fill_token": None}
MARKED = {"found": True, "value": True, "version": 1}
#: The entry has LONG_MS left, so it has been stale for twice as long.
KEEP_MS = 3 * LONG_MS


def expired(sdk, **options):
    return CachedFunction(sdk, given="stale", **{"stale_if_error_ms": KEEP_MS, **options})


def refreshing(sdk, **options):
    """The caller has the token R of the retry key, and the token T of the entry."""
    script = expired(sdk, **options)
    script.expect("ask retry").reply(found=False, fill_token="R")
    script.expect("ask key").reply(**script.stale(), fill_token="T")
    return script


def test_a_miss_does_not_use_the_retry_key(sdk):
    script = CachedFunction(sdk, stale_ms=1, stale_if_error_ms=KEEP_MS)
    script.expect("ask key").reply(found=False, fill_token="T")
    script.function_fails()
    script.expect("release key", fill_token="T").reply(found=False)
    script.fails("callback")


def test_the_token_is_released_once_the_entry_is_filled(sdk):
    script = refreshing(sdk)
    script.function_returns("new")
    put = script.expect("put key", value="new", fill_token="T", soft_ttl_ms=LONG_MS,
                        ttl_ms=LONG_MS + KEEP_MS)
    script.forbid("release retry")
    put.reply(version=1)
    script.expect("release retry", fill_token="R").reply(found=False)
    script.returns("new")


def test_a_failure_is_marked_before_the_token_is_released(sdk):
    script = refreshing(sdk)
    script.function_fails()
    script.expect("release key", fill_token="T").reply(found=False)
    script.expect("reread key").reply(**script.stale())
    mark = script.expect("put retry", **MARK)
    script.forbid("release retry")
    script.ignored.add("release retry")  # The mark voids the token.
    mark.reply(version=1)
    script.returns("old")
    sdk.wait(lambda: "returning the stale value" in sdk.process.read_log(), "the report")


@pytest.mark.needs("cancel")
def test_a_cancellation_is_marked_before_the_token_is_released(sdk):
    """If the release overtook the mark, a waiter would run its function instead of returning."""
    script = refreshing(sdk)
    script.call.event()
    script.call.control("cancel")
    script.expect("release key", fill_token="T").reply(found=False)
    mark = script.expect_any("put retry", "reread key")
    if mark.name == "reread key":  # The cancellation is an ordinary error of the function.
        mark.reply(**script.stale())
        mark = script.expect("put retry")
    else:
        assert script.call.error().code == "cancelled"  # The caller does not wait for the mark.
    assert {field: mark.fields.get(field) for field in MARK} == MARK
    script.forbid("release retry")


@pytest.mark.needs("fill_timeout")
def test_a_timeout_counts_as_a_failure(sdk):
    script = refreshing(sdk, timeout_ms=20)
    script.expect("release key", fill_token="T").reply(found=False)
    script.expect("reread key").reply(**script.stale())
    script.ignored.add("release retry")
    script.expect("put retry", **MARK).reply(version=1)
    script.returns("old")


@pytest.mark.parametrize("entry", ["deleted", "too old", "unreadable"])
def test_a_failure_that_no_entry_covers_is_not_marked(sdk, entry):
    script = refreshing(sdk, stale_ms=KEEP_MS, stale_if_error_ms=LONG_MS)
    script.function_fails()
    script.expect("release key", fill_token="T").reply(found=False)
    reread = script.expect("reread key")
    if entry == "unreadable":
        reread.reject("forbidden")
    else:
        reread.reply(**{"found": False} if entry == "deleted" else script.stale(2 * LONG_MS - 1))
    script.expect("release retry", fill_token="R").reply(found=False)
    script.fails("callback")


def test_an_error_of_the_cache_is_no_failure_of_the_function(sdk):
    script = expired(sdk)
    script.expect("ask retry").reply(found=False, fill_token="R")
    script.expect("ask key").reject("forbidden")
    script.expect("release retry", fill_token="R").reply(found=False)
    script.fails("forbidden")


def test_a_rejected_request_for_the_retry_key_fails_the_call(sdk):
    script = expired(sdk)
    script.expect("ask retry").reject("forbidden")
    script.fails("forbidden")


@pytest.mark.parametrize("is_readable", [False, True])
def test_an_entry_that_is_gone_at_a_second_read_is_a_miss(sdk, is_readable):
    """Some SDKs read a stale entry again, to learn its remaining TTL."""
    script = expired(sdk, checks_reads=True)
    request = script.expect_any("read key", "ask retry")
    if is_readable and request.name == "read key":
        request.reply(found=False)
        request = script.expect("ask key")
    request.reject("forbidden")
    script.fails("forbidden")


def test_an_entry_that_is_fresh_again_runs_no_function(sdk):
    script = expired(sdk)
    script.expect("ask retry").reply(found=False, fill_token="R")
    script.expect("ask key").reply(found=True, value="other", version=1, ttl_ms=1)
    script.expect("release retry", fill_token="R").reply(found=False)
    script.returns("other")


def test_a_stale_mark_with_a_token_starts_the_next_attempt(sdk):
    script = expired(sdk)
    script.expect("ask retry").reply(**MARKED, stale=True, fill_token="R")
    script.expect("ask key").reply(**script.stale(), fill_token="T")
    script.function_returns("new")
    script.expect("put key", fill_token="T").reply(version=1)
    script.expect("release retry", fill_token="R").reply(found=False)
    script.returns("new")


def test_without_the_entrys_token_the_put_names_the_version(sdk):
    """An older SDK, which does not know the retry key, may hold that token."""
    script = expired(sdk)
    script.expect("ask retry").reply(found=False, fill_token="R")
    script.expect("ask key").reply(**script.stale())
    script.function_returns("outdated")
    script.expect("put key", fill_token=None, if_version=script.version).reject("version_mismatch")
    script.expect("ask key").reply(found=True, value="other", version=1)
    script.expect("release retry", fill_token="R").reply(found=False)
    script.returns("other")


@pytest.mark.parametrize("wait_ms", [20, LONG_MS])
def test_the_mark_without_a_token_returns_the_entry(sdk, wait_ms):
    script = expired(sdk, wait_ms=wait_ms)
    ask = script.expect("ask retry")
    assert ask.fields["wait_ms"] > 0
    ask.after(20).reply(**MARKED)
    script.expect("reread key").reply(**script.stale())
    script.returns("old")


def test_a_whole_wait_counts_as_a_failure(sdk):
    script = expired(sdk, wait_ms=20)
    script.expect("ask retry").after(20).reply(found=False)
    script.expect("reread key").reply(**script.stale())
    script.expect("put retry", **MARK).reply(version=1)
    script.returns("old")


@pytest.mark.parametrize("response", ["the mark", "a whole wait", "neither at once", "no wait"])
def test_a_caller_without_a_token_or_an_entry_fills(sdk, response):
    wait_ms = {"a whole wait": 20, "no wait": 0}.get(response, LONG_MS)
    script = expired(sdk, wait_ms=wait_ms)
    script.expect("ask retry").after(20).reply(
        **MARKED if response == "the mark" else {"found": False})
    if response in ("the mark", "a whole wait"):
        script.expect("reread key").reply(found=False)
    script.expect("ask key").reply(found=False, fill_token="T")
    script.function_returns("new")
    script.expect("put key", fill_token="T").reply(version=1)
    script.returns("new")


def test_during_the_stale_period_a_caller_does_not_wait(sdk):
    script = expired(sdk, stale_ms=KEEP_MS - LONG_MS // 2)
    script.expect("ask retry", wait_ms=None).reply(found=False)
    script.returns("old")


def test_after_the_stale_period_a_caller_waits(sdk):
    script = expired(sdk, stale_ms=LONG_MS)
    ask = script.expect("ask retry")
    assert ask.fields["wait_ms"] > 0
    ask.reply(**MARKED)
    script.expect("reread key").reply(found=True, value="other", version=1)
    script.returns("other")
