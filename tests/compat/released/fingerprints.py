"""Gives two tests the same fingerprint if they run the same code.

A fingerprint covers the test, the definitions and fixtures that it names, directly or not, and the
files that their strings name. It ignores comments, docstrings, the markers that choose a step, and
the harness that starts nodes. A word that merely looks like a name only adds to the fingerprint."""

import ast
import collections
import functools
import hashlib
import pathlib
import re
from collections.abc import Iterator

#: The modules of the harness that do not use an SDK.
HARNESS = {"authority", "binding_paths", "engines", "hangs", "paths", "ports", "postgres",
           "redis_server", "rukun_cluster", "waiting"}
IGNORED = re.compile(r"sys\.path\b|if 'rukun' not in sys\.modules:"
                     r"|(pytestmark = )?pytest\.mark\.(full|nightly|sanitize|embedded|no_failover)\b")
FIXTURE_CALLS = "usefixtures", "getfixturevalue"
DEFINITIONS = ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef
#: Stand for the statements that affect every user of a module, and for a whole file.
ALWAYS, WHOLE = "", "*"
Key = tuple[pathlib.Path, str]


class Normalizer(ast.NodeTransformer):
    def visit(self, node: ast.AST) -> ast.AST | None:
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            return None
        if isinstance(node, ast.ImportFrom) and str(node.module).removeprefix("harness.") in HARNESS:
            return None
        if isinstance(node, DEFINITIONS):
            node.decorator_list = [one for one in node.decorator_list
                                   if not IGNORED.match(ast.unparse(one))]
        return self.generic_visit(node)


@functools.cache
def statements_of(source: str) -> dict[str, list[ast.stmt]]:
    """The statements of a module, by the name that they define."""
    found = collections.defaultdict(list)
    for node in Normalizer().visit(ast.parse(source)).body:
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            for alias in node.names:
                single = type(node)(**vars(node) | {"names": [alias]})
                name = alias.asname or alias.name.split(".")[0]
                found[ALWAYS if re.search(r"rukun|\*", ast.unparse(single)) else name].append(single)
            continue
        name = ALWAYS
        if isinstance(node, DEFINITIONS):
            if not any("autouse" in ast.unparse(one) for one in node.decorator_list):
                name = node.name
        elif IGNORED.match(ast.unparse(node)):
            continue
        elif isinstance(node, ast.Assign) and len(node.targets) == 1:
            name = getattr(node.targets[0], "id", ALWAYS)
        found[ALWAYS if name.startswith("pytest") else name].append(node)
    return dict(found)


class Tests:
    """The tests of a source tree. `substitutes` maps files to those that are read instead."""

    def __init__(self, tree: pathlib.Path, substitutes: dict[pathlib.Path, pathlib.Path]) -> None:
        self.tree, self.substitutes = tree, substitutes

    @functools.cache
    def statements(self, file: pathlib.Path) -> dict[str, list[ast.stmt]]:
        return statements_of(self.substitutes.get(file, file).read_text())

    @functools.cache
    def children(self, folder: pathlib.Path) -> dict[pathlib.Path, str]:
        return {path: path.stem for path in folder.iterdir() if path.name != "__pycache__"}

    def module(self, file: pathlib.Path, name: str) -> pathlib.Path:
        folder = self.tree / "tests" if name.startswith("harness.") else file.parent
        return folder / f"{name.replace('.', '/')}.py"

    def files_named(self, file: pathlib.Path, text: str) -> Iterator[pathlib.Path]:
        words = set(re.findall(r"\w+", text)) - HARNESS
        yield from (path for path, stem in self.children(file.parent).items() if stem in words)
        for name in re.findall(r"\b(?:docs|tests|README\.md)\b[\w./-]*", text):
            path = self.tree / name
            yield next(one for one in (path, *path.parents) if one.exists())

    def references(self, file: pathlib.Path, node: ast.AST) -> Iterator[Key]:
        if isinstance(node, ast.Name):
            yield file, node.id
        elif isinstance(node, ast.arg):
            yield from ((file, node.arg), (file.with_name("conftest.py"), node.arg))
        elif isinstance(node, ast.Import):
            yield from ((self.module(file, alias.name), WHOLE) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            for alias in node.names:
                yield self.module(file, str(node.module)), alias.name
                yield self.module(file, f"{node.module}.{alias.name}"), WHOLE
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield from ((path, WHOLE) for path in self.files_named(file, node.value))
        elif isinstance(node, ast.Call) and getattr(node.func, "attr", "") in FIXTURE_CALLS:
            yield from ((file, WHOLE), (file.with_name("conftest.py"), WHOLE))

    @functools.cache
    def read(self, file: pathlib.Path, name: str) -> tuple[bytes, set[Key]]:
        """The code that a name stands for, and what that code refers to."""
        if file in (self.tree, self.tree / "tests", self.tree / "docs"):
            return bytes(file), set()  # Too much to compare, so it equals that of no other tree.
        if file.is_dir():
            return b"", {(path, WHOLE) for path in self.children(file)}
        if not file.exists():
            return b"", set()
        if file.suffix != ".py" or self.tree / "tests" not in file.parents:
            content = file.read_bytes()
            if file.suffix == ".md":
                return content, set()
            loads = re.findall(r"(?:require|dofile|#include)\b.*", content.decode(errors="replace"))
            return content, {(path, WHOLE) for path in self.files_named(file, " ".join(loads))}
        if name == WHOLE:
            return b"", {(file, one) for one in self.statements(file)}
        nodes = self.statements(file).get(name, [])
        return "".join(map(ast.dump, nodes)).encode(), {(file, ALWAYS)} | {
            key for top in nodes for node in ast.walk(top) for key in self.references(file, node)}

    def closure(self, file: pathlib.Path, test: str) -> dict[str, bytes]:
        seen: set[Key] = set()
        waiting = {(file, test), (file.with_name("conftest.py"), ALWAYS)}
        while waiting:
            seen |= waiting
            waiting = {key for one in waiting for key in self.read(*one)[1]} - seen
            # The test's module can override a fixture that another fixture uses.
            waiting |= {(file, name) for path, name in waiting if path.name == "conftest.py"} - seen
        return {f"{path}::{name}".removeprefix(f"{self.tree}/"): code for path, name in seen
                if (code := self.read(path, name)[0])}

    def fingerprints(self, name: str) -> dict[str, str]:
        """Maps each FILE::TEST of a file under tests/ to its fingerprint."""
        file = self.tree / "tests" / name
        return {f"{name}::{test}": hashlib.sha256(
                    repr((test, sorted(self.closure(file, test).items()))).encode()).hexdigest()
                for test in self.statements(file) if test.startswith(("test", "Test"))}
