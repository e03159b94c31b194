"""What pytest does about engines: tests of what an engine does not have are skipped by name, and
faults of the deployment (stores.py) are part of the run."""

import pytest

from harness.stores import ENGINE, Store

said = []  # lines for the end of the run


def pytest_collection_modifyitems(items):
    for item in items:
        mark = item.get_closest_marker("embedded")
        if mark is not None and ENGINE != "embedded":
            item.add_marker(pytest.mark.skip(reason=f"{ENGINE}: {mark.args[0]}"))


def pytest_sessionfinish(session):
    faults = Store.end()
    if faults is None:
        return
    said.append(f"{ENGINE}: {faults.counts}")
    wrong = [f"faults ended with {faults.error!r}"] if faults.error else []
    wrong += [f"not once: {kind}" for kind in faults.missing()]
    said.extend(f"FAILED {ENGINE}: {text}" for text in wrong)
    if wrong:
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_terminal_summary(terminalreporter):
    while said:
        terminalreporter.line(said.pop(0))
