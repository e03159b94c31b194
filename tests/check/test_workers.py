"""A parallel run fails whenever a serial one would."""

import subprocess
import sys

import pytest

from harness.paths import script_environment


@pytest.mark.parametrize("code, more, status", [
    ("", [], 0),
    ("os.abort()", [], 1),
    ("atexit.register(os.abort)", [], 1),
    ("", ["test_missing.py"], 4),
])
def test_exit_status(tmp_path, code, more, status):
    (tmp_path / "test_a.py").write_text(f"import atexit, os\n{code}\ndef test_a(): pass\n")
    done = subprocess.run(
        [sys.executable, "-B", "-m", "pytest", "-p", "harness.workers", "-n", "1",
         "--max-worker-restart", "0", "test_a.py", *more], cwd=tmp_path, env=script_environment(),
        capture_output=True, text=True, timeout=120)
    assert done.returncode == status, done.stdout + done.stderr
