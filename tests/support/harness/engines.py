"""What pytest does about engines: tests of what an engine does not have are skipped by name, and
faults of the deployment (stores.py) are part of the run."""

import collections

import pytest

from harness.engine_markers import reason_to_skip
from harness.stores import ENGINE, Store

outcomes = []  # of the faults of this process, or of each xdist worker
said = []  # lines for the end of the run


def pytest_collection_modifyitems(items):
    for item in items:
        if reason := reason_to_skip(item, ENGINE):
            item.add_marker(pytest.mark.skip(reason=f"{ENGINE}: {reason}"))


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    outcomes.extend(getattr(node, "workeroutput", {}).get("faults", []))


def pytest_sessionfinish(session):
    faults = Store.end()
    if faults is not None:
        outcomes.append((faults.counts, faults.missing(), faults.error and repr(faults.error)))
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput["faults"] = outcomes
        return
    if not outcomes:
        return
    counts, missing, errors = zip(*outcomes)
    said.append(f"{ENGINE}: {dict(sum(map(collections.Counter, counts), collections.Counter()))}")
    wrong = [f"faults ended with {error}" for error in errors if error]
    wrong += [f"not once: {kind}" for kind in set.intersection(*map(set, missing))]
    said.extend(f"FAILED {ENGINE}: {text}" for text in wrong)
    if wrong:
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_terminal_summary(terminalreporter):
    while said:
        terminalreporter.line(said.pop(0))
