"""A holder knows of its loss, and of none that is not its own: what a node tells and what the
client asks, in every order."""

import time

import pytest
import rukun

START = {"position": "1:0=5", "fence": 100, "gap": True}


def wait_for(check, seconds=10):
    end = time.monotonic() + seconds
    while not check():
        assert time.monotonic() < end
        time.sleep(0.005)


def lost(node, lock, **changes):
    node.tell(
        "lock.lost",
        **{
            "position": "1:0=9",
            "ordinal": 0,
            "resource": lock.name,
            "owner": lock.owner,
            "session": "s1",
            "fence": lock.fence,
        }
        | changes
    )


@pytest.fixture
def teller(node):
    """A node that tells."""
    node.answers["events"] = START
    node.answers["lock.acquire"] = node.grant
    return node


def heard(node, client):
    """All that the node has told so far has arrived: answers come behind it."""
    node.answers["cache.stats"] = {}
    client.call("cache.stats")


def test_a_loss_is_known_at_once(teller, client):
    lock, other = client.lock("a").acquire(), client.lock("b").acquire()
    asked = teller.wait_asked("events")
    assert asked[-1]["session"] == "s1" and lock.owner.startswith(asked[-1]["owner"] + ".")
    lost(teller, lock)
    wait_for(lambda: lock.state == "lost")
    assert lock.left == 0 and other.state == "safe"
    with pytest.raises(rukun.LockLost, match="revoked"):
        lock.check()
    other.check()


def test_who_lost_a_lock_may_take_it_again(teller, client):
    lock = client.lock("a").acquire()
    before = lock.fence
    lost(teller, lock)
    wait_for(lambda: lock.state == "lost")
    assert lock.acquire().fence > before and lock.state == "safe"
    assert teller.wait_asked("lock.release")[0]["fence"] == before  # and not the new one
    heard(teller, client)
    assert lock.state == "safe"


def test_a_loss_before_the_answer(teller, client):
    """The lock was granted and taken away before the client read the answer."""

    def grant(fields):
        teller.tell(
            "lock.lost",
            position="1:0=9",
            ordinal=0,
            resource="a",
            owner=fields["owner"],
            session="s1",
            fence=101,
        )
        return {"granted": True, "fence": 101, "lease_ms": 10000}

    teller.answers["lock.acquire"] = grant
    with pytest.raises(rukun.LockLost, match="revoked"):
        client.lock("a").acquire()


def test_what_is_said_of_another_grant_is_no_loss(teller, client):
    lock = client.lock("a", owner="me").acquire()
    before = lock.fence
    lock.release()
    lock.acquire()
    lost(teller, lock, fence=before)
    lost(teller, lock, owner="someone else")
    lost(teller, lock, session="s0")
    lost(teller, lock, resource="b")
    teller.tell("session.ended", session="s0", position="1:0=10", ordinal=0)
    heard(teller, client)
    assert lock.state == "safe"
    lock.check()


def test_the_end_of_the_session_is_the_end_of_its_locks(teller, client):
    lock = client.lock("a").acquire()
    own = client.lock("b", lease=60).acquire()
    teller.tell("session.ended", session="s1", position="1:0=9", ordinal=0)
    wait_for(lambda: lock.state == "lost")
    assert own.state == "safe"


def test_after_a_gap_the_client_asks(teller, client):
    gone, kept = client.lock("gone").acquire(), client.lock("kept").acquire()
    teller.answers["lock.check"] = lambda fields: {"held": fields["resource"] == "kept"}
    teller.tell("gap", position="1:0=50", fence=kept.fence)
    wait_for(lambda: gone.state == "lost")
    asked = teller.wait_asked("lock.check", 2)
    assert {fields["resource"] for fields in asked} == {"gone", "kept"}
    assert kept.state == "safe"


def test_a_client_goes_on_where_it_was(teller, client):
    """The connection falls. Behind it the client asks for what came since, and for nothing
    else: no lock has to be looked up."""
    lock = client.lock("a").acquire()
    teller.wait_asked("events")
    teller.tell("session.ended", session="s0", position="1:0=77", ordinal=3)
    heard(teller, client)
    teller.answers["events"] = START | {"gap": False}
    teller.streams[-1].shutdown(2)
    asked = teller.wait_asked("events", 2)[-1]
    assert (asked["position"], asked["ordinal"]) == ("1:0=77", 3)
    heard(teller, client)
    assert lock.state == "safe" and not teller.asked("lock.check")


def test_an_older_node_is_asked(node):
    """It tells nothing, and does not know the question."""
    held = {"a": True, "b": True}
    node.answers["lock.acquire"] = node.grant
    node.answers["lock.check"] = lambda fields: {"held": held[fields["resource"]]}
    with rukun.Client(node.address, session_ttl=1.5, deadline=5) as client:
        lock, own = client.lock("a").acquire(), client.lock("b", lease=60).acquire()
        node.wait_asked("lock.check", 4)
        assert lock.state == own.state == "safe"
        held["a"] = False
        wait_for(lambda: lock.state == "lost")
        held["b"] = False
        wait_for(lambda: own.state == "lost")
    assert not node.asked("events")


def test_an_answer_that_is_none_is_no_loss(node):
    node.answers["lock.acquire"] = node.grant  # lock.check is refused
    with rukun.Client(node.address, session_ttl=1.5, deadline=5) as client:
        lock = client.lock("a").acquire()
        node.wait_asked("lock.check", 3)
        assert lock.state == "safe"


def test_max_hold_ends_by_this_clock_too(teller, client):
    lock = client.lock("a", max_hold=1).acquire()
    assert lock.state == "safe" and lock.left <= 1
    wait_for(lambda: lock.state == "lost", 2)
    with pytest.raises(rukun.LockLost, match="max_hold"):
        lock.check()
