"""After its `keep_ms`, a retained set keeps its name only for an unfinished job."""

import pytest
from api.protocols.test_api_calls import unique
from api.sets import test_job_sets
from api.sets.test_job_set_life import outlives_its_keep
from api.sets.test_job_sets import JobSet
from harness.rukun_cluster import Rpc, wait_until

rpc = test_job_sets.rpc


def start_parents(rpc: Rpc, count: int, **settings: int) -> list[dict[str, str]]:
    topic = unique("parents")
    rpc.call("queue.configure", topic=topic, visibility_ms=600_000, **settings)
    rpc.call("queue.publish", topic=topic, messages=[{"data": 1}] * count)
    return rpc.call("queue.consume", topic=topic, max=count)["messages"]


def past_its_keep(rpc: Rpc, owners: list[str | None], verb: str = "seal") -> JobSet:
    jobs = JobSet(rpc)
    jobs.topic = unique("parts")
    jobs.call("open", keep_ms=100)
    for owner in owners:
        jobs.call("retain", **{"owner": owner} if owner else {})
    jobs.call(verb)
    assert outlives_its_keep(jobs)
    return jobs


@pytest.mark.parametrize("verb", ["seal", "cancel"])
@pytest.mark.parametrize("owners", [[None], ["script"], ["a", "*", "b"]], ids=str)
def test_a_program_keeps_a_set_readable_but_not_its_name(rpc: Rpc, owners: list[str | None],
                                                         verb: str) -> None:
    jobs = past_its_keep(rpc, owners, verb)
    assert jobs.results() == []
    assert jobs.call("open")["created"]


@pytest.mark.parametrize("verb", ["seal", "cancel"])
@pytest.mark.parametrize("keep_ms", [0, 600_000])
@pytest.mark.parametrize("ending, fields", [("ack", {}), ("nack", {"dead": True}), ("delete", {})])
def test_the_name_stays_until_the_last_job_has_ended(rpc: Rpc, verb: str, keep_ms: int, ending: str,
                                                     fields: dict[str, bool]) -> None:
    first, *others = start_parents(rpc, 12, keep_ms=keep_ms)
    jobs = past_its_keep(rpc, [job["message_id"] for job in (first, *others)] + ["script"], verb)
    rpc.call(f"queue.{ending}", ids=[job["id"] for job in others], **fields)
    assert not jobs.call("open")["created"]
    rpc.call(f"queue.{ending}", id=first["id"], **fields)
    assert jobs.call("open")["created"]
    assert not jobs.call("open")["created"]


def test_a_job_that_waits_for_a_retry_keeps_the_name(rpc: Rpc) -> None:
    [parent] = start_parents(rpc, 1)
    jobs = past_its_keep(rpc, [parent["message_id"]])
    rpc.call("queue.nack", id=parent["id"], delay_ms=600_000)
    assert not jobs.call("open")["created"]


def test_a_release_frees_the_name_at_once(rpc: Rpc) -> None:
    owners = [job["message_id"] for job in start_parents(rpc, 2)]
    jobs = past_its_keep(rpc, owners)
    for owner in owners:
        assert not jobs.call("open")["created"]
        jobs.call("retain", owner=owner, ttl_ms=100)
    assert jobs.call("open")["created"]


def test_the_earliest_of_many_jobs_keeps_the_name(rpc: Rpc) -> None:
    first, *others = start_parents(rpc, 100)
    jobs = past_its_keep(rpc, [job["message_id"] for job in (first, *others)])
    rpc.call("queue.ack", ids=[job["id"] for job in others])
    assert not jobs.call("open")["created"]
    rpc.call("queue.ack", id=first["id"])
    # An open looks jobs up for at most 2 s, and the next one continues with the rest.
    wait_until(lambda: jobs.call("open")["created"])


@pytest.mark.full
def test_a_job_that_does_not_fit_the_list_keeps_the_name(rpc: Rpc) -> None:
    *listed, last = [job["message_id"] for job in start_parents(rpc, 1000) + start_parents(rpc, 25)]
    jobs = past_its_keep(rpc, [*listed, last])
    for owner in listed:
        jobs.call("retain", owner=owner, ttl_ms=100)
    assert not jobs.call("open")["created"]
