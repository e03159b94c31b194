"""The end of the output: what was skipped, the verdicts, and why tests failed."""

import collections
import pathlib
import re

from runner.plan import Part
from runner.results import Result, flaky_tests, read_runs
from runner.verdicts import OK, Verdict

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


def skipped(tests: Tests, left_out: list[Part]) -> list[str]:
    counts = collections.Counter((step, test.reason) for step in tests for test in tests[step]
                                 if test.outcome == "skipped")
    lines = [f"{step}: {reason} ({count})" for (step, reason), count in counts.items()]
    if names := [part.name for part in left_out if part.tier == "full"]:
        lines.append(f"left to --full: {' '.join(names)}")
    if steps := dict.fromkeys(part.step for part in left_out if part.tier == "nightly"):
        lines.append(f"left to --nightly: {' '.join(steps)}")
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


def result_line(step: str, verdicts: dict[Part, Verdict], resumed: set[Part]) -> str:
    """Adds up the parts of a step."""
    parts = {part: verdict for part, verdict in verdicts.items() if part.step == step}
    worst = max(parts.values(), key=lambda verdict: (verdict.has_failed, verdict.text != OK))
    cpu_seconds = sum(verdict.cpu_seconds for verdict in parts.values())
    budget_seconds = sum(part.budget_seconds for part in parts)
    return (f"{step:<11} {worst.text} ({sum(one.seconds for one in parts.values()):.0f} s, "
            f"{cpu_seconds:.0f} of {budget_seconds} CPU seconds"
            f"{', over budget' if cpu_seconds > budget_seconds else ''}"
            f"{', in an earlier run' if resumed.issuperset(parts) else ''})")


def report(verdicts: dict[Part, Verdict], resumed: set[Part], left_out: list[Part],
           directory: pathlib.Path, logs: pathlib.Path) -> None:
    tests = {part.name: sum(read_runs(directory / part.file_name), []) for part in verdicts}
    write_times(logs / "times.tsv", tests)
    section("skipped", skipped(tests, left_out))
    section("results", [result_line(step, verdicts, resumed)
                        for step in dict.fromkeys(part.step for part in verdicts)])
    flaky = [f"{part.name}: {name}" for part in verdicts
             for name in flaky_tests(directory / part.file_name)]
    section("flaky tests, which failed once and then passed alone three times", flaky)
    failed = [part for part, verdict in verdicts.items() if verdict.has_failed]
    section("errors", [line for part in failed for line in errors(logs / f"{part.file_name}.log")])
    section("failed tests",
            [line for part in failed for line in failed_tests(part.name, tests[part.name])])
    section("to repeat only what failed",
            [" ".join(["./dev test", *(part.name for part in failed)])] if failed else [])
    counts = collections.Counter(test.outcome for step in tests for test in tests[step])
    print(f"\n{counts['passed']} passed, {counts['failed']} failed"
          f"{f' ({len(flaky)} flaky)' if flaky else ''}, {counts['skipped']} skipped")
