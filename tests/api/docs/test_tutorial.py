"""docs/tutorial.md works as written, in each of its languages.

The tests save the page's files, and replay its transcripts in two terminals."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Callable, Iterable, Iterator

import pytest

from harness.paths import BUILD, ROOT
from harness.rukun_cluster import Cluster
from harness.terminal import Terminal
from harness.waiting import wait_until

PAGE = (ROOT / "docs/tutorial.md").read_text()
SECTIONS = dict(re.findall(r"^## (.*?)\n(.*?)(?=^## |\Z)", PAGE, re.DOTALL | re.MULTILINE))
LANGUAGES = ["Python", "C", "Lua"]
TAB = re.compile(r"<details.*?<summary>(.*?)</summary>(.*?)</details>", re.DOTALL)
BLOCK = re.compile(r"(?:Save as `([\w.]+)`:\n\n)?^```(\w+)\n(.*?)^```", re.DOTALL | re.MULTILINE)

pytestmark = pytest.mark.embedded("the tutorial uses the cluster of ./dev up")


class Reader:
    """Works in a directory that stands in for the checkout, with a cluster of its own."""

    def __init__(self, checkout: pathlib.Path) -> None:
        self.checkout = checkout
        self.run_directory = checkout / "build/run"
        self.run_directory.mkdir(parents=True)
        (checkout / "dev").symlink_to(ROOT / "dev")
        # Nothing else is inherited, so that the page's own setup must find the SDKs.
        self.environment = {
            "PATH": os.environ["PATH"], "HOME": str(checkout), "PYTHONDONTWRITEBYTECODE": "1",
            "RUKUN_BUILD": str(BUILD), "RUKUN_RUN_DIR": str(self.run_directory),
            "RUKUN_SKIP_BUILD": "1", "RUKUN_SKIP_PACKAGES": "1"}

    def shell(self, command: str) -> str:
        done = subprocess.run(["bash", "-ec", command], cwd=self.checkout, env=self.environment,
                              text=True, capture_output=True, timeout=300)
        assert done.returncode == 0, f"{command}\n{done.stdout}\n{done.stderr}"
        return done.stdout

    def has_settled(self) -> bool:
        endpoints = ",".join((self.run_directory / "rpc").read_text().split())
        stats = self.shell(f"{BUILD}/clients/cli/rukun queue stats orders -o json "
                           f"--endpoints {endpoints}")
        return bool(json.loads(stats)["in_flight"] == 0)

    def follow(self, language: str, titles: Iterable[str]) -> None:
        with contextlib.ExitStack() as stack:
            terminals = {f"# Terminal {number}": stack.enter_context(contextlib.closing(
                Terminal(self.checkout, self.environment))) for number in (1, 2)}
            for name, kind, text in blocks(language, titles):
                if name:
                    (self.checkout / "build/tutorial" / name).write_text(text)
                elif kind == "console":
                    heading, *lines = text.splitlines()
                    self.replay(terminals[heading], lines, is_short=heading == "# Terminal 2")
                elif text != "./dev up\n":  # Each test starts its cluster, on free ports.
                    for terminal in terminals.values():
                        self.replay(terminal, [f"$ {line}" for line in text.splitlines()], True)

    def replay(self, terminal: Terminal, lines: list[str], is_short: bool) -> None:
        """`is_short` says that the last command exits by itself."""
        for line in lines:
            terminal.replay(line)
            if line.startswith("order "):  # A person is slower than the worker's ack or nack.
                wait_until(self.has_settled, 120, "the worker settles its job")
        if is_short:
            terminal.await_prompt()


def blocks(language: str, titles: Iterable[str]) -> Iterator[tuple[str, str, str]]:
    """The file name, if any, the kind and the text of each code block in that language."""
    for title in titles:
        yield from BLOCK.findall(
            TAB.sub(lambda tab: tab[2] if tab[1] == language else "", SECTIONS[title]))


def test_each_chapter_has_every_language_and_a_transcript() -> None:
    chapters = [text for title, text in SECTIONS.items() if title[0].isdigit()]
    assert len(chapters) == 6
    for text in chapters:
        assert [title for title, _ in TAB.findall(text)] == LANGUAGES and "```console" in text


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_chapters_without_kills(fresh: Callable[..., Cluster], tmp_path: pathlib.Path,
                                    language: str) -> None:
    reader = Reader(tmp_path)
    (node,) = fresh(size=1).wait_ready()
    (reader.run_directory / "rpc").write_text(node.rpc + "\n")
    reader.follow(language, [title for title in SECTIONS
                             if "Kill" not in title and title != "Clean up"])


@pytest.mark.nightly
@pytest.mark.parametrize("language", LANGUAGES)
def test_the_whole_tutorial(tmp_path: pathlib.Path, language: str) -> None:
    reader = Reader(tmp_path)
    try:
        reader.shell("./dev up --ports auto")
        reader.follow(language, SECTIONS)
    finally:
        reader.shell("./dev down")
