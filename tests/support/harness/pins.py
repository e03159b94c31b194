"""A pytest plugin that makes every pip that a test starts use the versions in support/pins."""

import os

from harness.paths import TESTS


def pytest_configure() -> None:
    # pip would split a path at its spaces.
    os.environ["PIP_CONSTRAINT"] = (TESTS / "support/pins/pip.txt").as_uri()
