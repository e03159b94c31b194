"""Large values that are read and converted aside: the same answers, and the same refusals."""

import json
import socket
import threading

import pytest

from harness.rukun_cluster import JSON, MSGPACK, RpcError

LIST = list(range(60000))  # about 350 kB as JSON
DEEP = {"a": [{"é": "\u0000x"}, 0.5, None, True, -7], "list": LIST}


@pytest.mark.parametrize("value", [LIST, DEEP], ids=["list", "deep"])
def test_one_value_through_both_doors(cluster, value):
    for number, node in enumerate(cluster):
        with node.connect() as rpc:
            node.post("/cache/put", {"key": f"h{number}", "value": value})
            rpc.call("cache.put", key=f"r{number}", value=value)
            for key in (f"h{number}", f"r{number}"):
                assert rpc.call("cache.get", key=key)["value"] == value
                for accept in (JSON, MSGPACK):
                    answer = node.post("/cache/get", {"key": key}, accept)
                    assert answer["found"] and answer["value"] == value and answer["version"]


def test_messages_through_both_doors(cluster):
    node = cluster["n2"]
    messages = [{"data": LIST[:count]} for count in (3, 60000, 0, 40000, 50000)]
    with node.connect() as rpc:
        for take in ("http", "rpc"):
            node.post("/queue/publish", {"topic": "large", "messages": messages[:3]})
            rpc.call("queue.publish", topic="large", messages=messages[3:])
            if take == "http":
                taken = node.post("/queue/consume", {"topic": "large", "max": 9}, JSON)
            else:
                taken = rpc.call("queue.consume", topic="large", max=9)
            assert [one["message"] for one in taken["messages"]] == [m["data"] for m in messages]
            assert all(one["attempt"] == 1 for one in taken["messages"])
            rpc.call("queue.ack", ids=[one["id"] for one in taken["messages"]])
        node.post("/queue/publish", {"topic": "large", "data": LIST})
        single = rpc.call("queue.consume", topic="large")
        assert single["message"] == LIST and single["attempt"] == 1
        assert rpc.call("queue.ack", id=single["id"])["ack"]


def test_what_follows_a_large_call_waits_for_it(cluster):
    """Calls of one connection are begun in their order."""
    with cluster["n1"].connect() as rpc:
        for turn in range(5):
            numbers = [rpc.send("cache.put", key="order", value=LIST + [turn]),
                       rpc.send("cache.put", key="order", value=turn)]
            answers = [rpc.wait(number) for number in numbers]
            assert answers[0]["version"] < answers[1]["version"]
            assert rpc.call("cache.get", key="order")["value"] == turn


@pytest.mark.parametrize("value", ["x", "x" * 200000], ids=["small", "large"])
def test_what_is_wrong_is_named_alike(cluster, value):
    node = cluster["n3"]
    body = json.dumps({"key": "k", "value": value, "ttl": 1}).encode()
    answer = node.request("POST", "/cache/put", body, {"Content-Type": JSON})
    assert answer.status == 400 and "ttl" in answer["detail"]
    fine = json.dumps({"key": "k", "value": value}).encode()
    answer = node.request("POST", "/cache/put?x=1", fine, {"Content-Type": JSON})
    assert answer.status == 400 and answer["field"] == "x"
    answer = node.request("POST", "/cache/put", body[:-1], {"Content-Type": JSON})
    assert answer.status == 400 and "line 1" in answer["detail"]


def test_a_call_with_an_unknown_field_and_very_many_items(cluster):
    with cluster["n3"].connect() as rpc:
        with pytest.raises(RpcError) as failure:
            rpc.call("cache.put", key="k", value=LIST, ttl=1)
        assert "ttl" in str(failure.value)
        assert rpc.call("cache.get", key="none")["found"] is False


def test_callers_that_leave_meanwhile(cluster):
    node = cluster["n1"]
    node.post("/cache/put", {"key": "left", "value": LIST})

    def leave():
        for _ in range(10):
            rpc = node.connect()
            rpc.send("cache.put", key="leaving", value=LIST)
            rpc.send("cache.get", key="left")
            rpc.close()

    threads = [threading.Thread(target=leave) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    with node.connect() as rpc:
        assert rpc.call("cache.get", key="left")["value"] == LIST


def test_raw_values_in_another_form(cluster):
    node = cluster["n1"]
    path, text = "/raw/cache/-/other", json.dumps(LIST).encode()
    node.post("/cache/put", {"key": "other", "value": LIST}, MSGPACK)
    answer = node.get(path, JSON)
    assert answer.type == JSON and answer.data == LIST
    head = node.request("HEAD", path, headers={"Accept": JSON})
    assert int(head.headers["content-length"]) == len(answer.body) and not head.body
    host, port = node.http.split(":")
    for _ in range(10):  # readers who leave before it is converted
        with socket.create_connection((host, int(port))) as sock:
            sock.sendall(f"GET {path} HTTP/1.1\r\nHost: {host}\r\nAccept: */*\r\n\r\n".encode())
    for body, kind in (text, JSON), (text[:-1], "application/octet-stream"):
        assert node.request("PUT", path, body).status < 300
        answer = node.get(path, JSON)
        assert (answer.type, answer.body) == (kind, body)
    for too_large, field in (path, "value"), ("/raw/queue/other", "data"):
        answer = node.request("PUT", too_large, b"v" * 5000000)
        assert (answer.status, answer["field"]) == (413, field)
