"""Generated outages. README.md describes the plans and the checks."""

import itertools
import os
from collections.abc import Iterator

import pytest
from harness.conformance.deployment import IS_SECURE, Certificates
from harness.conformance.outages import scenario
from harness.conformance.outages.outage import Outage
from harness.conformance.outages.plan import (ACTIVITIES, CONNECTIONS, DURATIONS, FAULTS, ROUND,
                                              Plan)
from harness.conformance.sdk import Sdk
from harness.stores import ENGINE
from harness.waiting import SCALE

SAMPLE = (9, 13, 26, 27)
SEEDS = [int(seed) for seed in os.environ.get("RUKUN_TEST_OUTAGES", "").replace(",", " ").split()]


def case(seed: int) -> object:
    plan = Plan.of(seed)
    marks = [pytest.mark.full if seed in SAMPLE else pytest.mark.slow]
    if plan.fault == "restore":
        marks.append(pytest.mark.embedded("Redis is backed up by its own tools"))
    return pytest.param(plan, id=plan.name, marks=marks)


@pytest.fixture(scope="module", params=[case(seed) for seed in SEEDS or range(ROUND * SCALE)])
def deployment(request: pytest.FixtureRequest, certificates: Certificates) -> Iterator[Outage]:
    with Outage(certificates, request.param) as outage:
        yield outage


def test_an_outage(sdk: Sdk, deployment: Outage) -> None:
    plan = deployment.plan
    report = (f"{plan}\nrepeat:     RUKUN_TEST_OUTAGES={plan.seed} RUKUN_TEST_ENGINE={ENGINE} "
              f"RUKUN_TEST_SECURE={int(IS_SECURE)} RUKUN_TEST_DRIVERS={sdk.driver.name} "
              "python3 -m pytest tests/sdk/conformance/test_outages.py")
    try:
        failures = scenario.run(sdk, deployment)
    except Exception as error:
        raise AssertionError(f"{error!r}\n\n{report}") from error
    if failures:
        pytest.fail("\n".join([*failures, "", report]), pytrace=False)


def test_the_seeds_cover_every_pair_and_then_every_combination() -> None:
    def combinations(rounds: int) -> set[tuple[str, ...]]:
        return {(plan.fault, plan.duration, plan.connection, activity)
                for plan in map(Plan.of, range(rounds * ROUND)) for activity in plan.activities}

    values = FAULTS, DURATIONS, CONNECTIONS, ACTIVITIES
    for one, other in itertools.combinations(range(len(values)), 2):
        assert {(each[one], each[other]) for each in combinations(1)} == \
            set(itertools.product(values[one], values[other]))
    assert {each[:3] for each in combinations(3)} == set(itertools.product(*values[:3]))
