"""The end of the output: what was skipped, the verdicts, and why tests failed."""

import collections
import pathlib
import re

from runner.plan import TIERS, Step
from runner.results import Result, read_runs
from runner.verdicts import Verdict

LINES_MAX = 20  # per step
ERROR_LINE = re.compile(r"^(?:E   .*|\S+\.py:\d+: [A-Za-z]+)$", re.MULTILINE)
Tests = dict[str, list[Result]]


def section(title: str, lines: list[str]) -> None:
    if lines:
        print(f"\n== {title}", *lines, sep="\n")


def write_times(path: pathlib.Path, tests: Tests) -> None:
    rows = sorted(((test.seconds, step, test.name) for step in tests for test in tests[step]),
                  reverse=True)
    path.write_text("".join(f"{seconds:.2f}\t{step}\t{name}\n" for seconds, step, name in rows))


def skipped(tests: Tests, left_out: list[Step]) -> list[str]:
    counts = collections.Counter((step, test.reason) for step in tests for test in tests[step]
                                 if test.outcome == "skipped")
    lines = [f"{step}: {reason} ({count})" for (step, reason), count in counts.items()]
    for tier in TIERS[1:]:
        if names := [step.name for step in left_out if step.tier == tier]:
            lines.append(f"steps of --{tier}: {' '.join(names)}")
    return lines


def errors(log: pathlib.Path) -> list[str]:
    """The error lines of pytest's reports or, without those, the end of the log."""
    text = log.read_text(errors="replace") if log.exists() else ""
    lines = ERROR_LINE.findall(text)[:LINES_MAX] or text.splitlines()[-LINES_MAX:]
    return [f"{log.stem}: {line[:200]}" for line in lines]


def failed_tests(step: str, tests: list[Result]) -> list[str]:
    names = [test.name for test in tests if test.outcome == "failed"]
    if len(names) > LINES_MAX:
        names[LINES_MAX:] = [f"and {len(names) - LINES_MAX} more"]
    return [f"{step}: {name}" for name in names]


def report(verdicts: dict[str, Verdict], resumed: set[str], left_out: list[Step],
           directory: pathlib.Path, logs: pathlib.Path) -> None:
    tests = {step: sum(read_runs(directory / step), []) for step in verdicts}
    write_times(logs / "times.tsv", tests)
    section("skipped", skipped(tests, left_out))
    section("results", [
        f"{step:<16} {verdict.text} ({verdict.seconds:.0f} s, {verdict.cpu_seconds:.0f} s of CPU"
        f"{', in an earlier run' if step in resumed else ''})"
        for step, verdict in verdicts.items()])
    failed = [step for step, verdict in verdicts.items() if verdict.has_failed]
    section("errors", [line for step in failed for line in errors(logs / f"{step}.log")])
    section("failed tests", [line for step in failed for line in failed_tests(step, tests[step])])
    section("to repeat only what failed", [" ".join(["./dev test", *failed])] if failed else [])
    counts = collections.Counter(test.outcome for step in tests for test in tests[step])
    print(f"\n{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
