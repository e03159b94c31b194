"""What `submit` does in a later run of a parent job, for a set that is named after the job."""

import pytest
from harness.conformance.sdk import LONG_MS, Sdk

pytestmark = pytest.mark.needs("wait_for")


class Parent:
    """A job with one retry, and its worker."""

    def __init__(self, sdk: Sdk):
        self.sdk, self.rows = sdk, sdk.topic()
        self.topic = sdk.topic("parents", deliveries_max=2, keep_ms=LONG_MS)
        self.id = sdk.admin("queue.publish", topic=self.topic, data={"rows": [1]})["id"]
        self.worker = sdk.connect().start("queue.run", topic=self.topic, concurrency=1)

    def run(self, *counts: int, waits_for: str = "") -> None:
        submits = [{"name": self.id, "count": count} for count in counts]
        self.worker.control("resume", job=self.worker.event()["id"], wait_for_set={
            "topic": self.rows, "name": waits_for or self.id, "submit": submits})

    def submit_and_fail(self) -> None:
        self.run(3, waits_for="missing")
        self.sdk.wait_for_stats(self.topic, failed=1)
        self.finish_rows()

    def finish_rows(self) -> None:
        jobs = self.sdk.admin("queue.consume", topic=self.rows, max=3)["messages"]
        self.sdk.admin("queue.ack", ids=[job["id"] for job in jobs])

    def outcome(self) -> str:
        state = self.sdk.admin("queue.job", id=self.id, wait_ms=30_000)["state"]
        self.worker.control("stop")
        self.worker.result()
        self.sdk.wait_for_stats(self.rows, published=3)
        return str(state)


@pytest.mark.parametrize("counts, outcome", [
    ([0], "done"), ([2], "done"), ([3], "done"), ([4], "dead"), ([3, 2], "dead")],
    ids=["empty", "shorter", "same", "longer", "second_submit"])
def test_a_retry_may_have_a_shorter_list(sdk: Sdk, counts: list[int], outcome: str) -> None:
    parent = Parent(sdk)
    parent.submit_and_fail()
    parent.run(*counts)
    assert parent.outcome() == outcome


@pytest.mark.parametrize("data, count, outcome", [
    ([1], 5, "done"), ([2], 3, "done"), ([2], 5, "dead"), ([2], 2, "dead")],
    ids=["same_data", "same_list", "longer", "shorter"])
def test_a_repaired_parent_is_compared(sdk: Sdk, data: list[int], count: int, outcome: str) -> None:
    parent = Parent(sdk)
    parent.submit_and_fail()
    parent.worker.control("resume", job=parent.worker.event()["id"], fail="again")
    sdk.wait_for_stats(parent.topic, dead=1)
    sdk.admin("queue.configure", topic=parent.topic, deliveries_max=1)
    sdk.admin("queue.redrive", topic=parent.topic, ids=[parent.id], data={"rows": data})
    parent.run(count)
    assert parent.outcome() == outcome
