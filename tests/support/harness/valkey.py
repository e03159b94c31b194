"""Makes the harness start Valkey instead of Redis."""

import fcntl
import os
import pathlib
import shutil
import subprocess

import pytest

from harness.paths import ROOT


def _install() -> str:
    prefix = ROOT / "build/valkey"
    program = prefix / "bin/valkey-server"
    with open(ROOT / "tests/support/pins/valkey-conda.txt", encoding="ascii") as pins:
        fcntl.flock(pins, fcntl.LOCK_EX)  # other pytest workers may install it too
        if not program.exists():
            if not shutil.which("micromamba"):
                pytest.skip("valkey-server is not installed: install it or micromamba")
            subprocess.run(["micromamba", "create", "-qy", "-p", prefix, "--override-channels",
                            "-c", "conda-forge", "--file", pins.name], check=True, timeout=900)
    return str(program)


def use_valkey(monkeypatch: pytest.MonkeyPatch, directory: pathlib.Path) -> None:
    """Puts a link named redis-server first in PATH, for the length of the test."""
    (directory / "redis-server").symlink_to(shutil.which("valkey-server") or _install())
    monkeypatch.setenv("PATH", str(directory), prepend=os.pathsep)
