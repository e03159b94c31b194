"""What /metrics tells of clients and tokens: bounded, each call once, and names stay text."""

import pytest
from harness.rukun_cluster import Rpc, RpcError, wait_until
from api.monitoring.test_metrics import ODD, samples

PARTS = "calls_total", "errors_total", "call_duration_seconds_count"


def figures(node, what="client"):
    """{name: [calls, errors, those whose time is told]}; the rest is under None."""
    found = {}
    for (name, labels), value in samples(node).items():
        for at, part in enumerate(PARTS):
            if name == f"rukun_{what}_{part}":
                found.setdefault(dict(labels).get(what), [None] * 3)[at] = value
    return found


def client(node, name):
    rpc = Rpc(node.rpc, hello=False)
    rpc.call("hello", protocol=1, client=name)
    return rpc


def publish(rpc, count, topic="callers"):
    for _ in range(count):
        rpc.call("queue.publish", topic=topic, data=1)


def test_clients(cluster):
    node = cluster["n1"]
    for name in ODD:
        with client(node, name) as rpc:
            publish(rpc, 2)
            with pytest.raises(RpcError):
                rpc.call("queue.ack", id="nonsense")
            with pytest.raises(RpcError):
                rpc.call("queue.publish", topic=5)  # refused before it is a call
            rpc.call("queue.consume", topic="callers/none", wait_ms=1)  # no time of ours
        assert figures(node)[name[:64]] == [5, 2, 3], name
    agent = {"User-Agent": 'odd"agent\\ é'}
    for _ in range(3):
        assert node.request("GET", "/raw/cache/-/none", None, agent).status == 404
    assert node.request("GET", "/nothing", None, agent).status == 404
    found = [line for name, line in figures(node).items() if name and name.startswith('odd"')]
    assert len(found) == 1 and found[0][:2] == [4, 1]


def test_processes_of_one_program_are_one(cluster):
    node = cluster["n2"]
    for name in "shop.17", "shop.4711", "shop.":
        with client(node, name) as rpc:
            publish(rpc, 1)
    found = figures(node)
    assert found["shop"][0] == 2 and found["shop."][0] == 1


def test_the_busiest_by_name(fresh):
    """Each call counts in one series, and none goes back, whoever is named now."""
    node = fresh(size=1, flags=["--metrics-max-clients", "2"]).wait_ready()["n1"]
    seen, calls = {}, 0
    for name, count in ("a", 9), ("b", 5), ("c", 3), ("c", 10), ("d", 1), ("a", 5), ("b", 20):
        with client(node, name) as rpc:
            publish(rpc, count)
        calls += count
        found = {who: line[0] for who, line in figures(node).items()}
        assert len(found) == min(3, len({*seen, name, None}))
        assert all(value >= seen.get(who, 0) for who, value in found.items()), (found, seen)
        seen |= found
        assert sum(seen.values()) == calls
    assert set(found) == {"b", "a", None}


def test_tokens(fresh):
    node = fresh(size=1).wait_ready()["n1"]
    assert node.post("/queue/publish", {"topic": "t", "data": 1}).status == 200
    tokens = {}

    def make(name, role):
        headers = {"Authorization": f"Bearer {tokens['root']}"} if tokens else {}
        answer = node.post("/token/create", {"name": name, "role": role}, headers=headers)
        if answer.status == 200:
            tokens[name] = answer["token"]
        return answer.status == 200

    wait_until(lambda: make("root", "admin"), what="the version")
    assert make("shop", "app") and make("eye", "observer")
    shop, eye = ({"Authorization": f"Bearer {tokens[name]}"} for name in ("shop", "eye"))
    for _ in range(4):
        assert node.post("/queue/publish", {"topic": "t", "data": 1}, headers=shop).status == 200
    assert node.post("/token/revoke", {"name": "root"}, headers=shop).status == 403
    text = node.request("GET", "/metrics", None, eye).body.decode()
    assert 'rukun_token_calls_total{token="shop"} 5\n' in text
    assert 'rukun_token_errors_total{token="shop"} 1\n' in text
    assert 'rukun_token_calls_total{token="root"} 2\n' in text
    assert 'rukun_token_calls_total{token=""}' in text
