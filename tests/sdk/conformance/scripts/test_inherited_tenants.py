"""What a handler creates for its job belongs to that job's tenant."""

import pytest
from harness.conformance.drivers import encode
from harness.conformance.scripts.worker import Worker


@pytest.mark.needs("worker")
def test_follow_ups_inherit_the_tenant_unless_they_name_one(sdk):
    script = Worker(sdk)
    script.deliver(script.job("parent", tenant="acme"))
    script.starts("parent")
    follow_up = {"topic": sdk.topic("next"), "data": encode(1)}
    script.handler_ends("parent", publish=[
        follow_up, follow_up | {"tenant": "globex"}, follow_up | {"tenant": "-"}])
    script.expect("queue.ack", jobs=["parent"]).forward()
    script.stops()
    sdk.wait_for_stats(follow_up["topic"], ready=3)
    lines = sdk.admin("queue.peek", topic=follow_up["topic"])["messages"]
    assert [line.get("tenant") for line in lines] == ["acme", "globex", None]


@pytest.mark.needs("wait_for")
@pytest.mark.parametrize("is_own", [True, False])
def test_only_a_set_under_the_id_of_the_job_inherits_its_tenant(sdk, is_own):
    script = Worker(sdk)
    script.deliver(parent := script.job("parent", tenant="acme"))
    script.starts("parent")
    key = {"topic": sdk.topic("rows"), "name": parent["message_id"] if is_own else "shared"}
    script.handler_ends("parent",
                        wait_for_set=key | {"submit": [{"name": key["name"], "count": 0}]})
    script.expect("queue.ack", jobs=["parent"]).forward()
    script.stops()
    assert sdk.admin("jobset.info", **key).get("tenant") == ("acme" if is_own else None)
