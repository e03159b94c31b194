"""`./dev test` in a repository with a few small steps."""

import os
import pathlib
import shutil
import signal
import subprocess

import pytest

from harness.paths import ROOT
from harness.waiting import wait_until

STEPS = """
steps() {
    cat <<EOT
build  60 default front
back   60 default back  build
front  60 default front build
more   ${LIMIT:-60} full front build
rare   60 all     front
EOT
}
ran() { echo "$1" >>build/ran; eval "${!2:-}"; }
step_build() { ran build BUILD; }
step_back() { ran back BACK; }
step_front() { ran front FRONT; }
step_more() { ran more MORE; }
step_rare() { ran rare RARE; }
"""
PYTEST = "workers=0 run_pytest test_sample.py"
HANG = "sleep 600 & echo $! >build/pid.new; mv build/pid.new build/pid; wait"


class Checkout:
    def __init__(self, root):
        self.root = root
        shutil.copytree(ROOT / "tests/runner", root / "tests/runner")
        shutil.copy(ROOT / "dev", root)
        shutil.copytree(ROOT / ".ci", root / ".ci")
        (root / "tests/steps.sh").write_text((ROOT / "tests/steps.sh").read_text() + STEPS)
        (root / ".gitignore").write_text("build\n")
        (root / "build").mkdir()
        self.commit()

    def commit(self):
        subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@example.org "
                       "-c commit.gpgsign=false commit -q --allow-empty -m change", shell=True,
                       cwd=self.root, check=True)

    def start(self, *arguments, command=("./dev", "test"), **variables):
        (self.root / "build/ran").write_text("")
        return subprocess.Popen(
            [*command, *arguments], cwd=self.root, stdout=subprocess.PIPE, text=True,
            env={"PATH": os.environ["PATH"], "RUKUN_SKIP_PACKAGES": "1", **variables})

    def test(self, *arguments, status=0, **options):
        """Returns the steps that ran."""
        process = self.start(*arguments, **options)
        self.output = process.communicate(timeout=120)[0]
        assert process.returncode == status, self.output
        return sorted((self.root / "build/ran").read_text().split())

    def section(self, title):
        return self.output.partition(f"== {title}\n")[2].partition("\n\n")[0].splitlines()

    def verdict(self, step):
        return dict(line.partition(" (")[0].split(None, 1)
                    for line in self.section("results"))[step]

    def wait_for_exit_of_hung_process(self):
        directory = pathlib.Path("/proc", (self.root / "build/pid").read_text().strip(), "cwd")
        wait_until(lambda: not os.path.exists(directory), what="the step's process exits")


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_each_tier_adds_steps(checkout):
    assert checkout.test("--all") == ["back", "build", "front", "more", "rare"]
    assert checkout.test("--full") == ["back", "build", "front", "more"]
    assert checkout.test() == ["back", "build", "front"]
    assert checkout.section("skipped") == ["steps of --full: more", "steps of --all: rare"]
    assert checkout.test("more") == ["build", "more"]


def test_ci_repeats_only_the_build(checkout):
    assert checkout.test(command=[".ci/run"]) == ["back", "build", "build", "front", "more"]


def test_the_back_lane_has_the_lowest_priority_in_the_same_session(checkout):
    checkout.test(FRONT="touch build/go",
                  BACK="until [[ -e build/go ]]; do sleep 0.05; done; ps -o nice=,sid= $$")
    assert checkout.section("back")[0].split() == ["19", str(os.getsid(0))]


@pytest.mark.parametrize("step", ["back", "front"])
def test_a_failed_variant_fails_the_run_and_stops_nothing(checkout, step):
    checkout.test("--full", status=1, **{step.upper(): "variant a false; variant b echo later"})
    assert (checkout.verdict(step), checkout.verdict("more")) == ("FAILED", "ok")
    assert checkout.section("errors")[-2:] == [f"{step}: later", f'{step}: dev: failed: "a"']


def test_no_step_runs_on_a_failed_build(checkout):
    assert checkout.test(status=1, BUILD="false") == ["build"]
    assert checkout.verdict("front") == "FAILED: needs build"


def test_all_resumes_only_with_the_same_sources_and_settings(checkout):
    everything = checkout.test("--all", status=1, MORE="false")
    assert checkout.test("--all") == ["build", "more"]
    assert checkout.test("--all") == []
    assert checkout.test("--all", RUKUN_TEST_SCALE="2") == everything
    for text in ("untracked", "changed"):
        (checkout.root / "source.c").write_text(text)
        assert checkout.test("--all") == everything
        checkout.commit()
        assert checkout.test("--all") == everything


def test_a_later_failure_replaces_a_pass(checkout):
    checkout.test("--all")
    checkout.test("rare", status=1, RARE="false")
    assert checkout.test("--all") == ["rare"]


def test_an_edit_during_a_step_leaves_no_verdict(checkout):
    checkout.test("rare", RARE="touch source.c")
    (checkout.root / "source.c").unlink()
    assert checkout.test("rare", "--resume") == ["rare"]


def test_an_interrupted_run_ends_its_steps_and_resumes(checkout):
    process = checkout.start("front", "rare", RARE=HANG)
    wait_until((checkout.root / "build/pid").exists)
    process.send_signal(signal.SIGTERM)
    assert "did not finish" in process.communicate(timeout=60)[0] and process.returncode == 1
    checkout.wait_for_exit_of_hung_process()
    assert checkout.test("front", "--resume", "rare") == ["rare"]


def test_a_step_ends_at_its_time_limit(checkout):
    checkout.test("more", status=1, LIMIT="1", MORE="sleep 600")
    assert checkout.verdict("more") == "FAILED: timed out after 1 s"


@pytest.mark.parametrize("source", ["", "import pytest\ndef test_a(): pytest.skip('no')"])
def test_a_step_with_nothing_to_run_fails_in_ci(checkout, source):
    (checkout.root / "test_sample.py").write_text(source)
    checkout.test("rare", RARE=PYTEST)
    assert checkout.verdict("rare") == "nothing to run"
    checkout.test("rare", "--resume", status=1, RARE=PYTEST, CI="true")
    assert checkout.verdict("rare") == "FAILED: nothing to run"


def test_a_skip_of_ctest_is_reported_with_its_cause(checkout):
    (checkout.root / "build/CTestTestfile.cmake").write_text(
        'add_test(traces sh -c "echo no files; exit 77")\n'
        "set_tests_properties(traces PROPERTIES SKIP_RETURN_CODE 77)\n")
    checkout.test("rare", status=1, RARE="run_ctest build", CI="true")
    assert checkout.section("skipped") == ["rare: traces: no files (1)"]


def test_the_summary_has_skips_failures_and_times(checkout):
    (checkout.root / "test_sample.py").write_text(
        "import pytest\ndef test_a(): pass\ndef test_b(): assert 0.7 < 0.5\n"
        "def test_c(): pytest.skip('needs root')\n")
    (checkout.root / "build/CTestTestfile.cmake").write_text("add_test(test_wal false)\n")
    checkout.test("more", "rare", status=1, MORE="run_ctest build", RARE=PYTEST)
    assert checkout.section("skipped") == ["rare: needs root (1)"]
    assert checkout.section("errors")[-2:] == ["rare: E   assert 0.7 < 0.5",
                                               "rare: test_sample.py:3: AssertionError"]
    assert checkout.section("failed tests") == ["more: test_wal", "rare: test_sample::test_b"]
    assert checkout.section("to repeat only what failed") == ["./dev test more rare"]
    assert "\n1 passed, 2 failed, 1 skipped\ntests: FAILED" in checkout.output
    assert "\trare\ttest_sample::test_a\n" in (checkout.root / "build/log/times.tsv").read_text()
