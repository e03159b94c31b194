"""A job whose own set does not fit waits for space, and uses no attempt."""

import pytest
from harness.conformance.scripts.worker import Worker

pytestmark = pytest.mark.needs("wait_for")


def submitting(sdk, is_own=True, count=1, **delivery):
    """The handler submits a set, and then returns."""
    script = Worker(sdk)
    script.intercept("jobset.open", "queue.publish")
    script.deliver(parent := script.job("parent", **delivery))
    script.starts("parent")
    name = parent["message_id"] if is_own else "shared"
    script.handler_ends("parent", wait_for_set={"topic": sdk.topic("rows"),
                                                "submit": [{"name": name, "count": count}]})
    return script


def reject_twice(script, method, code="full", **details):
    script.expect(method, use_reserve=None).reject("full")
    script.expect(method, use_reserve=True).reject(code, **details)


@pytest.mark.parametrize("attempt, delay_ms", [(1, 1000), (7, 7000), (500, 60_000)])
def test_a_job_is_snoozed_if_its_set_cannot_be_opened(sdk, attempt, delay_ms):
    script = submitting(sdk, attempt=attempt)
    reject_twice(script, "jobset.open")
    script.expect("queue.return", jobs=["parent"], snooze=True, delay_ms=delay_ms).forward()
    script.stops()


def test_a_job_is_snoozed_if_not_even_one_of_its_jobs_fits(sdk):
    script = submitting(sdk, count=2)
    script.expect("jobset.open").forward()
    for _size in 2, 1:
        reject_twice(script, "queue.publish")
    script.expect("queue.return", jobs=["parent"], snooze=True).forward()
    script.stops()


@pytest.mark.parametrize("code, details", [("full", {"field": "use_reserve"}), ("invalid", {})])
def test_a_job_fails_if_waiting_cannot_help(sdk, code, details):
    script = submitting(sdk)
    script.expect("jobset.open").forward()
    reject_twice(script, "queue.publish", code, **details)
    script.expect("queue.nack", jobs=["parent"]).forward()
    script.stops()


def test_a_job_fails_if_its_divided_batch_has_an_item_that_can_never_fit(sdk):
    script = submitting(sdk, count=2)
    script.expect("jobset.open").forward()
    reject_twice(script, "queue.publish")
    script.expect("queue.publish").reject("too_large")
    script.expect("queue.nack", jobs=["parent"]).forward()
    script.stops()


def test_a_job_fails_if_the_set_has_another_name(sdk):
    script = submitting(sdk, is_own=False)
    script.expect("jobset.open", use_reserve=None).reject("full")
    script.expect("queue.nack", jobs=["parent"]).forward()
    script.stops()
