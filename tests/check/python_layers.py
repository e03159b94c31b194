"""The imports of the Python package run one way, also those that only a type checker follows."""

import ast
from collections.abc import Iterator

from dependencies import Graph, route
from tree import Finding, Tree

ROOT = "bindings/python/"
PACKAGE = ROOT + "rukun/"
MODULES_MAX = 12

#: Each part of the package may import itself and the parts of earlier rows.
LAYERS = ["_rukun", "errors records", "_base", "_connection", "locks limiters caches", "queues",
          "client", "aio", "tasks", "__init__", "worker outbox backends otel", "testing"]
RANKS = {part: rank for rank, row in enumerate(LAYERS) for part in row.split()}


def part_of(path: str) -> str:
    return path.removeprefix(PACKAGE).split("/")[0].split(".")[0]


def file_of(module: list[str], known: set[str]) -> str | None:
    stem = ROOT + "/".join(module)
    return next((path for path in (f"{stem}.py", f"{stem}.pyi", f"{stem}/__init__.py")
                 if path in known), None)


def imports(tree: Tree, path: str, known: set[str]) -> Iterator[tuple[int, str]]:
    """Yields the line and the file of each import from the package."""
    directories = path.removeprefix(ROOT).split("/")[:-1]
    for node in ast.walk(ast.parse(tree.text(path))):
        if isinstance(node, ast.Import):
            targets = [file_of(name.name.split("."), known) for name in node.names]
        elif isinstance(node, ast.ImportFrom):
            base = directories[:len(directories) - node.level + 1] if node.level else []
            base += node.module.split(".") if node.module else []
            targets = [file_of([*base, name.name], known) or file_of(base, known)
                       for name in node.names]
        else:
            continue
        yield from ((node.lineno, target) for target in dict.fromkeys(targets) if target)


def check_imports(tree: Tree) -> Iterator[Finding]:
    paths = tree.select(".py", ".pyi", under=(PACKAGE,))
    graph: Graph = {path: {} for path in paths}
    for path in paths:
        if (part := part_of(path)) not in RANKS:
            yield Finding(path, 1, "is in no layer: see LAYERS in tests/check/python_layers.py")
            continue
        for line, target in imports(tree, path, set(paths)):
            other = part_of(target)
            if other == part or RANKS.get(other, -1) < RANKS[part]:
                graph[path][target] = Finding(path, line, f"imports {target}")
            else:
                yield Finding(path, line, f"{part} may not import {other}")
    for path, targets in graph.items():
        for target, use in targets.items():
            if back := route(graph, target, path):
                names = " -> ".join(each.removeprefix(PACKAGE) for each in (path, *back))
                yield Finding(path, use.line, f"this import is in the cycle {names}")
    if len(top := [path for path in paths if "/" not in path[len(PACKAGE):]]) > MODULES_MAX:
        yield Finding(top[0], 1, f"the package has {len(top)} modules at its top (the limit is "
                                 f"{MODULES_MAX}); put new ones into the package of their feature")
