"""limit.take on real nodes. tests/unit/host/test_limiters.c covers the arithmetic."""

import os

import pytest

from harness.rukun_cluster import wait_until
from api.protocols.test_api_calls import unique

DAY_MS = 86_400_000


@pytest.fixture(scope="module", autouse=True)
def balanced(cluster):
    """A leader change refills limiters, so the tests start after the first balancing."""
    def is_balanced():
        counts = [sum(group["role"] == "leader" for group in node.raft()["groups"])
                  for node in cluster]
        return max(counts) - min(counts) <= 1

    wait_until(is_balanced, what="balanced leaders")


def take(node, name, headers=None, **fields):
    answer = node.post("/limit/take", {"name": name, "per_ms": DAY_MS, **fields}, headers=headers)
    assert answer.status == 200, answer
    return answer["allowed"], answer["remaining"]


def total(cluster, metric):
    return sum(node.metric(metric) for node in cluster)


def test_all_nodes_share_a_limiter(cluster):
    name = unique("shared")
    metrics = ["rukun_limit_allowed_total", "rukun_limit_denied_total"]
    before = [total(cluster, metric) for metric in metrics]
    connections = [node.connect() for node in cluster]
    sent = [(rpc, rpc.send("limit.take", name=name, rate=100, per_ms=30 * DAY_MS))
            for _ in range(100) for rpc in connections]
    results = [rpc.wait(number) for rpc, number in sent]
    assert sorted(one["remaining"] for one in results if one["allowed"]) == list(range(100))
    assert all((one["retry_after_ms"] == 0) == one["allowed"] for one in results)
    assert [total(cluster, metric) - old for metric, old in zip(metrics, before)] == [100, 200]
    for rpc in connections:
        rpc.close()


def test_only_the_grants_of_a_slow_limiter_are_written(cluster):
    def writes(**limit):
        name, before = unique("written"), total(cluster, "rukun_proposals_total")
        allowed = [take(cluster["n1"], name, **limit)[0] for _ in range(200)]
        return sum(allowed), total(cluster, "rukun_proposals_total") - before

    allowed, written = writes(rate=1000, per_ms=60_000)
    assert allowed == 200 and written < 50
    allowed, written = writes(rate=60)
    assert allowed == 60 and 60 <= written < 110


def test_a_slow_limiter_outlasts_its_leader_and_a_restart(fresh):
    cluster = fresh(flags=["--groups", "1"]).wait_ready()
    cluster.wait_version()
    key = {"Idempotency-Key": "first"}
    assert [take(cluster["n1"], "reset", headers, rate=3) for headers in (key, None)] == [
        (True, 2), (True, 1)]
    for node in cluster:
        node.kill()
    for node in cluster:
        node.start()
    cluster.wait_ready()
    assert take(cluster["n2"], "reset", key, rate=3) == (True, 2)
    assert [take(node, "reset", rate=3)[0] for node in cluster] == [True, False, False]


def test_a_bucket_in_use_stays_when_its_rate_changes(cluster):
    for rates in (1, 600), (600, 1):  # the burst returns in ten hours, or in one minute
        name, per_ms = unique("moved"), 60_000
        limits = [{"rate": rate, "per_ms": per_ms, "burst": 600, "cost": 400} for rate in rates]
        assert [take(cluster["n1"], name, **limit)[0] for limit in limits] == [True, False]


def test_burst_and_cost(cluster):
    name, node = unique("cost"), cluster["n1"]
    assert take(node, name, rate=1, burst=5, cost=0) == (True, 5)
    assert take(node, name, rate=1, burst=5, cost=3) == (True, 2)
    assert take(node, name, rate=1, burst=5, cost=3) == (False, 2)
    assert take(node, name, rate=1, burst=5, cost=2) == (True, 0)
    assert take(node, name, rate=1, burst=5, cost=0) == (False, 0)
    assert take(node, name, rate=1, burst=8) == (True, 2)
    rejected = node.post("/limit/take", {"name": name, "rate": 5, "cost": 6})
    assert (rejected.status, rejected["field"]) == (422, "cost")
    assert "6 exceeds the burst of 5" in rejected["detail"]


def test_tokens_return_and_an_idle_limiter_is_freed(cluster):
    fields = {"name": unique("refill"), "rate": 1, "per_ms": 50}
    before = total(cluster, "rukun_limiters")
    with cluster["n2"].connect() as rpc:
        denied = wait_until(lambda: rpc.call("limit.take", **fields)["retry_after_ms"], pause=0)
        assert denied <= 50
        wait_until(lambda: rpc.call("limit.take", **fields)["allowed"])
    wait_until(lambda: total(cluster, "rukun_limiters") <= before)


def test_a_retry_on_any_node_takes_once(cluster):
    name, key = unique("retry"), {"Idempotency-Key": unique("key")}
    assert [take(node, name, key, rate=5) for node in cluster] == [(True, 4)] * 3
    assert take(cluster["n1"], name, rate=5) == (True, 3)


def test_a_leader_without_a_majority_grants_nothing(cluster):
    """Last in the file, because it causes elections."""
    name = unique("alone")
    here = {"name": name, "rate": 99, "forward": False}
    leader = next(node for node in cluster if node.post("/limit/take", here).status == 200)
    with leader.connect() as rpc:
        others = [node for node in cluster if node is not leader]
        for node in others:
            node.pause()
            os.waitpid(node.process.pid, os.WUNTRACED)
        try:
            rpc.send("limit.take", name=name, rate=99, deadline_ms=200)
            _, _, error, result = rpc.receive()
        finally:
            for node in others:
                node.resume()
    assert result is None and error["code"] == "unavailable"


def test_a_name_has_four_periods(cluster):
    name = unique("periods")

    def take(minutes):  # only the first period is kept in memory
        fields = {"name": name, "rate": 1, "per_ms": minutes * 60_000}
        return cluster["n1"].post("/limit/take", fields)

    assert [take(minutes)["allowed"] for minutes in (1, 2, 3, 4, 1)] == [True] * 4 + [False]
    assert (take(5).status, take(5)["field"]) == (422, "per_ms")
