"""The usual linters, over the files that came after them.

`unlinted.txt` beside this lists what is older: those files are left as they are, since a
pass over them would bury their history under changes of form."""

import concurrent.futures
import os
import re
import shutil
import subprocess
import sysconfig
from collections.abc import Iterator

import tidy_cache
from headers import INCLUDED, _package_flags
from tree import Finding, Tree

OLDER = "tests/check/unlinted.txt"
#: What CMake passes to single files.
OWN_FLAGS = {"tests/unit/api/test_wide_fields.c": ("-Itests/unit/api/wide",),
             "tests/unit/api/test_operations.c": ("-DRELEASED_VERSION=1",),
             "tests/sdk/bindings/forking_host.c": ("-isystem", sysconfig.get_path("include")),
             "tests/sdk/conformance/drivers/lua/read_input.c": ("-I/usr/include/lua5.4",)}
LINE = re.compile(r"^(?P<path>[^:\s]+):(?P<line>\d+):(?:\d+:)?\s*(?P<text>.*)$")
PACKAGES = {"flake8": "flake8", "mypy": "mypy", "shellcheck": "shellcheck",
            "luacheck": "lua-check", "clang-tidy-14": "clang-tidy-14"}


def newer_files(tree: Tree) -> list[str]:
    older = set(tree.text(OLDER).splitlines())
    return [path for path in tree.paths if path not in older]


def _interpreter(tree: Tree, path: str) -> str:
    """What runs a script, by its ending or first line."""
    for ending, name in ((".py", "python"), (".lua", "lua"), (".sh", "sh"), (".c", "c")):
        if path.endswith(ending):
            return name
    if "." in path.rsplit("/", 1)[-1] or not os.access(tree.root / path, os.X_OK):
        return ""
    first = tree.text(path).split("\n", 1)[0]
    found = re.match(r"#!.*\b(python|lua|sh|bash|dash)", first)
    return found.group(1).replace("bash", "sh").replace("dash", "sh") if found else ""


def commands(tree: Tree) -> Iterator[list[str]]:
    """What is to be run: each linter with its files."""
    files: dict[str, list[str]] = {}
    for path in newer_files(tree):
        files.setdefault(_interpreter(tree, path), []).append(path)
    python = files.get("python", [])
    sources = [path for path in python if not path.startswith("tests/")]
    if python:
        yield ["flake8", *python]
    # mypy rejects two modules with one name, so each project's setup.py gets its own run.
    # Those files expect no stubs for setuptools, which some machines have installed.
    setups = [path for path in sources if os.path.basename(path) == "setup.py"]
    # The SDK generator expects none for PyYAML, and its script is named like the Helm chart's.
    generator = [path for path in sources if path.startswith("clients/generator/")]
    # To mypy, every script without an ending is named like the bundler's __main__.py.
    bundler = [path for path in sources if path.startswith("server/redis/bundler/")]
    others = [path for path in sources if path not in setups + generator + bundler]
    apart = [paths for paths in (generator, bundler, *([path] for path in setups)) if paths]
    for group in (others, *(["--no-site-packages", *paths] for paths in apart)):
        if group:
            yield ["mypy", "--strict", "--no-error-summary", "--no-color-output",
                   "--cache-dir=/dev/null", "--follow-imports=silent", *group]
    if files.get("sh"):
        yield ["shellcheck", "--format=gcc", "--severity=warning", *files["sh"]]
    if files.get("lua"):
        yield ["luacheck", "--no-color", "--formatter=plain", *files["lua"]]
    flags = ["-std=gnu11", "-D_GNU_SOURCE", *_package_flags(),
             *(f"-I{folder}" for folder in INCLUDED)]
    for path in files.get("c", []):
        if path.startswith(("core/", "server/", "clients/", "tests/")):
            yield ["clang-tidy-14", "--quiet", path, "--", *OWN_FLAGS.get(path, ()), *flags,
                   f"-I{os.path.dirname(path)}", '-DRK_TEST_DIR="."',
                   "-DRUKUN_HEADER=<rukun.h>", '-DRK_VERSION="0"',
                   "-Itests", "-Itests/model", "-Itests/unit"]


def run(tree: Tree, command: list[str]) -> list[Finding]:
    name = command[0]
    if shutil.which(name) is None:
        return [Finding(OLDER, 1, f"{name} is missing: apt-get install {PACKAGES[name]}")]
    stamp = tidy_cache.stamp(tree.root, command) if name == "clang-tidy-14" else None
    if stamp is not None and stamp.exists():
        return []
    environment = os.environ | {"MYPYPATH": "bindings/python"}
    done = subprocess.run(command, cwd=tree.root, env=environment, capture_output=True, text=True)
    if stamp is not None and done.returncode == 0:
        stamp.parent.mkdir(parents=True, exist_ok=True)
        stamp.touch()
    findings = []
    for line in done.stdout.splitlines():
        found = LINE.match(line.replace(f"{tree.root}/", ""))
        if found and not found["text"].startswith("note:"):
            findings.append(Finding(found["path"], int(found["line"]), f"{name}: {found['text']}"))
    if done.returncode != 0 and not findings:
        said = (done.stderr or done.stdout).strip().splitlines() or ["failed"]
        findings.append(Finding(command[-1], 1, f"{name}: {said[-1]}"))
    return findings if done.returncode != 0 else []


def check_lint(tree: Tree) -> Iterator[Finding]:
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for findings in pool.map(lambda command: run(tree, command), commands(tree)):
            yield from findings
