"""The requests with which a worker polls for jobs and settles them."""

import pytest
from harness.conformance.drivers import encode
from harness.conformance.scripts.script import Script
from harness.conformance.scripts.worker import Worker
from harness.conformance.sdk import LONG_MS

needs = pytest.mark.needs
pytestmark = needs("worker")


def running(sdk, concurrency=1):
    script = Worker(sdk, concurrency)
    script.deliver(script.job("a"))
    return script, *script.starts("a")


def follow_ups(sdk):
    return [{"topic": sdk.name("parts"), "data": encode(1)}]


@needs("worker_concurrency")
def test_one_poll_asks_for_as_many_jobs_as_there_are_free_slots(sdk):
    script = Worker(sdk, concurrency=3)
    poll = script.poll(3)
    assert poll.fields["max"] == 3
    script.forbid()
    poll.reply(messages=[script.job("a"), script.job("b")])
    script.starts("a", "b")
    script.expect("queue.consume", max=1).reply(messages=[script.job("c")])
    script.starts("c")
    script.forbid()
    for name in "abc":
        script.completes(name)
    script.stops()


@needs("worker_concurrency", "worker_slots")
def test_an_ack_in_flight_lends_its_slot(sdk):
    script = Worker(sdk, concurrency=2)
    script.deliver(script.job("a"), script.job("b"))
    script.starts("a", "b")
    script.handler_ends("a")
    ack = script.expect("queue.ack", jobs=["a"])
    script.expect("queue.consume", max=1).reply(messages=[script.job("c")])
    script.starts("c")
    script.completes("b")
    script.completes("c")
    ack.forward()
    script.stops()


@needs("worker_concurrency", "worker_slots")
def test_an_ack_that_is_held_back_gives_up_its_slot(sdk):
    script = Worker(sdk, concurrency=2)
    script.deliver(script.job("a"), script.job("b"))
    script.starts("a", "b")
    script.handler_ends("a", publish=follow_ups(sdk))
    ack = script.expect("queue.ack", jobs=["a"])
    script.expect("queue.consume", max=1).reply(messages=[])
    ack.forward()
    script.completes("b")
    script.stops()


@pytest.mark.parametrize("code", ["unavailable", "busy", "full"])
@pytest.mark.parametrize("method", ["queue.ack", "queue.nack"])
def test_an_outage_or_backpressure_repeats_the_request(sdk, method, code):
    script, _ = running(sdk)
    script.handler_ends("a", **{"fail": "no paper"} if method == "queue.nack" else {})
    script.expect(method, jobs=["a"]).reject(code)
    request = script.expect(method, jobs=["a"])
    assert method == "queue.ack" or "no paper" in request.fields["reason"]
    request.forward()
    script.stops()


@pytest.mark.parametrize("code", ["stale_delivery", "gone"])
@pytest.mark.parametrize("method", ["queue.ack", "queue.nack"])
def test_a_lost_delivery_is_not_settled_again(sdk, method, code):
    script, _ = running(sdk)
    script.handler_ends("a", **{"fail": "no paper"} if method == "queue.nack" else {})
    script.expect(method, jobs=["a"]).reject(code)
    script.stops()


@needs("worker_concurrency")
def test_an_ack_that_shares_no_request_is_an_ordinary_one(sdk):
    script, job = running(sdk, concurrency=2)
    script.handler_ends("a")
    script.expect("queue.ack", id=job.id, ids=None).reject("stale_delivery")
    sdk.wait(lambda: script.topic in script.log, "the report")
    script.stops()


@needs("worker_concurrency", "jobsets")
def test_a_result_that_is_long_as_json_shares_no_request(sdk):
    script, job = running(sdk, concurrency=2)
    own = job.start("job.ack", value="\1" * 100)
    script.expect("queue.ack", id=job.id, value="\1" * 100, json_values=None).forward()
    own.result()
    script.handler_ends("a")
    script.stops()


@pytest.mark.parametrize("end", [{}, {"fail": "no paper"}], ids=["returns", "fails"])
@pytest.mark.parametrize("op, fields, method", [
    ("job.ack", {}, "queue.ack"), ("job.nack", {"delay_ms": LONG_MS}, "queue.nack"),
    ("job.snooze", {"delay_ms": LONG_MS}, "queue.return")], ids=["ack", "nack", "snooze"])
def test_a_job_that_its_handler_has_settled_is_left_alone(sdk, op, fields, method, end):
    script, job = running(sdk)
    own = job.start(op, **fields)
    script.expect(method, jobs=["a"], **fields).forward()
    own.result()
    script.handler_ends("a", **end)
    script.stops()


@pytest.mark.parametrize("method", ["queue.ack", "queue.nack"])
def test_a_rejected_settlement_is_reported(sdk, method):
    script, _ = running(sdk)
    script.handler_ends("a", **{"fail": "no paper"} if method == "queue.nack" else {})
    request = script.expect(method, jobs=["a"])
    script.ignored.add("queue.nack")  # A worker may nack a job that it cannot ack.
    request.reject("forbidden", detail="no such rule")
    sdk.wait(lambda: "no such rule" in sdk.process.read_log(), "the report")
    script.stops()
    assert method == "queue.nack" or "Traceback" not in script.log  # The handler has no fault.


def test_a_handler_that_ends_abnormally_fails_its_job(sdk):
    script, _ = running(sdk, concurrency=2)  # C loses the handler's thread.
    script.handler_ends("a", crash=True)
    script.expect("queue.nack", jobs=["a"]).forward()
    script.runs("b")
    script.completes("b")
    script.stops()


@needs("handler_timeout")
@pytest.mark.parametrize("timeout_ms, method", [(20, "queue.nack"), (LONG_MS, "queue.ack")])
def test_only_a_handler_that_exceeds_its_timeout_fails_its_job(sdk, timeout_ms, method):
    script = Worker(sdk, timeout_ms=timeout_ms)
    script.deliver(script.job("a"))
    script.starts("a")
    if method == "queue.ack":
        script.handler_ends("a")
    script.expect(method, jobs=["a"]).forward()
    if method == "queue.nack":
        script.handler_ends("a")
    script.stops()


def test_a_rejected_snooze_nacks_with_its_reason(sdk):
    script, _ = running(sdk)
    script.handler_ends("a", snooze_ms=LONG_MS)
    script.expect("queue.return", delay_ms=LONG_MS).reject("forbidden", detail="no such rule")
    nack = script.expect("queue.nack", jobs=["a"])
    assert "no such rule" in nack.fields["reason"]
    nack.forward()
    script.stops()


@pytest.mark.parametrize("on_full, method, is_repeated", [
    ("ack", "queue.ack", False), ("ignore", "queue.ack", True), ("raise", "queue.ack", True),
    ("wrap", "queue.ack", True), ("fail", "queue.nack", False)])
def test_the_handler_decides_about_follow_ups_that_never_fit(sdk, on_full, method, is_repeated):
    script, _ = running(sdk)
    script.handler_ends("a", publish=follow_ups(sdk), on_full=on_full)
    (first := script.expect("queue.ack")).reject("full", field="publish")
    script.expect(method, publish=first.fields["publish"] if is_repeated else None).forward()
    script.stops()


def test_follow_ups_that_may_fit_later_wait_inside_the_handler(sdk):
    script, _ = running(sdk)
    script.handler_ends("a", publish=follow_ups(sdk), on_full="fail")
    (first := script.expect("queue.ack")).reject("full")
    script.expect("queue.ack", publish=first.fields["publish"]).forward()
    script.stops()


def test_an_unknown_outcome_of_an_ack_outlasts_its_repeats(sdk):
    script, job = running(sdk)
    own = job.start("job.ack", publish=follow_ups(sdk))
    script.expect("queue.ack").reject("full", outcome="unknown")
    script.expect("queue.ack").reject("full", field="publish")
    assert (own.error().code, own.error().outcome) == ("full", "unknown")
    script.handler_ends("a")
    script.expect("queue.ack").forward()
    script.stops()


@needs("stop_notice")
@pytest.mark.nightly  # The client needs a short deadline.
def test_a_stop_requeues_a_job_whose_follow_ups_do_not_fit(sdk):
    script = Worker(sdk, client={"deadline_ms": 2000})
    script.deliver(script.job("a"))
    script.starts("a")
    script.handler_ends("a", publish=follow_ups(sdk), on_full="ignore")
    script.expect("queue.ack").reject("full", field="publish")
    pending = script.expect("queue.ack")
    script.run.control("stop")
    script.always_reject("queue.ack", "full")
    pending.reject("full")
    script.expect("queue.return", jobs=["a"]).forward()
    script.run.result()


def test_a_progress_report_that_does_not_fit_is_dropped(sdk):
    script, job = running(sdk)
    report = job.start("job.progress", value=10)
    script.expect("queue.progress", value=10).reject("full")
    report.result()
    script.completes("a")
    script.stops()


def test_outside_a_worker_a_progress_report_waits_for_its_response(sdk):
    script, topic = Script(sdk, ["queue.progress"]), sdk.topic(visibility_ms=LONG_MS)
    script.client.publish(topic, 1)
    report = script.client.take(topic).start("job.progress", value=10)
    script.expect("queue.progress").after(3500).forward()  # A handler would wait for 2 s.
    report.result()


@needs("failing_run")
def test_a_rejected_first_poll_fails_the_run(sdk):
    script = Worker(sdk)
    script.poll().reject("invalid")
    assert script.run.error().code == "invalid"
    script.forbid()


@pytest.mark.parametrize("code", [
    "unavailable", pytest.param("forbidden", marks=needs("lasting_run"))])
def test_a_later_poll_is_repeated_after_an_error(sdk, code):
    script, _ = running(sdk)
    script.completes("a")
    script.poll().reject(code)
    script.deliver(script.job("b"))
    script.starts("b")
    script.completes("b")
    script.stops()


def test_a_stopping_worker_acks_its_job_and_polls_no_more(sdk):
    script, job = running(sdk)
    script.run.control("stop")
    if sdk.has("stop_notice"):
        sdk.wait(lambda: job.do("job.state")["stopping"], "the handler sees the shutdown")
    script.completes("a")
    script.run.result()
    script.forbid()
