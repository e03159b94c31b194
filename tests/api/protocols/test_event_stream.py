"""Changed cache keys and topics with messages, told by RPC and as server-sent events: the same at
every node, resumed at any, and with gaps that are known."""

import http.client
import json

import pytest
from harness.engine_markers import needs_events
from harness.rukun_cluster import Rpc, RpcError, wait_until

pytestmark = needs_events


class Stream:
    """Reads GET /events."""

    def __init__(self, node, query, **headers):
        host, port = node.http.rsplit(":", 1)
        self.connection = http.client.HTTPConnection(host, int(port), timeout=20)
        self.connection.request("GET", "/events?" + query, headers=headers)
        self.answer = self.connection.getresponse()
        self.last = None

    def next(self, *unwanted):
        """The next event as (name, data); `last` is then the id to go on from."""
        while True:
            fields = {}
            while line := self.answer.readline().decode().rstrip("\n"):
                name, _, value = line.partition(": ")
                fields[name] = value
            self.last = fields.get("id", self.last)
            if "event" in fields and fields["event"] not in unwanted:
                return fields["event"], json.loads(fields["data"])

    def news(self):
        return self.next("complete")

    def __enter__(self):
        assert self.answer.status == 200
        return self

    def __exit__(self, *_):
        self.connection.close()


def told(rpc, count):
    """The next events of a connection, without what differs from place to place."""
    found = []
    while len(found) < count:
        message = rpc.receive()
        if message[0] == 2:
            found.append(message[2][0])
    return found


def test_changed_keys_are_told_at_every_node(cluster):
    with Rpc(cluster["n1"].rpc) as caller:
        listeners = [Rpc(node.rpc) for node in cluster]
        for listener in listeners:
            assert listener.call("events", caches=["c"], stream=1)["gap"] is True
        put = caller.call("cache.put", cache="c", key="{x}1", value=1)
        caller.call("cache.put", cache="another", key="{x}1", value=1)
        caller.call("cache.touch", cache="c", key="{x}1", ttl_ms=60000)
        caller.call("cache.delete", cache="c", key="{x}2")
        caller.call("cache.invalidate", cache="c", prefix="{x}")
        events = [told(listener, 4) for listener in listeners]
        assert events[0] == events[1] == events[2]
        assert {event["kind"] for event in events[0]} == {"cache.invalidated"}
        assert {event["stream"] for event in events[0]} == {1}
        keys = [(event["key"], event["stored"]) for event in events[0]]
        assert keys == [("{x}1", True), ("{x}1", False), ("{x}2", False), ("{x}1", False)]
        versions = [event["version"] for event in events[0]]
        assert versions[0] == versions[1] == put["version"] < versions[2] < versions[3]
        for listener in listeners:
            listener.close()


def test_complete_comes_behind_all_that_was_answered(cluster):
    """Whoever asks at whatever node was told of each put that was answered before."""
    with Rpc(cluster["n1"].rpc) as caller:
        listeners = [Rpc(node.rpc) for node in cluster]
        for listener in listeners:
            listener.call("events", caches=["all"], stream=1)
        for number in range(40):
            version = caller.call("cache.put", cache="all", key=f"k{number}", value=1)["version"]
            listener = listeners[number % 3]
            asked = listener.send("events.complete", stream=1)
            seen = set()
            while (message := listener.receive())[:2] != [1, asked]:
                seen.add((message[2][0]["key"], message[2][0]["version"]))
            assert (f"k{number}", version) in seen
            assert message[3]["age_us"] < 20e6 and message[3]["position"]
        for listener in listeners:
            listener.close()


def test_what_is_no_wish_is_refused(cluster):
    with Rpc(cluster["n1"].rpc) as rpc:
        for wrong in (
            {"caches": "c"},
            {"caches": [1]},
            {"stream": 2},
            {"topics": {}},
            {"caches": ["x" * 1025]},
        ):
            with pytest.raises(RpcError):
                rpc.call("events", **wrong)
        with pytest.raises(RpcError, match="1024 names of each kind"):
            rpc.call("events", topics=[f"t{number}" for number in range(1025)])
        with pytest.raises(RpcError):
            rpc.call("events.complete", stream=1)


def goes_on(node, other):
    """Whether the other one knows all that came since. With Redis a node that was started a few
    seconds ago is not sure of it."""
    with Stream(node, "cache=first") as stream:
        node.post("/cache/put", {"cache": "first", "key": "a", "value": 1})
        stream.news()
    with Stream(other, "cache=first", **{"Last-Event-ID": stream.last}) as on:
        while (kind := on.next()[0]) not in ("gap", "complete"):
            pass
        return kind == "complete"


def test_a_reader_goes_on_at_another_node(cluster):
    node, other = cluster["n1"], cluster["n2"]
    wait_until(lambda: goes_on(node, other), what="it goes on there")
    with Stream(node, "cache=web&cache=web2&topic=jobs") as stream:
        assert stream.next()[0] == "complete"
        node.post("/cache/put", {"cache": "web", "key": "a", "value": 1})
        assert stream.news()[1]["key"] == "a"
    with Rpc(node.rpc) as rpc:
        rpc.call("cache.put", cache="web2", key="b", value=1)
        rpc.call("queue.publish", topic="jobs", data=1)
    with Stream(other, "cache=web&cache=web2&topic=jobs", **{"Last-Event-ID": stream.last}) as on:
        wanted = {"b", "jobs"}
        while wanted:  # an event may come twice
            kind, data = on.news()
            assert kind == ("queue.ready" if "topic" in data else "cache.invalidated")
            wanted.discard(data.get("topic", data.get("key")))
        assert on.next()[0] == "complete" and on.last != stream.last
    with Stream(other, "cache=web&position=1:1=1") as lost:
        assert lost.next() == ("gap", {})


@pytest.mark.embedded("locks in a store: nodes do not tell")
def test_locks_and_sessions_are_told(cluster):
    with Rpc(cluster["n2"].rpc) as rpc:
        session = rpc.call("session.open", ttl_ms=30000)["session"]
        with Stream(cluster["n1"], f"lock=db&session={session}") as stream:
            stream.next()
            fence = rpc.call("lock.acquire", resource="db", owner="o", session=session)["fence"]
            rpc.call("lock.break", resource="db")
            rpc.call("session.close", session=session)
            assert stream.news() == (
                "lock.lost",
                {"resource": "db", "owner": "o", "fence": fence},
            )
            assert stream.news() == ("session.ended", {"session": session})


def test_mistakes_are_named(cluster):
    node = cluster["n1"]
    for path, field in (
        ("/events", None),
        ("/events?cache=", None),
        ("/events?caches=a", "caches"),
        ("/events?cache=a&position=here", "position"),
    ):
        answer = node.get(path)
        assert answer.status == 400 and answer.data.get("field") == field, path
    assert node.get("/events?cache=" + "x" * 1025).status == 422
    assert node.request("POST", "/events?cache=a").status == 405
    head = node.request("HEAD", "/events?cache=a")
    assert head.status == 200 and head.type == "text/event-stream" and not head.body


@pytest.mark.full
def test_a_reader_that_does_not_read_is_told_of_a_gap(cluster):
    """What is kept for it is bounded; once it reads again it knows that some is missing."""
    node = cluster["n1"]
    with Stream(node, "cache=slow") as stream, Rpc(node.rpc) as rpc:
        keys = ["{x}" + "k" * 500 + str(number) for number in range(1000)]
        for _ in range(32):
            rpc.call("cache.delete", cache="slow", keys=keys)
        count = 0
        while stream.news()[0] != "gap":
            count += 1
        assert 0 < count < 32000
        rpc.call("cache.put", cache="slow", key="after", value=1)
        while stream.news()[1].get("key") != "after":
            pass
