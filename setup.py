"""Builds the Python package: the SDK, its adapters, and _rukun.so, which has librukun inside.

RUKUN_EXTENSION names an extension that CMake has already built, as for the target rukun_wheel.
Without it, the sources beside this file are built first, with the options in CMAKE_ARGS."""

from __future__ import annotations

import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
from typing import Any

from setuptools import Extension, find_packages, setup  # type: ignore[import]
from setuptools.command.build_ext import build_ext  # type: ignore[import]
from setuptools.command.build_py import build_py  # type: ignore[import]

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

ROOT = pathlib.Path(__file__).resolve().parent
LAYER = "bindings/python"
ADAPTERS = {path.name.replace("-", "_"): f"{LAYER}/{path.name}"
            for path in sorted(ROOT.glob(f"{LAYER}/*-rukun"))}
SCRIPTS = [f"rukun-{name} = rukun.{name}.__main__:main" for name in ("outbox", "worker")]
HEADERS = """
Building rukun from source needs a C compiler, pkg-config and the headers of libevent,
jansson, llhttp, msgpack-c, OpenSSL and xxhash. On Debian and Ubuntu, install them with:
    apt-get install gcc pkg-config libevent-dev libjansson-dev libssl-dev libxxhash-dev \\
        libmsgpack-dev node-llhttp
On Debian 13, replace libmsgpack-dev with libmsgpack-c-dev, and node-llhttp with libllhttp-dev.
"""


def version() -> str:
    if "RUKUN_PACKAGE_VERSION" in os.environ:
        return os.environ["RUKUN_PACKAGE_VERSION"]
    found = re.search(r"project\(rukun VERSION ([\d.]+)", (ROOT / "CMakeLists.txt").read_text())
    assert found is not None
    return found.group(1)


def manifest(folder: str) -> dict[str, Any]:
    """Each adapter can also be installed alone, so it has its own pyproject.toml."""
    return tomllib.loads((ROOT / folder / "pyproject.toml").read_text())


def adapter_entry_points() -> dict[str, list[str]]:
    groups: dict[str, list[str]] = {}
    for folder in ADAPTERS.values():
        for group, entries in manifest(folder)["project"].get("entry-points", {}).items():
            groups.setdefault(group, []).extend(f"{name} = {to}" for name, to in entries.items())
    return groups


def adapter_modules() -> dict[str, str]:
    """The file of each module that an adapter has outside its package."""
    return {path.stem: f"{folder}/{path.name}" for name, folder in ADAPTERS.items()
            for path in sorted(ROOT.glob(f"{folder}/{name}_*.py"))}


class BuildWithAdapters(build_py):  # type: ignore[misc]
    def find_modules(self) -> list[tuple[str, str, str]]:
        return [("", name, path) for name, path in adapter_modules().items()]


class BuildByCMake(build_ext):  # type: ignore[misc]
    def build_extension(self, extension: Extension) -> None:
        built = os.environ.get("RUKUN_EXTENSION") or self.build_tree()
        target = pathlib.Path(self.get_ext_fullpath(extension.name))
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(built, target)

    def build_tree(self) -> str:
        folder = ROOT / f"build/wheel-{sys.implementation.cache_tag}"
        tool = ["-G", "Ninja"] if shutil.which("ninja") else []
        off = [f"-DRK_{part}=OFF" for part in ("TESTS", "SERVER", "TOOL", "LUA", "WERROR")]
        try:
            subprocess.run(["cmake", "--fresh", "-S", str(ROOT), "-B", str(folder), *tool, *off,
                            "-DRK_BINDINGS=ON", f"-DPython3_EXECUTABLE={sys.executable}",
                            *shlex.split(os.environ.get("CMAKE_ARGS", ""))], check=True)
        except (OSError, subprocess.CalledProcessError) as error:
            raise SystemExit(f"{error}\n{HEADERS}") from None
        subprocess.run(["cmake", "--build", str(folder), "--target", "rukun_python"],
                       check=True)
        return str(folder / "bindings/python/rukun/_rukun.so")


setup(
    version=version(),
    license="Apache-2.0",
    package_dir={"": LAYER, **{name: f"{folder}/{name}" for name, folder in ADAPTERS.items()}},
    packages=[name for folder in (LAYER, *ADAPTERS.values()) for name in find_packages(folder)],
    py_modules=list(adapter_modules()),
    entry_points=adapter_entry_points() | {"console_scripts": SCRIPTS},
    package_data={"": ["py.typed", "*.pyi"]},
    ext_modules=[Extension("rukun._rukun", sources=[])],
    cmdclass={"build_ext": BuildByCMake, "build_py": BuildWithAdapters},
)
