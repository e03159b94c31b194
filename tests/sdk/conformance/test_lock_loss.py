"""A holder learns of a lost lock, and never counts on more time than the cluster grants."""

import signal
import time

import pytest
from harness.conformance.proxy import HoldRequest, HoldResponse
from harness.conformance.sdk import LONG_MS, Lock, Sdk, scaled

needs = pytest.mark.needs
TTL_MS = scaled(2000)
LIMITS = ["lease_ms", pytest.param("max_hold_ms", marks=needs("max_hold"))]


def short_lock(sdk: Sdk) -> tuple[dict[str, int], dict[str, int]]:
    """The client and lock options for a lock that expires TTL_MS after its last renewal."""
    return ({"session_ttl_ms": TTL_MS}, {}) if sdk.has("sessions") else ({}, {"lease_ms": TTL_MS})


def expect_loss(sdk: Sdk, lock: Lock) -> None:
    if sdk.has("loss_notification"):
        lock.do("lock.wait_lost")
    else:
        sdk.wait(lambda: not lock.is_held, "the lock is lost")
    assert (lock.is_held, lock.left_ms) == (False, 0)


@needs("sessions")
def test_a_session_outlasts_its_ttl(sdk: Sdk) -> None:
    client, name = sdk.connect(session_ttl_ms=TTL_MS), sdk.name("lock")
    lock = client.lock(name)
    client.lock(sdk.name("timer"), lease_ms=TTL_MS * 5 // 4)
    sdk.wait(lambda: not sdk.holders(sdk.name("timer")), "the TTL has passed")
    assert lock.is_held and sdk.holders(name) == [lock.fence]


@needs("loss_notification")
@pytest.mark.embedded("nodes send no lock events")
def test_an_event_announces_a_broken_lock(sdk: Sdk) -> None:
    """The TTL is too long for polling or the client's clock to notice."""
    client = sdk.connect(session_ttl_ms=LONG_MS)
    other = client.lock(sdk.name("other"))
    for name, options in ((sdk.name("session"), {}), (sdk.name("lease"), {"lease_ms": LONG_MS})):
        lock = client.lock(name, **options)
        sdk.admin("lock.break", resource=name)
        expect_loss(sdk, lock)
    assert other.is_held


@needs("loss_notification")
def test_a_lock_that_was_broken_during_a_disconnect(sdk: Sdk) -> None:
    proxy, name = sdk.proxy(), sdk.name("lock")
    lock = sdk.connect(proxy, session_ttl_ms=2 * TTL_MS).lock(name)
    proxy.freeze()
    sdk.admin("lock.break", resource=name)
    successor = sdk.connect().lock(name)
    proxy.disconnect()
    proxy.thaw()
    expect_loss(sdk, lock)
    assert lock.fails("lock.release") in ("not_owner", "lost")
    assert sdk.holders(name) == [successor.fence]


@needs("sessions", "loss_notification")
def test_a_closed_session_loses_its_locks_and_is_replaced(sdk: Sdk) -> None:
    client, names = sdk.connect(session_ttl_ms=2 * TTL_MS), [sdk.name("a"), sdk.name("b")]
    locks = [client.lock(name) for name in names]
    (holder,) = sdk.admin("lock.info", resource=names[0])["holders"]
    sdk.admin("session.close", session=holder["session"])
    for lock in locks:
        expect_loss(sdk, lock)
    assert sdk.lock_in_new_session(client, names[0]).is_held


def test_a_partitioned_holder_gives_up_before_the_cluster_does(sdk: Sdk) -> None:
    proxy, name, (settings, options) = sdk.proxy(), sdk.name("lock"), short_lock(sdk)
    lock = sdk.connect(proxy, **settings).lock(name, **options)
    proxy.freeze()
    successor = sdk.connect().lock(name)
    assert not lock.is_held and successor.fence > lock.fence
    expect_loss(sdk, lock)
    proxy.thaw()
    assert not lock.is_held


def test_a_paused_holder_knows_as_soon_as_it_resumes(sdk: Sdk) -> None:
    proxy, name, (settings, options) = sdk.proxy(), sdk.name("lock"), short_lock(sdk)
    process, other = sdk.spawn(), sdk.connect()
    client = sdk.connect(proxy, process, **settings)
    lock = client.lock(name, **options)
    process.signal(signal.SIGSTOP)
    successor = other.lock(name)
    other.do("cache.put", cache=name, key="k", value="new", fence=successor.fence)
    proxy.freeze()  # only its own clock can tell the holder
    state = lock.start("lock.state")
    process.signal(signal.SIGCONT)
    assert not state.result()["held"]
    expect_loss(sdk, lock)
    proxy.thaw()
    assert client.fails("cache.put", cache=name, key="k", value="old", fence=lock.fence) == \
        "stale_fence"
    assert lock.start("lock.release").error().code in ("not_owner", "lost", "session_expired")
    assert sdk.holders(name) == [successor.fence]
    assert sdk.lock_in_new_session(client, sdk.name("again")).is_held


@pytest.mark.parametrize("limit", LIMITS)
def test_a_lock_ends_at_its_own_limit(sdk: Sdk, limit: str) -> None:
    client, name = sdk.connect(), sdk.name("lock")
    lock = client.lock(name, **{limit: scaled(500)})
    assert lock.left_ms <= scaled(500)
    sdk.connect().lock(name)
    assert not lock.is_held
    expect_loss(sdk, lock)


@pytest.mark.parametrize("limit", LIMITS)
def test_a_late_response_adds_no_time(sdk: Sdk, limit: str) -> None:
    proxy, name, hold = sdk.proxy(), sdk.name("lock"), HoldResponse()
    proxy.script("lock.acquire", hold)
    acquire = sdk.connect(proxy).start("lock.acquire", name=name, **{limit: 20_000})
    hold.wait()
    granted = time.monotonic()
    time.sleep(0.3)  # the delay of the response
    hold.release()
    lock = Lock(acquire)
    (holder,) = sdk.admin("lock.info", resource=name)["holders"]
    granted_ms = holder["lease_left_ms"] if limit == "lease_ms" else \
        20_000 - (time.monotonic() - granted) * 1000
    assert 0 < lock.left_ms <= granted_ms + 20  # the two clocks tick at different moments


@pytest.mark.parametrize("kind", ["extend", "acquire again", "generic call"])
def test_safe_time_drops_before_a_shorter_lease_is_requested(sdk: Sdk, kind: str) -> None:
    proxy, name, hold = sdk.proxy(), sdk.name("lock"), HoldRequest()
    client = sdk.connect(proxy)
    lock, other = (client.lock(it, owner="me", lease_ms=LONG_MS) for it in (name, sdk.name("b")))
    proxy.script("lock.acquire" if kind == "acquire again" else "lock.renew", hold)
    if kind == "extend":
        command = lock.start("lock.extend", lease_ms=60_000)
    elif kind == "acquire again":
        command = client.start("lock.acquire", name=name, owner="me", lease_ms=60_000)
    else:
        command = client.start("call", method="lock.renew",
                               fields=f'{{"resource": "{name}", "owner": "me", "lease_ms": 60000}}')
    hold.wait()
    assert 0 < lock.left_ms <= 60_000 and other.left_ms > LONG_MS / 2
    hold.release()
    command.result()
    assert 0 < lock.left_ms <= 60_000


def test_a_shorter_lease_in_flight_limits_a_longer_one(sdk: Sdk) -> None:
    proxy, hold = sdk.proxy(), HoldRequest(lambda fields: fields.get("lease_ms") == 60_000)
    client, name = sdk.connect(proxy), sdk.name("lock")
    first, second = (client.lock(name, owner="me", lease_ms=LONG_MS) for _ in range(2))
    proxy.script("lock.renew", hold)
    shorter = first.start("lock.extend", lease_ms=60_000)
    hold.wait()
    second.do("lock.extend", lease_ms=LONG_MS)
    assert second.left_ms <= 60_000
    hold.release()
    shorter.result()
    second.do("lock.extend", lease_ms=LONG_MS)
    assert second.left_ms > LONG_MS / 2


def test_a_release_in_flight_ends_every_handle_of_the_grant(sdk: Sdk) -> None:
    proxy, name, hold = sdk.proxy(), sdk.name("lock"), HoldRequest()
    client = sdk.connect(proxy)
    first, second = (client.lock(name, owner="me") for _ in range(2))
    proxy.script("lock.release", hold)
    release = first.start("lock.release")
    hold.wait()
    assert (first.is_held, second.is_held) == (False, False)
    hold.release()
    release.result()


@needs("elections")
def test_a_transfer_in_flight_ends_the_leadership(sdk: Sdk) -> None:
    proxy, election, hold = sdk.proxy(), sdk.name("election"), HoldResponse()
    leader = Lock(sdk.connect(proxy).start("election.campaign", election=election, value="a"))
    candidate = sdk.connect().start("election.campaign", election=election, value="b")
    sdk.wait_for_waiters(f"election/{election}", 1)
    proxy.script("lock.release", hold)
    resign = leader.start("election.resign", to="b")
    assert Lock(candidate).is_held and not leader.is_held
    hold.release()
    resign.result()
