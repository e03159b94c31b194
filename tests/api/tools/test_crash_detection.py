"""The harness fails a test whose node crashed, whatever the test does afterwards."""

import re
import subprocess
import sys

from harness.paths import script_environment

TESTS = r'''
import contextlib, os, signal, subprocess, pytest
from harness import faults
from harness.rukun_cluster import Cluster

@pytest.fixture
def node():
    with Cluster(1, ["--groups", "1"]) as cluster:
        yield cluster.wait_ready()["n1"]

def crash(node, number=signal.SIGABRT):
    os.kill(node.process.pid, number)
    node.process.wait()

def log(node, line):
    with open(node.log, "a") as file:
        print(line, file=file)

def test_kill_twice(node):
    faults.kill_twice(faults.Run(node.cluster))

def test_expected_exit(node):
    crash(node)
    node.wait_exit(-signal.SIGABRT)

def test_abort_during_kill_twice(node):
    run = faults.Run(node.cluster)
    run.sleep = lambda *_: crash(node)
    faults.kill_twice(run)

def test_restart_after_foreign_kill(node):
    crash(node, signal.SIGKILL)
    node.cluster.start()

def test_clean_exit(node):
    crash(node, signal.SIGTERM)

def test_caught_exception(node):
    crash(node)
    with contextlib.suppress(AssertionError):
        node.kill()

def test_dropped_process_and_skip(node):
    crash(node)
    node.process = None
    pytest.skip("hides nothing")

def test_other_status_than_expected(node):
    crash(node)
    node.wait_exit(1)

def test_killed_while_aborting(node):
    log(node, "raft.c:1: assertion failed: term > 0")
    node.kill()

def test_report_in_a_log(node):
    log(node, "WARNING: ThreadSanitizer: data race (pid=1)")

def test_report_of_a_program_that_should_fail():
    subprocess.run(["gcc", "-fsanitize=undefined", "-xc", "-o", "program", "-"], check=True,
                   input=b"int main(int count, char **_) { return 1 | 1 << (count + 40); }")
    assert subprocess.run("./program", capture_output=True).returncode != 0
'''


def test_crashes_and_sanitizer_reports_fail_their_test(tmp_path):
    (tmp_path / "test_sample.py").write_text(TESTS)
    output = subprocess.run(
        [sys.executable, "-B", "-m", "pytest", "-p", "harness.crashes", "-rA"], cwd=tmp_path,
        env=script_environment() | {"PYTEST_ADDOPTS": ""}, capture_output=True, text=True,
        timeout=300).stdout
    expected = {
        "abort_during_kill_twice": "n1 exited unexpectedly with status -6",
        "restart_after_foreign_kill": "n1 exited unexpectedly with status -9",
        "clean_exit": "n1 exited unexpectedly with status 0",
        "caught_exception": "n1 exited unexpectedly",
        "dropped_process_and_skip": "n1 exited unexpectedly",
        "other_status_than_expected": "n1 exited unexpectedly",
        "killed_while_aborting": "n1 logged a fatal error",
        "report_in_a_log": "n1 has a sanitizer report",
        "report_of_a_program_that_should_fail": "runtime error: shift exponent",
    }
    assert re.findall(r"(?m)^PASSED \S+::test_(\w+)", output) == ["kill_twice", "expected_exit"]
    assert f" {len(expected)} failed, 2 passed in " in output, output
    parts = re.split(r"(?m)^_+ test_(\w+) _+$", output)
    reports = dict(zip(parts[1::2], parts[2::2]))
    for name, text in expected.items():
        assert text in reports[name], reports[name]
