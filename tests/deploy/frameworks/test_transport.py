"""Runs the transport's tests in the environment that has kombu and Celery."""

import subprocess

import pytest
from places import HERE

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("tests", ["transport_kombu.py", "transport_celery.py",
                                   "transport_recovery.py", "transport_crashes.py",
                                   "transport_settings.py", "transport_urls.py",
                                   "released_formats.py", "released_roles.py"])
def test_transport(folder, environment, tests):
    subprocess.run([folder / "environment/bin/python", "-B", "-m", "pytest", "-q", "--timeout=300",
                    "-p", "no:cacheprovider", tests], cwd=HERE, env=environment, check=True)
