"""The name of an evicted job set stays reserved until its keep ends."""

import re
from typing import Any

import pytest
from api.sets import test_job_set_cause, test_job_sets
from api.sets.test_job_set_memory import drain, pipelined
from harness.rukun_cluster import Cluster, Rpc, RpcError

rpc = test_job_sets.rpc
team = test_job_set_cause.team
pytestmark = pytest.mark.full


def keys_of(topic: str, numbers: range) -> list[dict[str, Any]]:
    return [{"topic": topic, "name": f"{number:04}"} for number in numbers]


def submit(rpc: Rpc, keys: list[dict[str, Any]], **options: Any) -> None:
    for at in range(0, len(keys), 20):
        wave = keys[at:at + 20]
        pipelined(rpc, "jobset.open", [key | options for key in wave])
        pipelined(rpc, "queue.publish",
                  [{"topic": key["topic"], "jobset": key["name"], "data": 1} for key in wave])
        pipelined(rpc, "jobset.seal", wave)
        drain(rpc, wave[0]["topic"], len(wave))


def count_evicted(rpc: Rpc, keys: list[dict[str, Any]]) -> int:
    """Opens each set again, which must create none."""
    count = 0
    for key in keys:
        try:
            assert not rpc.call("jobset.open", **key)["created"], key
        except RpcError as error:
            assert "gone" in str(error) and "reserved until its keep ends" in str(error)
            count += 1
    return count


def test_no_set_runs_twice_under_a_quota(rpc: Rpc, team: str) -> None:
    keys = keys_of(f"{team}uploads", range(1400))
    submit(rpc, keys)
    assert count_evicted(rpc, keys) > 500  # several pages of markers
    assert rpc.call("queue.info", topic=f"{team}uploads")["ready"] == 0
    rpc.call("queue.publish", topic=f"{team}mail", data="x" * 100_000)
    assert rpc.call("jobset.open", topic=f"{team}mail", name="0000")["created"]

    rpc.call("queue.drop", topic=f"{team}uploads")
    submit(rpc, keys[:40])


def submit_until_full(rpc: Rpc, topic: str, first: int = 0) -> int:
    """Creates sets without jobs. All with a lower number than the result exist."""
    for count in range(first, 30_000, 20):
        keys = keys_of(topic, range(count, count + 20))
        try:
            pipelined(rpc, "jobset.open", keys)
        except RpcError as error:
            assert "full" in str(error) and "shorten the keep" in str(error)
            return count
        pipelined(rpc, "jobset.seal", keys)
    pytest.fail("the markers have no limit")


def test_markers_stop_new_sets_but_no_publisher(rpc: Rpc, team: str) -> None:
    rpc.call("quota.set", prefix=team, bytes_max=200_000)
    count = submit_until_full(rpc, f"{team}uploads")
    assert count > 2000
    rpc.call("queue.publish", topic=f"{team}mail", data="x" * 25_000)
    count_evicted(rpc, keys_of(f"{team}uploads", range(count - 10, count)))
    rpc.call("queue.drop", topic=f"{team}uploads")
    assert rpc.call("jobset.open", topic=f"{team}uploads", name="0000")["created"]


@test_job_set_cause.on_redis
def test_no_set_runs_twice_in_a_small_redis() -> None:
    with Cluster(size=1) as nodes, nodes.wait_ready()["n1"].connect() as rpc:
        keys = keys_of("uploads", range(5000))
        submit(rpc, keys[:20])
        used = re.search(r"used_memory:(\d+)", nodes.redis.own("INFO", "memory"))
        assert used
        nodes.redis.own("CONFIG", "SET", "maxmemory", str(int(used[1]) + 1_500_000))
        submit(rpc, keys[20:])
        assert count_evicted(rpc, keys) > 0

        submit_until_full(rpc, "uploads", first=len(keys))
        rpc.call("queue.publish", topic="mail", data="x" * 25_000)
        assert count_evicted(rpc, keys[:100]) == 100
