"""Reads of many large entries, while others call, the cache changes, or their reader sleeps."""

import json
import time

import pytest

from harness.rukun_cluster import MSGPACK, RpcError, wait_until

SIZE = 900000
COUNT = 30
KEYS = [f"large{number}" for number in range(COUNT)]


def value(number, turn="a"):
    """Texts, and now and then what JSON and msgpack write differently."""
    text = chr(ord(turn) + number % 20) * SIZE
    return [text, {"é": 0.5}, None] if number % 7 == 3 else text


def fill(node, numbers):
    with node.connect() as rpc:
        for number in numbers:
            if number % 5 == 4:
                rpc.call("cache.put", key=KEYS[number], value=value(number))
            else:
                node.post("/cache/put", {"key": KEYS[number], "value": value(number)})


@pytest.fixture(scope="module")
def filled(cluster):
    fill(cluster["n1"], range(COUNT))
    return cluster


def is_right(entries):
    assert [entry["key"] for entry in entries] == KEYS + ["none"]
    assert [entry.get("value") for entry in entries[:-1]] == [value(n) for n in range(COUNT)]
    return entries[-1]["found"] is False


def resident(node):
    with open(f"/proc/{node.process.pid}/status", encoding="ascii") as file:
        return next(int(line.split()[1]) << 10 for line in file if line.startswith("VmRSS"))


@pytest.mark.full
@pytest.mark.embedded("Redis hands its values out as copies")
def test_sleeping_readers_cost_little_and_get_what_they_asked_for(filled):
    """Ten ask for 27 MB each and read nothing. Others are served, and change what was asked for."""
    node = filled["n2"]
    before = resident(node)
    readers = [node.connect() for _ in range(10)]
    asked = [
        (
            rpc,
            rpc.send("cache.get", keys=KEYS + ["none"]),
            rpc.send("queue.consume", topic="empty", wait_ms=300),
        )
        for rpc in readers
    ]
    with node.connect() as other:
        for _ in range(50):
            assert other.call("cache.get", key="none")["found"] is False
        time.sleep(0.5)
        assert resident(node) - before < 80 << 20
        for key in KEYS[:5]:
            other.call("cache.put", key=key, value="changed")
    for rpc, number, small in asked:
        answer = rpc.wait(number)
        assert is_right(answer["entries"]) and answer["position"]
        assert rpc.wait(small)["message"] is None
        rpc.close()
    fill(node, range(5))


@pytest.mark.parametrize("accept", ["application/json", MSGPACK])
def test_over_http_it_is_one_answer_with_a_length(filled, accept):
    for node in filled:
        answer = node.request(
            "POST",
            "/cache/get",
            json.dumps({"keys": KEYS + ["none"]}).encode(),
            {"Content-Type": "application/json", "Accept": accept},
            timeout=30,
        )
        assert answer.status == 200 and is_right(answer.data["entries"])
        assert int(answer.headers["Content-Length"]) == len(answer.body)


def test_a_value_without_such_a_form_fails_no_other(filled):
    with filled["n1"].connect() as rpc:
        rpc.call("cache.put", key="odd", value=[b"\xff"])
        entries = filled["n1"].post("/cache/get", {"keys": KEYS + ["odd"]}, timeout=30)["entries"]
        assert len(entries) == COUNT + 1 and entries[-1]["encoding"] == "msgpack"
        assert rpc.call("cache.get", keys=KEYS + ["odd"])["entries"][-1]["value"] == [b"\xff"]


def test_readers_that_leave_in_the_midst(filled):
    node = filled["n3"]
    for _ in range(5):
        rpc = node.connect()
        rpc.send("cache.get", keys=KEYS)
        assert rpc.sock.recv(100000)
        rpc.close()
    with node.connect() as rpc:
        with pytest.raises(RpcError):
            rpc.call("cache.get", keys=[])
        assert is_right(rpc.call("cache.get", keys=KEYS + ["none"])["entries"])


@pytest.mark.embedded("Redis hands its values out as copies")
def test_a_sleeping_reader_holds_only_so_much(fresh):
    """What the cache has replaced meanwhile is held for it up to a sixteenth of the memory."""
    with fresh(size=1, flags=["--memory-bytes", "400000000"]) as nodes:
        node = nodes.wait_ready()["n1"]
        fill(node, range(COUNT))
        modest, greedy = node.connect(), node.connect()
        few = modest.send("cache.get", keys=KEYS[:10])
        greedy.send("cache.get", keys=KEYS)
        with node.connect() as other:
            wait_until(lambda: other.call("cache.get", key="none")["found"] is False, what="a turn")
            for key in KEYS:
                other.call("cache.put", key=key, value="changed")
            wait_until(lambda: node.metric("rukun_slow_readers_cut_total") == 1, what="the cut")
        with pytest.raises(ConnectionError):
            while True:
                greedy.receive()
        assert [entry["value"] for entry in modest.wait(few)["entries"]] == [
            value(number) for number in range(10)
        ]
        wait_until(lambda: node.metric("rukun_answers_held_bytes") == 0, what="nothing held")


def test_many_large_reads_under_way(filled):
    """Each answer is that of its call, in whatever order they leave."""
    with filled["n1"].connect() as rpc:
        asked = []
        for number in list(range(COUNT)) * 3:
            asked.append((number, rpc.send("cache.get", key=KEYS[number])))
            asked.append((None, rpc.send("cache.get", key="none")))
        for number, call in asked:
            answer = rpc.wait(call)
            assert answer["found"] == (number is not None) and answer["position"]
            assert number is None or (answer["value"] == value(number) and answer["version"] > 0)
