"""How a worker fails a job, and what it reports."""

import pytest
from harness.conformance.drivers import UNENCODABLE
from harness.conformance.scripts.worker import Worker
from harness.conformance.sdk import LONG_MS

needs = pytest.mark.needs
pytestmark = needs("worker")


def reason_after(script, **how):
    script.handler_ends("a", **how)
    nack = script.expect("queue.nack", jobs=["a"])
    nack.forward()
    script.stops()
    return nack.fields["reason"]


def test_the_report_of_a_failure_names_the_job(sdk):
    script = Worker(sdk)
    job = script.runs("a")
    assert "no paper" in reason_after(script, fail="no paper")
    assert "no paper" in script.log and (job.message_id in script.log or job.id in script.log)


@needs("run_on_error")
@pytest.mark.parametrize("panic", [False, pytest.param(True, marks=needs("panics"))])
def test_on_error_gets_the_error_of_the_handler(sdk, panic):
    script = Worker(sdk, on_error=True)
    script.runs("a")
    reason = reason_after(script, fail="no paper", panic=panic)
    assert script.log.count("on_error: callback") == 1 and script.topic not in script.log
    assert "no paper" in reason
    if panic:  # The trace has the handler's frames, and no others.
        assert "main.(*command).handle" in reason
        assert "\nruntime." not in reason and "callHandler" not in reason


@needs("thread_pools")
def test_a_failure_without_a_message_is_named_after_its_status(sdk):
    script = Worker(sdk)
    script.runs("a")
    assert reason_after(script, fail="") == "the handler returned io"


@needs("thread_exceptions")
@pytest.mark.parametrize("crash, reason, report", [
    ("exit", "SystemExit", "to stop the worker, pass stop="),
    ("coroutine", "returned a coroutine", "use a rukun.aio queue")], ids=["exit", "coroutine"])
def test_a_mistake_in_a_handler_fails_its_job_with_advice(sdk, crash, reason, report):
    script = Worker(sdk)
    script.runs("a")
    assert reason in reason_after(script, crash=crash)
    assert report in script.log


def test_a_job_whose_own_snooze_is_invalid_is_not_acked(sdk):
    script = Worker(sdk)
    script.ignored.add("queue.return")  # An SDK can leave the check to the node.
    script.runs("a").start("job.snooze", delay_ms=400 * 86_400_000).error()
    reason_after(script)


def test_a_progress_report_that_cannot_be_encoded_fails_only_that_call(sdk):
    script = Worker(sdk)
    script.runs("a").start("job.progress", value=UNENCODABLE).error()
    script.completes("a")
    script.stops()


@needs("timeout_option")
class TestTimeouts:
    def test_a_handler_that_returns_too_late_has_failed(self, sdk):
        script = Worker(sdk, timeout_ms=20)
        script.runs("a")
        if sdk.has("handler_timeout"):  # Only the nack shows that the SDK's timer has fired.
            nack = script.expect("queue.nack", jobs=["a"])
            script.handler_ends("a")
        else:
            script.handlers_run(40)
            script.handler_ends("a")
            nack = script.expect("queue.nack", jobs=["a"])
        assert "exceeded its timeout" in nack.fields["reason"]
        nack.forward()
        script.stops()

    @pytest.mark.parametrize("timeout_ms", [LONG_MS, -1], ids=["long", "forever"])
    def test_a_busy_handler_within_its_timeout_succeeds(self, sdk, timeout_ms):
        script = Worker(sdk, timeout_ms=timeout_ms)
        script.runs("a")
        script.handler_ends("a", busy_ms=10)
        script.expect("queue.ack", jobs=["a"]).forward()
        script.stops()
        script.logs_nothing()

    @needs("handler_timeout")
    def test_an_abandoned_handler_is_reported_once(self, sdk):
        script = Worker(sdk, timeout_ms=20)
        script.runs("a")
        script.expect("queue.nack", jobs=["a"]).forward()
        script.handler_ends("a", fail="no paper")
        script.stops()
        if sdk.has("runtime"):
            script.client.do("runtime")
        assert "no paper" not in script.log

    @needs("handler_timeout")
    def test_a_wait_that_begins_after_the_timeout_ends_too(self, sdk):
        script, idle = Worker(sdk, timeout_ms=20), sdk.topic("idle")
        never = sdk.admin("queue.publish", topic=idle, data=1)["id"]
        job = script.runs("a")
        script.expect("queue.nack", jobs=["a"]).forward()
        script.poll()
        script.handler_ends("a", wait_for={"topic": idle, "message_id": never})
        assert script.run.event() == {"waited": job.id, "state": "interrupted"}

    @needs("runtime")
    def test_a_distant_timeout_takes_no_thread(self, sdk):
        script = Worker(sdk, concurrency=8, timeout_ms=LONG_MS)
        script.runs("first")
        before = script.client.do("runtime")["threads"]
        script.deliver(*map(script.job, "abcd"))
        script.starts(*"abcd")
        assert script.client.do("runtime")["threads"] <= before + 4  # one for each handler
        for name in "first", *"abcd":
            script.completes(name)
        script.stops()


@needs("cancel_with_job")
def test_a_cancelled_job_can_cancel_its_handler(sdk):
    script = Worker(sdk, cancel_with_job=True, deaf=None)
    script.ignored.add("queue.nack")
    sdk.admin("queue.delete", id=script.runs("a").message_id)
    script.stops()
    assert "context canceled" not in script.log  # The cause is the deletion.
