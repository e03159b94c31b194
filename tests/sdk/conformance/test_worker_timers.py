"""Scripts that need a timer of the worker to expire, or to stay unexpired. They run nightly."""

import signal
import time

import pytest
from harness.conformance.deployment import Deployment
from harness.conformance.drivers import encode
from harness.conformance.scripts.worker import Worker
from harness.conformance.sdk import LONG_MS, scaled

needs = pytest.mark.needs
pytestmark = [needs("worker"), pytest.mark.nightly]
#: Half of the second after which a worker looks at its slots and topics in any case.
PROMPT_MS = 500


@pytest.fixture(scope="module")
def deployment(certificates):
    with Deployment(certificates, size=1) as node:
        yield node


def follow_ups(sdk):
    return [{"topic": sdk.name("parts"), "data": encode(1)}]


def is_prompt(measure):
    """A busy machine can delay some attempts, but a missing wakeup delays all."""
    return any(measure(f"job {attempt}") < PROMPT_MS for attempt in range(8))


def extends(script, count):
    for _ in range(count):
        script.expect("queue.extend").forward()


@needs("worker_concurrency", "worker_slots")
class TestWakeups:
    def test_an_ack_lends_its_slot_at_once(self, sdk):
        script = Worker(sdk, concurrency=2)
        script.runs("other")
        poll = script.poll()

        def measure(name):
            nonlocal poll
            poll.reply(messages=[script.job(name)])
            script.starts(name)
            began = time.monotonic()
            script.handler_ends(name)
            ack, poll = script.expect("queue.ack", jobs=[name]), script.poll()
            ack.forward()
            return (time.monotonic() - began) * 1000
        assert is_prompt(measure)

    def test_the_return_of_an_abandoned_handler_resumes_its_topic_at_once(self, sdk):
        script = Worker(sdk, timeout_ms=20)
        script.runs("other")
        script.expect("queue.nack").forward()
        poll = script.poll()

        def measure(name):
            nonlocal poll
            poll.reply(messages=[script.job(name)])
            script.starts(name)
            (nack := script.expect("queue.nack")).forward()
            script.handlers_run(100)
            script.forbid()
            script.handler_ends(name)
            poll = script.poll()
            return poll.milliseconds_after(nack) - 100
        assert is_prompt(measure)


@needs("worker_concurrency")
class TestSuspects:
    def test_a_short_suspect_pauses_the_worker_only_while_it_runs(self, sdk):
        script = Worker(sdk, concurrency=2)
        poll = script.deliver(script.suspect("suspect"))
        script.starts("suspect")
        script.completes("suspect")
        assert script.poll().milliseconds_after(poll) < 7000

    def test_a_stop_returns_a_suspect_that_waits_for_the_running_jobs(self, sdk):
        script = Worker(sdk, concurrency=3)
        script.runs("first")
        script.deliver(script.suspect("suspect"), script.job("other"))
        script.expect_returned("other")
        script.handlers_run(500)
        script.run.control("stop")
        returned = script.expect("queue.return", jobs=["suspect"], delay_ms=None)
        script.completes("first")
        assert not script.run.finished.wait(0.3)
        returned.forward()
        script.run.result()
        assert not script.run.take_events()

    def test_a_run_does_not_end_before_it_has_returned_its_batch(self, sdk):
        script = Worker(sdk, concurrency=3)
        script.deliver(script.suspect("suspect"), script.job("other"))
        script.expect("queue.return", jobs=["other"])
        script.run.control("stop")
        assert not script.run.finished.wait(0.5)
        script.end()
        script.run.result()
        assert sdk.admin("queue.stats", topic=script.topic)["in_flight"] == 0

    def test_after_30_seconds_without_suspects_only_one_runs_again(self, sdk):
        script = Worker(sdk, concurrency=3, client={"deadline_ms": LONG_MS})
        script.runs("long", alone=True, failures=1)
        script.handlers_run(8100)
        script.completes("long")
        script.poll(3).after(31_000).reply(messages=[script.suspect("a", failures=1)])
        script.starts("a")
        script.deliver(script.suspect("b", failures=1))
        script.expect("queue.return", jobs=["b"]).forward()
        script.completes("a")
        script.stops()


@needs("worker_concurrency")
def test_a_stop_returns_a_blocked_job_without_a_delay(sdk):
    script = Worker(sdk, concurrency=3)
    script.runs("first", group="g")
    script.deliver(script.job("blocked", group="g"))
    script.poll()
    script.run.control("stop")
    script.expect_returned("blocked")
    assert "postponing" not in script.log
    script.completes("first")
    script.end()
    script.run.result()


@needs("timeout_option")
class TestTimeouts:
    def test_the_job_of_a_stuck_handler_is_not_kept_alive(self, sdk):
        proxy, topic = sdk.proxy(), sdk.topic(deliveries_max=1)
        sdk.admin("queue.publish", topic=topic, data=1)
        worker = sdk.connect(proxy).start("queue.run", topic=topic, concurrency=1, timeout_ms=100,
                                          visibility_ms=scaled(750), deaf=True)
        job = worker.event()
        sdk.wait_for_stats(topic, dead=1)
        assert len(proxy.exchanges("queue.extend")) <= 4
        worker.control("stop")
        worker.control("resume", job=job["id"])
        worker.result()

    @needs("main_thread")
    def test_the_timeout_ends_a_wait_in_the_main_thread(self, sdk):
        idle = sdk.topic("idle")
        never = sdk.admin("queue.publish", topic=idle, data=1)["id"]
        script = Worker(sdk, timeout_ms=scaled(1000), main_thread=True, deaf=None,
                        client={"process": sdk.spawn()})
        script.ignored.add("queue.nack")
        job = script.runs("a")
        script.handler_ends("a", wait_for={"topic": idle, "message_id": never})
        assert script.run.event() == {"waited": job.id, "state": "interrupted"}
        sdk.wait_for_stats(script.topic, failed=1)
        script.client.process.signal(signal.SIGTERM)
        script.run.result()

    def test_the_timeout_restarts_after_full(self, sdk):
        script = Worker(sdk, timeout_ms=scaled(1500))
        script.runs("a")
        script.handler_ends("a", publish=follow_ups(sdk), on_full="ignore")
        script.expect("queue.ack").after(scaled(1600)).reject("full", field="publish")
        script.expect("queue.ack", jobs=["a"]).forward()
        script.stops()

    def test_a_job_is_kept_alive_while_its_last_progress_report_waits(self, sdk):
        """The outage outlasts the handler's timeout, and the deadline of several attempts."""
        script = Worker(sdk, timeout_ms=scaled(3000), visibility_ms=scaled(1500),
                        methods=["queue.extend"], client={"deadline_ms": scaled(1000)})
        script.always_reject("queue.progress", "unavailable")
        script.ignored.add("queue.extend")
        job = script.runs("a")
        job.do("job.progress", value=10)
        script.handler_ends("a")
        script.ignored.remove("queue.extend")
        extends(script, 10)
        script.ignored.add("queue.extend")
        script.stop_rejecting("queue.progress")
        script.expect("queue.progress", value=10).forward()
        script.ignored.add("queue.progress")
        script.expect("queue.ack", jobs=["a"]).forward()


@needs("runtime")
def test_a_worker_with_a_late_progress_report_leaves_no_thread(sdk):
    process = sdk.spawn()
    before = sdk.connect(process=process).do("runtime")["threads"]
    script = Worker(sdk, client={"deadline_ms": scaled(1000), "process": process})
    script.ignored.add("queue.ack")
    script.always_reject("queue.progress", "unavailable")
    script.runs("a").do("job.progress", value=10)
    script.ignored.add("queue.progress")
    script.handler_ends("a")
    script.stops()
    sdk.wait(lambda: script.client.do("runtime")["threads"] <= before, "the threads end")


class TestFullAcks:
    def test_a_short_deadline_still_waits_for_two_seconds(self, sdk):
        script = Worker(sdk, client={"deadline_ms": 1000})
        script.runs("a")
        script.handler_ends("a", publish=follow_ups(sdk), on_full="fail")
        (first := script.expect("queue.ack")).reject("full")
        while (request := script.expect_any("queue.ack", "queue.nack")).name == "queue.ack":
            request.reject("full")
        assert request.milliseconds_after(first) >= 1900

    def test_a_job_is_kept_alive_during_the_ack_that_replaces_a_rejected_one(self, sdk):
        script = Worker(sdk, visibility_ms=scaled(1500), methods=["queue.extend"])
        script.ignored.add("queue.extend")
        script.runs("a")
        script.handler_ends("a", publish=follow_ups(sdk), on_full="ack")
        script.expect("queue.ack").reject("full", field="publish")
        fallback = script.expect("queue.ack", publish=None)
        script.ignored.remove("queue.extend")
        extends(script, 2)
        script.ignored.add("queue.extend")
        fallback.forward()
        script.stops()


@needs("handler_limit", "main_thread")
def test_a_failing_limiter_pauses_the_main_thread(sdk):
    script = Worker(sdk, main_thread=True, client={"process": sdk.spawn()},
                    limit={"name": sdk.name("limit"), "rate": 1, "per_ms": 1})
    script.deliver(script.job("a"))
    (take := script.expect("limit.take")).reject("forbidden")
    script.expect("queue.return").forward()
    assert script.poll().milliseconds_after(take) >= 900
    script.client.process.signal(signal.SIGTERM)
    script.run.result()


@needs("main_thread")
def test_sigterm_ends_the_poll_and_sets_the_stop_event(sdk):
    script = Worker(sdk, main_thread=True, client={"process": sdk.spawn(), "deadline_ms": LONG_MS})
    script.poll().reply(messages=[])
    script.poll()
    script.client.process.signal(signal.SIGTERM)
    assert script.run.result().get("stopped", True)  # Lua has no such event.
