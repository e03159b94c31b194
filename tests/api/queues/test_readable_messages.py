"""Whatever a publisher sends, consumers can read the messages that were accepted."""

import json

import msgpack
import pytest

from harness.rukun_cluster import MSGPACK, wait_until


@pytest.fixture(scope="module")
def node(cluster):
    first = cluster["n1"]
    wait_until(lambda: all(group["machine_version"] >= 6 for group in first.raft()["groups"]))
    return first


def rejection(answer):
    """The problem document must be valid UTF-8, even if it quotes the request."""
    assert answer.status in (400, 422), answer
    return json.loads(answer.body.decode())


def test_duplicate_and_malformed_headers_are_rejected(node):
    body = msgpack.packb({"topic": "rejected", "data": 1, "headers": {"aa": "1", "bb": "2"}})
    for name in (b"aa", b"\xff\xff"):
        answer = node.request("POST", "/queue/publish", body.replace(b"bb", name),
                              {"Content-Type": MSGPACK, "Accept": "application/json"})
        assert rejection(answer)["field"] == "headers"
    for headers in ({"Rukun-Headers": "a=1&a=2"}, {"Rukun-Headers": "a=1", "Rukun-Header-a": "2"},
                    {"Rukun-Headers": "a=%FF"}, {"Rukun-Header-a": b"\xff"}, {"Rukun-Header-": "1"},
                    {"Rukun-Headers": "&".join(f"h{n}=" for n in range(65))},
                    {"Rukun-Group": b"\xff"}, {"Rukun-Priority": b"\xff"},
                    {"Rukun-Priority": ("x" + "é" * 60).encode()}, {b"Rukun-\xff": "1"}):
        rejection(node.request("POST", "/raw/queue/rejected", b"1", headers))
    assert node.post("/queue/consume", {"topic": "rejected"}).data == {"message": None}


@pytest.mark.parametrize("others", [0, 100])
def test_duplicate_keys_in_msgpack_data_are_rejected(node, others):
    inner = {"aa": {"aa": 1}, **{f"k{n}": [] for n in range(others)}, "bb": {1: 2, 3: b""}}
    body = msgpack.packb({"topic": "keys", "messages": [{"data": 1}, {"data": [{"aa": inner}]}]})
    headers = {"Content-Type": MSGPACK, "Accept": "application/json"}
    assert node.request("POST", "/queue/publish", body, headers).status == 200
    answer = node.request("POST", "/queue/publish", body.replace(b"bb", b"aa"), headers)
    assert rejection(answer)["field"] == "messages[1].data"


def test_a_reason_fits_beside_the_most_headers(node):
    headers = {f"h{n}": "" for n in range(64)}
    with node.connect() as rpc:
        rpc.call("queue.publish", topic="full", data=1, headers=headers)
        rpc.call("queue.nack", id=rpc.call("queue.consume", topic="full")["id"], delay_ms=0,
                 reason="failed")
        again = rpc.call("queue.consume", topic="full", wait_ms=20000)
    assert again["headers"] == headers | {"rukun-reason": "failed"}


def test_headers_count_towards_the_size_of_a_batch(node):
    """A few hundred such messages would exceed the largest response that clients read."""
    headers = {f"h{n}": "v" * 4096 for n in range(64)}
    with node.connect() as rpc:
        for number in range(20):
            rpc.call("queue.publish", topic="heavy", data=number, headers=headers)
        page = rpc.call("queue.peek", topic="heavy")
        assert len(page["messages"]) == 15 and "after" in page
        batches = [rpc.call("queue.consume", topic="heavy", max=1000)["messages"] for _ in "12"]
    assert [[one["message"] for one in batch] for batch in batches] == [
        list(range(15)), list(range(15, 20))]
