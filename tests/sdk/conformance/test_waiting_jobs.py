"""The cluster holds a job that waits for a job set, also if that job is debounced."""

import signal

import pytest
from harness.conformance.drivers import Fields
from harness.conformance.job_sets import key_of, take_all
from harness.conformance.sdk import LONG_MS, Job, Sdk

needs = pytest.mark.needs


def running_set(sdk: Sdk) -> Fields:
    key = key_of(sdk)
    sdk.admin("jobset.open", **key)
    sdk.admin("queue.publish", topic=key["topic"], jobset=key["name"], data="child")
    sdk.admin("jobset.seal", **key)
    return key


def complete(sdk: Sdk, topic: str) -> None:
    sdk.admin("queue.ack", ids=[job["id"] for job in take_all(sdk, topic)])


@needs("job_controls")
def test_the_status_names_the_awaited_set(sdk: Sdk) -> None:
    client, key, parents = sdk.connect(), running_set(sdk), sdk.topic("parents")
    parent = {"topic": parents, "message_id": client.publish(parents, "parent")}
    assert not client.do("queue.status", **parent).get("waiting_for")
    sdk.admin("queue.wait_for", id=client.take(parents).id, to=key["topic"], jobset=key["name"],
              delay_ms=LONG_MS)
    status = client.do("queue.status", **parent)
    assert (status["state"], status["waiting_for"]) == ("delayed", key)


@needs("wait_for")
def test_a_parent_is_woken_after_its_worker_is_killed(sdk: Sdk) -> None:
    key, parents = running_set(sdk), sdk.topic("parents", keep_ms=LONG_MS)
    id = sdk.admin("queue.publish", topic=parents, data="parent")["id"]
    victim = sdk.connect(process=sdk.spawn())
    worker = victim.start("queue.run", topic=parents, concurrency=1)
    worker.control("resume", job=worker.event()["id"], wait_for_set=key)
    sdk.wait_for_stats(parents, delayed=1)
    victim.process.signal(signal.SIGKILL)
    sdk.wait(lambda: not victim.process.is_running, "the worker exits")
    waiting, = sdk.admin("queue.peek", topic=parents)["messages"]
    assert waiting["waiting_for"] == key
    complete(sdk, key["topic"])
    rerun = sdk.connect().take(parents)
    assert (rerun.message_id, rerun.failures) == (id, 0)
    assert sdk.admin("queue.job", id=id)["taken_at"] < waiting["due_at"], "its timer has woken it"


@needs("wait_for", "job_controls")
def test_a_parent_that_is_edited_while_it_waits_ends_with_the_last_text(sdk: Sdk) -> None:
    client, rows, parents = sdk.connect(), sdk.topic("rows"), sdk.topic("parents", keep_ms=LONG_MS)
    worker = client.start("queue.run", topic=parents, concurrency=1)

    def edit(text: str) -> str:
        return client.publish(parents, text, unique="doc", replace=True)

    def run() -> tuple[str, str]:
        job = Job(sdk.process, worker.event())
        worker.control("resume", job=job.id, wait_for_set={
            "topic": rows, "name": job.message_id,
            "submit": [{"name": job.message_id, "count": 1}]})
        return job.message_id, job.data

    def finish_the_set(id: str) -> None:
        sdk.wait(lambda: sdk.admin("queue.job", id=id).get("waiting_for"), "the job waits")
        complete(sdk, rows)

    first = edit("first")
    assert run() == (first, "first")
    sdk.wait_for_stats(parents, delayed=1)
    last = edit("second")
    assert edit("last") == last != first
    finish_the_set(first)
    assert run() == (first, "first")
    assert run() == (last, "last")
    finish_the_set(last)
    assert run() == (last, "last")
    sdk.wait_for_stats(parents, acked=2, failed=0, ready=0, delayed=0)
    sdk.wait_for_stats(rows, published=2)
    worker.control("stop")
    worker.result()
