"""where.py in a project with a few tests."""

import shutil
import subprocess
import sys

import pytest

from harness.paths import ROOT, TESTS, script_environment

RUNS = """\
step|unit|default
ctest|build|-LE|long
step|api|default
pytest|embedded||tests/faults|-m|gate
pytest|redis||tests/faults|-m|gate|--deselect|tests/faults/test_a.py::test_deselected
step|faults/cluster|nightly
pytest|embedded||tests/faults|-m|faults
pytest|redis||tests/faults|--ignore=tests/faults/test_a.py|-m|faults
step|seeds/long|nightly
ctest|build|-L|long
""".replace("|", "\t")
SOURCE = """\
import pytest, time
def crash(node): node.kill()
def test_plain(): ...
def test_deselected(): ...
def test_kills(): crash(None)
def test_sleeps(): time.sleep(1)
@pytest.mark.full
def test_marked(): ...
@pytest.mark.slow
def test_unused(): ...
"""
FILE = "tests/faults/test_a.py"
NIGHTLY = "nightly: step faults/cluster, on embedded"


def where(root, target):
    (root / "tests/faults").mkdir(parents=True)
    (root / FILE).write_text(SOURCE)
    (root / "CTestTestfile.cmake").write_text(
        "add_test(test_wal true)\nset_tests_properties(test_wal PROPERTIES LABELS long)\n")
    shutil.copy(ROOT / "pytest.ini", root)
    shutil.copy(TESTS / "conftest.py", root / "tests")
    return subprocess.run([sys.executable, TESTS / "check/where.py", target], cwd=root, input=RUNS,
                          env=script_environment() | {"RUKUN_BUILD": str(root)},
                          capture_output=True, text=True, timeout=120)


@pytest.mark.parametrize("target, reason, step", [
    (f"{FILE}::test_plain", "`gate`", "./dev test: step api, on embedded, redis"),
    (f"{FILE}::test_deselected", "`gate`", "./dev test: step api, on embedded"),
    (f"{FILE}::test_kills", f"at {FILE}:2: node.kill", NIGHTLY),
    (f"{FILE}::test_sleeps", f"reads a clock, at {FILE}:6: time.sleep", NIGHTLY),
    (f"{FILE}::test_marked", "`full`, the older name of `nightly`", NIGHTLY),
    (f"{FILE}::test_unused", "is marked `slow`", "No step runs it."),
    ("test_wal", "labels decide where it runs: long", "nightly: step seeds/long")])
def test_the_reason_and_the_steps(tmp_path, target, reason, step):
    done = where(tmp_path, target)
    name, why, *steps = map(str.strip, done.stdout.splitlines())
    assert (name, steps) == (target, [step]) and reason in why, done


def test_an_unknown_test_is_an_error(tmp_path):
    done = where(tmp_path, f"{FILE}::test_pla")
    assert (done.returncode, done.stdout) == (2, "") and "no test is named" in done.stderr
