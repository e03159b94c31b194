"""`./dev test` in a repository with a few small steps."""

import json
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
build      default -     60 60
unit/plain default left  ${BUDGET:-60} 60
unit/asan  full    left  40 60
more       full    right 60 ${LIMIT:-60}
rare       nightly -     60 60
deploy/a   nightly -     60 60
deploy/b   nightly -     60 60
EOT
}
ran() { echo "$1" >>build/ran; eval "${!2:-}"; }
wait_for() { until grep -qx "$1" build/ran; do sleep 0.05; done; }
step_build() { ran build BUILD; }
step_unit_plain() { ran plain PLAIN; }
step_unit_asan() { ran asan ASAN; }
step_more() { ran more MORE; }
step_rare() { ran rare RARE; }
step_deploy_a() { ran a A; }
step_deploy_b() { ran b B; }
"""
PYTEST = "workers=0 run_pytest test_sample.py"
HANG = "sleep 600 & echo $! >build/pid.new; mv build/pid.new build/pid; wait"


class Checkout:
    def __init__(self, root):
        self.root = root
        shutil.copytree(ROOT / "tests/support/runner", root / "tests/support/runner")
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

    def wait_for_exit_of_hung_process(self, file="pid"):
        directory = pathlib.Path("/proc", (self.root / "build" / file).read_text().strip(), "cwd")
        wait_until(lambda: not os.path.exists(directory), what="the step's process exits")


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_each_tier_adds_steps(checkout):
    assert checkout.test("--all") == ["a", "asan", "b", "build", "more", "plain", "rare"]
    assert checkout.test("--full") == ["asan", "build", "more", "plain"]
    assert checkout.test() == ["build", "plain"]
    assert checkout.section("skipped") == ["left to --full: unit/asan more",
                                           "left to --nightly: rare deploy"]


@pytest.mark.parametrize("names, ran", [
    ("more", "more"), ("unit", "plain"), ("--full unit", "asan plain"), ("unit/asan", "asan"),
    ("deploy", "a b"), ("deploy/b", "b")])
def test_a_name_selects_a_step_or_a_part(checkout, names, ran):
    assert checkout.test(*names.split()) == sorted(["build", *ran.split()])


def test_ci_runs_each_step_of_full_once(checkout):
    assert checkout.test(command=[".ci/run"]) == ["asan", "build", "more", "plain"]


def test_a_failed_variant_fails_the_run_and_stops_nothing(checkout):
    checkout.test("--full", status=1, PLAIN="variant a false; variant b echo later")
    assert (checkout.verdict("unit"), checkout.verdict("more")) == ("FAILED", "ok")
    assert checkout.section("errors")[-2:] == ["unit-plain: later", 'unit-plain: dev: failed: "a"']
    assert checkout.section("to repeat only what failed") == ["./dev test unit/plain"]


def test_lanes_run_beside_each_other_and_their_output_does_not_mix(checkout):
    checkout.test("--full", BUILD="mkfifo build/pipe",
                  PLAIN="echo a; cat build/pipe; echo b",
                  MORE="echo c; : >build/pipe; echo d; wait_for asan; echo e", ASAN="echo f")
    assert [checkout.section(name) for name in ("unit/plain", "more", "unit/asan")] == \
        [["a", "b"], ["c", "d", "e"], ["f"]]


def test_a_part_waits_for_its_lane_or_for_the_whole_machine(checkout):
    def slowly(name):
        return f"sleep 0.5; echo {name}-ended >>build/ran"

    checkout.test("--all", BUILD=slowly("build"), PLAIN=slowly("plain"), RARE=slowly("rare"),
                  MORE="wait_for asan; " + slowly("more"))
    ran = (checkout.root / "build/ran").read_text().split()
    assert ran[:2] == ["build", "build-ended"] and ran.index("plain-ended") < ran.index("asan")
    assert ran[-5:] == ["more-ended", "rare", "rare-ended", "a", "b"]


def test_an_interruption_ends_every_lane(checkout):
    process = checkout.start("--full", PLAIN=HANG, MORE=HANG.replace("build/pid", "build/other"))
    wait_until(lambda: all((checkout.root / "build" / name).exists() for name in ("pid", "other")))
    process.send_signal(signal.SIGTERM)
    assert process.communicate(timeout=60)[0].count("did not finish") == 2
    checkout.wait_for_exit_of_hung_process()
    checkout.wait_for_exit_of_hung_process("other")


def test_no_step_runs_on_a_failed_build(checkout):
    assert checkout.test(status=1, BUILD="false") == ["build"]
    assert checkout.verdict("unit") == "FAILED: needs build"


def test_an_overrun_fails_only_a_strict_run(checkout):
    checkout.test("--full")
    assert checkout.section("results")[1].endswith(" of 100 CPU seconds)")
    checkout.test(command=[".ci/run"], BUDGET="0")
    checkout.test(BUDGET="0")
    assert checkout.section("results")[1].endswith(" of 0 CPU seconds, over budget)")
    for option in "--strict", "--all":
        checkout.test(option, status=1, BUDGET="0")
        assert checkout.verdict("unit") == "FAILED: over budget"


def test_nightly_runs_what_passed_longest_ago_across_commits(checkout):
    for oldest in "rare", "a", "b", "rare":
        assert checkout.test("--nightly", "0") == sorted(["build", oldest])
        checkout.commit()
    checkout.test("deploy/a")
    assert checkout.test("--nightly", "0") == ["b", "build"]
    assert checkout.test("--nightly", "10") == ["a", "b", "build", "rare"]


def test_nightly_repeats_a_failure_after_the_parts_that_never_ran(checkout):
    assert checkout.test("--nightly", "0", status=1, RARE="false") == ["build", "rare"]
    assert [checkout.test("--nightly", "0") for _ in range(3)] == \
        [["a", "build"], ["b", "build"], ["build", "rare"]]


def test_nightly_skips_a_part_that_does_not_fit_unless_it_is_first(checkout):
    file = checkout.root / "build/.cache/rukun/nightly.json"
    file.parent.mkdir(parents=True)
    file.write_text(json.dumps({"rare": {"passed_at": 1, "seconds": 900},
                                "deploy/a": {"passed_at": 2, "seconds": 900},
                                "deploy/b": {"passed_at": 3, "seconds": 1}}))
    assert checkout.test("--nightly", "10") == ["b", "build", "rare"]


def test_only_the_gate_may_rerun_and_the_summary_names_flaky_tests(checkout):
    flake = '[[ -n $RUKUN_TEST_FLAKY ]]; echo test_a.py::test_a >"$RUKUN_TEST_FLAKY"'
    checkout.test(PLAIN=flake)
    assert checkout.section("flaky tests, which failed once and then passed alone three times") == \
        ["unit/plain: test_a.py::test_a"]
    checkout.test("--resume", "--strict", status=1, PLAIN=flake)
    checkout.test("rare", status=1, RARE=flake)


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
    assert checkout.test("--all") == ["build", "rare"]


def test_an_edit_during_a_step_leaves_no_verdict(checkout):
    checkout.test("rare", RARE="touch source.c")
    (checkout.root / "source.c").unlink()
    assert checkout.test("rare", "--resume") == ["build", "rare"]


def test_an_interrupted_run_ends_its_steps_and_resumes(checkout):
    process = checkout.start("unit", "rare", RARE=HANG)
    wait_until((checkout.root / "build/pid").exists)
    process.send_signal(signal.SIGTERM)
    assert "did not finish" in process.communicate(timeout=60)[0] and process.returncode == 1
    checkout.wait_for_exit_of_hung_process()
    assert checkout.test("unit", "--resume", "rare") == ["build", "rare"]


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
