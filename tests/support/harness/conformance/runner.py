"""Builds the drivers on first use, and runs a scenario for several of them at once."""

from __future__ import annotations

import concurrent.futures
import dataclasses
import fcntl
import functools
import json
import os
import pathlib
from collections.abc import Callable, Sequence

from harness import gate

from .deployment import Certificates, Deployment
from .drivers import Driver, Launch, Process
from .group import Group
from .sdk import Sdk


@dataclasses.dataclass
class Outcome:
    error: BaseException | None = None
    log: str = ""


def build_once(driver: Driver, directory: pathlib.Path) -> Launch:
    """The first process to ask builds the driver. Others with the same directory reuse it."""
    (directory / driver.name).mkdir(parents=True, exist_ok=True)
    with open(directory / f"{driver.name}.json", "a+") as record:
        fcntl.flock(record, fcntl.LOCK_EX)
        if record.seek(0, os.SEEK_END) == 0:
            json.dump(driver.build(directory / driver.name), record)
        record.seek(0)
        command, environment = json.load(record)
    return command, environment


def _key(driver: Driver) -> tuple[str, str | None]:
    return driver.name, os.environ.get(gate.STRETCH)


class Runner:
    """Keeps one process per driver for all scenarios of the gate, and one for the others."""

    def __init__(self, directory: pathlib.Path, certificates: Certificates):
        self._directory = directory
        self._environment = {"CONFORMANCE_CA": certificates.ca}
        self._builds: dict[str, concurrent.futures.Future[Launch]] = {}
        self._processes: dict[tuple[str, str | None], Process] = {}

    def launch(self, driver: Driver) -> Launch:
        """Raises the build's error every time."""
        if driver.name not in self._builds:
            build = self._builds[driver.name] = concurrent.futures.Future()
            try:
                build.set_result(build_once(driver, self._directory))
            except Exception as error:
                build.set_exception(error)
        return self._builds[driver.name].result()

    def sdk(self, driver: Driver, deployment: Deployment, group: Group) -> Sdk:
        launch = self.launch(driver)
        if _key(driver) not in self._processes:
            self._processes[_key(driver)] = Process(launch, self._environment)
        return Sdk(driver, launch, self._processes[_key(driver)], deployment, group)

    def run(self, scenario: Callable[[Sdk], object], drivers: Sequence[Driver],
            deployment: Deployment) -> dict[str, Outcome]:
        run_one = functools.partial(self._run_one, scenario, deployment, Group(len(drivers)))
        with concurrent.futures.ThreadPoolExecutor(len(drivers)) as pool:
            outcomes = list(pool.map(run_one, drivers))
        deployment.heal()
        return {driver.name: outcome for driver, outcome in zip(drivers, outcomes)}

    def _run_one(self, scenario: Callable[[Sdk], object], deployment: Deployment, group: Group,
                 driver: Driver) -> Outcome:
        outcome, sdk = Outcome(), None
        try:
            sdk = self.sdk(driver, deployment, group)
            scenario(sdk)
        except BaseException as error:
            outcome.error = error
        group.leave()
        if sdk is not None:
            outcome.log = sdk.close()
            if not sdk.process.is_running:
                outcome.error = outcome.error or RuntimeError("the driver has exited")
            if outcome.error is not None:  # its commands may still be running
                self._processes.pop(_key(driver)).close()
        return outcome

    def close(self) -> None:
        while self._processes:
            self._processes.popitem()[1].close()
