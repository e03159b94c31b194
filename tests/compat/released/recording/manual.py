"""The archive COMMIT/manual.tar.xz: a release's user docs, and the tests that run their examples."""

import functools
import lzma
import pathlib
import re
import subprocess
import tarfile
from collections.abc import Iterable

from kit import HERE
from releases import ROOT

DOCS = "README.md", "docs", ":!docs/internals", ":!docs/images", ":!docs/site"
#: What the tests of the examples import.
TEST_SUPPORT = (
    "pytest.ini", "tests/conftest.py", "tests/support/harness", "tests/api/conftest.py",
    ":(glob)tests/api/**/__init__.py", "tests/api/cli/conftest.py", "tests/api/cli/shell.py",
    "tests/api/sqs/conftest.py", "tests/sdk/native", "tests/sdk/bindings",
    "tests/sdk/applications/conftest.py", "tests/sdk/adapters/libraries.py", "tests/support/pins/pip.txt")
LANGUAGES = {"python", "lua", "go", "ts", "c", "java", "php"}
BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.DOTALL | re.MULTILINE)


def archive(commit: str) -> pathlib.Path:
    return HERE / commit / "manual.tar.xz"


def write(commit: str, tests: Iterable[str]) -> None:
    files = sorted({test.partition("::")[0] for test in tests})
    archive(commit).write_bytes(lzma.compress(subprocess.check_output(
        ["git", "archive", commit, "--", *DOCS, *TEST_SUPPORT, *files], cwd=ROOT), preset=9))


@functools.cache
def pages(commit: str) -> dict[str, str]:
    with tarfile.open(archive(commit)) as files:
        return {member.name: files.extractfile(member).read().decode() for member in files
                if member.isfile() and member.name.startswith(("README", "docs/"))}


def words(commit: str, language: str | None) -> set[str]:
    """The names in inline code and in examples. `language` leaves out examples in the others."""
    others = LANGUAGES - {language} if language else set()
    code = []
    for name, text in pages(commit).items():
        suffix = name.rpartition(".")[2]
        if suffix == "md":
            code += [block for kind, block in BLOCK.findall(text) if kind not in others]
            code += re.findall(r"`([^`]+)`", BLOCK.sub("", text))
        elif not language or language == {"py": "python"}.get(suffix, suffix):
            code.append(text)
    return {word for text in code for word in (*re.findall(r"\w+", text), *re.findall(r"--[-\w]+", text))}
