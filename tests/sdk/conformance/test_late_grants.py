"""An acquisition never returns a lock that the client knows it has lost."""

import pytest
from harness.conformance.proxy import HoldRequest, HoldResponse
from harness.conformance.sdk import LONG_MS, Lock, Sdk, scaled

needs = pytest.mark.needs
TTL_MS = scaled(2000)


@needs("sessions")
@pytest.mark.parametrize("kind", ["lock", pytest.param("election", marks=needs("elections")),
                                  pytest.param("upgrade", marks=needs("upgrade"))])
def test_a_grant_after_the_session_has_expired(sdk: Sdk, kind: str) -> None:
    proxy, name = sdk.proxy(), sdk.name("lock")
    grant, keepalives = HoldResponse(), HoldRequest()
    client = sdk.connect(proxy, session_ttl_ms=TTL_MS)
    shared = client.lock(name, shared=True) if kind == "upgrade" else None
    proxy.script("lock.acquire", grant)
    if shared:
        command = shared.start("lock.upgrade")
    elif kind == "election":
        command = client.start("election.campaign", election=name, value="a")
        name = f"election/{name}"
    else:
        command = client.start("lock.acquire", name=name)
    grant.wait()
    proxy.script("session.keepalive", keepalives)
    successor = sdk.connect().lock(name)
    keepalives.release()
    grant.release()
    if shared:
        assert command.error().code == "lost"
    else:
        sdk.wait_for_waiters(name, 1)  # under a new session
        assert not command.finished.is_set()
    assert sdk.holders(name) == [successor.fence]
    successor.release()
    assert shared or Lock(command).fence > successor.fence
    assert client.lock(sdk.name("next")).is_held


@needs("sessions")
def test_a_waiter_does_not_deadlock_with_its_previous_session(sdk: Sdk) -> None:
    """The client gives up its session, which still has the grant in the cluster."""
    proxy, name = sdk.proxy(), sdk.name("lock")
    grant, keepalives, close = HoldResponse(), HoldResponse(), HoldRequest()
    proxy.script("lock.acquire", grant)
    proxy.script("session.close", close)
    command = sdk.connect(proxy, session_ttl_ms=TTL_MS).start("lock.acquire", name=name)
    grant.wait()
    waiter = sdk.connect().start("lock.acquire", name=name)
    sdk.wait_for_waiters(name, 1)
    proxy.script("session.keepalive", keepalives)
    close.wait()
    keepalives.release()
    grant.release()
    successor = Lock(waiter)
    close.release()
    successor.release()
    assert Lock(command).fence > successor.fence


@pytest.mark.parametrize("limit", ["lease_ms",
                                   pytest.param("max_hold_ms", marks=needs("max_hold"))])
def test_a_grant_that_is_confirmed_after_its_limit(sdk: Sdk, limit: str) -> None:
    """After a wait, the SDK renews the lock. That response can be late as well."""
    proxy, name, renewal, other = sdk.proxy(), sdk.name("lock"), HoldResponse(), sdk.connect()
    first = other.lock(name)
    proxy.script("lock.renew", renewal)
    command = sdk.connect(proxy).start("lock.acquire", name=name, **{limit: TTL_MS})
    sdk.wait_for_waiters(name, 1)
    sdk.admin("lock.acquire", resource=sdk.name("timer"), owner="a", lease_ms=TTL_MS // 3)
    sdk.wait(lambda: not sdk.holders(sdk.name("timer")), "a third of the limit has passed")
    first.do("lock.release")
    renewal.wait()
    successor = other.lock(name)
    renewal.release()
    assert command.error().code == "lost"
    assert sdk.holders(name) == [successor.fence]


@needs("sessions")
def test_a_grant_that_its_owner_is_releasing_is_requested_again(sdk: Sdk) -> None:
    proxy, name, grant = sdk.proxy(), sdk.name("lock"), HoldResponse()
    client = sdk.connect(proxy, session_ttl_ms=LONG_MS)
    first = client.lock(name, owner="me")
    proxy.script("lock.acquire", grant)
    command = client.start("lock.acquire", name=name, owner="me")
    grant.wait()
    first.do("lock.release")
    grant.release()
    second = Lock(command)
    assert second.is_held and second.fence > first.fence
    assert sdk.holders(name) == [second.fence]
