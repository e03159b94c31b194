"""A pytest plugin that reports each failure at once, and reruns failed process tests of the gate.

If RUKUN_TEST_FLAKY names a file, each failed test runs alone three more times. If all of those
runs pass, the run passes, and the file gets the names of the tests. One failure that must not be
rerun fails the run at once."""

import fnmatch
import os
import re
import subprocess
import sys
from collections.abc import Generator
from typing import Any

import pytest

from harness import crashes, gate

RUNS = 3
TESTS_MAX = 5  # More failures than these are not chance.

#: A failed check in these files means a double grant, lost or stale data, or wrong access.
GUARANTEES = (
    "*lock*", "*grant*", "*election*", "test_nested_upgrades.py", "test_promises.py",
    "test_history.py", "test_workloads.py", "test_cache_order.py", "test_reused_request_id.py",
    "test_outcomes.py", "*migrate*", "*backup*", "*rights*", "*permission*", "*role*", "*token*",
    "*secret*", "*security*", "*auth*", "*tls*", "test_isolation.py", "test_strangers.py")
#: The crash of a program other than a node, or a report of Go's race detector.
CRASH = re.compile(r"Segmentation fault|SIG(SEGV|ABRT|BUS)|core dumped|Fatal Python error|panic: "
                   r"|DATA RACE|assertion failed|the driver has exited"
                   r"|(assert|status|returncode[=:]?) ?\(?(-6|-7|-11|134|139)\b")
SERVERS_BEFORE = pytest.StashKey[int]()

_failures: list[Any] = []
_terminal: list[Any] = []


def uses_server(item: pytest.Function) -> bool:
    """Whether the test has talked to a node or a fake one. Other tests are deterministic."""
    return bool(crashes.running_nodes()) or \
        crashes.started_count != item.stash[SERVERS_BEFORE] or \
        "node" in item.fixturenames or hasattr(item.module, "FakeNode")


def may_rerun(item: pytest.Function, call: pytest.CallInfo[None], report: Any) -> bool:
    if call.excinfo is None or call.excinfo.errisinstance(gate.FaultInGate):
        return False
    is_guarantee = item.get_closest_marker("guarantee") or \
        any(fnmatch.fnmatch(item.path.name, pattern) for pattern in GUARANTEES)
    if is_guarantee and call.when != "setup":
        return False
    text = "\n".join([str(call.excinfo.value), *(text for _, text in report.sections)])
    return uses_server(item) and not CRASH.search(text) and not crashes.SANITIZER.search(text)


def pytest_sessionstart(session: pytest.Session) -> None:
    if not hasattr(session.config, "workerinput"):
        _terminal.append(session.config.pluginmanager.get_plugin("terminalreporter"))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    item.stash[SERVERS_BEFORE] = crashes.started_count


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Function,
                              call: pytest.CallInfo[None]) -> Generator[None, Any, None]:
    """crashes.py sees the report after this hook, and can withdraw the permission."""
    report = (yield).get_result()
    report.may_rerun = report.failed and may_rerun(item, call, report)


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
