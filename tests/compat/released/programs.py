"""Turns the programs in a release's table into parts that run against a build."""

import pathlib
from collections.abc import Iterable, Iterator, Sequence

from builds import PYTHON, Build
from kit import HERE
from parts import Part
from tables import Program, Release, Target

Command = Sequence[str | pathlib.Path]


def python(script: str, *arguments: str | pathlib.Path) -> Command:
    return [PYTHON, "-P", HERE / script, *arguments]


def part(title: str, command: Command, sdks: Build, nodes: Build | None = None) -> Part:
    """A command that can import the kit and the SDKs, with a cluster if `nodes` is given."""
    paths = f"{HERE}:{sdks.environment['PYTHONPATH']}"
    return Part(title, command, sdks.environment | {"PYTHONPATH": paths}, nodes and nodes.rukund)


def parts_from(release: Release, programs: Iterable[Program], sdks: Build,
               nodes: Build) -> Iterator[Part]:
    target = Target(*map(str, (nodes.rukund, nodes.tool, sdks.library, sdks.include, sdks.source)))
    values = target._asdict() | {"bindings": target.bindings, "python": PYTHON, "kit": HERE,
                                 "commit": release.commit}
    for name, command, needs_cluster in programs:
        yield part(f"{release.commit}/{name}", [word.format(**values) for word in command], sdks,
                   nodes if needs_cluster else None)
