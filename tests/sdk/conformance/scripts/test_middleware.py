"""Middleware surrounds a handler. A job is acked only if all of them have succeeded."""

import pytest
from harness.conformance.scripts.worker import Worker

needs = pytest.mark.needs
pytestmark = needs("worker")


def entered(script, *layers):
    assert [script.run.event() for _ in layers] == [{"enters": layer} for layer in layers]


def left(script, *layers, failed):
    assert [script.run.event() for _ in layers] == [
        {"leaves": layer, "failed": failed} for layer in layers]


def delivered(sdk, *middleware, **options):
    script = Worker(sdk, middleware=list(middleware), **options)
    script.deliver(script.job("a"))
    return script


def running(sdk, *middleware):
    script = delivered(sdk, *middleware)
    entered(script, *range(len(middleware)))
    script.starts("a")
    return script


def nacks(script, reason):
    request = script.expect("queue.nack", jobs=["a"])
    assert reason in request.fields["reason"]
    request.forward()
    script.stops()


def acks(script):
    script.expect("queue.ack", jobs=["a"]).forward()
    script.stops()


def test_the_first_middleware_is_outermost_and_each_job_has_its_own_scope(sdk):
    script = Worker(sdk, middleware=["pass"] * 3)
    for name in "ab":
        script.deliver(script.job(name))
        entered(script, 0, 1, 2)
        assert script.run.event()["scope"] == "012"
        script.handler_ends(name)
        left(script, 2, 1, 0, failed=False)
        script.expect("queue.ack", jobs=[name]).forward()
    script.stops()


@pytest.mark.parametrize("inner", ["pass", "swallow"])
def test_the_error_of_the_handler_reaches_each_middleware_and_fails_the_job(sdk, inner):
    script = running(sdk, "pass", inner)
    script.handler_ends("a", fail="no paper")
    left(script, 1, 0, failed=True)
    nacks(script, "no paper")


def test_a_failure_before_the_handler_skips_all_that_is_inside(sdk):
    script = delivered(sdk, "pass", "fail_before", "pass")
    entered(script, 0, 1)
    left(script, 0, failed=True)
    nacks(script, "middleware 1 failed")


@pytest.mark.parametrize("end", [{}, {"fail": "no paper"}], ids=["success", "failure"])
def test_a_failure_after_the_handler_is_the_reason(sdk, end):
    script = running(sdk, "pass", "fail_after")
    script.handler_ends("a", **end)
    left(script, 1, failed=bool(end))
    left(script, 0, failed=True)
    nacks(script, "middleware 1 failed")


@needs("skipping_middleware")
def test_a_job_whose_handler_was_not_called_is_not_acked(sdk):
    script = delivered(sdk, "pass", "skip", "pass")
    entered(script, 0, 1)
    left(script, 0, failed=True)
    nacks(script, "neither ran the handler nor settled the job")


def test_middleware_skips_a_job_by_settling_it(sdk):
    script = delivered(sdk, "pass", "ack_before", "pass")
    entered(script, 0, 1)
    script.expect("queue.ack", jobs=["a"]).forward()
    left(script, 0, failed=False)
    script.stops()


def test_middleware_handles_an_error_by_settling_the_job(sdk):
    script = running(sdk, "pass", "ack_after")
    script.handler_ends("a", fail="no paper")
    left(script, 1, failed=True)
    script.expect("queue.ack", jobs=["a"]).forward()
    left(script, 0, failed=False)
    script.stops()


@pytest.mark.parametrize("layer", ["pass", "swallow"])
def test_a_snooze_passes_through(sdk, layer):
    script = running(sdk, layer)
    script.handler_ends("a", snooze_ms=600_000)
    script.expect("queue.return", jobs=["a"], delay_ms=600_000).forward()
    left(script, 0, failed=False)
    script.stops()


@pytest.mark.parametrize("kind", [pytest.param("iterator", marks=needs("deferred_iterators")),
                                  pytest.param("promises", marks=needs("deferred_promises"))])
def test_returned_work_runs_inside_the_middleware(sdk, kind):
    script = running(sdk, "pass")
    script.handler_ends("a", deferred=kind)
    script.starts("a")
    script.handler_ends("a", fail="no paper")
    left(script, 0, failed=True)
    nacks(script, "no paper")


@needs("panics")
def test_a_panic_is_an_error_for_the_middleware(sdk):
    script = running(sdk, "pass")
    script.handler_ends("a", fail="no paper", panic=True)
    left(script, 0, failed=True)
    nacks(script, "no paper")


@needs("handler_timeout")
def test_the_timeout_covers_the_middleware(sdk):
    script = delivered(sdk, "hang", timeout_ms=50)
    entered(script, 0)
    nacks(script, "timeout")


@needs("handler_timeout")
def test_a_handler_that_returns_after_its_timeout_has_failed_for_the_middleware(sdk):
    script = delivered(sdk, "pass", "pass", timeout_ms=50)
    entered(script, 0, 1)
    script.starts("a")
    script.expect("queue.nack", jobs=["a"]).forward()
    script.handler_ends("a")
    left(script, 1, 0, failed=True)
    script.stops()
