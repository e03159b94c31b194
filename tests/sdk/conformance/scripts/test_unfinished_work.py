"""A job is acked only after its handler's work has succeeded, however the handler ends."""

import pytest
from harness.conformance.drivers import encode
from harness.conformance.scripts.worker import Worker
from harness.conformance.sdk import LONG_MS

needs = pytest.mark.needs
pytestmark = needs("worker")
each_kind = pytest.mark.parametrize("kind", [
    pytest.param("iterator", marks=needs("deferred_iterators")),
    pytest.param("promises", marks=needs("deferred_promises"))])


def running(sdk):
    script = Worker(sdk, methods=["queue.publish"])
    return script, script.runs("a")


def follow_ups(sdk):
    return [{"topic": sdk.name("parts"), "data": encode(1)}]


@each_kind
@pytest.mark.parametrize("end, method", [({}, "queue.ack"), ({"fail": "no paper"}, "queue.nack")],
                         ids=["succeeds", "fails"])
def test_returned_work_decides_about_the_job(sdk, kind, end, method):
    script, _ = running(sdk)
    script.handler_ends("a", deferred=kind)
    script.starts("a")
    script.forbid()
    script.handler_ends("a", **end)
    request = script.expect(method, jobs=["a"])
    assert not end or "no paper" in request.fields["reason"]
    request.forward()
    script.stops()


@needs("unawaited_calls")
@pytest.mark.parametrize("call, method, fields", [
    ("snooze", "queue.return", {"delay_ms": 600_000}), ("release", "queue.return", {}),
    ("nack", "queue.nack", {"delay_ms": 600_000}), ("reject", "queue.nack", {"dead": True})],
    ids=["snooze", "release", "nack", "reject"])
def test_a_call_counts_without_being_awaited(sdk, call, method, fields):
    script, _ = running(sdk)
    script.handler_ends("a", unawaited=call)
    script.expect(method, jobs=["a"], **fields).forward()
    script.stops()


@needs("unawaited_calls")
def test_an_unawaited_call_that_fails_is_no_ack(sdk):
    script, _ = running(sdk)
    script.handler_ends("a", unawaited="snooze")
    script.expect("queue.return").reject("forbidden")
    script.expect("queue.nack", jobs=["a"]).forward()
    script.stops()


@needs("unawaited_calls")
def test_the_worker_waits_for_a_call_in_flight(sdk):
    script, job = running(sdk)
    own = job.start("job.snooze", delay_ms=LONG_MS)
    snooze = script.expect("queue.return", jobs=["a"])
    script.handler_ends("a")
    script.forbid()
    snooze.forward()
    own.result()
    script.stops()


@needs("returned_follow_ups")
@pytest.mark.parametrize("lazy", [False, True], ids=["list", "iterator"])
def test_follow_ups_are_published_after_an_ack_without_any(sdk, lazy):
    script, job = running(sdk)
    own = job.start("job.ack")
    script.expect("queue.ack", jobs=["a"]).forward()
    own.result()
    script.handler_ends("a", publish=follow_ups(sdk), lazy=lazy)
    (first := script.expect("queue.publish", topic=sdk.name("parts"))).reject("full")
    script.expect("queue.publish", publish_id=first.fields["publish_id"]).forward()
    script.stops()
    assert sdk.admin("queue.info", topic=sdk.name("parts"))["ready"] == 1


@needs("returned_follow_ups")
@pytest.mark.parametrize("op, fields, method", [
    ("job.ack", None, "queue.ack"), ("job.nack", {"delay_ms": LONG_MS}, "queue.nack"),
    ("job.snooze", {"delay_ms": LONG_MS}, "queue.return"),
    ("job.reject", {"reason": "no"}, "queue.nack")], ids=["ack", "nack", "snooze", "reject"])
def test_follow_ups_are_not_published_after_another_outcome(sdk, op, fields, method):
    script, job = running(sdk)
    own = job.start(op, **fields or {"publish": follow_ups(sdk)})
    script.expect(method, jobs=["a"]).forward()
    own.result()
    script.handler_ends("a", publish=follow_ups(sdk))
    script.poll().reply(messages=[])
    script.forbid("queue.publish")
    script.stops()


@needs("returned_follow_ups")
def test_follow_ups_do_not_turn_a_failed_snooze_into_an_ack(sdk):
    script, job = running(sdk)
    own = job.start("job.snooze", delay_ms=LONG_MS)
    script.expect("queue.return").reject("forbidden")
    own.error()
    script.handler_ends("a", publish=follow_ups(sdk))
    script.expect("queue.nack", jobs=["a"]).forward()
    script.stops()


@needs("thread_pools")
def test_a_job_that_no_thread_starts_is_returned(sdk):
    """During a backlog, a pool consumes for the threads that only wait for their acks."""
    script = Worker(sdk, concurrency=2)
    script.deliver(script.job("a"), script.job("b"))
    script.starts("a", "b")
    prefetched = script.job("prefetched")
    script.handler_ends("a")
    ack = script.expect("queue.ack", jobs=["a"])
    script.deliver(prefetched)
    script.expect_returned("prefetched")
    ack.forward()
    script.completes("b")
    script.stops()
