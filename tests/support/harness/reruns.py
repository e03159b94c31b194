"""A pytest plugin that reports each failure at once, and reruns tests that failed on timing.

If RUKUN_TEST_FLAKY names a file, a test of the gate that failed inside `sensitive_to_timing` runs
alone three more times. If all of those runs pass, the run passes, and the file gets the names of
the tests. Any other failure fails the run at once."""

import os
import re
import subprocess
import sys
from collections.abc import Generator
from typing import Any

import pytest

from harness import crashes, gate
from harness.timing import TimingFailure

RUNS = 3
TESTS_MAX = 5  # More failures than these are not chance.

#: The crash of a program other than a node, or a report of Go's race detector.
CRASH = re.compile(r"Segmentation fault|SIG(SEGV|ABRT|BUS)|core dumped|Fatal Python error|panic: "
                   r"|DATA RACE|assertion failed|the driver has exited"
                   r"|(assert|status|returncode[=:]?) ?\(?(-6|-7|-11|134|139)\b")

_failures: list[Any] = []
_terminal: list[Any] = []


def may_rerun(call: pytest.CallInfo[None], report: Any) -> bool:
    if call.excinfo is None or not call.excinfo.errisinstance(TimingFailure):
        return False
    text = "\n".join([str(call.excinfo.value), *(text for _, text in report.sections)])
    return not (CRASH.search(text) or crashes.SANITIZER.search(text))


def pytest_sessionstart(session: pytest.Session) -> None:
    if not hasattr(session.config, "workerinput"):
        _terminal.append(session.config.pluginmanager.get_plugin("terminalreporter"))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(call: pytest.CallInfo[None]) -> Generator[None, Any, None]:
    """crashes.py sees the report after this hook, and can withdraw the permission."""
    report = (yield).get_result()
    report.may_rerun = report.failed and may_rerun(call, report)


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if report.failed and _terminal:
        _failures.append(report)
        _terminal[0].write(f"\nfailed: {report.nodeid}\n", flush=True)


def pytest_collectreport(report: pytest.CollectReport) -> None:
    if report.failed:
        _failures.append(report)


def passes_alone(config: pytest.Config, name: str) -> bool:
    environment = {key: value for key, value in os.environ.items() if key != "RUKUN_TEST_FLAKY"}
    for number in range(1, RUNS + 1):
        _terminal[0].write(f"\nrerun {number} of {RUNS}: {name}\n", flush=True)
        done = subprocess.run([sys.executable, "-m", "pytest", "-q", "-m", "gate", name],
                              cwd=config.rootpath, env=environment, capture_output=True, text=True)
        if done.returncode != 0 or not re.search(r"^1 passed\b", done.stdout, re.MULTILINE):
            _terminal[0].write(done.stdout + done.stderr)
            return False
    return True


@pytest.hookimpl(tryfirst=True)  # Later hooks can still fail the run.
def pytest_sessionfinish(session: pytest.Session) -> None:
    file = os.environ.get("RUKUN_TEST_FLAKY")
    if not (file and gate.is_active and _terminal) or \
            session.exitstatus != pytest.ExitCode.TESTS_FAILED:
        return
    names = sorted({report.nodeid for report in _failures})
    if 0 < len(names) <= TESTS_MAX and \
            all(getattr(report, "may_rerun", False) for report in _failures) and \
            all(passes_alone(session.config, name) for name in names):
        with open(file, "a") as flaky:
            flaky.writelines(f"{name}\n" for name in names)
        session.exitstatus = pytest.ExitCode.OK
