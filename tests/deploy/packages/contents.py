"""What each package must contain, according to the source tree, and the examples of the guides."""

import functools
import pathlib
import re
import subprocess
from collections.abc import Iterable

from harness.paths import ROOT

#: The addresses that stand for a cluster in the guides.
EXAMPLE_NODES = re.compile(r"10\.0\.0\.\d+(:\d+)?((,|;rukun://)10\.0\.0\.\d+(:\d+)?)*")


@functools.cache
def source_files() -> list[str]:
    """The files of the checkout, including new ones that git does not track yet."""
    listed = subprocess.check_output(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT, text=True)
    return sorted({name for name in listed.split("\0") if (ROOT / name).is_file()})


def files_under(directory: str, relative: bool = True) -> set[str]:
    """The source files in a directory, relative to it or to the checkout."""
    found = {name.removeprefix(f"{directory}/" if relative else "") for name in source_files()
             if name.startswith(f"{directory}/")}
    assert found, f"the checkout has no files in {directory}"
    return found


def adapters() -> list[str]:
    """The directories of the Python adapters."""
    return sorted(str(path.relative_to(ROOT)) for path in ROOT.glob("bindings/python/*-rukun"))


def project_files(directory: str) -> set[str]:
    """The files that a Python project must install, relative to site-packages."""
    return files_under(directory) - {"pyproject.toml", "setup.py"}


def sdk_files() -> set[str]:
    return {f"rukun/{name}" for name in files_under("bindings/python/rukun")}


def python_files() -> set[str]:
    """The files of the SDK's package, which includes the adapters."""
    return sdk_files().union(*map(project_files, adapters()))


def lua_files() -> set[str]:
    return {f"rukun/{name}" for name in files_under("bindings/lua/rukun")}


def headers() -> set[str]:
    return files_under("clients/c/include")


def typescript_modules() -> set[str]:
    """Paths without a suffix. A declaration file has no compiled form."""
    return {name.removesuffix(".ts") for name in files_under("clients/typescript/src")
            if not name.endswith(".d.ts")}


def module_names(files: Iterable[str], suffix: str) -> list[str]:
    """The names by which Python or Lua loads these files."""
    paths = [pathlib.PurePath(name).with_suffix("") for name in files if name.endswith(suffix)]
    return sorted(".".join(path.parent.parts if path.name in ("__init__", "init") else path.parts)
                  for path in paths)


def first_example(guide: str, language: str, nodes: str = "") -> str:
    """The first block in this language of a page in docs/clients, pointed at the given nodes."""
    text = (ROOT / "docs/clients" / guide).read_text()
    found = re.search(rf"^```{language}\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)
    assert found, f"{guide} has no example in {language}"
    return EXAMPLE_NODES.sub(nodes, found[1]) if nodes else found[1]
