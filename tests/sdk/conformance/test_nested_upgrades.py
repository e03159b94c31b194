"""The handles of a reentrant lock share one grant, whose token an upgrade changes."""

import pytest
from harness.conformance.proxy import HoldResponse
from harness.conformance.sdk import LONG_MS, Client, Lock, Sdk

needs = pytest.mark.needs
pytestmark = needs("reentrant", "upgrade")
NESTED = {"reentrant": True, "owner": "me"}


def connect(sdk: Sdk, *proxy: object) -> Client:
    return sdk.connect(*proxy, session_ttl_ms=LONG_MS)


@pytest.mark.parametrize("lease", [{}, {"lease_ms": LONG_MS}], ids=["session", "lease"])
@pytest.mark.parametrize("how", ["acquire", "upgrade"])
def test_all_handles_get_the_new_token(sdk: Sdk, how: str, lease: dict[str, int]) -> None:
    client, name = connect(sdk), sdk.name("lock")
    outer = client.lock(name, shared=True, **NESTED, **lease)
    inner = client.lock(name, shared=how == "upgrade", **NESTED, **lease)
    fence = inner.do("lock.upgrade")["fence"] if how == "upgrade" else inner.fence
    assert fence > outer.fence and outer.do("lock.state")["fence"] == fence
    inner.release()
    assert outer.is_held and sdk.holders(name) == [fence]
    outer.release()
    assert sdk.holders(name) == []


def test_a_new_grant_does_not_revive_a_lost_handle(sdk: Sdk) -> None:
    """No event reports this loss, because the lock has a lease and an explicit owner."""
    client, name = connect(sdk), sdk.name("lock")
    outer = client.lock(name, shared=True, lease_ms=LONG_MS, **NESTED)
    sdk.admin("lock.break", resource=name)
    inner = client.lock(name, lease_ms=LONG_MS, wait_ms=0, **NESTED)
    assert not outer.is_held
    outer.start("lock.release").error()
    assert inner.is_held and sdk.holders(name) == [inner.fence]
    inner.release()
    assert sdk.holders(name) == []


def test_a_waiting_upgrade_outlasts_the_outer_handle(sdk: Sdk) -> None:
    client, name = connect(sdk), sdk.name("lock")
    outer, reader = client.lock(name, shared=True, **NESTED), connect(sdk).lock(name, shared=True)
    command = client.start("lock.acquire", name=name, **NESTED)
    sdk.wait_for_waiters(name, 1)
    outer.release()
    reader.release()
    inner = Lock(command)
    assert inner.is_held and sdk.holders(name) == [inner.fence]
    inner.release()
    assert sdk.holders(name) == []


def test_a_release_that_an_upgrade_overtakes_is_repeated(sdk: Sdk) -> None:
    proxy, name, grant = sdk.proxy(), sdk.name("lock"), HoldResponse()
    client = connect(sdk, proxy)
    outer = client.lock(name, shared=True, **NESTED)
    proxy.script("lock.acquire", grant)
    command = client.start("lock.acquire", name=name, **NESTED)
    grant.wait()
    assert outer.fails("lock.release") == "not_owner"
    grant.release()
    inner = Lock(command)
    sdk.wait(lambda: sdk.admin("lock.info", resource=name)["holders"][0]["count"] == 1,
             "only the inner hold remains")
    assert inner.is_held
    inner.release()
    assert sdk.holders(name) == []


@needs("cancel")
def test_a_cancelled_upgrade_that_was_granted_leaves_no_hold(sdk: Sdk) -> None:
    proxy, name, grant = sdk.proxy(), sdk.name("lock"), HoldResponse()
    client = connect(sdk, proxy)
    outer = client.lock(name, shared=True, **NESTED)
    proxy.script("lock.acquire", grant)
    command = client.start("lock.acquire", name=name, **NESTED)
    grant.wait()
    command.cancel()
    assert command.error().code == "cancelled"
    outer.start("lock.release").finished.wait()
    sdk.wait(lambda: not sdk.holders(name), "the lock is free")
    grant.release()
