"""Trace context goes from who publishes to who consumes."""

import http.client
import json

import pytest

from harness.rukun_cluster import JSON, SLOW, Answer, wait_until

PARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
TRACE = {"traceparent": PARENT, "tracestate": "vendor=1"}


def test_a_request_gives_its_messages_the_trace(cluster):
    at = cluster["n1"]
    fields = {"topic": "traced", "messages": [{"data": 1}, {"data": 2, "headers": {"a": "b"}}]}
    assert at.post("/queue/publish", fields, headers=TRACE).status == 200
    taken = cluster["n2"].post("/queue/consume", {"topic": "traced", "max": 2})["messages"]
    assert [message["headers"] for message in taken] == [TRACE, {"a": "b", **TRACE}]
    own = {"topic": "traced", "data": 1, "headers": {"traceparent": "mine"}}
    at.post("/queue/publish", own, headers=TRACE)
    assert at.post("/queue/consume", {"topic": "traced"})["headers"] == {"traceparent": "mine"}


def test_the_raw_form_does_so_too(cluster):
    at = cluster["n1"]
    headers = {"Content-Type": JSON, "traceparent": PARENT}
    assert at.request("POST", "/raw/queue/rawtrace", b"1", headers).status == 200
    taken = at.get("/raw/queue/rawtrace")
    assert taken.headers["Rukun-Header-traceparent"] == PARENT


def lines_of(node, message):
    """What its log says under that message."""
    lines = (json.loads(line) for line in node.log_text().splitlines() if line.startswith("{"))
    return [line for line in lines if line["msg"] == message]


def test_the_log_says_the_trace(fresh):
    """Of each call with --log-level debug, of each message delivered, and of what is audited."""
    flags = ["--log-format", "json", "--log-level", "debug"]
    node = fresh(size=1, flags=flags).wait_ready()["n1"]
    assert node.post("/queue/publish", {"topic": "plain", "data": 1}).status == 200
    assert node.post("/queue/publish", {"topic": "t", "data": 1}, headers=TRACE).status == 200
    odd = {"traceparent": "x" * 60}
    assert node.post("/lock/info", {"resource": "r"}, headers=odd).status == 200
    with node.connect() as rpc:
        own = {"traceparent": PARENT.replace("b7ad", "0000")}
        rpc.call("queue.publish", topic="t", data=2, headers=own)
        rpc.call("queue.consume", topic="t", max=2)
        rpc.send("queue.consume", topic="t", wait_ms=20000)  # nobody waits for it in the end
    wait_until(lambda: len(lines_of(node, "call")) == 6, what="its last line")
    said = [(line["operation"], line["name"], line["answer"], line.get("traceparent"))
            for line in lines_of(node, "call")]
    assert said == [("queue.publish", "plain", "ok", None), ("queue.publish", "t", "ok", PARENT),
                    ("lock.info", "r", "ok", None),
                    ("queue.publish", "t", "ok", own["traceparent"]),
                    ("queue.consume", "t", "ok", None),
                    ("queue.consume", "t", "none: the client disconnected", None)]
    assert [line["traceparent"] for line in lines_of(node, "message delivered")] == [
        PARENT, own["traceparent"]]
    made = []

    def make():
        made.append(node.post("/token/create", {"name": "root", "role": "admin"}))
        return made[-1].status == 200

    wait_until(make, what="the version")
    headers = {"Authorization": f"Bearer {made[-1]['token']}"}
    for trace in {}, TRACE:
        assert node.post("/queue/purge", {"topic": "t"}, headers=headers | trace).status == 200
    assert [line.get("traceparent") for line in lines_of(node, "audit")] == [None, PARENT]


def publish_with(node, path, body, headers):
    """headers: pairs of names and values, sent as they are."""
    connection = http.client.HTTPConnection(node.http, timeout=20 * SLOW)
    connection.putrequest("POST", path)
    for name, value in [("Content-Length", len(body)), *headers]:
        connection.putheader(name, value)
    connection.endheaders(body)
    response = connection.getresponse()
    answer = Answer(response.status, response.headers, response.read())
    connection.close()
    return answer


def unique_keys(pairs):
    assert len(dict(pairs)) == len(pairs), pairs
    return dict(pairs)


def consumed_headers(node, topic):
    """Of the next message, as a strict JSON reader and an RPC client see them."""
    with node.connect() as rpc:
        [peeked] = rpc.call("queue.peek", topic=topic)["messages"]
    body = node.post("/queue/consume", {"topic": topic}).body
    headers = json.loads(body.decode(), object_pairs_hook=unique_keys).get("headers", {})
    assert peeked.get("headers", {}) == headers
    return headers


def members(count, size):
    return [f"k{n:02}=".ljust(size, "v") for n in range(count)]


LATER = "cc" + PARENT[2:] + "-more"
INVALID_PARENTS = [
    "", "nonsense", b"caf\xe9", PARENT.upper(), PARENT[:-1], PARENT + "0", PARENT + "-more",
    "ff" + PARENT[2:], "00-" + "0" * 32 + PARENT[35:], PARENT[:36] + "0" * 16 + "-01",
    PARENT.replace("-", "_"), "cc" + PARENT[2:] + ".more", LATER.encode() + b"\xff",
    LATER + "x" * 512]
# Lines of tracestate, and the list that the message gets.
STATES = [
    (["a=1", "b=2"], "a=1,b=2"), (["", " a=1 ,\t, 1b@c= x y ,"], "a=1,1b@c= x y"),
    (["a=1,b=2", "a=3"], "a=1,b=2"), ([""], None), ([b"a=\xff"], None), (["a=1", "A=1"], None),
    (["a"], None), (["a="], None), (["=1"], None), (["_a=1"], None), (["a=1=2"], None),
    (["a=1\t2"], None), (["a" * 257 + "=1"], None), (["a=" + "v" * 257], None),
    (members(32, 5), ",".join(members(32, 5))), (members(33, 5), None),
    (members(10, 56), ",".join(members(9, 56))),
    (["long=" + "v" * 200, *members(4, 100)], ",".join(members(4, 100)))]
TRIALS = [
    *(([("traceparent", parent), ("tracestate", "a=1")], {}) for parent in INVALID_PARENTS),
    ([("traceparent", PARENT), ("traceparent", PARENT)], {}),
    ([("tracestate", "a=1")], {}),
    ([("TraceParent", LATER), ("TRACESTATE", "a=1")], {"traceparent": LATER, "tracestate": "a=1"}),
    *(([("traceparent", PARENT), *(("tracestate", line) for line in lines)],
       {"traceparent": PARENT} | ({"tracestate": state} if state else {}))
      for lines, state in STATES)]


@pytest.mark.parametrize("is_raw", [False, True])
def test_only_valid_trace_headers_reach_a_message(cluster, is_raw):
    for number, (headers, expected) in enumerate(TRIALS):
        topic = f"valid-{is_raw}-{number}"
        path = f"/raw/queue/{topic}" if is_raw else "/queue/publish"
        body = json.dumps({"topic": topic, "data": 1}).encode()
        assert publish_with(cluster["n1"], path, body, headers).status == 200, headers
        assert consumed_headers(cluster["n1"], topic) == expected, headers


def test_own_headers_take_precedence(cluster):
    many = {f"h{n}": "" for n in range(64)}
    for number, (own, added) in enumerate([
            ({"tracestate": "own=1"}, {"traceparent": PARENT}), ({"Traceparent": "mine"}, {}),
            (dict(list(many.items())[:63]), {"traceparent": PARENT}), (many, {})]):
        fields = {"topic": f"own-{number}", "data": 1, "headers": own}
        assert cluster["n1"].post("/queue/publish", fields, headers=TRACE).status == 200
        assert consumed_headers(cluster["n1"], fields["topic"]) == own | added
