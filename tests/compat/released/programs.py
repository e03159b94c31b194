"""Turns the kit's scripts and checks into parts that run against a build."""

import pathlib
from collections.abc import Sequence

from breaks import INTENDED
from builds import PYTHON, Build
from checks.context import Target
from kit import HERE
from parts import Part
from releases import RELEASES

Command = Sequence[str | pathlib.Path]


def python(script: str, *arguments: str | pathlib.Path) -> Command:
    return [PYTHON, "-P", HERE / script, *arguments]


def check(name: str, sdks: Build, nodes: Build, commit: str = RELEASES[-1]) -> Command:
    """One of checks/table.py."""
    target = Target(*map(str, (nodes.rukund, nodes.tool, sdks.folder, sdks.library, sdks.include,
                               sdks.source)))
    return [PYTHON, "-Pm", "checks", commit, name, *target]


def part(title: str, command: Command, sdks: Build, nodes: Build | None = None) -> Part:
    """A command that can import the kit and the SDKs, with a cluster if `nodes` is given."""
    paths = f"{HERE}:{sdks.environment['PYTHONPATH']}"
    return Part(title, command, sdks.environment | {"PYTHONPATH": paths}, nodes and nodes.rukund,
                breaks=INTENDED.get(title, ()))
