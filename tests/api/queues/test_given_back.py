"""Deliveries that are given back with a reason, or as if they had not been: in both engines."""

import pytest
from harness.rukun_cluster import wait_until
from api.protocols.test_api_calls import unique


@pytest.fixture(autouse=True)
def known(cluster):
    """A young cluster first finds out that all its nodes know these calls."""
    for node in cluster:
        wait_until(lambda at=node: all(group["machine_version"] >= 3
                                       for group in at.raft()["groups"]))


def consume(node, topic):
    return node.post("/queue/consume", {"topic": topic})


def test_a_reason_stays_with_the_dead_letter(cluster):
    topic, node = unique("reason"), cluster["n1"]
    plain = {"topic": topic, "data": 1}
    node.post("/queue/publish", plain | {"headers": {"trace": "ab", "rukun-reason": "old"}})
    node.post("/queue/publish", plain)
    reasons = ["no such address: " + "x" * 300, "zweite Stra\u00dfe"]
    for reason in reasons:
        nack = {"id": consume(node, topic)["id"], "dead": True, "reason": reason}
        assert cluster["n2"].post("/queue/nack", nack)["ok"]
    dead = node.post("/queue/peek", {"topic": topic, "dead": True})["messages"]
    assert [line["headers"] for line in dead] == [
        {"trace": "ab", "rukun-reason": reasons[0]},
        {"rukun-reason": reasons[1]},
    ]
    assert node.post("/queue/redrive", {"topic": topic})["count"] == 2
    again = consume(node, topic)
    assert again["headers"]["rukun-reason"] == reasons[0]
    sizes = [node.post("/queue/stats", {"topic": topic})["bytes"]]
    assert node.post("/queue/ack", {"id": consume(node, topic)["id"]})["ack"]
    sizes.append(node.post("/queue/stats", {"topic": topic})["bytes"])
    assert sizes == [1024, 672]
    refused = node.post("/queue/nack", {"id": again["id"], "reason": "x" * 1025})
    assert (refused.status, refused["field"]) == (422, "reason")


def test_a_return_costs_nothing(cluster):
    topic, node = unique("return"), cluster["n1"]
    node.post("/queue/configure", {"topic": topic, "deliveries_max": 2})
    node.post("/queue/publish", {"topic": topic, "data": 1})
    for _ in range(5):
        first = consume(node, topic)["id"]
        assert cluster["n3"].post("/queue/return", {"id": first})["ok"]
    stats = node.post("/queue/stats", {"topic": topic})
    assert (stats["delivered"], stats["failed"], stats["dead"]) == (0, 0, 0)
    late = node.post("/queue/return", {"id": first})
    assert (late.status, late["code"]) == (409, "stale_delivery")
    second = consume(node, topic)["id"]
    lines = node.post("/queue/return", {"ids": [first, second]})
    assert [line["ok"] for line in lines["results"]] == [False, True]
    assert node.post("/queue/nack", {"id": consume(node, topic)["id"], "delay_ms": 0})["ok"]
    assert node.post("/queue/nack", {"id": consume(node, topic)["id"], "delay_ms": 0})["ok"]
    assert node.post("/queue/stats", {"topic": topic})["dead"] == 1


def test_who_dies_fills_nothing(cluster):
    """The next one who waits gets the right at once, not when the first one's time is over."""
    fields = {"key": unique("fill"), "fill_ms": 60000}
    with cluster["n1"].connect() as first, cluster["n2"].connect(timeout=30) as second:
        assert first.call("cache.get", **fields)["fill_token"]
        number = second.send("cache.get", wait_ms=50000, **fields)
        assert not first.call("cache.get", **fields).get("fill_token")
        first.close()
        answer = second.wait(number)
        put = {"key": fields["key"], "value": 1}
        assert second.call("cache.put", fill_token=answer["fill_token"], **put)["ok"]
