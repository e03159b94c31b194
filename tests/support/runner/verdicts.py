"""Stores the verdict of each step by commit, so that an interrupted run can resume."""

import dataclasses
import hashlib
import json
import os
import pathlib
import shutil
import subprocess

from runner import results
from runner.plan import Part

OK, EMPTY = "ok", "nothing to run"
# Variables with these prefixes change what the steps test, except for the neutral ones.
PREFIXES = ("RUKUN_", "RUKUND_", "PYTEST_ADDOPTS", "ASAN_", "UBSAN_", "TSAN_")
NEUTRAL = ("RUKUN_ENDPOINTS", "RUKUN_BUILD", "RUKUN_RUN_DIR", "RUKUN_JOBS", "RUKUN_TEST_WORKERS",
           "RUKUN_SKIP_PACKAGES", "RUKUN_KEEP")


@dataclasses.dataclass
class Verdict:
    text: str
    seconds: float = 0
    cpu_seconds: float = 0

    @property
    def has_failed(self) -> bool:
        return self.text not in (OK, EMPTY)


def revision(root: pathlib.Path) -> str | None:
    """The commit, with a suffix for uncommitted changes, test variables and a user other than
    root, who skips some tests. None outside a git checkout."""
    def git(*arguments: str) -> bytes:
        return subprocess.run(["git", *arguments], cwd=root, check=True, capture_output=True).stdout

    if not (root / ".git").exists():
        return None
    try:
        commit = git("rev-parse", "HEAD").decode()[:12]
        changes = git("diff", "--binary", "--no-ext-diff", "HEAD")
        for name in git("ls-files", "-z", "--others", "--exclude-standard").split(b"\0"):
            path = root / os.fsdecode(name)
            if path.is_file():
                changes += name + hashlib.sha256(path.read_bytes()).digest()
    except (OSError, subprocess.CalledProcessError):
        return None
    for variable, value in sorted(os.environ.items()):
        if variable.startswith(PREFIXES) and variable not in NEUTRAL:
            changes += os.fsencode(f"{variable}={value}\0")
    if os.geteuid() != 0:
        changes += b"unprivileged"
    return f"{commit}-{hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit


class Store:
    """build/results/REVISION/STEP-PART has the part's verdict and its JUnit reports."""

    def __init__(self, root: pathlib.Path):
        self._root = root
        self._revision = revision(root)
        self.directory = root / "build/results" / (self._revision or "unversioned")

    def begin(self, part: Part) -> pathlib.Path:
        """Discards the part's earlier results, and returns the directory for the new ones."""
        reports = self.directory / part.file_name
        shutil.rmtree(reports, ignore_errors=True)
        reports.mkdir(parents=True)
        return reports

    def save(self, part: Part, verdict: Verdict) -> None:
        """Stores nothing more once the sources have changed during the run."""
        if self._revision != revision(self._root):
            self._revision = None
        if self._revision is not None:
            (self.directory / part.file_name / "verdict.json").write_text(json.dumps(vars(verdict)))

    def passed(self, part: Part, is_strict: bool) -> Verdict | None:
        """A strict run does not accept a pass that needed reruns."""
        reports = self.directory / part.file_name
        if is_strict and results.flaky_tests(reports):
            return None
        try:
            verdict = Verdict(**json.loads((reports / "verdict.json").read_text()))
        except (OSError, ValueError):
            return None
        return verdict if verdict.text == OK else None
