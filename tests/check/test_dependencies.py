"""The rules against cycles between directories."""

import pytest

import dependencies
import python_layers
from tree import Tree

HIGH = '#include "low/a.h"\nconst int rk_table[] = {1};\nint rk_high(int a,\n    int b)\n{\n}\n'


def findings(rule, root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return [str(finding) for finding in sorted(rule(Tree(root)))]


@pytest.mark.parametrize("name, text, found", [
    ("a.c", '#include "high/b.h"\n', "1: includes core/high/b.h"),
    ("a.c", "void rk_low(void)\n{\n    rk_high(1, 2);\n}\n", "3: uses rk_high"),
    ("a.c", "static const int *first = rk_table;\n", "1: uses rk_table"),
    ("a.h", "static inline void f(void)\n{\n    rk_high(1, 2);\n}\n", "3: uses rk_high"),
])
def test_a_cycle_is_reported_at_both_ends(tmp_path, name, text, found):
    files = {"core/low/a.h": "", "core/high/b.h": "", "core/high/b.c": HIGH}
    assert findings(dependencies.check_cycles, tmp_path, files | {f"core/low/{name}": text}) == [
        "core/high/b.c:1: includes core/low/a.h, in the cycle core/high -> core/low -> core/high",
        f"core/low/{name}:{found}, in the cycle core/low -> core/high -> core/low"]


def test_a_cycle_through_three_directories(tmp_path):
    files = {f"core/{one}/x.h": f'#include "{other}/x.h"\n' for one, other in ("ab", "bc", "ca")}
    found = findings(dependencies.check_cycles, tmp_path, files)
    assert len(found) == 3 and found[0].endswith("core/a -> core/b -> core/c -> core/a")


def test_comments_types_and_callbacks_are_no_dependencies(tmp_path):
    assert findings(dependencies.check_cycles, tmp_path, {
        "core/high/b.c": HIGH, "core/low/a.h": "struct rk_high;\n",
        "core/low/a.c": "/* rk_high() */\nvoid rk_low(struct rk_high *h)\n{\n    h->call();\n}\n",
    }) == []


@pytest.mark.parametrize("names, found", [
    ("abc", []),
    ("abcd", ["clients/c/src/a.c:1: 4 files depend on each other (the limit is 3): "
              "a.c, b.c, c.c, d.c"]),
])
def test_a_cycle_of_files_in_librukun(tmp_path, names, found):
    calls = [*zip(names, names[1:] + names[0]), ("caller", "a")]
    files = {f"clients/c/src/{one}.c": f"void rk_{one}(void)\n{{\n    rk_{other}();\n}}\n"
             for one, other in calls}
    assert findings(dependencies.check_file_cycles, tmp_path, files) == found


@pytest.mark.parametrize("parent, cycles", [("core/state/queues", 0), ("core/state/locks", 2)])
def test_a_module_includes_its_subdirectories(tmp_path, parent, cycles):
    files = {f"{parent}/a.h": '#include "part/b.h"\n', f"{parent}/part/b.h": '#include "../a.h"\n'}
    assert len(findings(dependencies.check_cycles, tmp_path, files)) == cycles


TYPED = "from typing import TYPE_CHECKING\nif TYPE_CHECKING:\n    "


@pytest.mark.parametrize("path, text, found", [
    ("locks/b.py", "from .. import errors\nimport os", []),
    ("locks/b.py", TYPED + "from ..client import Client", ["3: locks may not import client"]),
    ("locks/b.py", "def f():\n    import rukun.client", ["2: locks may not import client"]),
    ("caches/c.py", "from rukun.locks import b", ["1: caches may not import locks"]),
    ("locks/b.py", TYPED + "from .a import A", [
        "1: this import is in the cycle locks/a.py -> locks/b.py -> locks/a.py",
        "3: this import is in the cycle locks/b.py -> locks/a.py -> locks/b.py"]),
    ("new.py", "", ["1: is in no layer: see LAYERS in tests/check/python_layers.py"]),
])
def test_the_imports_of_the_python_package_run_one_way(tmp_path, path, text, found):
    files = {"errors.py": "", "client.py": "from .locks import a", "locks/a.py": "from . import b",
             "locks/b.py": "", path: text}
    assert [line.split(":", 1)[1] for line in findings(python_layers.check_imports, tmp_path, {
        python_layers.PACKAGE + name: text for name, text in files.items()})] == found
