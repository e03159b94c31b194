"""The linters for Go, TypeScript and JavaScript. They cover every such file in the tree."""

import os
import pathlib
import posixpath
import re
import shutil
import subprocess
from collections.abc import Iterator

from tree import Finding, Tree

HERE = pathlib.Path(__file__).resolve().parent
BUILD_TYPESCRIPT = HERE.parent / "sdk/build-typescript"
PACKAGES = {"go": "golang-go", "gofmt": "golang-go", "go-staticcheck": "go-staticcheck",
            "tsc": "node-typescript", "eslint": "eslint"}
# Matches both "file:line:column: text" and tsc's "file(line,column): text".
LINE = re.compile(r"^(?:vet: )?(?P<path>[^:(\s]+)[:(](?P<line>\d+)(?:[:,]\d+\)?)?: (?P<text>.*)$")
# Node finds Debian's modules by itself only if it is Debian's build.
ENVIRONMENT = {"NODE_PATH": "/usr/share/nodejs", "GOPROXY": "off", "GOFLAGS": "-buildvcs=false"}
PAGE = "server/ui/"
COLUMNS_MAX = 100
# These scripts predate the limit on columns. Do not add to them.
WIDE_SCRIPTS = {"tests/unit/page/test.js", "tests/compat/released/checks/names.js", *(
    f"{PAGE}{name}.js" for name in (
        "api audit caches charts consumers dom limits locks main messages nodes overview "
        "schedules series subscriptions text topics waits").split())}


def missing(*programs: str) -> list[Finding]:
    return [Finding("packages.txt", 1, f"{name} is missing: apt-get install {PACKAGES[name]}")
            for name in programs if shutil.which(name) is None]


def directories_with(tree: Tree, name: str) -> list[str]:
    return [posixpath.dirname(path) for path in tree.select(f"/{name}")]


def run(tree: Tree, name: str, command: list[str], directory: str = ".") -> list[Finding]:
    done = subprocess.run(command, cwd=tree.root / directory, env=os.environ | ENVIRONMENT,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode == 0:
        return []
    findings = [Finding(os.path.relpath(tree.root / directory / found["path"], tree.root),
                        int(found["line"]), f"{name}: {found['text']}")
                for found in map(LINE.match, done.stdout.splitlines()) if found]
    return findings or [Finding(directory, 1, f"{name} failed: {done.stdout.strip()}")]


def check_go(tree: Tree) -> Iterator[Finding]:
    if absent := missing("go", "gofmt", "go-staticcheck"):
        yield from absent
        return
    # Without files, gofmt reads its input. Syntax errors are left to go vet.
    listed = subprocess.run(["gofmt", "-l", *tree.select(".go")], cwd=tree.root,
                            stdin=subprocess.DEVNULL, capture_output=True, text=True)
    for path in listed.stdout.splitlines():
        yield Finding(path, 1, "gofmt: not formatted; run ./dev fmt")
    for module in directories_with(tree, "go.mod"):
        if not tree.select(".go", under=(f"{module}/",)):
            continue  # The tutorial's reader writes its programs.
        yield from run(tree, "go vet", ["go", "vet", "./..."], module)
        yield from run(tree, "staticcheck", ["go-staticcheck", "./..."], module)


def check_typescript(tree: Tree) -> Iterator[Finding]:
    if absent := missing("tsc", "eslint"):
        yield from absent
        return
    projects = directories_with(tree, "tsconfig.json")
    sources = tree.select(".ts")
    for path in sources:
        if not path.startswith(tuple(f"{project}/" for project in projects)):
            yield Finding(path, 1, "no tsconfig.json covers this file")
    if projects:  # Several projects can include a file, and then each reports its errors.
        yield from set(run(tree, "tsc", [str(BUILD_TYPESCRIPT), *projects]))
    yield from run(tree, "eslint", ["node", str(HERE / "eslint.js"), *sources])


def check_javascript(tree: Tree) -> Iterator[Finding]:
    if absent := missing("eslint"):
        yield from absent
        return
    sources = tree.select(".js")
    for path in set(sources) - WIDE_SCRIPTS:
        for number, line in enumerate(tree.text(path).split("\n"), 1):
            if len(line) > COLUMNS_MAX:
                yield Finding(path, number, f"{len(line)} columns, more than {COLUMNS_MAX}")
    programs = [path for path in sources if not path.startswith(PAGE)]
    yield from run(tree, "eslint", ["node", str(HERE / "eslint_scripts.js"), *programs,
                                    "--page", *tree.select(".js", under=(PAGE,))])
