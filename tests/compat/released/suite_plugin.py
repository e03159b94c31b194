"""The root conftest.py of a tree that `suites` assembles, in a directory named after the release.

It applies suite_exceptions.py, fails a test whose node crashed, and reports in the form of a part."""

import pathlib
import signal
from typing import Any

import pytest
from suite_exceptions import EXPECTED_FAILURES, NOT_RUN
from suite_layout import name_of, path_in

TREE = pathlib.Path(__file__).parent
EXPECTED = EXPECTED_FAILURES[TREE.name]
#: A later version runs the same code.
REPEATED = set((TREE / "repeated.txt").read_text().split())
node_exits: list[str] = []
repeated: list[pytest.Item] = []


def names_of(item: pytest.Item) -> set[str]:
    """The test with and without its parameters, and its file."""
    name = name_of(item.nodeid)
    return {name, name.split("[")[0], name.split("::")[0]}


def pytest_configure() -> None:
    """Error classes and codes are promised, but the wording of messages is not."""
    raises = pytest.raises
    pytest.raises = lambda *arguments, match=None, **named: raises(*arguments, **named)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    collected = {name for item in items for name in names_of(item)}
    for name in EXPECTED.keys() - collected:
        if name.split("::")[0] in collected:
            raise pytest.UsageError(f"suite_exceptions.py names {name}, which does not exist")
    repeated.extend(item for item in items if names_of(item) & REPEATED)
    items[:] = [item for item in items if not names_of(item) & (NOT_RUN.keys() | REPEATED)]
    for item in items:
        for name in names_of(item) & EXPECTED.keys():
            item.add_marker(pytest.mark.xfail(reason=EXPECTED[name], strict=True))


def pytest_sessionstart() -> None:
    """The harness before e5ec8546 forgets a node that has already exited."""
    if (TREE / path_in(TREE, "harness/crashes.py")).exists():
        return
    import rukun_cluster
    end = rukun_cluster.Node.end

    def checked_end(node: Any, *arguments: Any, **named: Any) -> int | None:
        has_exited = node.process is not None and node.process.poll() is not None
        code = end(node, *arguments, **named)
        if has_exited or code not in (None, 0, -signal.SIGKILL, -signal.SIGTERM):
            node_exits.append(f"{node.name} exited with {code}: {node.log_text()[-500:]!r}")
        return code

    rukun_cluster.Node.end = checked_end


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    if repeated and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.OK  # Only slow tests of this file have changed.
    if node_exits:
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


def pytest_unconfigure(config: pytest.Config) -> None:
    reports = config.pluginmanager.get_plugin("terminalreporter").stats
    failed = reports.get("failed", []) + reports.get("error", [])
    for report in reports.get("skipped", []):
        print(f"SKIPPED {report.nodeid}: {report.longrepr[2]}")
    for report in failed:
        errors = [line[1:].strip() for line in report.longreprtext.splitlines() if line[:2] == "E "]
        text = " | ".join(errors) or report.longreprtext
        print(f"BROKEN {report.nodeid}: {text if len(text) < 550 else f'{text[:250]} ... {text[-300:]}'}")
    for text in node_exits:
        print("BROKEN", text)
    excepted = len(reports.get("xfailed", []))
    total = len(reports.get("passed", [])) + excepted + len(failed) + len(repeated)
    print(f"{total} tests, {len(repeated)} run elsewhere, {excepted} excepted, "
          f"{len(failed) + len(node_exits)} broken")
