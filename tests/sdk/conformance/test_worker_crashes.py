"""A job that kills its worker does not use up the attempts of other jobs."""

import signal
import time

import pytest
from harness.conformance.drivers import Command, Fields
from harness.conformance.sdk import LONG_MS, Sdk, scaled

pytestmark = pytest.mark.needs("worker", "worker_concurrency")
#: How long a scenario watches for a job that must not start.
QUIET_SECONDS = 0.2


def publish(sdk: Sdk, topic: str, *items: object) -> None:
    sdk.admin("queue.publish", topic=topic, messages=[{"data": item} for item in items])


def time_out(sdk: Sdk, topic: str, count: int, times: int) -> None:
    """Lets the deliveries of all `count` messages time out, as if their worker had died."""
    for _ in range(times):
        sdk.admin("queue.consume", topic=topic, max=count, visibility_ms=100)
        sdk.wait_for_stats(topic, ready=count)


def finish(worker: Command, *jobs: Fields) -> None:
    for job in jobs:
        worker.control("resume", job=job["id"])


def test_jobs_that_keep_timing_out_run_one_at_a_time(sdk: Sdk) -> None:
    topic = sdk.topic(visibility_ms=LONG_MS)
    publish(sdk, topic, "suspect", "suspect")
    time_out(sdk, topic, count=2, times=2)
    publish(sdk, topic, "healthy", "healthy")
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=4)
    for acked in range(2):
        job = worker.event()
        assert job["data"] == "suspect" and worker.poll_event(QUIET_SECONDS) is None
        stats = sdk.admin("queue.stats", topic=topic)
        assert (stats["in_flight"], stats["acked"]) == (1, acked)
        finish(worker, job)
    finish(worker, worker.event(), worker.event())  # The others run together again.
    worker.control("stop")
    worker.result()
    sdk.wait_for_stats(topic, acked=4, failed=4)


@pytest.mark.parametrize("is_last_attempt", [False, True])
def test_a_suspect_waits_for_the_running_jobs(sdk: Sdk, is_last_attempt: bool) -> None:
    """The worker does not hold a last attempt meanwhile, because a crash would use it up."""
    proxy = sdk.proxy()
    topic = sdk.topic(visibility_ms=LONG_MS, deliveries_max=2 if is_last_attempt else 10)
    publish(sdk, topic, "suspect")
    time_out(sdk, topic, count=1, times=1 if is_last_attempt else 2)
    (hidden,) = sdk.admin("queue.consume", topic=topic, max=1)["messages"]
    publish(sdk, topic, "running")
    worker = sdk.connect(proxy).start("queue.run", topic=topic, concurrency=4)
    running = worker.event()
    sdk.admin("queue.return", id=hidden["id"])
    if is_last_attempt:
        sdk.wait(lambda: proxy.exchanges("queue.return"), "the worker returns the suspect")
    held = 0 if is_last_attempt else 1
    sdk.wait_for_stats(topic, in_flight=1 + held)
    publish(sdk, topic, "later")
    assert worker.poll_event(QUIET_SECONDS) is None
    sdk.wait_for_stats(topic, in_flight=1 + held, ready=2 - held)

    finish(worker, running)
    suspect = worker.event()
    assert suspect["data"] == "suspect"
    stats = sdk.admin("queue.stats", topic=topic)
    assert (stats["acked"], stats["in_flight"], stats["ready"]) == (1, 1, 1)
    finish(worker, suspect)
    finish(worker, worker.event())
    worker.control("stop")
    worker.result()
    sdk.wait_for_stats(topic, acked=3, dead=0)


@pytest.mark.slow
@pytest.mark.needs("handler_timeout")
def test_only_jobs_that_crash_or_hang_become_dead_letters(sdk: Sdk) -> None:
    """The scenario is both the handler and the supervisor."""
    topic = sdk.topic(deliveries_max=5, retry_ms=1, retry_max_ms=1, visibility_ms=scaled(2000))
    bad = {**dict.fromkeys((0, 1, 300, 650, 999), "crash"),
           **dict.fromkeys((2, 150, 301, 700, 998), "hang")}
    publish(sdk, topic, *([bad.get(n, "healthy"), n] for n in range(1000)))

    def start() -> Command:
        return sdk.connect(process=sdk.spawn()).start(
            "queue.run", topic=topic, concurrency=8, timeout_ms=scaled(3000))

    worker, end = start(), time.monotonic() + 8 * sdk.process.patience
    while True:
        job = worker.poll_event(0.2)
        if job is None:
            stats = sdk.admin("queue.stats", topic=topic)
            if stats["acked"] + stats["dead"] == 1000:
                break
        elif job["data"][0] == "crash":
            worker.process.signal(signal.SIGKILL)
            worker = start()
        elif job["data"][0] == "healthy":
            finish(worker, job)
        assert time.monotonic() < end, sdk.admin("queue.stats", topic=topic)
    dead = sdk.admin("queue.peek", topic=topic, dead=True)["messages"]
    assert sorted(line["message"][1] for line in dead) == sorted(bad)
