"""Locates the programs of a build, and builds earlier releases from the git history."""

import fcntl
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys

from releases import ROOT

PYTHON = "/usr/bin/python3"  # The binding is built for Debian's interpreter.
CPUS = int(os.environ.get("RUKUN_JOBS") or len(os.sched_getaffinity(0)))
#: Neither optimization nor diagnostics, which together take more than half of the time.
C_FLAGS = "-O0 -DNDEBUG -w -pipe -ftrack-macro-expansion=0"
#: Another build on these paths could supply what one lacks, and the credentials are for other nodes.
NOT_INHERITED = ("PYTHONPATH", "LUA_PATH", "LUA_CPATH",
                 "RUKUN_TOKEN", "RUKUN_CA", "RUKUN_CERT", "RUKUN_KEY")


class Build:
    """A CMake build directory, as `./dev env` of its source tree describes it."""

    def __init__(self, folder: str | pathlib.Path) -> None:
        self.folder = pathlib.Path(folder).resolve()
        cache = self.folder / "CMakeCache.txt"
        if not cache.exists():
            sys.exit(f"{self.folder} is not a CMake build directory")
        (source,) = re.findall(r"CMAKE_HOME_DIRECTORY:\w+=(.*)", cache.read_text())
        self.source = pathlib.Path(source)
        inherited = {name: value for name, value in os.environ.items() if name not in NOT_INHERITED}
        printed = subprocess.check_output(
            ["bash", "-c", 'exports=$("$0" env 2>/dev/null) && eval "$exports" && env -0', self.source / "dev"],
            text=True, env=inherited | {
                "RUKUN_BUILD": str(self.folder), "RUKUN_RUN_DIR": str(self.folder / "none"),
                "PYTHONDONTWRITEBYTECODE": "1"})
        self.environment = dict(line.split("=", 1) for line in printed.split("\0") if line)
        self.rukund = self._find("rukund", "PATH")
        self.tool = self._find("rukun", "PATH")
        self.library = self._find("librukun.so", "LD_LIBRARY_PATH")
        self.include = self.environment["CPATH"].split(":")[0]
        self.bindings = self.source / "bindings/python"

    def _find(self, name: str, variable: str) -> pathlib.Path:
        for folder in self.environment[variable].split(":"):
            file = pathlib.Path(folder, name)
            if self.folder in file.parents and file.is_file():
                return file
        sys.exit(f"{self.folder} has no {name}; build it first")


def run_quietly(*command: str | pathlib.Path) -> None:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        sys.exit(f"{done.stdout[-5000:]}\nfailed: {' '.join(map(str, command))}")


def extract(release: str, folder: pathlib.Path) -> None:
    archive = subprocess.run(["git", "-C", ROOT, "archive", release], stdout=subprocess.PIPE)
    if archive.returncode != 0:
        sys.exit(f"cannot read release {release} from git; use a clone with the full history")
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)


def build_commit(commit: str, flags: str, target: str) -> pathlib.Path:
    """Builds it once for this system, and returns its source directory."""
    system = subprocess.check_output(["gcc", "--version"]) + repr((sys.version, flags)).encode()
    cache = pathlib.Path(os.environ.get("RUKUN_CACHE") or ROOT / "build")
    source = cache / "releases" / f"{commit}-{hashlib.sha256(system).hexdigest()[:12]}"
    folder = source / "build/release"
    source.mkdir(parents=True, exist_ok=True)
    with open(source / "state", "a+") as state:
        fcntl.flock(state, fcntl.LOCK_EX)
        state.seek(0)
        if not state.read():
            print(f"building {commit}", flush=True)
            extract(commit, source)
            launcher = ["-DCMAKE_C_COMPILER_LAUNCHER=ccache"] if shutil.which("ccache") else []
            run_quietly("cmake", "-S", source, "-B", folder, "-G", "Ninja", *launcher,
                        "-DCMAKE_C_COMPILER=gcc", f"-DPython3_EXECUTABLE={PYTHON}", "-DRK_TESTS=OFF",
                        "-DRK_LTO=OFF", f"-DCMAKE_C_FLAGS_RELWITHDEBINFO={flags}")
            run_quietly("cmake", "--build", folder, "-j", str(CPUS), "--target", target)
            state.write("built\n")
    return source


def build_release(release: str) -> Build:
    """build/released-COMMIT links to the result."""
    source, link = build_commit(release, C_FLAGS, "product"), ROOT / "build" / f"released-{release}"
    with open(source / "state") as state:
        fcntl.flock(state, fcntl.LOCK_EX)
        if link.resolve() != source.resolve():
            run_quietly("rm", "-rf", link)
            link.parent.mkdir(exist_ok=True)
            link.symlink_to(source)
    return Build(source / "build/release")
