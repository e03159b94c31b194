"""A job can split into its own job set although its backlog has filled the quota."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from harness.conformance.job_sets import submit
from harness.conformance.sdk import Job, Sdk

pytestmark = pytest.mark.needs("wait_for")


@contextmanager
def full_quota(sdk: Sdk) -> Iterator[str]:
    """Yields a topic whose job has more bytes than the quota, but less than its reserve."""
    topic = sdk.topic("parents")
    sdk.admin("queue.publish", topic=topic, data="x" * 30_000)
    sdk.admin("quota.set", prefix=sdk.name(""), bytes_max=25_000)
    try:
        for node in sdk.deployment.nodes:  # each responds once it has applied the quota
            with node.connect(token=sdk.deployment.admin_token) as rpc:
                rpc.call("quota.list", prefix=sdk.name(""))
        yield topic
    finally:
        sdk.admin("quota.delete", prefix=sdk.name(""))


def test_a_job_submits_its_set_into_the_reserve(sdk: Sdk) -> None:
    with full_quota(sdk) as parents:
        worker = sdk.connect().start("queue.run", topic=parents, concurrency=1)
        parent = Job(sdk.process, worker.event())
        key = {"topic": sdk.topic("rows"), "name": parent.message_id}
        worker.control("resume", job=parent.id,
                       wait_for_set=key | {"submit": [{"name": key["name"], "count": 3}]})
        sdk.wait_for_stats(parents, delayed=1, failed=0)
        assert sdk.admin("jobset.info", **key)["pending"] == 3
    worker.control("stop")
    worker.result()


@pytest.mark.nightly
def test_a_job_waits_for_the_full_topic_of_its_set(sdk: Sdk) -> None:
    parents, rows = sdk.topic("parents", deliveries_max=1), sdk.topic("rows", messages_max=1)
    for topic in parents, rows:
        sdk.admin("queue.publish", topic=topic, data=1)
    worker = sdk.connect(deadline_ms=3000).start("queue.run", topic=parents, concurrency=1)
    for attempt in 1, 2:
        parent = Job(sdk.process, event := worker.event())
        assert event["attempt"] == attempt
        if attempt == 2:
            sdk.admin("queue.purge", topic=rows)
        worker.control("resume", job=parent.id, wait_for_set={
            "topic": rows, "submit": [{"name": parent.message_id, "count": 1}]})
    sdk.wait_for_stats(parents, acked=1, failed=0)
    worker.control("stop")
    worker.result()


def test_a_producer_does_not_use_the_reserve(sdk: Sdk) -> None:
    with full_quota(sdk) as topic:
        assert submit(sdk.connect(), {"topic": topic, "name": "import"}, [1]).error().code == "full"
