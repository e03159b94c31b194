"""How a worker settles, snoozes, times out and cancels its jobs."""

import pytest
from harness.conformance.drivers import Command, encode
from harness.conformance.proxy import Proxy, Reject
from harness.conformance.sdk import LONG_MS, Job, Sdk, scaled

needs = pytest.mark.needs
pytestmark = needs("worker")
#: Short, so that extensions are frequent. No scenario fails if a busy machine lets it expire.
VISIBILITY_MS = scaled(750)


def publish(sdk: Sdk, count: int, **settings: int) -> str:
    topic = sdk.topic(retry_ms=LONG_MS, retry_max_ms=LONG_MS, **settings)
    sdk.admin("queue.publish", topic=topic, messages=[{"data": n} for n in range(count)])
    return topic


def follow_ups(topic: str, count: int) -> list[dict[str, object]]:
    return [{"topic": topic, "data": encode(n)} for n in range(count)]


def stop(worker: Command) -> None:
    worker.control("stop")
    worker.result()


@pytest.mark.parametrize("code", ["busy", pytest.param("full", marks=pytest.mark.full)])
def test_a_worker_repeats_an_ack_and_extends_under_backpressure(sdk: Sdk, code: str) -> None:
    proxy, topic, parts = sdk.proxy(), publish(sdk, 1), sdk.topic("parts")
    backpressure = Reject(code, times=float("inf"))
    proxy.script("queue.ack", backpressure)
    worker = sdk.connect(proxy, deadline_ms=scaled(500)).start(
        "queue.run", topic=topic, concurrency=1, visibility_ms=VISIBILITY_MS)
    worker.control("resume", job=worker.event()["id"], publish=follow_ups(parts, 2))
    backpressure.wait()
    seen = len(proxy.exchanges("queue.extend"))
    sdk.wait(lambda: len(proxy.exchanges("queue.extend")) >= seen + 4,
             "the extensions outlast the deadline")
    backpressure.times = 0
    sdk.wait_for_stats(parts, ready=2)
    stop(worker)
    assert not worker.take_events() and not proxy.exchanges("queue.nack")
    sdk.wait_for_stats(topic, acked=1)


@pytest.mark.full
@needs("worker_concurrency", "worker_slots")
@pytest.mark.parametrize("code, has_suspect", [("full", False), ("busy", True)])
def test_a_worker_drains_the_topic_that_holds_back_its_acks(sdk: Sdk, code: str,
                                                            has_suspect: bool) -> None:
    """The held-back acks take all slots, or a job that must run alone waits for them."""
    proxy, parts, concurrency = sdk.proxy(), sdk.topic("parts"), 2
    count = 1 if has_suspect else 3 * concurrency
    topic = publish(sdk, count)
    sdk.admin("queue.publish", topic=parts, data="first")
    for _ in range(2 if has_suspect else 0):
        sdk.admin("queue.consume", topic=parts, visibility_ms=100)
        sdk.wait_for_stats(parts, ready=1)
    backpressure = Reject(code, times=float("inf"))
    backpressure.when = lambda fields: fields.get("publish")
    proxy.script("queue.ack", backpressure)
    sdk.admin("queue.pause", topic=parts)
    worker = sdk.connect(proxy).start("queue.run", topics=[topic, parts], concurrency=concurrency)
    job, held = worker.event(), 0
    sdk.admin("queue.resume", topic=parts)
    while job["topic"] == topic:
        worker.control("resume", job=job["id"], publish=follow_ups(parts, 1))
        job, held = worker.event(), held + 1
    assert held <= 2 * concurrency
    # The ack of a job that runs alone can be held back too.
    worker.control("resume", job=job["id"], publish=follow_ups(parts, 1))
    sdk.admin("queue.publish", topic=parts, data="second")
    worker.control("resume", job=worker.event()["id"])
    sdk.wait_for_stats(parts, acked=1, in_flight=1)
    sdk.wait_for_stats(topic, acked=0, in_flight=held)

    backpressure.times = 0
    for _ in range(count + 1):  # The other jobs of the topic, and the follow-ups.
        worker.control("resume", job=worker.event()["id"])
    stop(worker)
    sdk.wait_for_stats(topic, acked=count, failed=0)
    sdk.wait_for_stats(parts, acked=held + 3)


def test_a_worker_stops_repeating_an_ack_once_the_job_is_gone(sdk: Sdk) -> None:
    proxy, topic = sdk.proxy(), publish(sdk, 2)
    backpressure = Reject("busy", times=float("inf"))
    proxy.script("queue.ack", backpressure)
    worker = sdk.connect(proxy).start("queue.run", topic=topic, concurrency=1)
    job = worker.event()
    worker.control("resume", job=job["id"])
    backpressure.wait()
    sdk.admin("queue.delete", id=job["id"])
    backpressure.times = 0
    worker.control("resume", job=worker.event()["id"])
    stop(worker)
    sdk.wait_for_stats(topic, acked=1, failed=0)


@pytest.mark.parametrize("lazy", [False, True])
def test_follow_ups_are_published_with_the_ack(sdk: Sdk, lazy: bool) -> None:
    topic, parts = publish(sdk, 1), sdk.topic("parts")
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=1)
    worker.control("resume", job=worker.event()["id"], publish=follow_ups(parts, 3), lazy=lazy)
    sdk.wait_for_stats(topic, acked=1)
    sdk.wait_for_stats(parts, ready=3)
    stop(worker)


def test_a_rejected_follow_up_fails_the_attempt(sdk: Sdk) -> None:
    topic, parts = publish(sdk, 1), sdk.topic("parts")
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=1)
    job = worker.event()
    worker.control("resume", job=job["id"], publish=follow_ups(parts, 1) + follow_ups("x" * 600, 1))
    sdk.wait_for_stats(topic, acked=0, failed=1, delayed=1)
    assert "topic" in sdk.admin("queue.job", id=job["message_id"])["reason"]
    sdk.wait_for_stats(parts, published=0)
    stop(worker)


@needs("job_controls")
def test_a_handler_snoozes_without_using_an_attempt(sdk: Sdk) -> None:
    topic = publish(sdk, 1, deliveries_max=1)
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=1)
    for delay_ms in (1, 1, LONG_MS):
        worker.control("resume", job=worker.event()["id"], snooze_ms=delay_ms)
    stop(worker)
    sdk.wait_for_stats(topic, delayed=1, acked=0, failed=0, dead=0)


def reject_snoozes(proxy: Proxy) -> Reject:
    """As a role without `queue.return` does."""
    rejection = Reject("forbidden", times=float("inf"))
    proxy.script("queue.return", rejection)
    return rejection


def empty_limiter(sdk: Sdk, per_ms: int) -> dict[str, object]:
    limit: dict[str, object] = {"name": sdk.name("limit"), "rate": 1, "per_ms": per_ms}
    assert sdk.admin("limit.take", **limit)["allowed"]
    return limit


@needs("handler_limit")
def test_a_rate_limited_handler_leaves_its_backlog_in_the_topic(sdk: Sdk) -> None:
    proxy, topic = sdk.proxy(), publish(sdk, 20, deliveries_max=1)
    worker = sdk.connect(proxy).start("queue.run", topic=topic, concurrency=1,
                                      limit=empty_limiter(sdk, LONG_MS))
    sdk.wait(lambda: any(it.response is not None for it in proxy.exchanges("queue.return")),
             "the denied job is returned")
    sdk.wait_for_stats(topic, in_flight=0, failed=0)
    stop(worker)
    assert not worker.take_events() and sdk.admin("queue.stats", topic=topic)["ready"] >= 19


@needs("handler_limit")
def test_rate_limited_jobs_keep_their_order_and_priority(sdk: Sdk) -> None:
    topic = publish(sdk, 200, deliveries_max=1)
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=1,
                                 limit={"name": sdk.name("limit"), "rate": 1, "per_ms": 100})
    started = []
    for turn in range(8):
        job = Job(sdk.process, worker.event())
        started.append(job.data)
        if turn == 3:
            sdk.admin("queue.publish", topic=topic, data=-1, priority=9)
        if turn == 7:
            sdk.admin("queue.pause", topic=topic)
        worker.control("resume", job=job.id)
    stop(worker)
    # A job that is denied can be overtaken during its snooze.
    assert -1 in started and max(started) < 10, started
    assert sdk.admin("queue.stats", topic=topic)["delayed"] <= 1


@needs("handler_limit")
def test_a_job_waits_for_its_token_if_it_cannot_be_snoozed(sdk: Sdk) -> None:
    proxy, topic = sdk.proxy(), publish(sdk, 1, deliveries_max=1)
    rejection = reject_snoozes(proxy)
    limit = empty_limiter(sdk, LONG_MS)
    # An expiry would make the job a dead letter, so the timeout must outlast a stalled node.
    worker = sdk.connect(proxy).start("queue.run", topic=topic, concurrency=1, limit=limit,
                                      visibility_ms=4 * VISIBILITY_MS)
    rejection.wait()
    seen = len(proxy.exchanges("queue.extend"))
    sdk.wait(lambda: len(proxy.exchanges("queue.extend")) >= seen + 2, "the job is kept alive")
    rejection.times = 0
    stop(worker)
    sdk.wait_for_stats(topic, ready=1, failed=0, dead=0)
    assert not worker.take_events() and not proxy.exchanges("queue.nack")


@needs("handler_limit")
@pytest.mark.full
@pytest.mark.parametrize("can_snooze", [True, False])
def test_a_failing_limiter_postpones_a_job(sdk: Sdk, can_snooze: bool) -> None:
    proxy, topic = sdk.proxy(), publish(sdk, 1, deliveries_max=1)
    proxy.script("limit.take", Reject("forbidden"))
    if not can_snooze:
        reject_snoozes(proxy)
    worker = sdk.connect(proxy).start("queue.run", topic=topic, concurrency=1,
                                      limit={"name": sdk.name("limit"), "rate": 1, "per_ms": 100})
    worker.control("resume", job=worker.event()["id"])
    stop(worker)
    sdk.wait_for_stats(topic, acked=1, failed=0)
    assert len(proxy.exchanges("limit.take")) >= 2


@needs("handler_limit")
def test_rate_limited_jobs_run_later(sdk: Sdk) -> None:
    topic = publish(sdk, 3, deliveries_max=1)
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=1,
                                 limit={"name": sdk.name("limit"), "rate": 1, "per_ms": 100})
    for _ in range(3):
        worker.control("resume", job=worker.event()["id"])
    stop(worker)
    sdk.wait_for_stats(topic, acked=3, failed=0)


@needs("handler_timeout")
def test_a_timeout_fails_the_attempt_and_frees_the_slot(sdk: Sdk) -> None:
    topic = publish(sdk, 2)
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=1, timeout_ms=100)
    hung = [Job(sdk.process, worker.event()) for _ in range(2)]
    sdk.wait_for_stats(topic, failed=2, delayed=2, in_flight=0)
    for job in hung:
        assert "timeout" in sdk.admin("queue.job", id=job.message_id)["reason"]
        assert job.is_lost and not job.is_cancelled
    stop(worker)  # It does not wait for the abandoned handlers.


@needs("handler_timeout")
def test_a_handler_within_its_timeout_succeeds(sdk: Sdk) -> None:
    topic = publish(sdk, 1)
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=1, timeout_ms=LONG_MS)
    worker.control("resume", job=worker.event()["id"])
    stop(worker)
    sdk.wait_for_stats(topic, acked=1, failed=0)


@needs("job_controls", "keepalive")
def test_a_running_handler_can_tell_a_cancellation_from_another_loss(sdk: Sdk) -> None:
    topic = publish(sdk, 2)
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=1,
                                 visibility_ms=VISIBILITY_MS)
    job = Job(sdk.process, worker.event())
    assert sdk.connect().do("queue.cancel", topic=topic, message_id=job.message_id)["existed"]
    sdk.wait(lambda: job.is_lost, "the handler learns of the cancellation")
    assert job.is_cancelled
    worker.control("resume", job=job.id)

    job = Job(sdk.process, worker.event())
    sdk.admin("queue.nack", id=job.id, delay_ms=LONG_MS)
    sdk.wait(lambda: job.is_lost, "the handler learns of the loss")
    assert not job.is_cancelled
    worker.control("resume", job=job.id)
    stop(worker)
    sdk.wait_for_stats(topic, acked=0, delayed=1, ready=0, dead=0)
