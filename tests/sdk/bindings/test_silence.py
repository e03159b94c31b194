"""What the client makes of a node that says nothing."""

import threading
import time

import rukun
from fake_node import SILENCE


def test_long_waits_stay_where_they_are(node, client):
    """The node is asked now and then whether it is there, and nothing else happens."""
    node.answers["queue.consume"] = lambda fields: time.sleep(3.5) or {"messages": []}
    take = node.take
    node.take = lambda *message: threading.Thread(target=take, args=message).start()
    assert client.queue("q").take(wait=10) == []
    assert len(node.asked("lock.info")) == 1
    assert len(node.asked("queue.consume")) == 1 and len(node.streams) == 1


def test_a_silent_node_is_left(node, request):
    """One that does not answer the question either; the call comes again, with its number."""
    client = rukun.Client(node.address, deadline=90)
    request.addfinalizer(client.close)
    node.answers |= {"cache.put": SILENCE, "lock.info": SILENCE}
    answer = node.answer
    node.answer = lambda name, fields: SILENCE if name == "cluster.info" else answer(name, fields)
    thread = threading.Thread(target=lambda: client.cache().put("k", 1), daemon=True)
    thread.start()
    first, second = node.wait_asked("cache.put", 2, 40)[:2]
    assert (first["client"], first["seq"]) == (second["client"], second["seq"])
    node.answers["cache.put"] = {"version": 1}
    thread.join(40)
    assert not thread.is_alive()
