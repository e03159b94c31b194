"""The parts `go` and `typescript`: an SDK's exported names, and the release's program for it."""

import pathlib
import shutil
import subprocess
import tempfile

from builds import ROOT, build_typescript
from checks.context import Context
from recording import lists

HERE = pathlib.Path(__file__).resolve().parent


def go(context: Context) -> None:
    """recorded/names.go compiles only while every exported name has its released type."""
    offline = {"GOPROXY": "off", "GOTOOLCHAIN": "local", "GOFLAGS": "-mod=mod", "GOWORK": "off"}
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "go.mod").write_text(
            "module compat\ngo 1.19\nrequire rukun.invalid/rukun v0.2.0\n"
            f'replace rukun.invalid/rukun => "{context.target.source}/clients/go"\n')
        if context.should_record("names.go"):
            shutil.copy(HERE / "record.go", folder)
            lists.write_go_names(context.release,
                                 context.run(folder, "go", "run", "record.go", **offline))
        for file in context.recorded("names.go"), context.release.folder / "use.go":
            shutil.copy(file, folder)
        context.run(folder, "go", "build", "names.go", **offline)
        context.run(folder, "go", "run", "use.go", **offline)


def typescript(context: Context) -> None:
    """Puts the compiled package in a temporary node_modules, and uses it by its name."""
    compiler = pathlib.Path(shutil.which("tsc")).resolve().parents[1]
    types = ROOT / "node_modules/@types"
    if not (types / "node").is_dir():
        subprocess.run([ROOT / "tests/sdk/build-typescript"], cwd=ROOT, check=True)
    with tempfile.TemporaryDirectory() as folder:
        modules = pathlib.Path(folder, "node_modules")
        shutil.copytree(build_typescript(pathlib.Path(context.target.source)), modules / "rukun")
        (modules / "typescript").symlink_to(compiler)
        (modules / "@types").symlink_to(types)
        for file in HERE / "names.js", context.release.folder / "use.ts":
            shutil.copy(file, folder)
        context.compare("typescript.txt", context.run(folder, "node", "names.js").splitlines())
        context.run(folder, "node", "use.js")
