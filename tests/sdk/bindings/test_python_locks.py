"""What Python asks of a node for each kind of lock, and when `on_lost` is called."""

import threading

import pytest
import rukun
from fake_node import SILENCE
from test_python_lost import START, lost, wait_for
from test_python_process import finish, run_script
from harness.hangs import HANG, NEVER


@pytest.fixture
def grants(node):
    node.answers["lock.acquire"] = lambda fields: node.grant(fields) | {
        "lease_ms": fields.get("lease_ms", 10000)}
    # A client renews a short lease at once if its grant took more than 100 ms.
    node.answers["lock.renew"] = lambda fields: {"renewed": True,
                                                 "lease_ms": fields.get("lease_ms", 10000)}
    node.answers["events"] = START
    return node


def test_what_is_asked(grants, client):
    client.semaphore("s", 3, lease=60).acquire()
    client.locks("b", "a", shared=["c"], wait=0).acquire()
    client.lock("r", reentrant=True).acquire()
    client.lock("r", reentrant=True).acquire()
    semaphore, locks, outer, inner = grants.asked("lock.acquire")
    assert (semaphore["limit"], semaphore["lease_ms"]) == (3, 60000)
    assert locks["resources"] == [{"resource": "b"}, {"resource": "a"},
                                  {"resource": "c", "mode": "shared"}]
    assert "resource" not in locks and "mode" not in locks
    assert outer["reentrant"] is True and outer["owner"] == inner["owner"]
    other = []
    thread = threading.Thread(
        target=lambda: other.append(client.lock("r", reentrant=True).acquire()))
    thread.start()
    thread.join()
    assert other[0].owner != outer["owner"]


def test_one_object_is_entered_twice(grants, client):
    with client.lock("a", reentrant=True) as lock, lock:
        assert not grants.asked("lock.release")
    assert len(grants.asked("lock.release")) == 2 and lock.state == "released"
    with client.lock("a") as lock, pytest.raises(rukun.Invalid, match="already"), lock:
        pass


def test_a_decorated_function_takes_all_of_them(grants, client):
    told = []

    @client.locks("a", "b", on_lost=told.append)
    def work():
        lost(grants, held())

    def held():
        request = grants.asked("lock.acquire")[-1]
        return type("Held", (), {"name": "a", "owner": request["owner"], "fence": 101})

    with pytest.raises(rukun.LockLost):
        grants.answers["lock.release"] = not_owner
        work()
    assert len(grants.asked("lock.acquire")[0]["resources"]) == 2


def not_owner(_fields):
    from fake_node import Problem
    raise Problem("not_owner")


def test_wrong_arguments(grants, client):
    for wrong in (lambda: client.locks(), lambda: client.locks(*range(3)).acquire(),
                  lambda: client.locks("a", shared="bc"), lambda: client.semaphore("a"),
                  lambda: client.semaphore("a", 0.5).acquire()):
        with pytest.raises((TypeError, ValueError)):
            wrong()
    assert not grants.asked("lock.acquire")


def test_extend(grants, client):
    own, tied = client.lock("a", lease=40).acquire(), client.lock("b").acquire()
    own.extend(60)
    tied.extend()
    assert own.left > 50 and tied.left < 10
    assert [call.get("lease_ms") for call in grants.asked("lock.renew")] == [60000, None]
    grants.answers["lock.renew"] = not_owner
    with pytest.raises(rukun.NotOwner):
        own.extend()
    assert own.state == "lost"
    with pytest.raises(rukun.LockLost):
        own.extend()


def test_on_lost(grants, client, caplog):
    told = []

    def hear(lock):
        told.append((lock.name, lock.state, threading.current_thread().name))
        raise ValueError("of the program")

    first, second = [client.lock(name, on_lost=hear).acquire() for name in "ab"]
    kept, given_back = [client.lock(name, on_lost=hear).acquire() for name in "cd"]
    given_back.release()
    lost(grants, first)
    lost(grants, given_back)
    lost(grants, second)
    wait_for(lambda: len(told) == 2)
    assert sorted(told) == [("a", "lost", "rukun-lost"), ("b", "lost", "rukun-lost")]
    wait_for(lambda: caplog.text.count("ValueError: of the program") == 2)
    assert first.acquire().state == "safe"  # and is told again
    lost(grants, first)
    wait_for(lambda: len(told) == 3)
    client.close()
    assert kept.state == "lost"
    with rukun.Client(grants.address) as other:
        lock = other.lock("e", on_lost=hear).acquire()
        lost(grants, lock)
        wait_for(lambda: len(told) == 4)
    assert told[-1][0] == "e"  # of the others the end was asked for


@pytest.mark.nightly  # The grant must arrive within its short lease.
def test_on_lost_without_a_network(grants):
    """Nobody can tell: the client's own clock does."""
    told = threading.Event()
    grants.answers["session.open"] = {"session": "s1", "ttl_ms": 1500}
    grants.answers["session.keepalive"] = {"ok": True, "ttl_ms": 1500}
    with rukun.Client(grants.address, session_ttl=1.5, deadline=NEVER) as client:
        tied = client.lock("a", on_lost=lambda lock: told.set()).acquire()
        own = threading.Event()
        leased = client.lock("b", lease=0.7, on_lost=lambda lock: own.set()).acquire()
        for operation in ("session.keepalive", "lock.check"):
            grants.answers[operation] = SILENCE
        assert leased.left <= 0.7 and tied.left <= 1.5
        assert own.wait(HANG) and told.wait(HANG)
        assert tied.state == leased.state == "lost"


def test_on_lost_after_a_fork(grants):
    process = run_script("""
        import os, rukun, threading
        def hear_one():
            told = threading.Event()
            client = rukun.Client(os.environ["NODE"])
            lock = client.lock("a", lease=0.3, on_lost=lambda lock: told.set()).acquire()
            return told.wait(5)
        assert hear_one()
        child = os.fork()
        if child == 0:
            os._exit(0 if hear_one() else 9)
        print(os.waitpid(child, 0)[1])
        """, grants)
    assert finish(process)[:2] == (0, "0\n")
