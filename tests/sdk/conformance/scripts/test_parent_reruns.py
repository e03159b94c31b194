"""The first requests of a `submit` in a handler, whose job may have run before."""

import pytest
from harness.conformance.scripts.worker import Worker

pytestmark = pytest.mark.needs("wait_for")


def submitting(sdk, is_own=True, **delivery):
    """The handler submits an empty set, which can be named after its job, and waits for it."""
    script = Worker(sdk)
    script.intercept("jobset.info", "jobset.open", "jobset.seal")
    script.deliver(parent := script.job("parent", **delivery))
    script.starts("parent")
    key = {"topic": sdk.topic("rows"), "name": parent["message_id"] if is_own else "shared"}
    submits = [{"name": key["name"], "count": 0}]
    script.handler_ends("parent", wait_for_set=key | {"submit": submits})
    return script, key


def opens_and_completes(script):
    script.expect("jobset.open").forward()
    seal = script.expect("jobset.seal")
    script.ignored.add("jobset.info")
    seal.forward()
    script.expect("queue.ack", jobs=["parent"]).forward()
    script.stops()


def test_a_set_with_another_name_is_not_read_first(sdk):
    script, _ = submitting(sdk, is_own=False, attempt=2, failures=0)
    opens_and_completes(script)


@pytest.mark.parametrize("state", ["not_found", "forbidden", "open"])
def test_a_job_submits_its_set_unless_that_is_sealed(sdk, state):
    script, key = submitting(sdk)
    info = script.expect("jobset.info")
    if state == "open":
        sdk.admin("jobset.open", **key)
        info.forward()
    else:
        info.reject(state)
    opens_and_completes(script)


def test_a_rerun_does_not_submit_a_sealed_set_again(sdk):
    script, key = submitting(sdk, attempt=3, failures=1)
    info = script.expect("jobset.info")
    sdk.admin("jobset.open", **key)
    sdk.admin("jobset.seal", **key)
    script.ignored.add("jobset.info")
    info.forward()
    script.expect("queue.ack", jobs=["parent"]).forward()
    script.stops()
