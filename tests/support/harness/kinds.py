"""A pytest plugin that gives each test one kind, as a marker by which the steps select it.

    smoke   marked so
    slow    marked so
    faults  marked `nightly` or `full`, or races real processes according to races.py
    gate    all others
"""

import inspect
import pathlib
import re
from collections.abc import Iterator

import pytest

from harness import gate, races

EXPLICIT_KINDS = {"smoke", "slow"}
#: In these files, about access control and the Redis scripts, the marker `full` has no effect.
ESSENTIAL = re.compile(r"tls|rights|auth|secret|permission|script")


def has_race(item: pytest.Function) -> bool:
    function = inspect.unwrap(item.function)
    source = races.source(pathlib.Path(function.__code__.co_filename))
    return bool(source.races(function.__qualname__))


def pytest_configure(config: pytest.Config) -> None:
    gate.is_active = config.option.markexpr == "gate"


@pytest.hookimpl(tryfirst=True)  # before -m deselects
def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    for item in items:
        markers = {mark.name for mark in item.iter_markers()}
        if not markers & EXPLICIT_KINDS:
            is_marked = "nightly" in markers or \
                "full" in markers and not ESSENTIAL.search(item.path.name)
            item.add_marker("faults" if is_marked or has_race(item) else "gate")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_setup() -> Iterator[None]:
    gate.is_in_test = True
    yield


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown() -> Iterator[None]:
    gate.is_in_test = False
    yield
