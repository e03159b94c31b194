"""What waiters, watches and a job's ID show after each kind of ending, on every engine."""

from collections.abc import Iterator

import pytest

from harness.rukun_cluster import Cluster, Rpc, RpcError, wait_until
from api.queues.test_job_controls import HOUR_MS, new_topic, take


@pytest.fixture
def rpc(cluster: Cluster) -> Iterator[Rpc]:
    with cluster["n1"].connect() as connection:
        yield connection


def state(rpc: Rpc, message: str) -> str:
    try:
        return rpc.call("queue.job", id=message)["state"]
    except RpcError as error:
        return error.code


def start_wait(rpc: Rpc, operation: str, message: str) -> int:
    wait = rpc.send(operation, id=message, wait_ms=15_000)
    rpc.call("queue.job", id=message, wait_ms=50)  # By then, the first wait has seen the job.
    return wait


@pytest.mark.parametrize(("verb", "ending"), [("ack", "done"), ("delete", "removed")])
def test_a_watch_tells_an_ack_from_a_cancellation(rpc: Rpc, verb: str, ending: str) -> None:
    delivery = take(rpc, new_topic(rpc, "job")[0])["id"]
    watch = start_wait(rpc, "queue.watch", delivery)
    rpc.call(f"queue.{verb}", id=delivery)
    assert rpc.wait(watch)["state"] == ending


def test_a_watch_can_begin_after_the_cancellation(rpc: Rpc) -> None:
    topic, _ = new_topic(rpc, "acked", "cancelled")
    acked, cancelled = take(rpc, topic)["id"], take(rpc, topic)["id"]
    rpc.call("queue.ack", id=acked)
    rpc.call("queue.delete", id=cancelled)
    wait_until(lambda: rpc.call("queue.watch", id=cancelled).get("state") == "removed")
    assert rpc.call("queue.watch", id=acked).get("state") != "removed"


@pytest.mark.parametrize("is_purged", [True, False])
def test_a_waiter_learns_that_an_undelivered_job_was_removed(rpc: Rpc, is_purged: bool) -> None:
    topic, [message] = new_topic(rpc, "job", ttl_ms=HOUR_MS if is_purged else 2000)
    wait = start_wait(rpc, "queue.job", message)
    if is_purged:
        rpc.call("queue.purge", topic=topic)
    job = rpc.wait(wait)
    assert (job["topic"], job["state"], job["attempts"]) == (topic, "removed", 0)


@pytest.mark.parametrize("keep_ms", [0, HOUR_MS])
@pytest.mark.parametrize("verb", ["delete", "purge", "drop", "ack"])
def test_a_job_follows_its_letter_in_a_dead_topic(rpc: Rpc, verb: str, keep_ms: int) -> None:
    failed, _ = new_topic(rpc)
    topic, [message] = new_topic(rpc, "job", keep_ms=keep_ms, dead_topic=failed)
    rpc.call("queue.nack", id=take(rpc, topic)["id"], dead=True)
    letter = take(rpc, failed)["id"]
    assert state(rpc, message) == "dead"
    rpc.call(f"queue.{verb}", topic=failed, **{"id": letter} if verb in ("delete", "ack") else {})
    if verb == "ack":
        wait_until(lambda: not rpc.call("queue.info", topic=failed).get("outbox"))
    expected = "not_found" if keep_ms == 0 else "dead" if verb == "ack" else "removed"
    wait_until(lambda: state(rpc, message) == expected)
    assert rpc.call("queue.stats", topic=topic)["published"] == 1


def test_newer_results_do_not_displace_a_job_in_a_dead_topic(rpc: Rpc) -> None:
    failed, _ = new_topic(rpc)
    topic, ids = new_topic(rpc, *range(81), keep_ms=HOUR_MS, dead_topic=failed)
    rpc.call("queue.nack", id=take(rpc, topic)["id"], dead=True)
    for _ in range(8):
        lines = rpc.call("queue.consume", topic=topic, max=10)["messages"]
        rpc.call("queue.ack", ids=[line["id"] for line in lines], value=bytes(1_000_000))
    wait_until(lambda: state(rpc, ids[1]) == "not_found")
    assert state(rpc, ids[0]) == "dead"
    wait_until(lambda: rpc.call("queue.redrive", topic=failed)["count"])
    assert take(rpc, topic)["message_id"] == ids[0]
    rpc.call("queue.drop", topic=topic)
