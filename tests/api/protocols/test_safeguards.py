"""A condition that a request states is either checked or rejected."""

import msgpack
import pytest

from harness.rukun_cluster import JSON, MSGPACK, RpcError, wait_until


@pytest.fixture
def rpc(cluster):
    with cluster["n1"].connect() as connection:
        yield connection


def take(rpc, topic):
    rpc.call("queue.publish", topic=topic, data=1)
    return rpc.call("queue.consume", topic=topic, wait_ms=10_000)


def rejection(rpc, operation, **fields):
    with pytest.raises(RpcError) as raised:
        rpc.call(operation, **fields)
    assert raised.value.code == "invalid"
    return raised.value.problem["detail"]


@pytest.mark.parametrize("verb, fields", [
    ("ack", {}), ("nack", {}), ("return", {}), ("extend", {"visibility_ms": 60_000}),
    ("progress", {"value": 1}), ("delete", {})])
@pytest.mark.parametrize("prefix", ["", "{shared slot}"])
def test_the_topic_beside_an_id_must_match(rpc, verb, fields, prefix):
    operation, mine, other = f"queue.{verb}", f"{prefix}{verb}", f"{prefix}{verb}-other"
    own, foreign = take(rpc, mine)["id"], take(rpc, other)["id"]
    for ids in {"id": foreign}, {"ids": [own, foreign]}:
        assert rejection(rpc, operation, topic=mine, **ids, **fields) == \
            f"topic: message {foreign} belongs to another topic"
    assert [rpc.call("queue.info", topic=topic)["in_flight"] for topic in (mine, other)] == [1, 1]
    assert True in rpc.call(operation, topic=mine, ids=[own], **fields).values()


def test_the_topic_is_checked_for_each_of_many_ids(rpc):
    topic = "{many}mine"
    rpc.call("queue.publish", topic=topic, messages=[{"data": 1}] * 250)
    ids = [job["id"] for job in rpc.call("queue.consume", topic=topic, max=250)["messages"]]
    foreign = take(rpc, "{many}other")["id"]
    for at in 0, 120, 250:
        mixed = [*ids[:at], foreign, *ids[at:]]
        assert foreign in rejection(rpc, "queue.ack", topic=topic, ids=mixed)
    assert rpc.call("queue.ack", topic=topic, ids=ids)["ack"]


@pytest.mark.embedded("Redis has the messages")
def test_a_matching_topic_costs_no_read(cluster, rpc):
    ids = [take(rpc, "cheap")["id"] for _ in range(40)]
    before = cluster["n1"].metric("rukun_calls_total")
    assert rpc.call("queue.ack", topic="cheap", ids=ids)["ack"]
    assert cluster["n1"].metric("rukun_calls_total") - before < len(ids)


def test_a_dead_letter_belongs_to_its_source(rpc):
    rpc.call("queue.configure", topic="graveyard")
    rpc.call("queue.configure", topic="source", dead_topic="graveyard")
    routed, kept = take(rpc, "source"), take(rpc, "plain")
    rpc.call("queue.nack", ids=[routed["id"], kept["id"]], dead=True)
    wait_until(lambda: rpc.call("queue.stats", topic="graveyard")["ready"] == 1)
    assert rpc.call("queue.delete", topic="source", id=routed["message_id"])["deleted"]
    assert rpc.call("queue.delete", topic="plain/dead", id=kept["message_id"])["deleted"]


@pytest.mark.parametrize("number, status", [
    ("228114529517569", 200), ("228114529517569.0", 200), ("2.28114529517569e+14", 200),
    ("2.281145295175690E14", 200), ("2.2811452951757e+14", 400), ("0.022811452951757e16", 400),
    ("1e3", 400)])
def test_a_fencing_token_needs_all_its_digits(cluster, number, status):
    body = f'{{"key": "{number}", "value": 1, "fence": {number}}}'.encode()
    answer = cluster["n1"].request("POST", "/cache/put", body, {"Content-Type": JSON})
    assert answer.status == status
    assert status == 200 or answer["detail"].startswith("fence: may have been rounded")


@pytest.mark.parametrize("field", ["fence", "if_version"])
def test_a_single_precision_float_is_too_short_for_a_condition(cluster, field):
    body = msgpack.packb({"key": "k", "value": 1, field: 228114529517569.0}, use_single_float=True)
    answer = cluster["n1"].request("POST", "/cache/put", body, {"Content-Type": MSGPACK})
    assert answer["detail"].startswith(f"{field}: may have been rounded")


@pytest.mark.parametrize("header, value", [
    ("If-Match", '"1"'), ("If-None-Match", "*"),
    ("If-Unmodified-Since", "Sat, 01 Jan 2000 00:00:00 GMT")])
def test_a_write_rejects_a_precondition_that_it_would_ignore(cluster, header, value):
    node, headers = cluster["n1"], {header: value}
    assert node.post("/cache/put", {"key": header, "value": 1}).status == 200
    answers = [node.post("/cache/put", {"key": header, "value": 2}, headers=headers),
               node.post("/cache/delete", {"key": header}, headers=headers),
               node.request("POST", "/raw/queue/conditional", b"x", headers)]
    if header == "If-Unmodified-Since":
        answers.append(node.request("DELETE", f"/raw/cache/-/{header}", None, headers))
    assert {(answer.status, answer["field"]) for answer in answers} == {(400, header)}
    assert node.post("/cache/get", {"key": header}, headers=headers)["value"] == 1


@pytest.mark.parametrize("depth, width", [(65, 1), (200, 1), (200, 100_000)])
def test_a_deep_value_fails_only_its_request(rpc, depth, width):
    value = [0] * width
    for _ in range(depth - 1):
        value = [value]
    for operation, fields in (("cache.put", {"key": "k", "value": value}),
                              ("queue.publish", {"topic": "t", "data": value})):
        assert "64 levels" in rejection(rpc, operation, **fields)
    assert not rpc.call("cache.get", key="absent")["found"]
