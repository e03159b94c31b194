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

KIND = pytest.StashKey[tuple[str, str]]()
ACTIONS = {races.Race.FAULT: "injects a fault or depends on memory use",
           races.Race.TIMER: "sleeps or reads a clock"}
#: In these files, about access control and the Redis scripts, the marker `full` has no effect.
ESSENTIAL = re.compile(r"tls|rights|auth|secret|permission|script")


def kind_of(item: pytest.Function) -> tuple[str, str]:
    """The kind, and the reason for it."""
    markers = {mark.name for mark in item.iter_markers()}
    for kind in "smoke", "slow":
        if kind in markers:
            return kind, f"is marked `{kind}`"
    if "nightly" in markers:
        return "faults", "is marked `nightly`"
    if "full" in markers and not ESSENTIAL.search(item.path.name):
        return "faults", "is marked `full`, the older name of `nightly`"
    function = inspect.unwrap(item.function)
    source = races.source(pathlib.Path(function.__code__.co_filename))
    for cause in source.causes(function.__qualname__):
        return "faults", f"{ACTIONS[cause.race]}, at {cause.text}"
    return "gate", "injects no fault and uses no timer" + (
        "; `full` has no effect in files about access control or scripts" * ("full" in markers))


def pytest_configure(config: pytest.Config) -> None:
    gate.is_active = config.option.markexpr == "gate"
    gate.stretch_sdks(gate.is_active)


@pytest.hookimpl(tryfirst=True)  # before -m deselects
def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    for item in items:
        item.stash[KIND] = kind_of(item)
        item.add_marker(item.stash[KIND][0])


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Iterator[None]:
    if "sdk" in getattr(item, "fixturenames", ()):  # Nightly steps repeat scenarios of the gate.
        gate.stretch_sdks(item.stash[KIND][0] == "gate")
    gate.is_in_test = True
    yield


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown() -> Iterator[None]:
    gate.is_in_test = False
    gate.stretch_sdks(gate.is_active)
    yield
