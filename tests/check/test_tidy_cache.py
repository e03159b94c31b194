"""clang-tidy is skipped only for inputs that have passed."""

import shutil
import subprocess

import lint
import pytest
from harness.paths import ROOT
from tree import Tree

COMMAND = ["clang-tidy-14", "--quiet", "a.c", "--", "-std=gnu11"]


@pytest.fixture
def tree(tmp_path, monkeypatch):
    root = tmp_path / "tree"
    subprocess.run(["git", "init", "-q", root], check=True)
    shutil.copy(ROOT / ".clang-tidy", root)
    (root / "a.h").write_text("typedef double number;\n")
    (root / "a.c").write_text('#include "a.h"\ndouble f(number x) { return x / 2 * 1.0; }\n')
    monkeypatch.setenv("RUKUN_CACHE", str(tmp_path / "cache"))
    return Tree(root)


def test_unchanged_inputs_are_not_read_again(tree, monkeypatch):
    assert lint.run(tree, COMMAND) == []
    started, run = [], subprocess.run
    monkeypatch.setattr(subprocess, "run",
                        lambda words, **more: started.append(words) or run(words, **more))
    assert lint.run(tree, COMMAND) == [] and COMMAND not in started
    with open(tree.root / ".clang-tidy", "a") as rules:
        rules.write("# changed\n")
    assert lint.run(tree, COMMAND) == [] and COMMAND in started


def test_a_changed_header_is_checked_until_it_passes(tree):
    assert lint.run(tree, COMMAND) == []
    (tree.root / "a.h").write_text("typedef int number;\n")
    for _ in range(2):
        assert "integer division" in lint.run(tree, COMMAND)[0].text
