"""queue.finished, on every engine."""

import functools
from typing import Any

import pytest

from api.queues import test_job_controls
from api.queues import test_job_endings
from harness.rukun_cluster import Cluster, Rpc, RpcError, wait_until
from api.queues.test_job_controls import HOUR_MS, take

rpc = test_job_endings.rpc
new_topic = functools.partial(test_job_controls.new_topic, keep_ms=HOUR_MS, visibility_ms=HOUR_MS)


def finished(rpc: Rpc, topic: str, limit: int = 100) -> list[dict[str, Any]]:
    pages = [rpc.call("queue.finished", topic=topic, limit=limit)]
    while "after" in pages[-1]:
        pages.append(rpc.call("queue.finished", topic=topic, limit=limit, after=pages[-1]["after"]))
    assert all(len(page["jobs"]) <= limit for page in pages)
    return [job for page in pages for job in page["jobs"]]


def test_the_job_that_ended_last_comes_first(cluster: Cluster, rpc: Rpc) -> None:
    topic, ids = new_topic(rpc, "slow", "quick", "running", "dead", "cancelled", "ready")
    slow, quick, _, dead = (take(rpc, topic)["id"] for _ in range(4))
    rpc.call("queue.ack", id=quick, value={"sent": 1})
    rpc.call("queue.nack", id=dead, dead=True)
    rpc.call("queue.delete", id=ids[4])
    rpc.call("queue.job", id=slow, wait_ms=50)  # It must end in a later millisecond.
    rpc.call("queue.ack", id=slow)
    jobs = finished(rpc, topic)
    assert [(job["id"], job["state"], job.get("result")) for job in jobs] == [
        (ids[0], "done", None), (ids[4], "removed", None), (ids[1], "done", {"sent": 1})]
    for job in jobs:
        whole = rpc.call("queue.job", id=job["id"])
        del whole["revision"]
        assert job | {"topic": topic, "failures": 0} == {
            key: value for key, value in whole.items() if key != "position"} | {"id": job["id"]}
    for node in cluster.nodes:
        with node.connect() as other:
            assert finished(other, topic, limit=1) == jobs


def test_pages_list_every_job_once(rpc: Rpc) -> None:
    topic, ids = new_topic(rpc, *range(250))
    taken = rpc.call("queue.consume", topic=topic, max=250)["messages"]
    rpc.call("queue.ack", ids=[one["id"] for one in reversed(taken)])
    assert sorted(job["id"] for job in finished(rpc, topic, limit=50)) == sorted(ids)


def test_large_results_are_left_out(rpc: Rpc) -> None:
    topic, ids = new_topic(rpc, *range(8))
    for _ in ids:
        rpc.call("queue.ack", id=take(rpc, topic)["id"], value="x" * 900_000)
    assert [(job["id"], "result" in job) for job in finished(rpc, topic)] == [
        (one, False) for one in reversed(ids)]


def test_a_cursor_is_valid_only_for_a_kept_job_of_its_topic(rpc: Rpc) -> None:
    (topic, _), (other, ids) = new_topic(rpc, 1, 2), new_topic(rpc, 1, 2)
    for name in topic, topic, other:
        rpc.call("queue.ack", id=take(rpc, name)["id"])
    take(rpc, other)
    cursor = rpc.call("queue.finished", topic=topic, limit=1)["after"]
    for after in cursor, ids[1], "nonsense":
        with pytest.raises(RpcError) as raised:
            rpc.call("queue.finished", topic=other, after=after)
        assert raised.value.code == "gone"
    rpc.call("queue.drop", topic=topic)
    assert finished(rpc, topic) == finished(rpc, f"{topic}-absent") == []
    assert len(finished(rpc, other)) == 1


@pytest.mark.parametrize("keep_ms", [0, 100, HOUR_MS])
def test_jobs_are_listed_only_for_keep_ms(rpc: Rpc, keep_ms: int) -> None:
    """The record of a job that was in a dead_topic outlives keep_ms."""
    failed, _ = new_topic(rpc)
    topic, ids = new_topic(rpc, "done", "dead", keep_ms=keep_ms, dead_topic=failed)
    rpc.call("queue.ack", id=take(rpc, topic)["id"])
    rpc.call("queue.nack", id=take(rpc, topic)["id"], dead=True)
    assert ids[1] not in [job["id"] for job in finished(rpc, topic)]
    rpc.call("queue.delete", id=ids[1])
    expected = ["removed", "done"] if keep_ms == HOUR_MS else []
    wait_until(lambda: [job["state"] for job in finished(rpc, topic)] == expected)
