"""A test that sleeps or reads a clock must be marked, because it then leaves the gate.

`timed.txt` lists the tests that are older than this rule."""

import ast
import pathlib
import re
import sys
from collections.abc import Iterator

from tree import Finding, Tree

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "support"))
from harness import races  # noqa: E402

OLDER = "tests/check/timed.txt"
MARKER = re.compile(r"pytest\.mark\.(nightly|full|slow)\b")
ADVICE = ("sleeps or reads a clock, so it cannot run in the gate; wait for a condition with "
          "wait_until, or mark it `nightly`")


def is_marked(source: races.Source, test: ast.FunctionDef) -> bool:
    of_file = source.definitions.get("pytestmark", ast.List([]))
    markers = [*test.decorator_list, *getattr(of_file, "elts", [of_file])]
    return any(MARKER.match(ast.unparse(marker)) for marker in markers)


def timed_tests(tree: Tree) -> Iterator[tuple[str, str, int]]:
    """Tests that inject a fault are nightly anyway."""
    for path in tree.select(".py", under=tuple(f"tests/{name}/" for name in races.DIRECTORIES)):
        if not path.rpartition("/")[2].startswith("test_"):
            continue
        source = races.Source(tree.root / path)
        for name, node in source.definitions.items():
            if isinstance(node, ast.FunctionDef) and node.name.startswith("test_") and \
                    source.races(name) == races.Race.TIMER and not is_marked(source, node):
                yield path, name, node.lineno


def check_timers(tree: Tree) -> Iterator[Finding]:
    older = tree.text(OLDER).splitlines() if OLDER in tree.paths else []
    unused = {line for line in older if not line.startswith("#")}
    for path, name, line in timed_tests(tree):
        if f"{path}::{name}" not in older:
            yield Finding(path, line, f"{name} {ADVICE}")
        unused.discard(f"{path}::{name}")
    for test in unused:
        yield Finding(OLDER, older.index(test) + 1, f"{test} no longer needs this line", True)
