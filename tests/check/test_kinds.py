"""The kinds of tests, the gate's fixtures and its reruns, in a project with a few tests."""

import pathlib
import shutil
import subprocess
import sys
import textwrap

import pytest
import timers
from harness import races
from harness.paths import ROOT, TESTS, script_environment
from harness.races import Race
from tree import Tree

HEADER = """
import pathlib, time, pytest
from harness import rukun_cluster
from harness.crashes import NodeProcess
from harness.timing import sensitive_to_timing

def runs():
    with open("runs", "a+") as file:
        file.write("x")
        return file.tell()

@pytest.fixture
def server(tmp_path):
    process = NodeProcess(["sleep", "600"], tmp_path / "n1.log")
    yield process
    process.kill()
    process.wait()
"""


class Project:
    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        (root / "tests/faults").mkdir(parents=True)
        shutil.copy(ROOT / "pytest.ini", root)
        shutil.copy(TESTS / "conftest.py", root / "tests")

    def write(self, source: str, name: str = "test_a.py") -> pathlib.Path:
        file = self.root / "tests/faults" / name
        file.write_text(HEADER + textwrap.dedent(source))
        return file

    def pytest(self, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [sys.executable, "-B", "-m", "pytest", "-q", "tests/faults", *arguments],
            cwd=self.root, capture_output=True, text=True, timeout=300,
            env=script_environment() | variables | {"RUKUN_TEST_FLAKY": str(self.root / "flaky")})

    def runs(self) -> int:
        return (self.root / "runs").stat().st_size


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Project:
    return Project(tmp_path)


@pytest.mark.parametrize("source, race", [
    ("def test_a(server): worker.stop(); topic.pause()", Race.NONE),
    ("def test_a():\n try: pass\n finally: child.kill()", Race.NONE),
    ("def test_a(): cluster['n1'].stop()", Race.FAULT),
    ("def crash(node): node.kill()\nFAULTS = [crash]\ndef test_a(): FAULTS[0]", Race.FAULT),
    ("def test_a(): Redis(maxmemory='2mb')", Race.FAULT),
    ("from harness import faults\ndef test_a(): faults.Run()", Race.FAULT),
    ("from test_b import crash\ndef test_a(): crash()", Race.FAULT),
    ("def late(): time.sleep(1); yield\ndef test_a(late): pass", Race.TIMER),
    ("@pytest.fixture(autouse=True)\ndef began(): time.time()\ndef test_a(): pass", Race.TIMER),
    ("from time import monotonic as now\ndef test_a(): now()", Race.TIMER),
])
def test_races_are_found_in_the_source(project: Project, source: str, race: Race) -> None:
    project.write("def crash(node): node.restart()", "test_b.py")
    assert races.Source(project.write(source)).races("test_a") == race


def test_each_test_has_one_kind(project: Project) -> None:
    project.write("""
        def test_gate(): pass
        def test_faults_kill(node): node.kill()
        def test_faults_sleep(): time.sleep(1)
        @pytest.mark.nightly
        def test_faults_marked(): pass
        @pytest.mark.slow
        def test_slow(node): node.kill()
        @pytest.mark.smoke
        def test_smoke(node): node.kill()
        """)
    for kind, count in ("gate", 1), ("faults", 3), ("slow", 1), ("smoke", 1):
        output = project.pytest("--collect-only", "-m", kind).stdout
        assert output.count("::") == output.count(f"::test_{kind}") == count, output


def test_a_new_test_with_a_timer_needs_a_marker(project: Project) -> None:
    project.write("""
        def test_new(): time.sleep(1)
        def test_old(): time.monotonic()
        @pytest.mark.nightly
        def test_marked(): time.sleep(1)
        """)
    (project.root / "tests/check").mkdir()
    (project.root / timers.OLDER).write_text("tests/faults/test_a.py::test_old\n")
    assert [finding.text for finding in timers.check_timers(Tree(project.root))] == \
        [f"test_new {timers.ADVICE}"]


@pytest.mark.parametrize("method", ["kill", "stop", "pause"])
def test_the_gate_stops_a_hidden_fault(project: Project, method: str) -> None:
    project.write(f"""
        def test_a(server):
            runs()
            one = object.__new__(rukun_cluster.Node)
            one.process = server
            getattr(one, "{method}")()
        """)
    done = project.pytest("-m", "gate")
    assert done.returncode == 1 and "a test of the gate cannot" in done.stdout, done.stdout
    assert project.runs() == 1


def test_random_pauses_stop_and_continue_a_node(project: Project) -> None:
    project.write("""
        def test_a(server):
            stat = pathlib.Path(f"/proc/{server.pid}/stat")
            for state in "tS":
                rukun_cluster.wait_until(lambda: stat.read_text().split()[2] == state, 60)
        """)
    done = project.pytest("-m", "gate", RUKUN_TEST_PAUSES="1")
    assert done.returncode == 0, done.stdout


MARKED = "def test_a(server):\n with sensitive_to_timing('why'):\n  "


@pytest.mark.parametrize("workers", ["0", "1"])
def test_a_failure_on_timing_is_rerun_and_named(project: Project, workers: str) -> None:
    project.write(MARKED + "assert runs() > 1")
    done = project.pytest("-m", "gate", "-n", workers)
    assert (done.returncode, project.runs()) == (0, 4), done.stdout
    assert (project.root / "flaky").read_text() == "tests/faults/test_a.py::test_a\n"


FIRST = MARKED + "if runs() == 1: "
NOT_COVERED = {
    "not marked": ("def test_a(server): assert runs() > 1", 1),
    "outside the marked block": (MARKED + "pass\n assert runs() > 1, 'a message is lost'", 1),
    "beside a marked test": (MARKED + "assert runs() > 1\ndef test_b(): assert runs() > 2", 2),
    "in a fixture": ("@pytest.fixture\ndef node(server): assert runs() > 1\n"
                     "def test_a(node): pass", 1),
    "not an assertion": (FIRST + "raise KeyError", 1),
    "fails again": (MARKED + "assert runs() in (2, 3)", 4),
    "skips itself": (FIRST + "assert False\n pytest.skip('r')", 2),
    "node crashes": (FIRST + "server.send_signal(10); server.wait(); assert False", 1),
    "program crashes": (FIRST + "assert -11 == 0", 1),
    "sanitizer": (FIRST + "print('ERROR: AddressSanitizer: leak'); assert False", 1),
    "too many": ("@pytest.mark.parametrize('n', range(6))\n"
                 + MARKED.replace("server", "server, n") + "assert runs() > 6", 6),
}


@pytest.mark.parametrize("case", NOT_COVERED)
def test_reruns_do_not_cover(project: Project, case: str) -> None:
    source, runs = NOT_COVERED[case]
    project.write(source)
    done = project.pytest("-m", "gate")
    assert (done.returncode, project.runs()) == (1, runs), done.stdout
    assert not (project.root / "flaky").exists()
