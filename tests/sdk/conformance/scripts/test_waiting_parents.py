"""The requests of a handler that waits for a job set."""

import pytest
from harness.conformance.job_sets import key_of, submit
from harness.conformance.scripts.worker import Worker

pytestmark = pytest.mark.needs("wait_for")


def waiting(sdk, age_ms):
    """The handler has found a running set of about this age."""
    script = Worker(sdk)
    script.intercept("jobset.info", "jobset.retain", "queue.redrive")
    script.unordered.add("jobset.info")
    key = {"topic": sdk.topic("rows"), "name": "rows"}
    sdk.admin("jobset.open", **key)
    sdk.admin("queue.publish", topic=key["topic"], jobset="rows", data=1)
    info = sdk.admin("jobset.seal", **key)
    script.deliver(parent := script.job("parent"))
    script.starts("parent")
    script.handler_ends("parent", wait_for_set=key)
    first = script.expect("jobset.info")
    script.ignored.add("jobset.info")
    first.reply(**info | {"created_at": info["created_at"] - age_ms})
    return script, key, parent, script.expect("jobset.retain", **key, owner=parent["message_id"])


@pytest.mark.parametrize("age_ms, least_ms, most_ms", [
    (0, 20_000, 20_000), (400_000, 100_000, 120_000), (4_000_000, 300_000, 300_000)])
def test_the_job_snoozes_for_a_quarter_of_the_age_of_the_set(sdk, age_ms, least_ms, most_ms):
    script, key, parent, retain = waiting(sdk, age_ms)
    script.forbid("queue.return")
    retain.forward()
    snooze = script.expect("queue.return", jobs=["parent"])
    assert least_ms <= snooze.fields["delay_ms"] <= most_ms
    snooze.forward()
    sdk.admin("jobset.cancel", **key)
    script.expect("queue.redrive", ids=[parent["message_id"]]).forward()
    script.stops()


@pytest.mark.parametrize("code", ["not_found", "forbidden"])
def test_the_job_snoozes_although_the_set_cannot_be_retained(sdk, code):
    script, _, _, retain = waiting(sdk, 0)
    retain.reject(code)
    script.expect("queue.return", jobs=["parent"]).forward()
    script.stops()


def test_another_error_of_the_retention_fails_the_job(sdk):
    script, _, _, retain = waiting(sdk, 0)
    retain.reject("invalid")
    script.expect("queue.nack", jobs=["parent"]).forward()
    script.stops()


@pytest.mark.parametrize("code, continues", [("not_found", True), ("forbidden", False)])
def test_the_ack_releases_each_set_of_the_handler(sdk, code, continues):
    script = Worker(sdk)
    script.intercept("jobset.retain")
    script.deliver(parent := script.job("parent"))
    script.starts("parent")
    script.handler_ends("parent", wait_for_set={
        "topic": sdk.topic("rows"), "name": "b",
        "submit": [{"name": name, "count": 0} for name in "ab"]})
    ack = script.expect("queue.ack", jobs=["parent"])
    script.forbid("jobset.retain")
    ack.forward()
    script.expect("jobset.retain", owner=parent["message_id"], ttl_ms=100).reject(code)
    if continues:
        script.expect("jobset.retain", owner=parent["message_id"], ttl_ms=100).forward()
    script.poll().reply(messages=[])
    script.forbid("jobset.retain")
    script.stops()


def test_a_job_that_has_not_waited_leaves_no_set_to_release_or_retain(sdk):
    script, key = Worker(sdk, methods=["jobset.retain"]), key_of(sdk)
    sdk.admin("jobset.open", **key)
    script.runs("submitter")
    script.handler_ends("submitter", wait_for_set={
        "topic": key["topic"], "submit": [{"name": "own", "count": 0}]})
    script.expect("queue.ack", jobs=["submitter"]).forward()
    script.runs("parent")
    script.handler_ends("parent", wait_for_set=key)
    script.expect("jobset.retain", **key).forward()
    script.expect("queue.return", jobs=["parent"]).forward()
    script.stops()


@pytest.mark.needs("worker_concurrency")
def test_each_set_of_no_handler_is_retained_once(sdk):
    """One set is submitted twice, and two jobs snooze at the same time."""
    script, key = Worker(sdk, concurrency=2, methods=["jobset.retain"]), key_of(sdk)
    sdk.admin("jobset.open", **key)
    for name in "aba":
        submit(script.client, key | {"name": name}, []).result()
    script.runs("first")
    script.runs("second")
    script.handler_ends("first", wait_for_set=key)
    script.expect("jobset.retain", **key).forward()
    held = script.expect("jobset.retain", owner="*")
    script.handler_ends("second", wait_for_set=key)
    script.expect("jobset.retain", **key).forward()
    names = [held.fields["name"]]
    for _ in "first", "second":
        while (request := script.expect_any("jobset.retain", "queue.return")).name == held.name:
            names.append(request.fields["name"])
            request.forward()
        request.forward()
        if held.is_open:
            held.forward()
    assert sorted(names) == ["a", "b"]
