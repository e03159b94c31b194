"""Exclusive, shared, reentrant and multiple locks, semaphores and leases."""

import pytest
from harness.conformance.sdk import LONG_MS, Lock, Sdk

needs = pytest.mark.needs


def test_a_lock_excludes_others_until_it_is_released(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("lock")
    first = client.lock(name)
    assert first.is_held and first.left_ms > 0
    assert sdk.holders(name) == [first.fence]
    error = client.start("lock.acquire", name=name, wait_ms=0).error()
    assert (error.code, error.outcome, error.retryable) == ("held", "not_done", True)
    assert client.fails("lock.acquire", name=name, wait_ms=100) == "wait_timeout"
    first.release()
    assert (first.is_held, first.left_ms, sdk.holders(name)) == (False, 0, [])
    second = client.lock(name, wait_ms=0)
    assert second.fence > first.fence
    assert first.fails("lock.release") == "not_owner"
    assert second.is_held and sdk.holders(name) == [second.fence]


def test_waiters_are_granted_in_order(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("lock")
    holder, waiters = client.lock(name), []
    for count in (1, 2, 3):
        waiters.append(client.start("lock.acquire", name=name))
        sdk.wait_for_waiters(name, count)
    for waiter in waiters:
        assert not waiter.finished.is_set()
        holder.release()
        previous, holder = holder, Lock(waiter)
        assert holder.fence > previous.fence and sdk.holders(name) == [holder.fence]


def test_sdks_exclude_each_other(sdk: Sdk) -> None:
    client = sdk.connect()
    name, fences = sdk.together(lambda: (sdk.name("common"), list[int]()))
    for _ in range(5):
        lock = client.lock(name)
        assert sdk.holders(name) == [lock.fence]
        fences.append(lock.fence)
        lock.release()
    assert fences == sorted(set(fences))


@needs("shared")
def test_readers_share_a_lock(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("lock")
    readers = [client.lock(name, shared=True, wait_ms=0) for _ in range(2)]
    for reader in readers:
        assert client.fails("lock.acquire", name=name, wait_ms=0) == "held"
        reader.release()
    client.lock(name, wait_ms=0)
    assert client.fails("lock.acquire", name=name, shared=True, wait_ms=0) == "held"


@needs("upgrade")
def test_an_upgrade_waits_for_the_other_readers(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("lock")
    first, second = client.lock(name, shared=True), sdk.connect().lock(name, shared=True)
    assert first.fails("lock.upgrade", wait_ms=100) == "wait_timeout"
    assert first.is_held
    upgrade = first.start("lock.upgrade")
    sdk.wait_for_waiters(name, 1)
    assert second.fails("lock.upgrade") == "deadlock"
    second.release()
    fence = upgrade.result()["fence"]
    assert fence > second.fence and sdk.holders(name) == [fence] and first.is_held
    assert client.fails("lock.acquire", name=name, shared=True, wait_ms=0) == "held"
    first.release()
    assert sdk.holders(name) == []


@needs("semaphores")
def test_a_semaphore_admits_up_to_its_limit(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("permits")
    first, second = (Lock(client.start("lock.semaphore", name=name, limit=2)) for _ in range(2))
    assert client.fails("lock.semaphore", name=name, limit=2, wait_ms=0) == "held"
    waiter = client.start("lock.semaphore", name=name, limit=2)
    sdk.wait_for_waiters(name, 1)
    first.release()
    third = Lock(waiter)
    assert sdk.holders(name) == [second.fence, third.fence] and second.is_held


@needs("multi_locks")
def test_several_locks_are_acquired_and_released_together(sdk: Sdk) -> None:
    client, (a, b, c) = sdk.connect(), map(sdk.name, "abc")
    obstacle = client.lock(a)
    assert client.fails("lock.many", names=[b, a], wait_ms=0) == "held"
    assert sdk.holders(b) == []
    obstacle.release()
    lock = Lock(client.start("lock.many", names=[b, a], shared_names=[c]))
    assert [sdk.holders(name) for name in (a, b, c)] == [[lock.fence]] * 3
    assert client.fails("lock.acquire", name=a, shared=True, wait_ms=0) == "held"
    client.lock(c, shared=True, wait_ms=0).release()
    lock.release()
    assert [sdk.holders(name) for name in (a, b, c)] == [[]] * 3


@needs("reentrant")
def test_a_reentrant_lock_needs_as_many_releases(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("lock")
    outer, inner = (client.lock(name, reentrant=True, owner="me", wait_ms=0) for _ in range(2))
    assert inner.fence == outer.fence
    inner.release()
    assert outer.is_held and sdk.holders(name) == [outer.fence]
    outer.release()
    assert sdk.holders(name) == []


def test_a_lease_can_be_extended_and_shortened(sdk: Sdk) -> None:
    name = sdk.name("lock")
    lock = sdk.connect().lock(name, lease_ms=100_000)
    assert 0 < lock.left_ms <= 100_000
    for lease_ms in (LONG_MS, 200_000):
        lock.do("lock.extend", lease_ms=lease_ms)
        (holder,) = sdk.admin("lock.info", resource=name)["holders"]
        assert lease_ms / 2 < holder["lease_left_ms"] <= lease_ms
        assert lease_ms / 2 < lock.left_ms <= lease_ms


def test_the_lowest_priority_loses_a_deadlock(sdk: Sdk) -> None:
    client, (a, b, low, high) = sdk.connect(), map(sdk.name, ("a", "b", "low", "high"))
    held = client.lock(a, owner=low)
    client.lock(b, owner=high)
    victim = client.start("lock.acquire", name=b, owner=low, priority=-1)
    sdk.wait_for_waiters(b, 1)
    winner = client.start("lock.acquire", name=a, owner=high)
    error = victim.error()
    assert (error.code, error.outcome, held.is_held) == ("deadlock", "not_done", True)
    held.release()
    assert Lock(winner).is_held


def test_a_stale_fencing_token_is_rejected(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("fenced")
    fence = client.lock(name).fence
    client.do("cache.put", cache=name, key="k", value=1, fence=fence)
    client.publish(name, 1, fence=fence)
    assert client.fails("cache.put", cache=name, key="k", value=2, fence=fence - 1) == "stale_fence"
    assert client.fails("queue.publish", topic=name, data=2, fence=fence - 1) == "stale_fence"
