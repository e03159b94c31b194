"""The requests of a handler that waits for a job set."""

import pytest
from harness.conformance.job_sets import key_of, submit
from harness.conformance.scripts.worker import Worker

pytestmark = pytest.mark.needs("wait_for")


def waiting(sdk, *others):
    """The handler has submitted these empty sets, and waits for an open one."""
    script, key = Worker(sdk, methods=["jobset.retain"]), key_of(sdk)
    sdk.admin("jobset.open", **key)
    script.runs("parent")
    script.handler_ends("parent", wait_for_set=key | {
        "submit": [{"name": name, "count": 0} for name in others]})
    return script, key


@pytest.mark.parametrize("others", [[], ["a", "b"]], ids=["alone", "others"])
def test_one_request_names_all_sets_of_the_handler(sdk, others):
    script, key = waiting(sdk, *others)
    script.expect("queue.wait_for", jobs=["parent"], to=key["topic"], jobset=key["name"],
                  other_topics=[key["topic"]] * len(others) or None, other_jobsets=others or None,
                  delay_ms=None).forward()
    script.stops()


@pytest.mark.full
def test_the_sets_that_do_not_fit_into_the_request_are_retained_first(sdk):
    script, _ = waiting(sdk, *(names := [f"set {number}" for number in range(1001)]))
    script.expect("jobset.retain", name=names[-1]).forward()
    script.expect("queue.wait_for", other_jobsets=names[:-1]).forward()
    script.stops()


@pytest.mark.parametrize("code", ["unavailable", "full"])
def test_the_request_outlasts_an_outage_and_backpressure(sdk, code):
    script, _ = waiting(sdk)
    script.expect("queue.wait_for").reject(code)
    script.expect("queue.wait_for").forward()
    script.stops()


@pytest.mark.parametrize("code", ["not_found", "forbidden", "deadlock"])
def test_a_rejected_wait_fails_the_job(sdk, code):
    script, _ = waiting(sdk)
    script.expect("queue.wait_for").reject(code)
    script.expect("queue.nack", jobs=["parent"]).forward()
    script.stops()


def test_a_handler_that_ignores_a_deadlock_succeeds(sdk):
    script, key = Worker(sdk), key_of(sdk)
    sdk.admin("jobset.open", **key)
    script.runs("parent")
    script.handler_ends("parent", wait_for_set=key | {"optional": True})
    script.expect("queue.wait_for").reject("deadlock")
    script.expect("queue.ack", jobs=["parent"]).forward()
    script.stops()


@pytest.mark.parametrize("code, then", [
    ("not_found", "queue.wait_for"), ("forbidden", "queue.wait_for"), ("invalid", "queue.nack")])
def test_a_set_of_no_handler_that_cannot_be_retained(sdk, code, then):
    script, key = Worker(sdk, methods=["jobset.retain"]), key_of(sdk)
    sdk.admin("jobset.open", **key)
    submit(script.client, key | {"name": "unowned"}, []).result()
    script.runs("parent")
    script.handler_ends("parent", wait_for_set=key)
    script.expect("jobset.retain", name="unowned", owner="*").reject(code)
    script.expect(then, jobs=["parent"]).forward()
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
    script.expect("queue.wait_for", jobs=["parent"], other_jobsets=None).forward()
    script.stops()


@pytest.mark.needs("worker_concurrency")
def test_each_set_of_no_handler_is_retained_once(sdk):
    """One set is submitted twice, and two jobs wait at the same time."""
    script, key = Worker(sdk, concurrency=2, methods=["jobset.retain"]), key_of(sdk)
    sdk.admin("jobset.open", **key)
    for name in "aba":
        submit(script.client, key | {"name": name}, []).result()
    script.runs("first")
    script.runs("second")
    script.handler_ends("first", wait_for_set=key)
    held = script.expect("jobset.retain", owner="*")
    script.handler_ends("second", wait_for_set=key)
    names = [held.fields["name"]]
    for _ in "first", "second":
        while (request := script.expect_any("jobset.retain", "queue.wait_for")).name == held.name:
            names.append(request.fields["name"])
            request.forward()
        request.forward()
        if held.is_open:
            held.forward()
    assert sorted(names) == ["a", "b"]
