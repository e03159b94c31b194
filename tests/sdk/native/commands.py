"""Runs the tools of Go and Node as a user would, but without a network."""

import os
import pathlib
import re
import shutil
import subprocess

from harness.rukun_cluster import ROOT, RUKUND

(VERSION,) = re.findall(r"project\(rukun VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())
#: The shell's settings for Rukun belong to another cluster.
ENVIRONMENT = {name: value for name, value in os.environ.items()
               if not name.startswith(("RUKUN_", "NODE_PATH"))} | {
    "RUKUND": str(RUKUND), "GOPROXY": "off", "GOFLAGS": "-buildvcs=false",
    "npm_config_offline": "true", "npm_config_update_notifier": "false"}


def run(*command: str | pathlib.Path, cwd: pathlib.Path, **environment: str) -> str:
    """Returns the standard output. If the command fails, so does the test."""
    done = subprocess.run(command, cwd=cwd, env=ENVIRONMENT | environment, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=900)
    assert done.returncode == 0, f"{' '.join(map(str, command))}\n{done.stdout}{done.stderr}"
    return done.stdout


def copy_sdk(name: str, directory: pathlib.Path) -> pathlib.Path:
    """Copies clients/NAME without build output, so that it cannot use the rest of the checkout."""
    ignored = shutil.ignore_patterns("build", "dist", "node_modules")
    return shutil.copytree(ROOT / "clients" / name, directory / name, ignore=ignored)


def assert_reports_empty_variable(*command: str | pathlib.Path, cwd: pathlib.Path) -> None:
    """The command prints its error. It has its own network, so it reaches no default port."""
    isolated = ("unshare", "--map-root-user", "--net", *command)
    assert "RUKUN_ENDPOINTS is empty" in run(*isolated, cwd=cwd, RUKUN_ENDPOINTS="")
    error = run(*isolated, cwd=cwd)
    assert "cannot connect" in error and "is empty" not in error
