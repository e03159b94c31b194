"""Every package that a test or a build names has an exact version in tests/support/pins.

tests/support/pins/update adds the dependencies of those packages."""

import ast
import json
import re
import tomllib
from collections.abc import Iterator

from tree import Finding, Tree

PIP, CONDA = "tests/support/pins/pip.txt", "tests/support/pins/conda.txt"
NEWEST = "tests/deploy/newest/run"  # Its purpose is to find what new releases break.
REQUIREMENT = re.compile(r"([A-Za-z][\w.-]*)(\[.*\])?\s*([=<>~!;].*)?")
PIN = re.compile(r"([\w.-]+)==\d[\w.+!]*(; .*)?")
SHELL_PIP = re.compile(r'^[^#]*\bpip3?"? (?:-\S+ )*(?:install|download) (.*)')


def words_of(node: ast.AST, constants: dict[str, ast.expr]) -> Iterator[str]:
    """The literal words of a command, including those in the constants of its module."""
    if isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif isinstance(node, ast.Name) and node.id in constants:
        yield from words_of(constants[node.id], constants)
    elif isinstance(node, ast.JoinedStr):
        yield from (word for word in words_of(node.values[0], constants) if "==" in word)
    elif isinstance(node, (ast.List, ast.Tuple, ast.Starred)):
        for child in ast.iter_child_nodes(node):
            yield from words_of(child, constants)


def in_python(text: str) -> Iterator[tuple[int, list[str]]]:
    module = ast.parse(text)
    constants = {ast.unparse(node.targets[0]): node.value
                 for node in module.body if isinstance(node, ast.Assign)}
    for call in ast.walk(module):
        if isinstance(call, ast.Call):
            words = [word for one in call.args for word in words_of(one, constants)]
            for verb in {"install", "download"}.intersection(words):
                if re.search(r"\bpip3?\b", ast.unparse(call)):
                    yield call.lineno, words[words.index(verb) + 1:]


def pip_arguments(path: str, text: str) -> Iterator[tuple[int, list[str]]]:
    if path.endswith("pyproject.toml"):
        document = tomllib.loads(text)
        project = document.get("project", {})
        yield 1, sum(project.get("optional-dependencies", {}).values(),
                     document["build-system"]["requires"] + project.get("dependencies", []))
    elif not re.search(r"\bpip3?\b", text):
        return
    elif path.endswith(".py") or re.match(r"#!.*python", text):
        yield from in_python(text)
    else:
        for number, line in enumerate(text.splitlines(), 1):
            if found := SHELL_PIP.match(line):
                yield number, [word.strip("'\"") for word in found[1].split()]


def check_pins(tree: Tree) -> Iterator[Finding]:
    for path in PIP, CONDA:
        for number, line in enumerate(tree.text(path).splitlines(), 1):
            if not line.startswith("#") and not PIN.fullmatch(line):
                yield Finding(path, number, f"{line} is not an exact version")
    pinned = {found[1] for found in PIN.finditer(tree.text(PIP))}
    for path in tree.paths:
        if not path.endswith((".py", ".sh", "pyproject.toml")) and "." in path.split("/")[-1]:
            continue
        text = tree.text(path)
        for number, words in pip_arguments(path, text):
            for found in filter(None, map(REQUIREMENT.fullmatch, words)):
                if re.sub(r"[-_.]+", "-", found[1]).lower() not in pinned:
                    yield Finding(path, number, f"{found[1]} is not pinned; add it to "
                                                "tests/support/pins/update, and run that")
        if re.search(r'micromamba\W+(create|install)', text) and "conda.txt" not in text \
                and path != NEWEST:
            yield Finding(path, 1, f"micromamba does not install from {CONDA}")
    for path in tree.select("package.json"):
        package = json.loads(tree.text(path))
        for kind in "dependencies", "devDependencies":
            for name, version in package.get(kind, {}).items():
                if not re.fullmatch(r"\d+\.\d+\.\d+", version):
                    yield Finding(path, 1, f"{name} {version} is not an exact version")
