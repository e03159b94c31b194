"""The interpreter for the scenarios that need Django and Celery."""

import os
import pathlib
import subprocess

from builds import PYTHON, ROOT


def install() -> pathlib.Path:
    folder = ROOT / "build/comparison-frameworks"
    if not (folder / "bin/pip").exists():
        subprocess.run([PYTHON, "-m", "venv", folder], check=True)
    subprocess.run([folder / "bin/pip", "-q", "install", "celery", "django"], check=True,
                   env=os.environ | {"PIP_CONSTRAINT": (ROOT / "tests/support/pins/pip.txt").as_uri()})
    return folder / "bin/python"
