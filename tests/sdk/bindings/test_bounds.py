"""What no node would take is refused by the client, by name, and costs nobody else anything."""

import threading
import time

import msgpack
import pytest
import rukun
from fake_node import FakeNode, Problem
from harness.hangs import NEVER, must_return


def nested(levels):
    value = 1
    for _ in range(levels):
        value = [value]
    return value


class OldNode(FakeNode):
    """Tells its bound only by ending the connection, as nodes did up to 0.1.0."""

    BOUND = 300000

    def serve(self, stream):
        unpacker = msgpack.Unpacker(raw=False)
        size = 0
        while data := stream.recv(1 << 16):
            size += len(data)
            unpacker.feed(data)
            for message in unpacker:
                self.take(stream, message)
                size = 0
            if size > self.BOUND:
                error = Problem("too_large", 413, detail=f"a message is above {self.BOUND} bytes")
                stream.sendall(msgpack.packb([1, None, error.document, None]))
                while stream.recv(1 << 16):
                    pass
                return


def refused(call, *arguments):
    """The error, which is for good, certain and there before the deadline."""
    def without_deadline():
        with rukun.deadline(NEVER):
            call(*arguments)
    with pytest.raises(rukun.Error) as caught:
        must_return(without_deadline)
    assert not caught.value.retryable and caught.value.outcome == "not_done"
    return caught.value


def test_a_batch_above_what_the_node_says(node, client):
    answer = node.answer
    node.answer = lambda operation, fields: answer(operation, fields) | (
        {"message_bytes": 200000, "message_depth": 72} if operation == "hello" else {}
    )
    with rukun.Client(node.address, deadline=5) as other:
        error = refused(other.queue("q").publish_many, ["v" * 50000] * 5)
    assert isinstance(error, rukun.TooLarge) and "at most 200000; send less" in str(error)
    assert not node.asked("queue.publish")


def test_an_older_node_cuts_only_the_connection_of_large_calls():
    with OldNode() as node, rukun.Client(node.address, deadline=5) as client:
        node.answers["queue.consume"] = lambda fields: time.sleep(0.5) or {"messages": []}
        results = []
        thread = threading.Thread(target=lambda: results.append(client.queue("q").take(wait=0)))
        thread.start()
        node.wait_asked("queue.consume")
        for _ in range(2):
            error = refused(client.queue("q").publish_many, ["v" * 100000] * 4)
            assert isinstance(error, rukun.TooLarge) and "at most 300000; send less" in str(error)
        thread.join()
        assert len(node.asked("queue.consume")) == 1
        assert len(node.streams) in (2, 3)


def test_values_that_are_none(client):
    for put in (client.cache().put, lambda _, value: client.queue("q").publish(value)):
        error = refused(put, "k", nested(65))
        assert isinstance(error, rukun.Invalid) and "limit of 64 levels" in str(error)


def test_the_deepest_value_at_every_door(cluster):
    """The same 64 levels for messages and entries, alone and in a batch, in and out."""
    with rukun.Client([node.rpc for node in cluster]) as client:
        deepest = nested(64)
        cache, queue = client.cache(), client.queue("deep")
        cache.put("deep", deepest)
        assert cache.get("deep") == deepest
        queue.publish(deepest)
        queue.publish_many([deepest, 1])
        assert [job.data for job in queue.take(max=10, wait=5)] == [deepest, deepest, 1]


@pytest.mark.full
def test_an_answer_that_is_too_large_costs_its_call_only(cluster):
    """Others of the same connection, and the session, go on."""
    keys = [f"k{i}" for i in range(70)]
    with rukun.Client([node.rpc for node in cluster]) as client:
        cache = client.cache("bounds")
        for key in keys:
            cache.put(key, "v" * 1_000_000)
        with client.lock("bounds") as lock:
            with pytest.raises(rukun.TooLarge, match="request fewer items"):
                cache.get_many(keys)
            assert {len(value) for value in cache.get_many(keys[:20]).values()} == {1_000_000}
            lock.check()
        cache.invalidate()
