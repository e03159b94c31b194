"""Generated workloads for workers. README.md describes the plans and the checks."""

import concurrent.futures
import contextlib
import os
import threading

import pytest
from harness.conformance.deployment import IS_SECURE
from harness.conformance.sdk import Sdk
from harness.conformance.workloads.plan import Plan
from harness.conformance.workloads.workload import Workload
from harness.waiting import SCALE

SAMPLE = 1
SEEDS = [int(seed) for seed in os.environ.get("RUKUN_TEST_WORKLOADS", "").replace(",", " ").split()]
#: One thread does the TLS handshakes of all proxies, and cannot serve ten reconnecting workers.
TURNS = threading.Semaphore(2) if IS_SECURE else contextlib.nullcontext()


@pytest.mark.needs("worker")
@pytest.mark.parametrize("seed", [
    pytest.param(seed, marks=pytest.mark.full if seed == SAMPLE else pytest.mark.slow)
    for seed in SEEDS or range(6 * SCALE)])
def test_a_workload(sdk: Sdk, seed: int) -> None:
    plans = {"mixed": Plan.mixed(seed, sdk.has("worker_concurrency"))}
    if sdk.has("handler_timeout"):
        plans["stalling"] = Plan.stalling(seed)
    with TURNS, concurrent.futures.ThreadPoolExecutor() as pool:
        runs = [pool.submit(Workload(sdk, name, plan).run) for name, plan in plans.items()]
    failures = [f"{type(error).__name__}: {error}" for run in runs if (error := run.exception())]
    if failures:
        pytest.fail("\n\n".join([
            *failures, f"repeat: RUKUN_TEST_WORKLOADS={seed} RUKUN_TEST_DRIVERS={sdk.driver.name} "
            "python3 -m pytest tests/sdk/conformance/test_workloads.py"]), pytrace=False)
