"""Makes each function with an `sdk` argument one test per driver.

The first of these tests runs the scenario for all drivers at once, and the others report their
stored outcomes. Other arguments must therefore be parameters or fixtures of a wider scope."""

from __future__ import annotations

import contextlib
import functools
import inspect
import os
import pathlib
import sys
import zlib
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.drivers import CAPABILITIES, selected_drivers
from harness.conformance.runner import Outcome, Runner

DRIVERS = selected_drivers()
OUTCOME = pytest.StashKey[Outcome]()


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "needs(*capabilities): skipped for SDKs that lack one")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "sdk" in metafunc.fixturenames:
        metafunc.parametrize("sdk", DRIVERS.values(), ids=list(DRIVERS), indirect=True)


def parameters(item: pytest.Item) -> dict[str, Any]:
    return dict(item.callspec.params) if hasattr(item, "callspec") else {}


def scenario_name(item: pytest.Item) -> str:
    """The same for all drivers, whose tests must therefore go to one xdist worker."""
    words = item.callspec.id.split("-")
    words.remove(parameters(item)["sdk"].name)
    return f"{zlib.crc32(repr([item.originalname, *sorted(words)]).encode()):x}"


@pytest.hookimpl(tryfirst=True)  # before xdist reads the groups
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        driver = parameters(item).get("sdk")
        if driver is not None:
            item.add_marker(pytest.mark.xdist_group(scenario_name(item)))
        for capability in (name for mark in item.iter_markers("needs") for name in mark.args):
            assert capability in CAPABILITIES, f"{item.nodeid}: unknown capability {capability}"
            if driver is not None and capability in driver.lacks:
                item.add_marker(pytest.mark.skip(f"{driver.name}: {driver.lacks[capability]}"))


def is_same_scenario(one: pytest.Function, other: pytest.Item) -> bool:
    return getattr(other, "function", None) is one.function and \
        parameters(other) | {"sdk": None} == parameters(one) | {"sdk": None}


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    if "sdk" not in parameters(pyfuncitem):
        return None
    if OUTCOME not in pyfuncitem.stash:
        items = {parameters(item)["sdk"].name: item for item in pyfuncitem.session.items
                 if is_same_scenario(pyfuncitem, item) and not item.get_closest_marker("skip")}
        fixtures: dict[str, Any] = pyfuncitem.funcargs
        scenario = functools.partial(pyfuncitem.obj, **{
            name: fixtures[name] for name in inspect.signature(pyfuncitem.obj).parameters
            if name != "sdk"})
        outcomes = fixtures["sdk"](scenario, [DRIVERS[name] for name in items])
        for name, item in items.items():
            item.stash[OUTCOME] = outcomes[name]
    outcome = pyfuncitem.stash[OUTCOME]
    sys.stderr.write(outcome.log)
    if outcome.error is not None:
        raise outcome.error
    return True


@pytest.fixture
def sdk(runner: Runner, deployment: Deployment) -> Callable[..., dict[str, Outcome]]:
    """For `pytest_pyfunc_call`, which passes the scenario an `Sdk` instead."""
    return functools.partial(runner.run, deployment=deployment)


@pytest.fixture(scope="session")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> Certificates:
    return Certificates(tmp_path_factory.mktemp("certificates") / "ca")


@pytest.fixture(scope="session")
def runner(tmp_path_factory: pytest.TempPathFactory,
           certificates: Certificates) -> Iterator[Runner]:
    directory = os.environ.get("RUKUN_TEST_BUILT_DRIVERS") or tmp_path_factory.mktemp("drivers")
    with contextlib.closing(Runner(pathlib.Path(directory), certificates)) as made:
        yield made


@pytest.fixture(scope="session")
def deployment(certificates: Certificates) -> Iterator[Deployment]:
    """Three nodes. A module or class that needs other nodes overrides this fixture."""
    with Deployment(certificates) as nodes:
        yield nodes
