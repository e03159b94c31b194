"""Fails if no step runs a test, or if no step runs a cluster test on Redis.

Standard input has the runs of pytest and ctest, as `list_runs` in tests/steps.sh prints them.
Skips that depend on the machine, such as those for root, are not considered."""

import ast
import collections
import contextlib
import dataclasses
import io
import json
import multiprocessing
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

import pytest

from harness.engine_markers import ENGINES, reason_to_skip
from harness.kinds import KIND
from harness.paths import BUILD

ON_BOTH_ENGINES = re.compile(r"tests/(api|faults)/(?!redis/|sqs/|cli/)")


@dataclasses.dataclass
class Test:
    name: str  # the node ID
    engines: set[str]  # those that its markers allow
    driver: str | None  # of a conformance scenario
    kind: tuple[str, str] | None  # with its reason

    @classmethod
    def of(cls, item: pytest.Item) -> "Test":
        parameters = item.callspec.params if hasattr(item, "callspec") else {}
        engines = {engine for engine in ENGINES if not reason_to_skip(item, engine)}
        return cls(item.nodeid, set() if item.get_closest_marker("skip") else engines,
                   getattr(parameters.get("sdk"), "name", None), item.stash.get(KIND, None))


@dataclasses.dataclass
class Run:
    engine: str
    drivers: str  # separated by commas, or empty for all
    arguments: tuple[str, ...]

    def executes(self, test: Test) -> bool:
        return self.engine in test.engines and \
            (not self.drivers or test.driver in (None, *self.drivers.split(",")))


def collect(arguments: tuple[str, ...]) -> list[Test]:
    """Works once in a process, because collecting changes the imported test modules."""
    tests = []

    class Recorder:
        def pytest_collection_finish(self, session: pytest.Session) -> None:
            tests.extend(map(Test.of, session.items))

    with contextlib.redirect_stdout(io.StringIO()) as output:
        status = pytest.main(["--collect-only", "-qq", "-p", "no:harness.engines", *arguments],
                             [Recorder()])
    if status not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        raise RuntimeError(f"cannot collect {' '.join(arguments)}:\n{output.getvalue()}")
    return tests


def check_pytest(files: list[pathlib.Path], runs: list[Run]) -> Iterator[str]:
    directories = sorted({(str(pathlib.Path(*path.parent.parts[:3])),) for path in files})
    selections = list(dict.fromkeys(directories + [run.arguments for run in runs]))
    with multiprocessing.Pool(maxtasksperchild=1) as pool:
        collected = dict(zip(selections, pool.map(collect, selections, chunksize=1)))
    engines = collections.defaultdict(set)
    for run in runs:
        for test in filter(run.executes, collected[run.arguments]):
            engines[test.name].add(run.engine)
    functions = {name.partition("[")[0] for name in engines}

    tests = [test for directory in directories for test in collected[directory]]
    for test in tests:
        if test.driver and not test.engines and test.name.partition("[")[0] in functions:
            continue  # This SDK lacks a capability, and another one runs the scenario.
        if test.name not in engines:
            yield f"{test.name}: no step runs this test"
        elif ON_BOTH_ENGINES.match(test.name) and \
                engines[test.name] == {"embedded"} != test.engines:
            yield f"{test.name}: no step runs this test on Redis, and it is not marked `embedded`"
    for path in sorted(set(map(str, files)) - {test.name.partition("::")[0] for test in tests}):
        yield f"{path}: pytest finds no test in this file"


def check_conditions(path: pathlib.Path) -> Iterator[str]:
    """A condition on the engine would hide from this program where a test runs."""
    source = path.read_text()
    for node in ast.walk(ast.parse(source if "skip" in source else "")):
        if isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "skipif":
            condition: ast.AST = node
        elif isinstance(node, ast.If) and ast.unparse(node.body[-1]).startswith("pytest.skip("):
            condition = node.test
        else:
            continue
        if re.search(r"ENGINE|HAS_FAULTS|\.redis\b", ast.unparse(condition)):
            yield f"{path}:{node.lineno}: use the marker `embedded` or `engines` for this skip"


def ctest_names(*arguments: str) -> set[str]:
    listing = subprocess.check_output(["ctest", "--test-dir", BUILD, "--show-only=json-v1",
                                       *arguments])
    return {test["name"] for test in json.loads(listing)["tests"]}


def main() -> int:
    for variable in ("RUKUN_TEST_ENGINE", "RUKUN_TEST_DRIVERS", "PYTEST_ADDOPTS"):
        os.environ.pop(variable, None)
    rows = [line.split("\t") for line in sys.stdin.read().splitlines()]
    unused = ctest_names("-LE", "bench").difference(
        *(ctest_names(*row[2:]) for row in rows if row[0] == "ctest"))
    findings = [f"{name}: no step runs this test" for name in sorted(unused)]

    runs = [Run(row[1], row[2], tuple(row[3:])) for row in rows if row[0] == "pytest"]
    files = sorted(pathlib.Path("tests").rglob("test_*.py"))
    findings += [finding for path in files for finding in check_conditions(path)]
    findings += check_pytest(files, runs)
    print(*findings, f"inventory: {len(files)} files, {len(runs)} runs, {len(findings)} findings",
          sep="\n")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
