"""The backends for limits and cachelib, and code for django-redis, on both engines."""

import os
import subprocess

import pytest
from places import HERE

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("engine", ["embedded", "redis"])
@pytest.mark.parametrize("tests", ["backends_django.py", "backends_flask.py"])
def test_backends(folder, environment, tests, engine):
    paths = os.pathsep.join([environment["PYTHONPATH"], str(HERE.parents[1] / "support")])
    subprocess.run([folder / "environment/bin/python", "-B", "-m", "pytest", "-q", "--timeout=300",
                    "-c", "/dev/null", "--rootdir=.", "--noconftest", "-p", "no:cacheprovider",
                    "-p", "backends_support", "--tb=short", tests], cwd=HERE, check=True,
                   env=environment | {"RUKUN_TEST_ENGINE": engine, "PYTHONPATH": paths})
