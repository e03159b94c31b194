"""The arguments of every shared check, and the comparison of facts with a recorded list.

A fact is one line of text that describes the build, such as `symbol rukun_client_open`."""

import dataclasses
import os
import pathlib
import subprocess
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from kit import HERE, SLOW, Checks
from recording import lists


class Target(NamedTuple):
    """The paths under test. In an upgrade test, the last four belong to the last release."""

    rukund: str
    tool: str
    build: str
    library: str
    include: str
    source: str

    @property
    def bindings(self) -> str:
        return f"{self.source}/bindings/python"


@dataclasses.dataclass(frozen=True)
class Context:
    check: Checks
    commit: str
    target: Target
    may_record: bool = False

    @property
    def folder(self) -> pathlib.Path:
        return HERE / self.commit

    def recorded(self, name: str) -> pathlib.Path:
        return self.folder / "recorded" / name

    def should_record(self, name: str) -> bool:
        """A list that exists is never recorded again."""
        return self.may_record and not self.recorded(name).exists()

    def record(self, name: str, facts: Iterable[str]) -> None:
        """Writes those of the facts that the release's docs show."""
        self.recorded(name).write_text("".join(
            f"{fact}\n" for fact in lists.pinned_facts(self.commit, name, facts)))

    def lines(self, name: str) -> list[str]:
        lines = self.recorded(name).read_text().splitlines()
        if not lines:
            raise ValueError(f"{name} is empty")
        return lines

    def compare(self, name: str, facts: Iterable[str],
                is_compatible: Callable[[str], bool] = lambda line: False) -> None:
        """Each line of recorded/NAME must be among the facts, or be compatible with them."""
        current = dict.fromkeys(facts)
        if self.should_record(name):
            self.record(name, current)
        for line in self.lines(name):
            is_kept = line in current or is_compatible(line)
            similar = [] if is_kept else [
                fact for fact in current if fact.rsplit(" ", 1)[0] == line.rsplit(" ", 1)[0]]
            self.check(f"{name}: {line}", is_kept, similar[:2] or None)

    def run(self, folder: str | pathlib.Path, *command: str | pathlib.Path,
            **variables: str) -> str:
        """Returns the output of a command that must succeed."""
        result = subprocess.run(command, cwd=folder, env=os.environ | variables, text=True,
                                capture_output=True, timeout=300 * SLOW)
        self.check(" ".join(os.path.basename(word) for word in command[:3]),
                   result.returncode == 0, result.stderr + result.stdout)
        return result.stdout


def shape(value: Any, at: str = "") -> Iterator[str]:
    """The keys of a JSON document and the types of their values, such as `.nodes[].up bool`."""
    if isinstance(value, dict):
        for name, item in value.items():
            yield from shape(item, f"{at}.{name}")
    elif isinstance(value, list):
        yield f"{at} list"
        for item in value:
            yield from shape(item, at + "[]")
    else:
        kinds = {bool: "bool", int: "number", float: "number", str: "text", type(None): "null"}
        yield f"{at or '.'} {kinds[type(value)]}"
