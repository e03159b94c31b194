"""A retried write is applied once, and `not_done` means that no attempt had an effect."""

import pytest
from harness.conformance.proxy import DropResponse, HoldRequest, HoldResponse, Reject
from harness.conformance.sdk import LONG_MS, Lock, Sdk, scaled

needs = pytest.mark.needs
DEADLINE_MS = scaled(1500)


class TestLostResponse:
    def test_a_counter_is_incremented_once(self, sdk: Sdk) -> None:
        proxy, entry, drop = sdk.proxy(), {"cache": sdk.name("cache"), "key": "k"}, DropResponse(2)
        proxy.script("cache.add", drop)
        assert sdk.connect(proxy).do("cache.add", **entry, delta=5)["value"] == 5
        assert drop.times == 0 and sdk.admin("cache.get", **entry)["value"] == 5

    def test_a_conditional_put_does_not_conflict_with_itself(self, sdk: Sdk) -> None:
        proxy, entry, drop = sdk.proxy(), {"cache": sdk.name("cache"), "key": "k"}, DropResponse()
        proxy.script("cache.put", drop)
        version = sdk.connect(proxy).do("cache.put", **entry, value=1, if_absent=True)["version"]
        assert drop.times == 0 and sdk.admin("cache.get", **entry)["version"] == version

    def test_a_message_is_published_delivered_and_acked_once(self, sdk: Sdk) -> None:
        proxy, topic = sdk.proxy(), sdk.name("topic")
        drops = {f"queue.{verb}": DropResponse() for verb in ("publish", "consume", "ack")}
        for method, drop in drops.items():
            proxy.script(method, drop)
        client = sdk.connect(proxy)
        message_id = client.publish(topic, 1)
        job = client.take(topic, visibility_ms=LONG_MS)
        assert (job.message_id, job.attempt) == (message_id, 1)
        job.do("job.ack")
        assert not any(drop.times for drop in drops.values())
        sdk.wait_for_stats(topic, published=1, delivered=1, acked=1)

    def test_a_lock_is_acquired_and_released_once(self, sdk: Sdk) -> None:
        proxy, name = sdk.proxy(), sdk.name("lock")
        drops = {method: DropResponse() for method in ("lock.acquire", "lock.release")}
        for method, drop in drops.items():
            proxy.script(method, drop)
        lock = sdk.connect(proxy).lock(name, wait_ms=0)
        assert sdk.holders(name) == [lock.fence]
        lock.release()
        assert sdk.holders(name) == [] and not any(drop.times for drop in drops.values())

    @needs("reentrant")
    def test_a_reentrant_release_keeps_the_outer_hold(self, sdk: Sdk) -> None:
        proxy, name, drop = sdk.proxy(), sdk.name("lock"), DropResponse()
        client = sdk.connect(proxy)
        outer, inner = (client.lock(name, reentrant=True, owner="me") for _ in range(2))
        proxy.script("lock.release", drop)
        inner.release()
        assert drop.times == 0 and outer.is_held and sdk.holders(name) == [outer.fence]

    def test_a_limiter_is_charged_once(self, sdk: Sdk) -> None:
        proxy, drop = sdk.proxy(), DropResponse()
        proxy.script("limit.take", drop)
        decision = sdk.connect(proxy).do("limit.take", name=sdk.name("l"), rate=5, per_ms=LONG_MS)
        assert drop.times == 0 and decision["remaining"] == 4


@pytest.mark.parametrize("code", ["unavailable", "dropped", "unknown_outcome", "busy"])
def test_a_transient_error_is_retried(sdk: Sdk, code: str) -> None:
    proxy, topic = sdk.proxy(), sdk.name("topic")
    reject = Reject(code, "unknown" if code == "unknown_outcome" else "not_done", times=2)
    proxy.script("queue.publish", reject)
    sdk.connect(proxy).publish(topic, 1)
    assert reject.times == 0
    sdk.wait_for_stats(topic, published=1)


@needs("sessions")
def test_a_release_continues_after_its_deadline(sdk: Sdk) -> None:
    """Otherwise the session would keep a lock that the application can no longer release."""
    proxy, name, outage = sdk.proxy(), sdk.name("lock"), Reject("unavailable", times=float("inf"))
    lock = sdk.connect(proxy, deadline_ms=DEADLINE_MS).lock(name)
    proxy.script("lock.release", outage)
    assert lock.start("lock.release").error().outcome == "unknown"
    outage.times = 0
    sdk.wait(lambda: not sdk.holders(name), "the lock is free")


@pytest.mark.parametrize("first, last, outcome", [
    ("drop", "forbidden", "unknown"),
    ("unknown_outcome", "full", "unknown"),
    ("partly done", "forbidden", "unknown"),
    ("unavailable", "full", "not_done"),
    ("drop", "version_mismatch", "not_done"),  # the result of applying any of the attempts
])
def test_a_rejected_retry(sdk: Sdk, first: str, last: str, outcome: str) -> None:
    proxy = sdk.proxy()
    proxy.script("cache.put", {
        "drop": DropResponse(), "unknown_outcome": Reject("unknown_outcome", "unknown"),
        "partly done": Reject("unavailable", "unknown"), "unavailable": Reject("unavailable"),
    }[first], Reject(last, times=float("inf")))  # an SDK repeats a request whose response is late
    error = sdk.connect(proxy).start("cache.put", cache=sdk.name("c"), key="k", value=1).error()
    assert (error.code, error.outcome) == (last, outcome)


def test_a_read_never_has_an_effect(sdk: Sdk) -> None:
    proxy = sdk.proxy()
    proxy.script("cache.get", DropResponse(), Reject("forbidden", times=float("inf")))
    assert sdk.connect(proxy).fails("cache.get", cache=sdk.name("cache"), key="k") == "forbidden"


def test_outcomes_at_the_deadline(sdk: Sdk) -> None:
    proxy, name = sdk.proxy(), sdk.name("name")
    client = sdk.connect(proxy, deadline_ms=DEADLINE_MS)
    proxy.script("queue.publish", HoldResponse())
    proxy.script("cache.get", HoldResponse())
    proxy.script("cache.put", Reject("unavailable", times=float("inf")))
    unanswered, read, rejected = (
        client.start("queue.publish", topic=name, data=1),
        client.start("cache.get", cache=name, key="k"),
        client.start("cache.put", cache=name, key="k", value=1))
    assert (unanswered.error().code, unanswered.error().outcome) == ("unknown_outcome", "unknown")
    assert read.error().outcome == "not_done"
    assert rejected.error().retryable  # either outcome: a retry can be in flight at the deadline


def test_a_write_that_reaches_no_node_is_not_done(sdk: Sdk) -> None:
    proxy = sdk.proxy()
    client = sdk.connect(proxy, deadline_ms=DEADLINE_MS)
    proxy.close()
    client.start("cache.get", cache="c", key="k").error()  # the SDK has noticed the disconnect
    assert client.fails("queue.publish", topic=sdk.name("t"), data=1) in ("connect", "unavailable")


def test_a_wait_is_not_limited_by_the_deadline(sdk: Sdk) -> None:
    client, name = sdk.connect(deadline_ms=DEADLINE_MS), sdk.name("name")
    sdk.admin("lock.acquire", resource=name, owner="other", lease_ms=DEADLINE_MS * 3 // 2)
    sdk.admin("queue.publish", topic=name, data=1, delay_ms=DEADLINE_MS * 3 // 2)
    acquire = client.start("lock.acquire", name=name)
    assert client.take(name).data == 1 and Lock(acquire).is_held


def test_an_acquire_with_an_unknown_outcome_is_undone(sdk: Sdk) -> None:
    proxy, name = sdk.proxy(), sdk.name("lock")
    proxy.script("lock.acquire", DropResponse(), Reject("full", times=float("inf")))
    error = sdk.connect(proxy).start("lock.acquire", name=name, lease_ms=LONG_MS).error()
    assert (error.code, error.outcome) == ("full", "unknown")
    sdk.wait(lambda: sdk.holders(name) == [], "the unreported grant is released")


@needs("sessions")
def test_a_write_in_flight_when_the_client_closes(sdk: Sdk) -> None:
    proxy, hold = sdk.proxy(), HoldRequest()
    proxy.script("queue.publish", hold)
    client = sdk.connect(proxy)
    publish = client.start("queue.publish", topic=sdk.name("topic"), data=1)
    hold.wait()
    client.do("close")
    assert (publish.error().code, publish.error().outcome) == ("closed", "unknown")
