"""What a job's repeated `submit` does with the sealed set that is named after it."""

import hashlib

import pytest
from harness.conformance.sdk import LONG_MS, Sdk

pytestmark = pytest.mark.needs("jobsets")


class Parent:
    """A job with one retry, and its worker."""

    def __init__(self, sdk: Sdk):
        self.sdk, self.rows = sdk, sdk.topic()
        self.topic = sdk.topic("parents", deliveries_max=2, keep_ms=LONG_MS)
        self.id = sdk.admin("queue.publish", topic=self.topic, data={"rows": [1]})["id"]
        self.worker = sdk.connect().start("queue.run", topic=self.topic, concurrency=1)

    def run(self, *counts: int) -> None:
        """Each submit has that many equal items."""
        self.worker.control("resume", job=self.worker.event()["id"], wait_for_set={
            "topic": self.rows, "submit": [{"name": self.id, "count": count} for count in counts]})

    def submit_and_fail(self, count: int = 3) -> None:
        self.run(count, count + 1)
        self.sdk.wait_for_stats(self.topic, failed=1)

    def outcome(self, published: int = 3) -> str:
        state = self.sdk.admin("queue.job", id=self.id, wait_ms=30_000)["state"]
        self.worker.control("stop")
        self.worker.result()
        self.sdk.wait_for_stats(self.rows, published=published)
        return str(state)


@pytest.mark.parametrize("counts, outcome", [([0, 2, 3], "done"), ([4], "dead")],
                         ids=["known", "new"])
def test_a_retry_succeeds_only_without_a_new_item(sdk: Sdk, counts: list[int],
                                                  outcome: str) -> None:
    parent = Parent(sdk)
    parent.submit_and_fail()
    parent.run(*counts)
    assert parent.outcome() == outcome
    if outcome == "dead":
        letter, = sdk.admin("queue.peek", topic=parent.topic, dead=True)["messages"]
        assert "submit new items under another name" in letter["headers"]["rukun-reason"]


def test_the_hashes_are_portable_and_span_pages(sdk: Sdk) -> None:
    parent, count = Parent(sdk), 4100
    parent.submit_and_fail(count)
    parent.run(count)
    assert parent.outcome(count) == "done"
    first = sdk.admin("jobset.hashes", topic=parent.rows, name=parent.id)["hashes"][0]
    key = hashlib.sha256(b"jnull").hexdigest()[:24] + "-1"
    assert first == hashlib.sha256(key.encode()).hexdigest()[:16]


def test_a_cancelled_set_returns_its_state(sdk: Sdk) -> None:
    parent = Parent(sdk)
    parent.submit_and_fail()
    sdk.admin("jobset.cancel", topic=parent.rows, name=parent.id)
    parent.run(4)
    assert parent.outcome() == "done"


def test_a_set_without_hashes_returns_its_state(sdk: Sdk) -> None:
    parent = Parent(sdk)
    key = {"topic": parent.rows, "name": parent.id}
    sdk.admin("jobset.open", **key, origin=5)
    sdk.admin("queue.publish", topic=parent.rows, jobset=parent.id, jobset_offset=0,
              messages=[{"data": 1}] * 3)
    sdk.admin("jobset.seal", **key)
    parent.run(4)
    assert parent.outcome() == "done"
