"""Events at real nodes: told to whom they concern, in one order at all of them, and of a lost
lock its holder learns while leaders come and go."""

import socket
import threading

import pytest
from harness.rukun_cluster import Rpc, RpcError, wait_until

rukun = pytest.importorskip("rukun", reason="the Python binding is not built")

tells = pytest.mark.embedded("locks in a store: nodes do not tell")


def endpoints(nodes):
    return ",".join(node.rpc for node in nodes)


def events(rpc, count):
    """The next notifications of a connection."""
    found = []
    while len(found) < count:
        message = rpc.receive()
        if message[0] == 2:
            assert message[1] == "event"
            found.append(message[2][0])
    return found


@tells
def test_every_node_tells_the_same(cluster):
    with Rpc(cluster["n1"].rpc) as caller:
        session = caller.call("session.open", ttl_ms=30000)["session"]
        listeners = [Rpc(node.rpc) for node in cluster]
        for listener in listeners:
            assert listener.hello["events"] is True
            assert listener.call("events", session=session, owner="app")["gap"] is True
        held = caller.call("lock.acquire", resource="a", owner="x", session=session)
        caller.call("lock.acquire", resource="b", owner="app.1", lease_ms=60000)
        caller.call("lock.acquire", resource="c", owner="stranger", lease_ms=60000)
        for name in "cba":
            caller.call("lock.break", resource=name)
        caller.call("session.close", session=session)
        told = [events(listener, 3) for listener in listeners]
        assert told[0] == told[1] == told[2]
        assert [event["kind"] for event in told[0]] == ["lock.lost"] * 2 + ["session.ended"]
        assert told[0][1]["fence"] == held["fence"] and told[0][1]["session"] == session
        for listener in listeners:
            listener.close()


@tells
def test_a_listener_goes_on_at_another_node(cluster):
    with Rpc(cluster["n1"].rpc) as first, Rpc(cluster["n2"].rpc) as second, Rpc(
        cluster["n3"].rpc
    ) as caller:
        first.call("events", owner="moving")
        for name in ("a", "b"):
            caller.call("lock.acquire", resource=name, owner="moving", lease_ms=60000)
            caller.call("lock.break", resource=name)
        one, two = events(first, 2)
        number = second.send(
            "events", owner="moving", position=one["position"], ordinal=one["ordinal"]
        )
        came = [second.receive(), second.receive()]  # a node that is behind answers first
        assert [2, "event", [two]] in came
        assert [answer[3]["gap"] for answer in came if answer[:2] == [1, number]] == [False]
        assert second.call("events", owner="moving", position="1:0=1")["gap"] is True
        with pytest.raises(RpcError):
            second.call("events", owner="moving", position="nowhere")


@tells
def test_who_asks_for_nothing_is_told_nothing(cluster):
    """As clients of the first version, and those that ended it."""
    with Rpc(cluster["n1"].rpc) as silent, Rpc(cluster["n1"].rpc) as ended:
        ended.call("events", owner="quiet")
        ended.notify("events")
        silent.call("lock.acquire", resource="q", owner="quiet", lease_ms=60000)
        silent.call("lock.break", resource="q")
        for rpc in (silent, ended):
            number = rpc.send("lock.info", resource="q")
            assert rpc.receive()[:2] == [1, number]


@tells
def test_an_event_waits_behind_a_large_answer(cluster):
    """Such an answer leaves in pieces, and nothing may come between them."""
    with Rpc(cluster["n1"].rpc) as listener, Rpc(cluster["n1"].rpc) as caller:
        keys = [f"large-{number}" for number in range(20)]
        for key in keys:
            caller.call("cache.put", key=key, value=b"x" * 900000)
        listener.call("events", owner="patient")
        caller.call("lock.acquire", resource="p", owner="patient", lease_ms=60000)
        number = listener.send("cache.get", keys=keys)
        wait_until(lambda: listener.sock.recv(1, socket.MSG_PEEK), 10, "the first piece")
        caller.call("lock.break", resource="p")
        messages = [listener.receive(), listener.receive()]
        assert messages[0][1] == number and len(messages[0][3]["entries"]) == len(keys)
        assert messages[1][2][0]["kind"] == "lock.lost"


def is_lost(lock):
    try:
        lock.check()
    except rukun.LockLost:
        return True
    return False


def hold(client, number):
    """Locks of each kind, by turns."""
    name = f"kind-{number}"
    options = ({}, {"shared": True}, {"lease": 60}, {"lease": 60, "owner": name})[number % 4]
    return client.lock(name, wait=30, **options).acquire()


@pytest.mark.full
def test_losses_are_known_while_leaders_die(fresh):
    """Locks are broken while one leader after the other is killed. Each loss is known soon;
    of the locks that nobody took none ever looks lost, nor of those that come and go."""
    cluster = fresh().wait_ready()
    false_alarms, stop = [], threading.Event()

    def come_and_go():
        with rukun.Client(endpoints(cluster), deadline=30) as client:
            while not stop.is_set():
                with client.lock("coming", owner="same", wait=30) as lock:
                    if is_lost(lock):
                        false_alarms.append(lock.fence)

    with rukun.Client(endpoints(cluster), session_ttl=9, deadline=30) as holder, rukun.Client(
        endpoints(cluster), deadline=30
    ) as other:
        kept = [hold(holder, number) for number in range(4)]
        thread = threading.Thread(target=come_and_go)
        thread.start()
        try:
            for turn in range(1, 3):
                taken = [hold(holder, 4 * turn + number) for number in range(4)]
                leader = cluster.leader()
                leader.kill()
                for lock in taken:
                    other.call("lock.break", resource=lock.name)
                wait_until(lambda: all(map(is_lost, taken)), 10, "known losses")
                assert not any(map(is_lost, kept))
                leader.start()
                cluster.wait_ready()
        finally:
            stop.set()
            thread.join()
        assert not any(map(is_lost, kept)) and not false_alarms
        for lock in kept:
            lock.release()


@tells
def test_a_loss_is_known_within_a_round_trip(cluster):
    """With this TTL the holder polls every 20 minutes, so only an event can inform it."""
    with rukun.Client(endpoints(cluster), session_ttl=3600) as holder, \
            rukun.Client(endpoints(cluster)) as other:
        for _ in range(9):
            lock = holder.lock("quick").acquire()
            other.call("lock.break", resource="quick")
            wait_until(lambda: is_lost(lock), what="lost", pause=0.005)
