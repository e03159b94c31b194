"""Builds the rukun-server wheel from the checkout around this directory.

CMAKE_ARGS passes options to CMake."""

from __future__ import annotations

import os
import pathlib
import re
import shlex
import subprocess
import sys

from setuptools import Distribution, find_packages, setup  # type: ignore[import]
from setuptools.command.bdist_wheel import bdist_wheel  # type: ignore[import]
from setuptools.command.build_py import build_py  # type: ignore[import]

ROOT = pathlib.Path(__file__).resolve().parents[3]
BINARIES = {"rukund": "server/rukund/rukund", "rukun": "clients/cli/rukun"}
HEADERS = """
Building rukun-server from source needs a C compiler, pkg-config and the headers of libevent,
jansson, msgpack-c, OpenSSL, xxhash, hiredis, jemalloc and llhttp. On Debian, install them with:
    apt-get install gcc pkg-config libevent-dev libjansson-dev libssl-dev libxxhash-dev \\
        libhiredis-dev libjemalloc-dev libllhttp-dev libmsgpack-c-dev
On Debian 12, replace libllhttp-dev with node-llhttp, and libmsgpack-c-dev with libmsgpack-dev.
"""


def version() -> str:
    found = re.search(r"project\(rukun VERSION ([\d.]+)", (ROOT / "CMakeLists.txt").read_text())
    assert found is not None
    return found.group(1)


def compile_binaries() -> pathlib.Path:
    """Returns the build directory."""
    if sys.platform != "linux":
        raise SystemExit(f"rukun-server runs on Linux only, not on {sys.platform}; "
                         "run the server with Docker instead")
    folder = ROOT / "build/wheel-server"
    off = [f"-DRK_{part}=OFF" for part in ("TESTS", "BINDINGS", "WERROR")]
    try:
        subprocess.run(["cmake", "--fresh", "-S", str(ROOT), "-B", str(folder), "-G", "Ninja",
                        *off, *shlex.split(os.environ.get("CMAKE_ARGS", ""))], check=True)
    except (OSError, subprocess.CalledProcessError) as error:
        raise SystemExit(f"{error}\n{HEADERS}") from None
    subprocess.run(["cmake", "--build", str(folder), "--target", *BINARIES], check=True)
    return folder


class BuildWithBinaries(build_py):  # type: ignore[misc]
    def run(self) -> None:
        super().run()
        built = compile_binaries()
        target = pathlib.Path(self.build_lib, "rukun_server/bin")
        target.mkdir(parents=True, exist_ok=True)
        for name, path in BINARIES.items():
            # Function names stay, for the backtrace of a failed assertion.
            subprocess.run(["strip", "--strip-debug", "-o", str(target / name), str(built / path)],
                           check=True)


class BinaryDistribution(Distribution):  # type: ignore[misc]
    def has_ext_modules(self) -> bool:
        return True


class WheelForAnyPython(bdist_wheel):  # type: ignore[misc]
    def get_tag(self) -> tuple[str, str, str]:
        return "py3", "none", super().get_tag()[2]


setup(
    version=version(),
    license="Apache-2.0",
    packages=find_packages(),
    distclass=BinaryDistribution,
    cmdclass={"build_py": BuildWithBinaries, "bdist_wheel": WheelForAnyPython},
)
