"""Tests can send terminal signals even if pytest runs as a background job or under nohup."""

import subprocess
import sys

import pytest

from harness.paths import script_environment

SAMPLE = """
import signal, subprocess, pytest

def test_this_process():
    with pytest.raises(KeyboardInterrupt):
        signal.raise_signal(signal.SIGINT)

@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGQUIT, signal.SIGHUP])
def test_a_child(number):
    assert subprocess.run(f"ulimit -c 0; kill -{number} $$", shell=True).returncode == -number
"""


@pytest.mark.parametrize("plugin, summary", [([], "4 failed"), (["-p", "conftest"], "4 passed")])
def test_the_harness_restores_ignored_signals(tmp_path, plugin, summary):
    (tmp_path / "test_a.py").write_text(SAMPLE)
    done = subprocess.run(
        ["env", "--ignore-signal=INT,QUIT,HUP", sys.executable, "-m", "pytest", *plugin,
         "test_a.py"], cwd=tmp_path, env=script_environment(), capture_output=True, text=True,
        timeout=120)
    assert summary in done.stdout, done.stdout + done.stderr
