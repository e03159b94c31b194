"""The GitHub workflows agree with the table of steps, and the steps of --all stand alone."""

import os
import re
import subprocess

import yaml

from harness.paths import ROOT
from runner import plan

WORKFLOWS = {path.stem: yaml.safe_load(path.read_text())
             for path in (ROOT / ".github/workflows").glob("*.yml")}
STEPS = plan.parse(subprocess.check_output(["bash", "-c", ". tests/steps.sh && steps"], cwd=ROOT,
                                           env={"PATH": os.environ["PATH"]}, text=True))
BUILDS = {step.name for step in STEPS if re.fullmatch("build.*|drivers", step.name)}


def test_each_step_of_all_is_a_nightly_job():
    assert WORKFLOWS["nightly"]["jobs"]["step"]["strategy"]["matrix"]["step"] == \
        [step.name for step in STEPS if step.tier == "all" and step.name not in BUILDS]


def test_steps_need_only_builds():
    assert {name for step in STEPS for name in step.needs} == BUILDS


def test_a_step_of_all_is_stopped_after_20_minutes():
    assert max(step.limit_seconds for step in STEPS if step.tier == "all") == 20 * 60


def test_workflows_use_only_scripts_and_pinned_actions():
    assert WORKFLOWS.keys() == {"ci", "nightly", "release"}
    for workflow in WORKFLOWS.values():
        for step in (step for job in workflow["jobs"].values() for step in job["steps"]):
            assert re.fullmatch(r"\.ci/container [^;&|\n]+|[\w/-]+@[0-9a-f]{40}",
                                step.get("run") or step["uses"])
