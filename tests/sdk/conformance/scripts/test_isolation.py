"""How long a worker pauses for a suspect, and how many suspects then run at once."""

import pytest
from harness.conformance.scripts.worker import Worker

pytestmark = pytest.mark.needs("worker", "worker_concurrency")
BUDGET_MS = 8000


def runs(script, name, **fields):
    script.deliver(script.suspect(name, **fields))
    script.starts(name)


def is_postponed(script, name, **fields):
    script.deliver(script.suspect(name, **fields))
    postponement = script.expect("queue.return", jobs=[name])
    assert 1000 <= postponement.fields["delay_ms"] <= 10_000
    postponement.forward()


def after_a_long_suspect(sdk, failures):
    """A short suspect has returned, and then one that outlasted the budget."""
    script = Worker(sdk, concurrency=6)
    runs(script, "short", failures=1)
    script.completes("short")
    runs(script, "long", failures=failures)
    script.forbid()
    script.handlers_run(BUDGET_MS)
    script.deliver(script.job("ordinary"))
    script.starts("ordinary")
    is_postponed(script, "early", failures=1)
    script.completes("ordinary")
    script.completes("long")
    script.poll(6).reply(messages=[])  # The slot is free, so the worker has seen the return.
    return script


def test_a_long_suspect_with_one_failure_admits_two_more(sdk):
    script = after_a_long_suspect(sdk, failures=1)
    for name in "abc":
        runs(script, name, failures=1)
    is_postponed(script, "fourth", failures=1)
    script.completes("c")
    is_postponed(script, "repeated", failures=2)
    script.completes("a")
    script.completes("b")
    script.stops()


def test_a_suspect_with_more_failures_admits_no_more(sdk):
    script = after_a_long_suspect(sdk, failures=2)
    runs(script, "a", failures=1)
    is_postponed(script, "b", failures=1)
    script.completes("a")
    script.stops()


def test_a_suspect_waits_for_running_jobs_only_for_a_while(sdk):
    script = Worker(sdk, concurrency=3)
    script.deliver(script.job("first"))
    script.starts("first")
    runs(script, "suspect")
    script.completes("suspect")
    script.completes("first")
    script.stops()
