"""A lock never reports more safe time than the cluster may still grant it, whichever request
shortens or ends the grant, and whether or not a response arrives."""

import contextlib
import threading
import time

import pytest
import rukun
from fake_node import SILENCE, Problem


def granted(fields):
    """Every acquire repeats one grant."""
    return {"granted": True, "fence": 101, "lease_ms": fields.get("lease_ms", 10000)}


def renewed(fields):
    return {"renewed": True, "fence": 101, "lease_ms": fields["lease_ms"]}


@pytest.fixture(autouse=True)
def responses(node):
    node.answers |= {"lock.acquire": granted, "lock.renew": renewed}


@contextlib.contextmanager
def in_flight(client, node, operation, call):
    """The node has received the call and never responds. The call is cancelled at the end."""
    before, answer, errors = len(node.asked(operation)), node.answers.get(operation), []

    def run():
        try:
            call()
        except rukun.Error as error:
            errors.append(error)

    received = threading.Event()
    node.answers[operation] = lambda fields: received.set() or SILENCE
    thread = threading.Thread(target=run)
    thread.start()
    try:
        assert received.wait(20) and len(node.asked(operation)) > before
        node.answers[operation] = answer
        yield
    finally:
        client.interrupt()
        thread.join()
    assert [error.outcome for error in errors] == ["unknown"]


SHORTENING = {
    "extend": ("lock.renew", lambda client, lock: lock.extend(20)),
    "renew by name": ("lock.renew", lambda client, lock: client.call(
        "lock.renew", resource="r", owner=lock.owner, lease_ms=20000)),
    "acquire again": ("lock.acquire", lambda client, lock: client.lock(
        "r", owner=lock.owner, lease=20).acquire()),
    "acquire by name": ("lock.acquire", lambda client, lock: client.call(
        "lock.acquire", resource="r", owner=lock.owner)),
}


@pytest.mark.parametrize("names", [("r",), ("q", "r")])
@pytest.mark.parametrize("kind", SHORTENING)
def test_safe_time_drops_before_the_request_is_sent(client, node, kind, names):
    operation, call = SHORTENING[kind]
    lock = client.locks(*names, lease=600).acquire()
    other = client.lock("other", owner=lock.owner, lease=600).acquire()
    with in_flight(client, node, operation, lambda: call(client, lock)):
        assert 0 < lock.left < 30
    assert 0 < lock.left < 30
    assert other.left > 400


def test_an_inner_reentrant_lease_replaces_the_outer_one(client):
    outer = client.lock("r", reentrant=True, lease=600).acquire()
    with client.lock("r", reentrant=True, lease=20):
        pass
    assert 0 < outer.left < 20


def test_a_request_in_flight_limits_a_later_extension(client, node):
    lock = client.lock("r", lease=600).acquire()
    with in_flight(client, node, "lock.renew", lambda: lock.extend(20)):
        lock.extend(600)
        assert lock.left < 20
    # The cluster rejects the cancelled request once it has seen a higher first_unanswered.
    while node.asked("lock.renew")[-1]["first_unanswered"] <= node.asked("lock.renew")[0]["seq"]:
        assert lock.left < 20
        lock.extend(600)
    lock.extend(600)
    assert lock.left > 400


def test_a_longer_lease_counts_after_a_confirmed_shorter_one(client):
    lock = client.lock("r", owner="me", lease=20).acquire()
    lock.extend(10)
    lock.extend(600)
    assert lock.left > 400


def test_on_lost_follows_the_shorter_lease(client, node):
    lost = threading.Event()
    lock = client.lock("r", lease=600, on_lost=lambda _: lost.set()).acquire()
    with in_flight(client, node, "lock.renew", lambda: lock.extend(0.3)):
        assert lost.wait(20)


ENDING = {
    "release": ("lock.release", lambda client, second: second.release()),
    "release by name": ("lock.release", lambda client, second: client.call(
        "lock.release", resource="r", owner="me")),
    "close session": ("session.close", lambda client, second: client.call(
        "session.close", session="s1")),
}


@pytest.mark.parametrize("kind", ENDING)
def test_ending_a_grant_ends_every_handle_of_it(client, node, kind):
    operation, call = ENDING[kind]
    first, second = (client.lock("r", owner="me").acquire() for _ in range(2))
    with in_flight(client, node, operation, lambda: call(client, second)):
        assert first.state == "lost"


def test_a_repeated_acquire_adds_no_hold_to_a_handle_that_ran_out(client, node):
    """The cluster has one hold, whatever this client's clock says of the first handle."""
    first = client.lock("r", owner="me", lease=600).acquire()
    first.extend(0.1)
    assert first.state == "lost"
    second = client.lock("r", owner="me", lease=600).acquire()
    third = client.lock("r", owner="me", lease=600, reentrant=True).acquire()
    assert second.state == "safe"
    first.release()
    third.release()
    assert second.state == "lost"


def test_a_grant_with_a_release_in_flight_is_not_safe(client, node):
    first = client.lock("r", owner="me").acquire()
    with in_flight(client, node, "lock.release", first.release):
        with pytest.raises(rukun.LockLost):
            client.lock("r", owner="me").acquire()


def test_a_reentrant_release_is_retried_under_its_number(client, node):
    """A second number would release the outer hold too."""
    outer, inner = (client.lock("r", reentrant=True).acquire() for _ in range(2))
    with in_flight(client, node, "lock.release", inner.release):
        pass
    first, second = node.wait_asked("lock.release", 2)
    assert first["seq"] == second["seq"] >= second["first_unanswered"]
    assert outer.state == "safe"


def test_a_failed_repeated_acquire_does_not_release_the_grant(client, node):
    lock = client.lock("r", owner="me").acquire()
    node.answers["lock.cancel"] = {"granted": True, "fence": 101, "lease_ms": 10000}
    with in_flight(client, node, "lock.acquire", client.lock("r", owner="me").acquire):
        pass
    node.wait_asked("lock.cancel")
    for _ in range(2):  # two round trips: a release would have arrived by now
        client.cluster()
    assert (node.asked("lock.release"), lock.state) == ([], "safe")


def late_grant(fields):
    """The client cannot tell a long wait from a response that was delayed."""
    time.sleep(0.4)
    return {"granted": True, "fence": 101, "lease_ms": 1000}


def test_max_hold_counts_from_the_grant_and_not_from_a_late_response(client, node):
    node.answers |= {"lock.acquire": late_grant, "lock.renew": {"renewed": True, "lease_ms": 600}}
    assert client.lock("r", max_hold=1).acquire().left <= 0.6


@pytest.mark.slow
def test_a_wait_does_not_count_against_max_hold(node):
    """Each renewal confirms one more TTL, up to max_hold after the response."""
    node.answers |= {"lock.acquire": late_grant, "lock.renew": {"renewed": True, "lease_ms": 6000},
                     "lock.check": {"held": True}}
    with rukun.Client(node.address, session_ttl=6) as client:
        lock = client.lock("r", max_hold=7).acquire()
        end = time.monotonic() + 7
        assert lock.left <= 6.6
        while lock.state != "lost":
            time.sleep(0.01)
        assert time.monotonic() > end - 0.3
    assert all("lease_ms" not in fields for fields in node.asked("lock.renew"))


def test_a_token_that_may_not_renew_gets_the_earliest_end_of_max_hold(client, node):
    def reject(fields):
        raise Problem("forbidden", 403)

    node.answers |= {"lock.acquire": late_grant, "lock.renew": reject}
    assert 0 < client.lock("r", max_hold=5).acquire().left <= 4.6


@pytest.fixture
def leadership(client, node):
    node.answers["lock.info"] = {"resource": "election/e", "holders": [],
                                 "waiters": [{"owner": "x.1=next"}]}
    return client.election("e").campaign("first")


def test_an_unanswered_hand_over_ends_the_leadership(client, node, leadership):
    with in_flight(client, node, "lock.release", lambda: leadership.resign("next")):
        with pytest.raises(rukun.LockLost):
            leadership.check()
    assert leadership.state == "lost"
    assert "to" not in node.wait_asked("lock.release", 2)[1]


def test_a_rejected_hand_over_keeps_the_leadership(node, leadership):
    def reject(fields):
        raise Problem("not_found", 404)

    node.answers["lock.release"] = reject
    with pytest.raises(rukun.NotFound):
        leadership.resign("next")
    assert leadership.state == "safe"
