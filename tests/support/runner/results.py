"""Reads the JUnit reports that pytest and ctest write."""

import dataclasses
import pathlib
from xml.etree import ElementTree

FLAKY = "flaky.txt"  # written by harness/reruns.py


@dataclasses.dataclass
class Result:
    name: str
    seconds: float
    outcome: str  # passed, failed or skipped
    reason: str


def _result(case: ElementTree.Element) -> Result:
    name, group = case.get("name", ""), case.get("classname", "")
    outcome, reason = "passed", ""
    for child in case:
        if child.tag in ("failure", "error", "skipped"):
            outcome = "skipped" if child.tag == "skipped" else "failed"
            reason = child.get("message", "")
    if reason.startswith("SKIP_RETURN_CODE"):  # ctest has no reason but the test's output
        reason = f"{name}: {case.findtext('system-out', '').strip()[:200]}"
    return Result(name if group in ("", name) else f"{group}::{name}",
                  float(case.get("time", 0)), outcome, reason)


def read_runs(directory: pathlib.Path) -> list[list[Result]]:
    """One list for each run of pytest or ctest. It is empty if the run was interrupted."""
    runs = []
    for path in sorted(directory.glob("*.xml")):
        try:
            runs.append([_result(case) for case in ElementTree.parse(path).iter("testcase")])
        except ElementTree.ParseError:
            runs.append([])
    return runs


def flaky_tests(directory: pathlib.Path) -> list[str]:
    """The tests that failed once, and then passed each rerun."""
    return (directory / FLAKY).read_text().splitlines() if (directory / FLAKY).exists() else []


def has_empty_run(directory: pathlib.Path) -> bool:
    return any(all(result.outcome == "skipped" for result in run) for run in read_runs(directory))
