"""inventory.py in a project with a few tests."""

import shutil
import subprocess
import sys

import pytest

from harness.paths import ROOT, TESTS, script_environment

EMBEDDED = "pytest\tembedded\t\ttests/faults\t-m\tnot slow\n"
REDIS = EMBEDDED.replace("embedded", "redis")
CTEST = "ctest\tbuild\t-R\ttest_wal\n"
EVERYTHING = CTEST + EMBEDDED + REDIS
REDIS_ONLY = "@pytest.mark.engines('redis', reason='r')"
UNUSED = "test_a.py::test_a: no step runs this test"


@pytest.mark.parametrize("before, runs, finding", [
    ("", EVERYTHING, None),
    ("@pytest.mark.embedded('r')", CTEST + EMBEDDED, None),
    (REDIS_ONLY, EVERYTHING, None),
    (REDIS_ONLY, CTEST + EMBEDDED, UNUSED),
    ("@pytest.mark.slow", EVERYTHING, UNUSED),
    ("@pytest.mark.skip", EVERYTHING, UNUSED),
    ("", CTEST, UNUSED),
    ("", CTEST + EMBEDDED, "on Redis, and it is not marked `embedded`"),
    ("", EMBEDDED + REDIS, "test_wal: no step runs this test"),
    ("pytest.importorskip('missing')", EVERYTHING, "pytest finds no test in this file"),
    ("ENGINE = 1\n@pytest.mark.skipif(ENGINE == 1, reason='r')", EVERYTHING, "for this skip"),
], ids=lambda value: "")
def test_findings(tmp_path, before, runs, finding):
    (tmp_path / "tests/faults").mkdir(parents=True)
    (tmp_path / "tests/faults/test_a.py").write_text(f"import pytest\n{before}\ndef test_a(): ...")
    (tmp_path / "CTestTestfile.cmake").write_text("add_test(test_wal true)\n")
    shutil.copy(ROOT / "pytest.ini", tmp_path)
    done = subprocess.run([sys.executable, TESTS / "check/inventory.py"], cwd=tmp_path, input=runs,
                          env=script_environment() | {"RUKUN_BUILD": str(tmp_path)},
                          capture_output=True, text=True, timeout=120)
    *findings, _ = done.stdout.splitlines()
    assert done.returncode == len(findings) == bool(finding), done.stdout + done.stderr
    assert all(line.endswith(finding) for line in findings)
