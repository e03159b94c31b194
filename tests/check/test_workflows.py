"""The GitHub workflows and the test directories agree with the table of steps."""

import os
import re
import subprocess

import yaml

from harness.paths import ROOT
from runner import plan

WORKFLOWS = {path.stem: yaml.safe_load(path.read_text())
             for path in (ROOT / ".github/workflows").glob("*.yml")}
PARTS = plan.parse(subprocess.check_output(["bash", "-c", ". tests/steps.sh && steps"], cwd=ROOT,
                                           env={"PATH": os.environ["PATH"]}, text=True))
SETUP_MINUTES = 20  # for the packages and the build


def limit_minutes(job):
    return job["timeout-minutes"] - SETUP_MINUTES


def test_each_nightly_part_is_in_one_job_that_outlasts_it():
    job = WORKFLOWS["nightly"]["jobs"]["step"]
    groups = [plan.select(PARTS, "default", [name]) for name in job["strategy"]["matrix"]["step"]]
    assert sum(groups, []) == [part for part in PARTS if part.tier == "nightly"]
    for parts in groups:
        assert sum(part.limit_seconds for part in parts) <= 60 * limit_minutes(job)
    assert job["timeout-minutes"] <= 360  # GitHub stops every job then.


def test_the_budgets_of_the_gate_fit_its_jobs_on_one_cpu():
    budget_seconds = sum(part.budget_seconds for part in plan.select(PARTS, "full", []))
    for job in WORKFLOWS["ci"]["jobs"]["test"], WORKFLOWS["nightly"]["jobs"]["gate"]:
        assert budget_seconds <= 60 * limit_minutes(job)


def test_each_directory_with_python_tests_has_a_step():
    directories = {path.relative_to(ROOT).parts[1] for path in ROOT.glob("tests/**/test_*.py")}
    assert directories <= set(re.findall(r"\btests/(\w+)", (ROOT / "tests/steps.sh").read_text()))


def test_workflows_use_only_scripts_and_pinned_actions():
    assert WORKFLOWS.keys() == {"ci", "nightly", "release"}
    for workflow in WORKFLOWS.values():
        for step in (step for job in workflow["jobs"].values() for step in job["steps"]):
            assert re.fullmatch(r"\.ci/container [^;&|\n]+|[\w/-]+@[0-9a-f]{40}",
                                step.get("run") or step["uses"])
