"""Fills that fail, `stale_if_error`, and invalidations by prefix."""

from __future__ import annotations

import time

import pytest
from harness.conformance.drivers import Command, Fields, encode
from harness.conformance.sdk import LONG_MS, Sdk

pytestmark = pytest.mark.needs("fill")


def running(sdk: Sdk, waiters: list[Command], count: int) -> list[Command]:
    """Removes and returns the next `count` waiters whose functions start."""
    started: list[Command] = []

    def has_started() -> bool:
        started.extend(command for command in waiters if command.take_events())
        return len(started) >= count
    sdk.wait(has_started, f"{count} functions start")
    for command in started:
        waiters.remove(command)
    return started


def fail(command: Command) -> None:
    command.control("resume", fail="no database")
    assert command.error().code == "callback"


def test_failures_in_a_row_start_more_and_more_functions(sdk: Sdk) -> None:
    proxy, fill = sdk.proxy(), {"cache": sdk.name("cache"), "key": "k", "ttl_ms": LONG_MS}
    client = sdk.connect(proxy)
    waiters = [client.start("cache.fill", **fill, wait_ms=LONG_MS) for _ in range(9)]
    sdk.wait(lambda: sum("fill_ms" in it.request for it in proxy.exchanges("cache.get")) >= 9,
             "all callers ask for a fill token")
    active = running(sdk, waiters, 1)
    for count in (1, 2, 4):
        fail(active.pop())
        active += running(sdk, waiters, count)
    assert len(waiters) == 1 and not waiters[0].take_events()
    active[0].control("resume", value=encode(1))
    assert waiters[0].result()["value"] == 1
    for command in active[1:]:
        command.control("resume", value=encode(2))
    assert [command.result()["value"] for command in active] == [1] * len(active)


def test_only_its_own_prefix_discards_a_result(sdk: Sdk) -> None:
    """The stored key begins with "fill/" in every SDK."""
    cache = sdk.name("cache")
    command = sdk.connect().start("cache.fill", cache=cache, key="fill/k", ttl_ms=LONG_MS)
    command.event()
    sdk.admin("cache.invalidate", cache=cache, prefix="fill/")
    command.control("resume", value=encode("outdated"))
    command.event()
    for user in range(5):
        sdk.admin("cache.put", cache=cache, key=f"user/{user}/name", value="Ada")
        sdk.admin("cache.invalidate", cache=cache, prefix=f"user/{user}/")
    command.control("resume", value=encode("current"))
    assert command.result()["value"] == "current"


class Expired:
    """A cached function whose value "old" has outlived its TTL."""

    def __init__(self, sdk: Sdk, **options: int):
        self.sdk, self.proxy = sdk, sdk.proxy()
        self.client = sdk.connect(self.proxy)
        self.fill = {"cache": sdk.name("cache"), "key": "k", "ttl_ms": 50,
                     "stale_if_error_ms": LONG_MS, **options}
        first = self.start()
        first.event()
        first.control("resume", value=encode("old"))
        first.result()
        (put,) = self.proxy.exchanges("cache.put")
        self.entry = {"cache": self.fill["cache"], "key": put.request["key"]}
        self.fill["ttl_ms"] = LONG_MS
        sdk.wait(lambda: self.read().get("stale") or not self.read()["found"], "the TTL ends")

    def read(self) -> Fields:
        return self.sdk.admin("cache.get", **self.entry)

    def start(self) -> Command:
        return self.client.start("cache.fill", **self.fill)

    def start_running(self) -> Command:
        command = self.start()
        command.event()
        return command

    def start_waiting(self) -> Command:
        return self.sdk.start_waiting_fill(**self.fill)


class TestStaleIfError:
    def test_callers_wait_for_a_function_that_works(self, sdk: Sdk) -> None:
        expired = Expired(sdk, wait_ms=LONG_MS)
        assert expired.read()["value"] == "old"  # an ordinary entry, which older SDKs can read
        first = expired.start_running()
        waiters = [expired.start_waiting() for _ in range(2)]
        first.control("resume", value=encode("new"))
        assert [command.result()["value"] for command in (first, *waiters)] == ["new"] * 3

    def test_the_old_value_covers_for_failures_which_are_spaced(self, sdk: Sdk) -> None:
        expired = Expired(sdk)
        first, waiter = expired.start_running(), expired.start_waiting()
        failed_at = time.monotonic()
        first.control("resume", fail="no database")
        assert first.result()["value"] == "old"
        sdk.wait(lambda: "returning the stale value" in sdk.process.read_log(), "the report")

        calls = [waiter]

        def retries() -> bool:
            if calls[-1].finished.is_set():
                assert calls[-1].result()["value"] == "old"
                calls.append(expired.start())
            return bool(calls[-1].take_events())
        sdk.wait(retries, "the next attempt")
        assert time.monotonic() - failed_at > 0.9
        assert expired.start().result()["value"] == "old"  # without waiting for that attempt
        calls[-1].control("resume", value=encode("new"))
        assert calls[-1].result()["value"] == expired.start().result()["value"] == "new"

    @pytest.mark.needs("cancel")
    def test_a_cancelled_function_counts_as_failed(self, sdk: Sdk) -> None:
        expired = Expired(sdk, wait_ms=LONG_MS)
        first, waiter = expired.start_running(), expired.start_waiting()
        first.control("cancel")  # only once: a repeat would interrupt the marking of the failure
        assert waiter.result()["value"] == "old"

    def test_a_function_that_outlasts_the_wait_counts_as_failed(self, sdk: Sdk) -> None:
        expired = Expired(sdk, wait_ms=200)
        hung = expired.start_running()
        assert expired.start().result()["value"] == "old"
        hung.control("resume", value=encode("new"))
        assert hung.result()["value"] == expired.start().result()["value"] == "new"

    def test_an_invalidated_value_covers_for_nothing(self, sdk: Sdk) -> None:
        expired = Expired(sdk)
        command = expired.start_running()
        sdk.admin("cache.delete", **expired.entry)
        fail(command)

    def test_with_a_longer_stale_period(self, sdk: Sdk) -> None:
        expired = Expired(sdk, stale_ms=LONG_MS, stale_if_error_ms=1)
        command = expired.start_running()
        assert expired.start().result()["value"] == "old"
        sdk.wait(lambda: expired.read()["ttl_ms"] < LONG_MS - 10, "the shorter period ends")
        fail(command)
