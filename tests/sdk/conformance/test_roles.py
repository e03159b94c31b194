"""Each call works with the smallest role that sufficed in the releases. Never add a rule here.

See docs/internals/sdk-formats.md."""

import secrets
from collections.abc import Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.drivers import encode
from harness.conformance.sdk import LONG_MS, Client, Lock, Sdk

needs = pytest.mark.needs


@pytest.fixture(scope="module")
def deployment(certificates: Certificates) -> Iterator[Deployment]:
    with Deployment(certificates, size=1, is_secure=True) as node:
        yield node


def only(sdk: Sdk, name: str, *operations: str) -> Client:
    """A client that may use nothing but these operations on this name."""
    role = "r" + secrets.token_hex(6)
    sdk.admin("role.set", name=role, rules=[f"{operation} {name}" for operation in operations])
    return sdk.connect(token=sdk.admin("token.create", name=role, role=role)["token"])


def test_locks(sdk: Sdk) -> None:
    name = sdk.name("lock")
    only(sdk, name, "lock.acquire", "lock.release").lock(name, wait_ms=0).release()
    lock = only(sdk, name, "lock.acquire", "lock.renew").lock(name, lease_ms=LONG_MS, wait_ms=0)
    lock.do("lock.extend", lease_ms=LONG_MS)
    assert sdk.holders(name) == [lock.fence]


@needs("max_hold", "sessions")
def test_a_wait_that_is_longer_than_max_hold(sdk: Sdk) -> None:
    name = sdk.name("lock")
    client = only(sdk, name, "lock.acquire", "lock.release")
    first = sdk.admin("lock.acquire", resource=name, owner="a", lease_ms=3000)
    assert client.lock(name, max_hold_ms=2000).fence > first["fence"]


@needs("semaphores", "multi_locks", "upgrade")
def test_other_kinds_of_locks(sdk: Sdk) -> None:
    name = sdk.name("lock")
    client = only(sdk, name, "lock.acquire", "lock.release")
    Lock(client.start("lock.semaphore", name=name + "s", limit=2)).release()
    Lock(client.start("lock.many", names=[name, name + "2"])).release()
    assert [client.lock(name, shared=True).do("lock.upgrade")["fence"]] == sdk.holders(name)


@needs("elections")
def test_elections(sdk: Sdk) -> None:
    name = sdk.name("election")
    lock = "election/" + name
    leadership = Lock(only(sdk, lock, "lock.acquire", "lock.release").start(
        "election.campaign", election=name, value="a=b"))
    assert sdk.admin("lock.info", resource=lock)["holders"][0]["owner"].partition("=")[2] == "a=b"
    assert only(sdk, lock, "lock.info").do("election.leader", election=name)["value"] == "a=b"
    leadership.do("election.resign")
    assert not sdk.holders(lock)


def test_jobs(sdk: Sdk) -> None:
    topic = sdk.name("topic")
    only(sdk, topic, "queue.publish").publish(topic, 1)
    only(sdk, topic, "queue.consume", "queue.return").take(topic).do("job.release")
    failing = only(sdk, topic, "queue.consume", "queue.nack")
    failing.take(topic).do("job.nack", delay_ms=0)
    failing.take(topic).do("job.reject", reason="no")
    assert only(sdk, topic, "queue.redrive").do("queue.redrive", topic=topic)["moved"] == 1
    only(sdk, topic, "queue.consume", "queue.extend").take(topic).do(
        "job.extend", visibility_ms=100)
    only(sdk, topic, "queue.consume", "queue.ack").take(topic).do("job.ack")
    sdk.wait_for_stats(topic, acked=1)


@needs("worker")
@pytest.mark.parametrize("has_visibility", [False, True])
def test_a_worker(sdk: Sdk, has_visibility: bool) -> None:
    topic = sdk.name("topic")
    sdk.admin("queue.publish", topic=topic, data=1)
    client = only(sdk, topic, "queue.consume", "queue.ack",
                  *([] if has_visibility else ["queue.info"]))
    worker = client.start("queue.run", topic=topic, concurrency=1,
                          **({"visibility_ms": LONG_MS} if has_visibility else {}))
    worker.control("resume", job=worker.event()["id"])
    sdk.wait_for_stats(topic, acked=1)
    worker.control("stop")
    worker.result()


def test_definitions_and_rate_limiters(sdk: Sdk) -> None:
    name = sdk.name("name")
    only(sdk, name, "queue.subscribe", "queue.publish").do(
        "queue.subscribe", topic=name, to=name + "2")
    assert only(sdk, name, "queue.unsubscribe", "queue.publish").do(
        "queue.unsubscribe", topic=name, to=name + "2")["deleted"]
    only(sdk, name, "schedule.set", "queue.publish").do(
        "schedule.set", name=name, topic=name, data=1, every_ms=LONG_MS)
    assert only(sdk, name, "schedule.delete").do("schedule.delete", name=name)["deleted"]
    assert only(sdk, name, "limit.take").do("limit.take", name=name, rate=1, per_ms=1000)["allowed"]


def test_caches(sdk: Sdk) -> None:
    entry, name = {"cache": sdk.name("cache"), "key": "k"}, sdk.name("cache/k")
    only(sdk, name, "cache.put").do("cache.put", value=1, **entry)
    assert only(sdk, name, "cache.add").do("cache.add", delta=1, **entry)["value"] == 2
    assert only(sdk, name, "cache.get").do("cache.get", **entry)["value"] == 2
    assert only(sdk, name, "cache.delete").do("cache.delete", **entry)["deleted"]


@needs("fill")
def test_a_fill(sdk: Sdk) -> None:
    cache = sdk.name("cache")
    client = only(sdk, cache, "cache.get", "cache.put")
    fill = client.start("cache.fill", cache=cache, key="k", ttl_ms=LONG_MS)
    fill.event()
    fill.control("resume", value=encode(1))
    assert fill.result()["value"] == 1
    assert client.do("cache.fill", cache=cache, key="k", ttl_ms=LONG_MS)["value"] == 1
