"""Finished job sets give way only to writes that do not fit, and only if they hold over half."""

import itertools

import pytest
from api.sets import test_job_sets
from harness.rukun_cluster import Rpc, RpcError, wait_until
from api.protocols.test_api_calls import unique
from api.sets.test_job_set_memory import drain, pipelined

rpc = test_job_sets.rpc
pytestmark = pytest.mark.full


def run_sets(rpc: Rpc, topic: str, numbers: range, size: int) -> None:
    for at in range(0, len(numbers), 10):
        keys = [{"topic": topic, "name": f"{number:04}"} for number in numbers[at:at + 10]]
        pipelined(rpc, "jobset.open", keys)
        pipelined(rpc, "queue.publish",
                  [{"topic": topic, "jobset": key["name"], "data": 1} for key in keys])
        pipelined(rpc, "jobset.seal", keys)
        drain(rpc, topic, len(keys), value="x" * size)


def count_whole(rpc: Rpc, topic: str) -> int:
    lines = rpc.call("jobset.list", topic=topic, limit=1000)["jobsets"]
    return sum(not line.get("shrunk") for line in lines)


def fill(rpc: Rpc, operation: str, **fields: str) -> None:
    with pytest.raises(RpcError, match="full|quota"):
        for _ in range(10_000):
            key = {"key": unique("file")} if operation == "cache.put" else {}
            rpc.call(operation, **key, **fields)


def test_a_quota_that_rejects_nothing_evicts_nothing(rpc: Rpc) -> None:
    prefix = unique("team") + "/"
    rpc.call("quota.set", prefix=prefix, bytes_max=1_000_000)
    run_sets(rpc, f"{prefix}parts", range(40), 10_000)
    for _ in range(50):
        rpc.call("queue.publish", topic=f"{prefix}mail", data="x" * 10_000)
    with pytest.raises(RpcError):  # It can never fit, and makes the node measure the quota.
        rpc.call("queue.publish", topic=f"{prefix}mail", data="x" * 1_010_000)
    run_sets(rpc, f"{prefix}parts", range(40, 60), 1)
    assert count_whole(rpc, f"{prefix}parts") == 60
    rpc.call("quota.delete", prefix=prefix)


def test_a_quota_without_a_byte_limit_evicts_nothing(rpc: Rpc) -> None:
    prefix = unique("team") + "/"
    rpc.call("quota.set", prefix=prefix, objects_max=50)
    run_sets(rpc, f"{prefix}parts", range(40), 10_000)
    fill(rpc, "queue.publish", topic=f"{prefix}mail", data="x")
    assert count_whole(rpc, f"{prefix}parts") == 40
    rpc.call("quota.delete", prefix=prefix)


def test_a_retained_set_is_evicted_only_after_its_time(rpc: Rpc) -> None:
    prefix = unique("team") + "/"
    topic = f"{prefix}parts"
    rpc.call("quota.set", prefix=prefix, bytes_max=400_000)
    long, short = 600_000, 100
    kept = [[(None, long)], [(None, long), ("a", short)], [("a", long), ("b", long), ("b", short)],
            [("a", long), ("b", long), ("a", short)], [("a", long), ("*", short)]]
    released = [[(None, long), (None, short)], [("*", long), ("a", short)],
                [("*", long), ("a", long), ("*", long), ("a", short)]]
    cases = kept + released
    run_sets(rpc, topic, range(len(cases)), 2000)
    firsts = itertools.count(len(cases), 30)
    for number, requests in enumerate(cases):
        for owner, ttl_ms in requests:
            fields = {"owner": owner} if owner else {}
            assert rpc.call("jobset.retain", topic=topic, name=f"{number:04}", ttl_ms=ttl_ms,
                            **fields)["ok"]

    def are_released() -> bool:
        run_sets(rpc, topic, range(first := next(firsts), first + 30), 4000)
        fill(rpc, "queue.publish", topic=f"{prefix}mail", data="x" * 5000)
        rpc.call("queue.purge", topic=f"{prefix}mail")
        lines = rpc.call("jobset.list", topic=topic, prefix="000")["jobsets"]
        whole = {int(line["name"]) for line in lines if not line.get("shrunk")}
        assert whole >= set(range(len(kept)))
        return not whole & set(range(len(kept), len(cases)))

    wait_until(are_released)
    assert rpc.call("jobset.results", topic=topic, name="0000")["results"][0]["result"]
    rpc.call("quota.delete", prefix=prefix)
