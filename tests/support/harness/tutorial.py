"""Follows docs/tutorial.md: saves its files, and replays its transcripts in two terminals."""

import abc
import contextlib
import json
import pathlib
import re
import subprocess
from collections.abc import Iterable, Iterator

from harness.paths import ROOT
from harness.terminal import Terminal
from harness.waiting import wait_until

PAGE = (ROOT / "docs/tutorial.md").read_text()
SECTIONS = dict(re.findall(r"^## (.*?)\n(.*?)(?=^## |\Z)", PAGE, re.DOTALL | re.MULTILINE))
LANGUAGES = ["Python", "Go", "TypeScript", "C", "Lua"]
SETUPS = ["Docker", "Debian"]
TAB = re.compile(r"<details.*?<summary>(.*?)</summary>(.*?)</details>", re.DOTALL)
BLOCK = re.compile(r"(?:Save as `([\w.]+)`:\n\n)?^```(\w+)\n(.*?)^```", re.DOTALL | re.MULTILINE)


def blocks(tabs: list[str], titles: Iterable[str]) -> Iterator[tuple[str, str, str]]:
    """The file name, if any, the kind and the text of each code block that these tabs show."""
    for title in titles:
        yield from BLOCK.findall(
            TAB.sub(lambda tab: tab[2] if tab[1] in tabs else "", SECTIONS[title]))


class Reader(abc.ABC):
    """Works in a directory that stands in for the checkout, with one of the SETUPS."""

    setup: str

    def __init__(self, checkout: pathlib.Path, environment: dict[str, str]) -> None:
        self.checkout = checkout
        self.environment = environment

    @abc.abstractmethod
    def set_up(self, commands: str, terminals: Iterable[Terminal]) -> None:
        """Runs a block of the section "Set up"."""

    @abc.abstractmethod
    def rukun(self, arguments: str) -> str:
        """Runs the CLI outside the terminals."""

    def adapt(self, transcript: str) -> str:
        """Makes the replacements that the page asks its reader to make."""
        return transcript

    def shell(self, command: str, seconds: int = 300) -> str:
        done = subprocess.run(["bash", "-ec", command], cwd=self.checkout, env=self.environment,
                              text=True, capture_output=True, stdin=subprocess.DEVNULL,
                              timeout=seconds)
        assert done.returncode == 0, f"{command}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def has_settled(self) -> bool:
        return bool(json.loads(self.rukun("queue stats orders -o json"))["in_flight"] == 0)

    def follow(self, language: str, titles: Iterable[str]) -> None:
        with contextlib.ExitStack() as stack:
            terminals = {f"# Terminal {number}": stack.enter_context(contextlib.closing(
                Terminal(self.checkout, self.environment))) for number in (1, 2)}
            for name, kind, text in blocks([language, self.setup], titles):
                if name:
                    (self.checkout / "tutorial" / name).write_text(text)
                elif kind == "console":
                    heading, *lines = self.adapt(text).splitlines()
                    self.replay(terminals[heading], lines, is_short=heading == "# Terminal 2")
                else:
                    self.set_up(text, terminals.values())

    def replay(self, terminal: Terminal, lines: list[str], is_short: bool) -> None:
        """`is_short` says that the last command exits by itself."""
        for line in lines:
            terminal.replay(line)
            if line.startswith("order "):  # A person is slower than the worker's ack or nack.
                wait_until(self.has_settled, 120, "the worker settles its job")
        if is_short:
            terminal.await_prompt()
