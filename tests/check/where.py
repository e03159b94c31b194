"""./dev where TEST: prints the steps that run a test, and the reason.

Standard input has the runs of pytest and ctest, as `list_runs` in tests/steps.sh prints them."""

import argparse
import collections
import json
import multiprocessing
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterator

from inventory import Run, Test, collect, ctest_names

from harness.paths import BUILD
from harness.races import DIRECTORIES

TIERS = {"default": "./dev test", "full": "./dev test --full", "nightly": "nightly"}
Rows = list[tuple[str, list[str]]]  # a step with its tier, and the fields of one of its runs


def read_rows() -> Rows:
    rows, step = [], ""
    for fields in (line.split("\t") for line in sys.stdin.read().splitlines()):
        if fields[0] == "step":
            step = f"{TIERS[fields[2]]}: step {fields[1]}"
        else:
            rows.append((step, fields))
    return rows


def contains(outer: str, inner: str) -> bool:
    """Whether a directory, file or node ID includes another."""
    return inner == outer or inner.startswith((f"{outer}/", f"{outer}::", f"{outer}["))


def narrow(arguments: tuple[str, ...], file: str) -> tuple[str, ...]:
    """The arguments that select the same tests within one file. Empty if they select none there."""
    parser = argparse.ArgumentParser()
    for option in "-m", "-k", "--ignore", "--deselect":
        parser.add_argument(option, action="append", default=[])
    parser.add_argument("paths", nargs="*")
    given = parser.parse_intermixed_args(arguments)
    paths = [file if contains(path, file) else path for path in given.paths
             if contains(path, file) or contains(file, path)]
    if not paths or file not in given.paths and any(contains(it, file) for it in given.ignore):
        return ()
    return (*paths, *(f"-m{it}" for it in given.m), *(f"-k{it}" for it in given.k),
            *(f"--deselect={it}" for it in given.deselect))


def reason(test: Test) -> str:
    assert test.kind is not None
    if not test.engines:
        return "It is skipped" + (f", because the SDK {test.driver} lacks a capability."
                                  if test.driver else " by a marker.")
    if test.name.split("/")[1] not in DIRECTORIES:
        return "Its directory decides where it runs."
    return "Its kind is `{}`, because it {}.".format(*test.kind)


def describe_pytest(target: str, rows: Rows) -> Iterator[str]:
    file = target.partition("::")[0]
    runs = [(step, Run(fields[1], fields[2], narrow(tuple(fields[3:]), file)))
            for step, fields in rows if fields[0] == "pytest"]
    selections = list({(file,)} | {run.arguments for _, run in runs if run.arguments})
    with multiprocessing.Pool(maxtasksperchild=1) as pool:
        collected = dict(zip(selections, pool.map(collect, selections, chunksize=1)))
    groups = collections.defaultdict(list)
    for test in (test for test in collected[(file,)] if contains(target, test.name)):
        engines = collections.defaultdict(list)
        for step, run in runs:
            if run.arguments and test in collected[run.arguments] and run.executes(test):
                engines[step].append(run.engine)
        steps = [f"{step}, on {', '.join(dict.fromkeys(on))}" for step, on in engines.items()]
        groups[(reason(test), *(steps or ["No step runs it."]))].append(test.name)
    for lines, names in groups.items():
        yield "\n".join([*names, *(f"    {line}" for line in lines)])


def describe_ctest(target: str, rows: Rows) -> Iterator[str]:
    listing = subprocess.check_output(["ctest", "--test-dir", BUILD, "--show-only=json-v1"])
    path = pathlib.Path(target)
    suffix = f"_{path.parent.name}_{path.stem.removeprefix('test_')}"
    for test in json.loads(listing)["tests"]:
        if test["name"] == target or target.endswith(".c") and test["name"].endswith(suffix):
            labels = [label for it in test["properties"] if it["name"] == "LABELS"
                      for label in it["value"]]
            steps = [step for step, fields in rows
                     if fields[0] == "ctest" and test["name"] in ctest_names(*fields[2:])]
            lines = [f"Its labels decide where it runs: {', '.join(labels) or 'it has none'}.",
                     *(steps or ["No step runs it."])]
            yield "\n".join([test["name"], *(f"    {line}" for line in lines)])


def main(target: str) -> int:
    for variable in ("RUKUN_TEST_ENGINE", "RUKUN_TEST_DRIVERS", "PYTEST_ADDOPTS"):
        os.environ.pop(variable, None)
    file, separator, name = target.partition("::")
    if file.endswith(".py") and os.path.isfile(file):
        found = list(describe_pytest(os.path.relpath(file) + separator + name, read_rows()))
    else:
        found = list(describe_ctest(target, read_rows()))
    if not found:
        print(f"where: no test is named {target}; give a Python test as FILE or FILE::NAME, from "
              "the root of the checkout, or a C test as `ctest -N` lists it", file=sys.stderr)
        return 2
    print(*found, sep="\n\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
