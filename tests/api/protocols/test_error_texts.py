"""Stored error texts are reworded on output, alike on every node, protocol and engine."""

import pytest
import rukun


def test_every_node_names_the_topic(cluster):
    for node in cluster:
        answer = node.post("/queue/info", {"topic": "there is no such topic"})
        assert answer["detail"] == 'topic "there is no such topic" does not exist'


def test_a_stale_delivery_is_named(cluster):
    node = cluster["n3"]
    node.post("/queue/publish", {"topic": "reworded", "data": 1})
    delivery = node.post("/queue/consume", {"topic": "reworded"})["id"]
    assert node.post("/queue/nack", {"id": delivery}).status == 200
    detail = node.post("/queue/ack", {"id": delivery})["detail"]
    assert detail.startswith(f'delivery "{delivery}" is stale: the message was redelivered')


def test_a_repeated_request_gets_the_same_wording(cluster):
    """The repeats are served from the idempotency record."""
    request = {"resource": "reworded", "lease_ms": 60000}
    assert cluster["n1"].post("/lock/acquire", request | {"owner": "a"}).status == 200
    request |= {"owner": "b", "wait_ms": 1, "client": "reworded", "seq": 1}
    for node in cluster:
        assert node.post("/lock/acquire", request)["detail"] == (
            'timed out after 1 ms waiting for lock "reworded"; retry, or raise wait_ms')


def test_rpc_clients_get_the_wording(cluster):
    with rukun.Client([cluster["n2"].rpc]) as client:
        client.cache("reworded").put("k", "text")
        with pytest.raises(rukun.Error, match='the value of key "k" is not an integer'):
            client.call("cache.add", cache="reworded", key="k", delta=1)
