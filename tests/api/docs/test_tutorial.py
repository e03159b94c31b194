"""docs/tutorial.md works as written with ./dev up, in each of its languages.

tests/deploy/docker/test_tutorial_with_docker.py follows it with Docker."""

import os
import pathlib
import shutil
import subprocess
from collections.abc import Callable, Iterable

import pytest

from harness.paths import BUILD, ROOT
from harness.rukun_cluster import Cluster
from harness.terminal import Terminal
from harness.tutorial import LANGUAGES, SECTIONS, SETUPS, TAB, Reader

pytestmark = pytest.mark.embedded("the tutorial uses the cluster of ./dev up")


class DebianReader(Reader):
    setup = "Debian"

    def __init__(self, checkout: pathlib.Path, language: str) -> None:
        self.run_directory = checkout / "build/run"
        self.run_directory.mkdir(parents=True)
        for name in "dev", "clients", "node_modules":
            (checkout / name).symlink_to(ROOT / name)
        (checkout / "tutorial").mkdir()
        for name in "run", "go.mod":
            shutil.copy(ROOT / "tutorial" / name, checkout / "tutorial")
        if language == "TypeScript":
            subprocess.run([ROOT / "tests/sdk/build-typescript"], check=True)
        # Nothing else is inherited, so that the page's own setup must find the SDKs.
        super().__init__(checkout, {
            "PATH": os.environ["PATH"], "HOME": str(checkout), "PYTHONDONTWRITEBYTECODE": "1",
            "GOCACHE": subprocess.check_output(["go", "env", "GOCACHE"], text=True).strip(),
            "RUKUN_BUILD": str(BUILD), "RUKUN_RUN_DIR": str(self.run_directory),
            "RUKUN_SKIP_BUILD": "1", "RUKUN_SKIP_PACKAGES": "1"})

    def set_up(self, commands: str, terminals: Iterable[Terminal]) -> None:
        if commands != "./dev up\n":  # Each test starts its cluster, on free ports.
            for terminal in terminals:
                self.replay(terminal, [f"$ {line}" for line in commands.splitlines()], True)

    def rukun(self, arguments: str) -> str:
        endpoints = ",".join((self.run_directory / "rpc").read_text().split())
        return self.shell(f"{BUILD}/clients/cli/rukun {arguments} --endpoints {endpoints}")


def test_each_chapter_has_every_language_and_a_transcript() -> None:
    chapters = [text for title, text in SECTIONS.items() if title[0].isdigit()]
    assert len(chapters) == 6
    for text in chapters:
        assert [title for title, _ in TAB.findall(text) if title not in SETUPS] == LANGUAGES
        assert "```console" in text


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_chapters_without_kills(fresh: Callable[..., Cluster], tmp_path: pathlib.Path,
                                    language: str) -> None:
    reader = DebianReader(tmp_path, language)
    (node,) = fresh(size=1).wait_ready()
    (reader.run_directory / "rpc").write_text(node.rpc + "\n")
    reader.follow(language, [title for title in SECTIONS
                             if "Kill" not in title and title != "Clean up"])


@pytest.mark.nightly
@pytest.mark.parametrize("language", LANGUAGES)
def test_the_whole_tutorial(tmp_path: pathlib.Path, language: str) -> None:
    reader = DebianReader(tmp_path, language)
    try:
        reader.shell("./dev up --ports auto")
        reader.follow(language, SECTIONS)
    finally:
        reader.shell("./dev down")
    if language == "TypeScript":  # ./run does not check types.
        reader.shell("tsc --noEmit --strict --target es2022 --module es2022 "
                     "--moduleResolution node --skipLibCheck tutorial/*.ts")
