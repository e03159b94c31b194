"""Every wait can be cancelled, and a cancelled call leaves nothing behind.

The clients stay open and the TTLs are long, so only the SDK can clean up."""

from typing import Any

import pytest
from harness.conformance.drivers import Command, encode
from harness.conformance.proxy import HoldInTransit, HoldRequest, HoldResponse
from harness.conformance.sdk import LONG_MS, Lock, Sdk

needs = pytest.mark.needs
pytestmark = needs("cancel")

LOCK_WAITS = ["lock.acquire", pytest.param("lock.semaphore", marks=needs("semaphores")),
              pytest.param("lock.many", marks=needs("multi_locks")),
              pytest.param("election.campaign", marks=needs("elections"))]


def cancel(command: Command) -> None:
    command.cancel()
    assert command.error().code == "cancelled"


def lock_command(sdk: Sdk, op: str) -> tuple[str, dict[str, Any]]:
    """The name of the lock, and the fields with which the command acquires it."""
    name = sdk.name("lock")
    if op == "election.campaign":
        return f"election/{name}", {"election": name, "value": "a"}
    if op == "lock.many":
        return name, {"names": [name, sdk.name("second")]}
    return name, {"name": name, "limit": 1} if op == "lock.semaphore" else {"name": name}


@pytest.mark.parametrize("op", LOCK_WAITS)
def test_a_waiter_leaves_the_queue(sdk: Sdk, op: str) -> None:
    client, (name, fields) = sdk.connect(), lock_command(sdk, op)
    holder = Lock(sdk.connect().start(op, **fields))
    waiter = client.start(op, **fields)
    sdk.wait_for_waiters(name, 1)
    cancel(waiter)
    sdk.wait_for_waiters(name, 0)
    holder.release()
    assert Lock(client.start(op, **fields, wait_ms=0)).is_held


@pytest.mark.parametrize("op", LOCK_WAITS)
def test_a_grant_in_flight_is_released(sdk: Sdk, op: str) -> None:
    proxy, hold, (name, fields) = sdk.proxy(), HoldResponse(), lock_command(sdk, op)
    proxy.script("lock.acquire", hold)
    acquire = sdk.connect(proxy).start(op, **fields)
    hold.wait()
    cancel(acquire)
    hold.release()
    sdk.wait(lambda: sdk.holders(name) == [], "the grant is released")


def test_a_request_that_arrives_after_its_cancellation_holds_nothing(sdk: Sdk) -> None:
    proxy, hold, name = sdk.proxy(), HoldRequest(), sdk.name("lock")
    proxy.script("lock.acquire", hold)
    client = sdk.connect(proxy)
    acquire = client.start("lock.acquire", name=name)
    hold.wait()
    cancel(acquire)
    hold.release()
    client.lock(sdk.name("other")).release()  # follows the late request through the log
    sdk.wait(lambda: sdk.holders(name) == [], "the lock is free")


def test_a_cancelled_repeat_does_not_release_the_first_grant(sdk: Sdk) -> None:
    proxy, hold, name = sdk.proxy(), HoldResponse(), sdk.name("lock")
    client = sdk.connect(proxy)
    lock = client.lock(name, owner="me")
    proxy.script("lock.acquire", hold)
    repeat = client.start("lock.acquire", name=name, owner="me")
    hold.wait()
    cancel(repeat)
    hold.release()
    client.lock(sdk.name("other")).release()  # gives a wrong release time to arrive
    assert lock.is_held and sdk.holders(name) == [lock.fence]


@needs("upgrade")
def test_a_cancelled_upgrade_keeps_the_shared_lock(sdk: Sdk) -> None:
    name = sdk.name("lock")
    own, other = (sdk.connect().lock(name, shared=True) for _ in range(2))
    upgrade = own.start("lock.upgrade")
    sdk.wait_for_waiters(name, 1)
    cancel(upgrade)
    sdk.wait_for_waiters(name, 0)
    other.release()
    assert own.is_held and sdk.holders(name) == [own.fence]


@needs("upgrade")
def test_an_upgrade_in_flight_ends_with_the_release(sdk: Sdk) -> None:
    proxy, hold, name = sdk.proxy(), HoldResponse(), sdk.name("lock")
    lock = sdk.connect(proxy).lock(name, shared=True)
    proxy.script("lock.acquire", hold)
    upgrade = lock.start("lock.upgrade")
    hold.wait()
    cancel(upgrade)
    hold.release()
    release = lock.start("lock.release")  # it may fail if the SDK has given up the whole lock
    sdk.wait(release.finished.is_set, "the release")
    sdk.wait(lambda: sdk.holders(name) == [], "the exclusive grant is released")


@pytest.mark.parametrize("op", ["queue.take",
                                pytest.param("queue.consume", marks=needs("consume"))])
class TestConsumer:
    @staticmethod
    def fields(sdk: Sdk, op: str) -> dict[str, Any]:
        sdk.admin("queue.configure", topic=sdk.name("topic"), visibility_ms=LONG_MS)
        return {"topic": sdk.name("topic"), **({"count": 1} if op == "queue.consume" else {})}

    def test_a_cancelled_long_poll_takes_no_later_message(self, sdk: Sdk, op: str) -> None:
        proxy, fields = sdk.proxy(), self.fields(sdk, op)
        consume = sdk.connect(proxy).start(op, **fields)
        sdk.wait(lambda: proxy.exchanges("queue.consume"), "the long poll")
        cancel(consume)
        sdk.admin("queue.publish", topic=fields["topic"], data=1)
        assert sdk.connect().take(fields["topic"]).data == 1
        sdk.wait_for_stats(fields["topic"], failed=0)

    def test_messages_in_flight_are_requeued(self, sdk: Sdk, op: str) -> None:
        proxy, hold, fields = sdk.proxy(), HoldInTransit(), self.fields(sdk, op)
        sdk.admin("queue.publish", topic=fields["topic"], messages=[{"data": 1}, {"data": 2}])
        proxy.script("queue.consume", hold)
        is_batched = op == "queue.take" or sdk.has("consume_batches")
        consume = sdk.connect(proxy).start(op, **fields, max=2 if is_batched else 1)
        hold.wait()
        cancel(consume)
        hold.release()
        sdk.wait_for_stats(fields["topic"], ready=2, in_flight=0, failed=0)


@needs("worker")
def test_a_stopped_worker_leaves_no_long_poll(sdk: Sdk) -> None:
    proxy, topic = sdk.proxy(), sdk.name("topic")
    worker = sdk.connect(proxy).start("queue.run", topic=topic, concurrency=1,
                                      visibility_ms=LONG_MS)
    sdk.wait(lambda: proxy.exchanges("queue.consume"), "the long poll")
    worker.control("stop")
    worker.result()
    sdk.admin("queue.publish", topic=topic, data=1)
    assert sdk.connect().take(topic).data == 1


@needs("fill", "cancel")
class TestFill:
    def test_a_cancelled_waiter_keeps_no_fill_token(self, sdk: Sdk) -> None:
        fill = {"cache": sdk.name("cache"), "key": "k", "ttl_ms": LONG_MS}
        first = sdk.connect().start("cache.fill", **fill)
        first.event()
        proxy = sdk.proxy()
        cancel(sdk.start_waiting_fill(proxy, **fill))
        last = sdk.start_waiting_fill(**fill)
        first.control("resume", fail="no database")
        last.event()
        assert not proxy.fill_tokens() or proxy.has_returned_fill_token()
        last.control("resume", value=encode(3))
        assert last.result()["value"] == 3

    @pytest.mark.parametrize("moment", ["token in flight", "computing"])
    def test_the_fill_token_is_given_up(self, sdk: Sdk, moment: str) -> None:
        proxy, hold = sdk.proxy(), HoldInTransit(lambda fields: "fill_token" in fields)
        proxy.script("cache.get", hold)
        fill = sdk.connect(proxy).start("cache.fill", cache=sdk.name("c"), key="k", ttl_ms=LONG_MS)
        hold.wait()
        if moment == "computing":
            hold.release()
            fill.event()
        cancel(fill)
        hold.release()
        sdk.wait(proxy.has_returned_fill_token, "the fill token is given up")


@pytest.mark.parametrize("end", ["cancel", pytest.param("close", marks=needs("sessions"))])
def test_a_wait_for_a_limiter_ends(sdk: Sdk, end: str) -> None:
    proxy, limiter = sdk.proxy(), {"name": sdk.name("limiter"), "rate": 1, "per_ms": LONG_MS}
    assert sdk.admin("limit.take", **limiter)["allowed"]
    client = sdk.connect(proxy)
    waiter = client.start("limit.wait", **limiter)
    sdk.wait(lambda: any(it.response for it in proxy.exchanges("limit.take")), "the denial")
    client.call("lock.info", resource="-")  # gives the SDK time to start sleeping
    if end == "cancel":
        cancel(waiter)
    else:
        client.do("close")
        assert waiter.error().code == "closed"


def test_a_cancelled_write_may_have_an_effect(sdk: Sdk) -> None:
    proxy, hold = sdk.proxy(), HoldResponse()
    proxy.script("queue.publish", hold)
    client = sdk.connect(proxy)
    publish = client.start("queue.publish", topic=sdk.name("topic"), data=1)
    hold.wait()
    cancel(publish)
    assert publish.error().outcome == "unknown" or not sdk.has("cancel_outcome")
    hold.release()
    client.publish(sdk.name("topic"), 2)
    sdk.wait_for_stats(sdk.name("topic"), published=2)
