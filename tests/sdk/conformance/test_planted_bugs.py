"""The scenarios fail, for the right reason, when an SDK has a bug. See planted_bugs.py."""

import dataclasses
import functools
import pathlib
import re
import traceback
from collections.abc import Callable

import pytest
import test_caches
import test_cancellation
import test_elections
import test_lock_loss
import test_mixed_workers
import test_outcomes
import test_queues
import test_schedules_and_limits
import test_values
import test_workers
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.drivers import Driver, Launch
from harness.conformance.runner import Outcome, Runner
from harness.conformance.sdk import Sdk

pytestmark = pytest.mark.slow
Scenario = Callable[[Sdk], None]

#: For each bug: the driver, the scenario, and a part of the line that must fail.
CASES: dict[str, tuple[str, Scenario, str]] = {
    "check ignores the clock": (
        "python", test_lock_loss.test_a_paused_holder_knows_as_soon_as_it_resumes, '["held"]'),
    "no loss callback": ("python", test_elections.test_a_deposed_leader_is_notified, "wait_lost"),
    "every outcome is not_done": (
        "python", test_outcomes.test_a_write_in_flight_when_the_client_closes, '"unknown"'),
    "integers are doubles": ("python", test_values.test_messages_to_and_from_http, "from_http"),
    "no keepalive": (
        "python", test_workers.test_a_keepalive_outlasts_the_visibility_timeout, "kept"),
    "release counts as a failure": (
        "python", test_queues.test_nack_release_reject_and_redrive, "failed=0"),
    "listings stop after one page": (
        "python", test_schedules_and_limits.test_a_listing_has_all_pages, "== names"),
    "every caller fills": (
        "python", test_caches.TestFill().test_one_caller_computes_for_all, "start_waiting_fill"),
    "cancellation abandons the acquire": (
        "asyncio", functools.partial(test_cancellation.test_a_grant_in_flight_is_released,
                                     op="lock.acquire"), "the grant is released"),
}


def with_bug(name: str, bug: str) -> Driver:
    driver = Driver.load(name)

    def build(directory: pathlib.Path) -> Launch:
        (*python, main), environment = driver.build(directory)
        planter = pathlib.Path(__file__).with_name("planted_bugs.py")
        path = f"{pathlib.Path(main).parent}:{environment['PYTHONPATH']}"
        return [*python, str(planter), bug, main], environment | {"PYTHONPATH": path}
    return dataclasses.replace(driver, name=re.sub(r"\W", "-", f"{name} {bug}"), build=build)


def failing_line(outcome: Outcome) -> str:
    """The innermost line of a scenario in the traceback."""
    assert isinstance(outcome.error, AssertionError), outcome
    return [frame.line or "" for frame in traceback.extract_tb(outcome.error.__traceback__)
            if pathlib.Path(frame.filename).name.startswith("test_")][-1]


@pytest.mark.parametrize("bug", CASES)
def test_a_scenario_catches_the_bug(runner: Runner, deployment: Deployment, bug: str) -> None:
    name, scenario, expected = CASES[bug]

    def impatiently(sdk: Sdk) -> None:
        sdk.connect()  # the driver has started
        sdk.process.patience /= 5
        scenario(sdk)
    (outcome,) = runner.run(impatiently, [with_bug(name, bug)], deployment).values()
    assert expected in failing_line(outcome)


def test_the_mixed_workers_catch_overlapping_holders(runner: Runner,
                                                     certificates: Certificates) -> None:
    driver = with_bug("python", "locks are shared")
    with Deployment(certificates, can_partition=True) as deployment:
        outcomes = runner.run(lambda sdk: test_mixed_workers.test_one_lock_and_one_queue(sdk, 0),
                              [driver, dataclasses.replace(driver, name="second")], deployment)
    assert any(re.search("check_locks|stale_fence", failing_line(outcome))
               for outcome in outcomes.values() if outcome.error)
