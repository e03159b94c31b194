"""The checks `go`, `lua` and `typescript`: the names that these SDKs export."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from checks.context import Context
from kit import SLOW, Cluster

HERE = pathlib.Path(__file__).resolve().parent
#: Precedes the lines of go.txt. Go rejects an import that is not used.
GO_HEADER = """package names
import ("context"; "crypto/tls"; "testing"; "time")
import ("rukun.invalid/rukun"; "rukun.invalid/rukun/api"; "rukun.invalid/rukun/rukuntest")
var _, _, _, _ = context.Background, tls.Dial, testing.Short, time.Now
func a[T any]() (value T) { return }
//line go.txt:1
"""


def go(context: Context) -> None:
    """Each line of go.txt compiles only while its name has the released type."""
    offline = {"GOPROXY": "off", "GOTOOLCHAIN": "local", "GOFLAGS": "-mod=mod", "GOWORK": "off"}
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "go.mod").write_text(
            "module compat\ngo 1.19\nrequire rukun.invalid/rukun v0.2.0\n"
            f'replace rukun.invalid/rukun => "{context.target.source}/clients/go"\n')
        if context.should_record("go.txt"):
            shutil.copy(HERE / "record.go", folder)
            context.record("go.txt", context.run(folder, "go", "run", "record.go", **offline).splitlines())
        lines = context.lines("go.txt")
        pathlib.Path(folder, "names.go").write_text(GO_HEADER + "\n".join(lines) + "\n")
        result = subprocess.run(["go", "build", "-gcflags=-e", "names.go"], cwd=folder, text=True,
                                env=os.environ | offline, capture_output=True, timeout=300 * SLOW)
    errors = dict(re.findall(r"go\.txt:(\d+)[:\d]* (.*)", result.stderr))
    context.check("the SDK compiles", result.returncode == 0 or errors, result.stderr)
    for number, line in enumerate(lines, 1):
        context.check(f"go.txt: {line}", str(number) not in errors, errors.get(str(number)))


def lua(context: Context) -> None:
    with Cluster(context.target.rukund, size=1) as cluster:
        facts = context.run(".", "lua5.4", HERE / "names.lua", RUKUN_ENDPOINTS=cluster.start().rpc)
    context.compare("lua.txt", sorted(facts.splitlines()))


def typescript(context: Context) -> None:
    """Puts the compiled package in a temporary node_modules, and uses it by its name."""
    compiler = pathlib.Path(shutil.which("tsc")).resolve().parents[1]
    source = pathlib.Path(context.target.source)
    subprocess.run([source / "tests/sdk/build-typescript"], cwd=source, check=True)
    with tempfile.TemporaryDirectory() as folder:
        modules = pathlib.Path(folder, "node_modules")
        shutil.copytree(source / "clients/typescript/dist", modules / "rukun/dist")
        shutil.copy(source / "clients/typescript/package.json", modules / "rukun")
        (modules / "typescript").symlink_to(compiler)
        (modules / "@types").symlink_to(source / "node_modules/@types")
        shutil.copy(HERE / "names.js", folder)
        pathlib.Path(folder, "use.ts").write_text(
            'import * as rukun from "rukun";\nimport * as testing from "rukun/testing";\n')
        context.compare("typescript.txt", context.run(folder, "node", "names.js").splitlines())
