"""Builds the Python package: the layer, and _rukun.so, which has librukun inside.

The extension is what CMake made: RUKUN_EXTENSION names the file, as CMake's target
rukun_wheel does; without it the sources beside this file are built first."""

from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess
import sys

from setuptools import Extension, find_packages, setup  # type: ignore[import]
from setuptools.command.build_ext import build_ext  # type: ignore[import]

ROOT = pathlib.Path(__file__).resolve().parent
LAYER = "bindings/python"
HEADERS = """
Building rukun from source needs a C compiler, pkg-config and the headers of libevent,
jansson, OpenSSL and xxhash. On Debian and Ubuntu, install them with:
    apt-get install gcc g++ pkg-config libevent-dev libjansson-dev libssl-dev libxxhash-dev
"""


def version() -> str:
    if "RUKUN_PACKAGE_VERSION" in os.environ:
        return os.environ["RUKUN_PACKAGE_VERSION"]
    found = re.search(r"project\(rukun VERSION ([\d.]+)", (ROOT / "CMakeLists.txt").read_text())
    assert found is not None
    return found.group(1)


class BuildByCMake(build_ext):  # type: ignore[misc]
    def build_extension(self, extension: Extension) -> None:
        built = os.environ.get("RUKUN_EXTENSION") or self.build_tree()
        target = pathlib.Path(self.get_ext_fullpath(extension.name))
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(built, target)

    def build_tree(self) -> str:
        folder = pathlib.Path(self.build_temp).resolve() / "cmake"
        tool = ["-G", "Ninja"] if shutil.which("ninja") else []
        off = [f"-DRK_{part}=OFF" for part in ("TESTS", "SERVER", "TOOL", "LUA", "WERROR")]
        try:
            subprocess.run(["cmake", "--fresh", "-S", str(ROOT), "-B", str(folder), *tool, *off,
                            f"-DPython3_EXECUTABLE={sys.executable}"], check=True)
        except (OSError, subprocess.CalledProcessError) as error:
            raise SystemExit(f"{error}\n{HEADERS}") from None
        subprocess.run(["cmake", "--build", str(folder), "--target", "rukun_python"],
                       check=True)
        return str(folder / "bindings/python/rukun/_rukun.so")


setup(
    version=version(),
    license="Apache-2.0",
    package_dir={"": LAYER},
    packages=find_packages(LAYER),
    package_data={"rukun": ["py.typed", "_rukun.pyi"]},
    ext_modules=[Extension("rukun._rukun", sources=[])],
    cmdclass={"build_ext": BuildByCMake},
)
