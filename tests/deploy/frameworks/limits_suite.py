"""A pytest plugin that runs the tests of `limits` on the storage that STORAGE names.

Their own conftest.py starts many servers in containers. See test_suites.py."""

import inspect
import os
import re
import sys
import types

import limits
import pytest
import rukun.backends.limits  # noqa: F401

STORAGE = os.environ["STORAGE"]
#: A test that reads the clock, or uses one of the suite's helpers that wait for a window.
TIMED = re.compile(r"\btime\.(time|sleep)\(|\bwindow\(|@fixed_start")
sys.modules["pytest_lazy_fixtures"] = types.SimpleNamespace(lf=str)


@pytest.hookimpl(tryfirst=True)
def pytest_generate_tests(metafunc):
    """Replaces the list of storages. It runs before pytest reads the markers."""
    if "uri" not in metafunc.fixturenames:
        return
    values = {"uri": STORAGE, "args": {}, "fixture": None,
              "expected_instance": type(limits.storage.storage_from_string(STORAGE))}
    for node in metafunc.definition.listchain():
        node.own_markers[:] = [mark for mark in node.own_markers if mark.name != "parametrize"]
    names = [name for name in values if name in metafunc.fixturenames]
    metafunc.parametrize(names, [[values[name] for name in names]], ids=["storage"])


def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    """Some tests measure milliseconds. A failed concurrency test means a miscounted hit."""
    for item in items:
        is_timed = TIMED.search(inspect.getsource(item.function))
        if is_timed and item.path.name != "test_concurrency.py":
            item.add_marker(pytest.mark.flaky(reruns=5), append=False)  # before the suite's own


@pytest.fixture(autouse=True)
def empty_storage():
    limits.storage.storage_from_string(STORAGE).reset()
