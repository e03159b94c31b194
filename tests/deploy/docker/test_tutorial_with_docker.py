"""docs/tutorial.md and the README's first job work in a clone with Docker alone."""

import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterable, Iterator

import pytest
from plugin import has_plugin, unpack

from harness.paths import ROOT
from harness.ports import free_ports
from harness.terminal import Terminal
from harness.tutorial import LANGUAGES, SECTIONS, Reader
from harness.waiting import wait_until

pytestmark = pytest.mark.slow
BUILD_SECONDS = 1800


class DockerReader(Reader):
    setup = "Docker"

    def __init__(self, checkout: pathlib.Path, compose: str) -> None:
        inherited = {name: value for name, value in os.environ.items()
                     if name in ("PATH", "HOME") or name.startswith("DOCKER_")}
        own = {f"RUKUN_N{node}_PORT": str(port) for node, port in enumerate(free_ports(3), 1)}
        own["COMPOSE_PROJECT_NAME"] = "rukun-tutorial-test"
        super().__init__(checkout, inherited | own)
        self.compose = compose
        self.leader = ""

    def set_up(self, commands: str, terminals: Iterable[Terminal]) -> None:
        if " exec " in commands:
            for terminal in terminals:
                terminal.enter(self.adapt(commands).strip())
        else:
            self.shell(self.adapt(commands), BUILD_SECONDS)

    def rukun(self, arguments: str) -> str:
        return self.shell(f"{self.compose} exec -T toolbox rukun {arguments}")

    def adapt(self, transcript: str) -> str:
        if "compose kill" in transcript:
            (self.leader,) = re.findall(r"(?m)^(n\d) .* 0, ", self.rukun("cluster info"))
        return transcript.replace("docker compose", self.compose).replace("n2", self.leader)

    def has_nodes(self, count: int) -> bool:
        return f"{count} of 3 up" in self.rukun("cluster info || true")


@pytest.fixture(scope="module")
def clone(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    if subprocess.run(["docker", "version"], capture_output=True).returncode != 0:
        pytest.skip("no Docker engine is running")
    subprocess.run([ROOT / "docker/make-base-image"], check=True)
    directory = tmp_path_factory.mktemp("clone")
    subprocess.run(["bash", "-euo", "pipefail", "-c",
                    f"git ls-files -z | tar -c --null -T - | tar -x -C {directory}"],
                   cwd=ROOT, check=True)
    return directory


@pytest.fixture
def reader(request: pytest.FixtureRequest, clone: pathlib.Path,
           tmp_path: pathlib.Path) -> Iterator[DockerReader]:
    compose = getattr(request, "param", "docker compose")
    if not (shutil.which(compose) or " " in compose and (has_plugin() or unpack(tmp_path))):
        pytest.skip(f"{compose} is not installed")
    reader = DockerReader(clone, compose)
    yield reader
    reader.shell(f"{compose} down --volumes")


@pytest.mark.parametrize("reader, language", [
    *(("docker compose", language) for language in LANGUAGES), ("docker-compose", "Python")],
    indirect=["reader"])
def test_the_whole_tutorial(reader: DockerReader, language: str) -> None:
    def chapters() -> Iterator[str]:
        for title in SECTIONS:
            if title == "Clean up":
                wait_until(lambda: reader.has_nodes(3), 120, "the killed node returns")
            yield title
    reader.follow(language, chapters())
    assert reader.shell(f"{reader.compose} ps -q") == ""


def test_three_commands_of_the_readme_run_a_job(reader: DockerReader) -> None:
    (block,) = re.findall(r"(?s)```sh\n(docker compose up.*?)```", (ROOT / "README.md").read_text())
    assert len(block.splitlines()) == 3
    assert reader.shell(block, BUILD_SECONDS).endswith("hello\n")
