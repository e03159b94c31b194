"""A worker with one slot sends its ack and its next consume together, and still runs serially."""

import pytest
from harness.conformance.scripts.worker import Worker

needs = pytest.mark.needs
pytestmark = needs("worker")
#: The field of a job that was ready before the worker asked for it.
BACKLOG = {"published_at": 1}


def has_own_slots(sdk):
    """Otherwise the slot is the caller's thread, which also waits for the ack."""
    return sdk.has("worker_slots") and sdk.has("worker_concurrency")


def acking(sdk, **options):
    """Returns the ack of "a" and the consume behind it. Neither has a response."""
    script = Worker(sdk, **options)
    script.runs("a", **BACKLOG)
    script.unordered.discard("queue.consume")  # It must not overtake the ack.
    script.handler_ends("a")
    ack, poll = script.expect("queue.ack", jobs=["a"]), script.expect("queue.consume", max=1)
    script.unordered.add("queue.consume")
    return script, ack, poll


def starts_nothing(script, *forbidden):
    script.forbid(*forbidden)
    assert not script.run.take_events()


def finishes(script, name):
    """The job starts without a failure, whether the worker has kept or returned it."""
    script.end()
    job, = script.starts(name)
    assert script.sdk.admin("queue.job", id=job.message_id).get("failures", 0) == 0
    script.run.control("resume", job=job.id)
    script.sdk.wait_for_stats(script.topic, in_flight=0, ready=0, delayed=0)


@pytest.mark.parametrize("has_two_topics", [False, True])
def test_the_consume_follows_the_ack_without_its_response(sdk, has_two_topics):
    script, ack, poll = acking(sdk, has_two_topics=has_two_topics)
    script.forbid()
    ack.forward()
    poll.reply(messages=[script.job("b")])
    script.starts("b")
    script.handler_ends("b")
    ack = script.expect("queue.ack", jobs=["b"])
    script.poll().reply(messages=[])
    ack.forward()
    assert script.poll().fields["wait_ms"] > 1000


@pytest.mark.parametrize("code", [None, "busy", "stale_delivery"])
def test_the_next_handler_starts_after_the_ack_has_ended(sdk, code):
    script, ack, poll = acking(sdk)
    poll.reply(messages=[script.job("b")])
    if code == "busy":
        ack.reject(code)
        script.unordered.add("queue.return")
        ack = script.expect("queue.ack", jobs=["a"])
    starts_nothing(script, "queue.consume")
    if code == "stale_delivery":
        ack.reject(code)
        sdk.admin("queue.ack", id=ack.fields["id"])
    finishes(script, "b")


def test_a_job_behind_a_stuck_ack_is_returned_or_kept_alive(sdk):
    is_returned = has_own_slots(sdk)
    script, _, poll = acking(sdk, **{} if is_returned else {
        "methods": ["queue.extend"], "unordered": ["queue.extend"], "visibility_ms": 9000})
    poll.reply(messages=[script.job("b")])
    if is_returned:
        script.expect("queue.return", jobs=["b"], delay_ms=None).reject("unavailable")
        script.expect_returned("b")
    else:
        while "b" not in (extension := script.expect("queue.extend")).fields["jobs"]:
            extension.forward()
    starts_nothing(script, "queue.consume", "queue.nack")
    finishes(script, "b")


@needs("worker_slots", "worker_concurrency")
def test_a_job_that_cannot_be_returned_waits_for_the_ack(sdk):
    script, _, poll = acking(sdk)
    poll.reply(messages=[script.job("b")])
    script.expect("queue.return", jobs=["b"]).reject("forbidden")
    starts_nothing(script)
    finishes(script, "b")


@needs("stop_notice")
def test_a_stopping_worker_returns_the_job_behind_its_ack(sdk):
    script, _, poll = acking(sdk)
    poll.reply(messages=[script.job("b")])
    starts_nothing(script, "queue.consume")
    script.run.control("stop")
    if has_own_slots(sdk):
        script.expect_returned("b")
    starts_nothing(script)  # After its round trip, the driver has seen the stop.
    script.end()
    script.run.result()
    assert not script.run.take_events()
    sdk.wait_for_stats(script.topic, in_flight=0, ready=1, delayed=0)


def test_with_several_topics_the_ack_of_an_ordering_group_comes_first(sdk):
    script = Worker(sdk, has_two_topics=True)
    script.runs("a", group="g", **BACKLOG)
    script.handler_ends("a")
    ack = script.expect("queue.ack", jobs=["a"])
    script.forbid()
    ack.forward()
    script.stops()


def test_a_lone_job_costs_no_additional_consume(sdk):
    script = Worker(sdk)
    script.runs("a")
    script.completes("a")
    assert script.poll().fields["wait_ms"] > 1000


@pytest.mark.parametrize("has_two_topics", [False, True])
def test_a_backlog_runs_in_the_order_of_topics_priorities_and_groups(sdk, has_two_topics):
    script = Worker(sdk, has_two_topics=has_two_topics)
    first, last = script.topics[0], script.topics[-1]
    urgent, others = [f"urgent{number}" for number in range(6)], ["x", "y", "z"]
    for name in others:
        sdk.admin("queue.publish", topic=last, data=name)
    for name in urgent:
        sdk.admin("queue.publish", topic=first, data=name, group="g", priority=9)
    script.end()
    for name in urgent + others:
        job, = script.starts(name)
        script.run.control("resume", job=job.id)
