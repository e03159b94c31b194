"""Finds the examples in a Markdown page and runs them. README.md has the conventions."""

import dataclasses
import pathlib
import re
import subprocess
import tempfile

from commands import ENVIRONMENT
from harness.rukun_cluster import ROOT, SLOW, Node, wait_until

#: The programs that show how the SDKs are meant to be used.
PROGRAMS = "tests/sdk/native/README.md"
#: The pages whose examples have a tab for each language.
TABBED = [str(path.relative_to(ROOT)) for pattern in ("README.md", "concepts/*.md", "clients/*.md")
          for path in sorted((ROOT / "docs").glob(pattern))
          if "<summary>Go</summary>" in path.read_text()]
BLOCK = re.compile(r"(?:<!-- example: (?P<mode>[^\n]*) -->\n+)?"
                   r"^```(?P<language>\w*)\n(?P<code>.*?)^```", re.DOTALL | re.MULTILINE)
COMPILE_ONLY, UNTIL_STOPPED = "compile only", "until stopped"
SECONDS_MAX = 30


@dataclasses.dataclass(frozen=True)
class Example:
    page: str
    line: int
    code: str
    mode: str | None

    def __str__(self) -> str:
        return f"{self.page}:{self.line}"

    @property
    def name(self) -> str:
        """A unique name that is valid for a file and as an identifier."""
        return re.sub(r"\W", "_", str(self))

    @property
    def outputs(self) -> list[str]:
        return re.findall(r"(?://|--) Output: (.+)", self.code)


def examples_of(language: str, *pages: str) -> list[Example]:
    found = []
    for page in pages:
        text = (ROOT / page).read_text()
        found += [Example(page, text.count("\n", 0, block.start("code")) + 1, block["code"],
                          block["mode"])
                  for block in BLOCK.finditer(text) if block["language"] == language]
    return found


def run_example(example: Example, command: list[str | pathlib.Path], node: Node) -> None:
    assert example.mode in (None, COMPILE_ONLY, UNTIL_STOPPED), f"{example}: unknown mode"
    if example.mode == COMPILE_ONLY:
        return
    with tempfile.TemporaryDirectory() as directory:
        log = pathlib.Path(directory, "output")

        def missing() -> list[str]:
            return [text for text in example.outputs if text not in log.read_text()]

        with log.open("w") as output, subprocess.Popen(
                command, cwd=directory, env=ENVIRONMENT | {"RUKUN_ENDPOINTS": node.rpc},
                stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process:
            try:
                if example.mode == UNTIL_STOPPED:
                    assert example.outputs, f"{example} needs an Output comment to wait for"
                    wait_until(lambda: not missing() or process.poll() is not None, SECONDS_MAX)
                    process.terminate()
                process.wait(SECONDS_MAX * SLOW)
            finally:
                process.kill()
                print(log.read_text())
        assert process.returncode == 0, f"{example} failed"
        assert not missing(), f"{example} did not print what its comments say"


def assert_first_program_ran(node: Node) -> None:
    """It has released its lock and published its message."""
    with node.connect() as rpc:
        assert not rpc.call("lock.info", resource="orders/42")["holders"]
        (message,) = rpc.call("queue.consume", topic="mail", max=10)["messages"]
        assert message["message"] == {"to": "ada"}
