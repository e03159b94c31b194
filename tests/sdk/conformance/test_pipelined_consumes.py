"""During a backlog, a worker asks for the next job while an ack is still in flight."""

import pytest
from harness.conformance.drivers import Command
from harness.conformance.proxy import HoldResponse
from harness.conformance.sdk import LONG_MS, Sdk

pytestmark = pytest.mark.needs("worker_concurrency")


def hold_first_ack(sdk: Sdk, topic: str) -> tuple[Command, HoldResponse, str]:
    """Returns once the third job is delivered. The second one is still running."""
    proxy = sdk.proxy()
    sdk.admin("queue.publish", topic=topic, messages=[{"data": n} for n in range(3)])
    worker = sdk.connect(proxy).start("queue.run", topic=topic, concurrency=2,
                                      visibility_ms=LONG_MS)
    first, second = worker.event()["id"], worker.event()["id"]
    proxy.script("queue.ack", hold := HoldResponse())
    worker.control("resume", job=first)
    hold.wait()
    sdk.wait_for_stats(topic, acked=1, in_flight=2)
    return worker, hold, second


def test_the_next_job_arrives_before_the_ack_is_confirmed(sdk: Sdk) -> None:
    topic = sdk.topic()
    worker, hold, second = hold_first_ack(sdk, topic)
    hold.release()
    worker.control("resume", job=worker.event()["id"])
    worker.control("resume", job=second)
    sdk.wait_for_stats(topic, acked=3, failed=0)
    worker.control("stop")
    worker.result()


def test_a_free_slot_takes_the_job_that_came_for_a_slow_ack(sdk: Sdk) -> None:
    topic = sdk.topic()
    worker, hold, second = hold_first_ack(sdk, topic)
    hold.when = lambda fields: False
    worker.control("resume", job=second)
    worker.control("resume", job=worker.event()["id"])
    sdk.wait_for_stats(topic, acked=3, failed=0)
    hold.release()
    worker.control("stop")
    worker.result()
