"""Loads the plugins of the harness for every Python test."""

import sys

import pytest

from harness.paths import BUILD

pytest.register_assert_rewrite("harness.conformance")
pytest_plugins = ["harness.crashes", "harness.engines", "harness.kinds", "harness.pauses",
                  "harness.pins", "harness.reruns", "harness.resending", "harness.signals",
                  "harness.workers"]

# The SDK under test is a build product, so pytest.ini cannot name its directory.
sys.path.insert(0, str(BUILD / "bindings" / "python"))
