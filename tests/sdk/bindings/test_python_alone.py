"""A caller who is alone with his client runs its loop himself (clients/c/src/call/drive.c): whoever
comes beside him, and what comes while he waits, finds all as it is with the client's thread."""

import signal
import threading

import pytest
import rukun
from fake_node import SILENCE
from test_python_lost import lost, teller, wait_for  # noqa: F401
from test_python_process import finish, run_script


def alone(client, calls=30):
    """So many calls in a row that the loop is lent."""
    for _ in range(calls):
        client.cache().put("k", 1)


@pytest.fixture(autouse=True)
def answers(node):
    node.answers |= {"cache.put": {"ok": True, "version": 1}, "lock.acquire": node.grant,
                     "queue.publish": {"id": "m1"}}


def begin(function):
    """A thread that does it, and what came of it."""
    found = []

    def run():
        try:
            found.append(function())
        except rukun.Error as error:
            found.append(error)
    thread = threading.Thread(target=run)
    thread.start()
    return thread, found


def test_calls_beside_one_that_waits(node, client):
    node.answers["cache.delete"] = SILENCE
    for number in range(20):
        alone(client)
        thread, found = begin(lambda: client.cache().delete("k"))
        node.wait_asked("cache.delete", number + 1)
        assert client.queue("t").publish(1) == "m1"
        assert client.lock("a").acquire().state == "safe"
        client.interrupt()
        thread.join(10)
        assert isinstance(found[0], rukun.Cancelled)


def test_many_threads_and_one_in_turn(client):
    for _ in range(5):
        alone(client)
        threads = [begin(lambda: alone(client, 50)) for _ in range(8)]
        for thread, found in threads:
            thread.join(30)
            assert found == [None]


def test_closing_ends_the_wait(node):
    node.answers["cache.delete"] = SILENCE
    for number in range(10):
        client = rukun.Client(node.address, deadline=60)
        alone(client)
        thread, found = begin(lambda made=client: made.cache().delete("k"))
        node.wait_asked("cache.delete", number + 1)
        client.close()
        thread.join(10)
        assert isinstance(found[0], rukun.Closed)


def test_a_lost_connection_is_made_anew(node, client):
    for _ in range(10):
        alone(client)
        for stream in node.streams:
            stream.shutdown(2)
        node.streams.clear()
    alone(client)


@pytest.mark.parametrize("what", ["lock", "session"])
def test_a_loss_is_told_while_calls_go_on(teller, client, what):  # noqa: F811
    """By the client's own thread, which has to have its loop back for that."""
    teller.answers["session.open"] = {"session": "s1", "ttl_ms": 3600000}
    told = threading.Event()
    lock = client.lock("a", on_lost=lambda _: told.set()).acquire()
    teller.wait_asked("events")
    alone(client)
    if what == "lock":
        lost(teller, lock)
    else:
        teller.tell("session.ended", session="s1", position="1:0=9", ordinal=0)

    def is_told():
        alone(client, 1)
        return told.is_set()
    wait_for(is_told)


def test_ctrl_c_ends_the_wait(node):
    node.answers["cache.delete"] = SILENCE
    process = run_script("""
        import os, rukun
        client = rukun.Client(os.environ["NODE"], deadline=60)
        for _ in range(30):
            client.cache().put("k", 1)
        try:
            client.cache().delete("k")
        except KeyboardInterrupt:
            print("interrupted", flush=True)
        """, node)
    node.wait_asked("cache.delete")
    process.send_signal(signal.SIGINT)
    assert finish(process) == (0, "interrupted\n", "")
