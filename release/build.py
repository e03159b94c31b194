#!/usr/bin/python3
"""`./dev release [KIND ...]`: replaces dist/ with the release artifacts and their checksums.

Each kind is built in a new copy of the files that git tracks, so nothing that an earlier build left
in the checkout can get into an artifact."""

from __future__ import annotations

import fcntl
import hashlib
import os
import platform
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

from notices import license_notices, static_inputs

ROOT = Path(__file__).resolve().parents[1]
DIST = ROOT / "dist"
WORK = ROOT / "build/dist"
SOURCE = WORK / "source"
OUT = WORK / "out"
PROFILE = ROOT / "build/profile"
VERSION = re.findall(r"project\(rukun VERSION ([\d.]+)", (ROOT / "CMakeLists.txt").read_text())[0]
BINARIES = {"rukund": "server/rukund/rukund", "rukun": "clients/cli/rukun"}
GLIBC = re.compile(r"lib(c|m|dl|pthread|rt)\.so\.\d+|ld-linux.*")
ROCK_SOURCES = ["CMakeLists.txt", "LICENSE", "bindings", "clients/CMakeLists.txt", "clients/c",
                "cmake", "core"]


class Failure(Exception):
    pass


def run(*command: str | Path, cwd: Path = SOURCE) -> None:
    subprocess.run([str(word) for word in command], cwd=cwd, check=True)


def output(*command: str | Path) -> str:
    return subprocess.check_output([str(word) for word in command], cwd=ROOT, text=True)


def copy_sources() -> None:
    shutil.rmtree(SOURCE, ignore_errors=True)
    for name in output("git", "ls-files", "-z").split("\0")[:-1]:
        if (ROOT / name).exists():
            (SOURCE / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, SOURCE / name, follow_symlinks=False)


def write_archive(path: Path, members: dict[str, Path]) -> None:
    def normalize(member: tarfile.TarInfo) -> tarfile.TarInfo:
        member.uid = member.gid = 0
        member.uname = member.gname = "root"
        member.mode = 0o755 if member.mode & 0o100 else 0o644
        return member

    with tarfile.open(path, "w:gz", dereference=True) as archive:
        for name, source in members.items():
            archive.add(source, name, filter=normalize)


def service_files(build: Path) -> dict[str, Path]:
    """The Debian package's unit and configuration, for binaries in /usr/local/bin."""
    unit, config = build / "rukund.service", build / "rukund.conf"
    text = (SOURCE / "debian/rukun-server.rukund.service").read_text()
    text = re.sub(r"(?m)^Documentation=.*\n", "", text)
    unit.write_text(text.replace("/usr/bin/", "/usr/local/bin/"))
    text = output(build / BINARIES["rukund"], "--print-config")
    config.write_text(re.sub(r"(?m)^;data = .*", "data = /var/lib/rukun", text))
    return {unit.name: unit, config.name: config}


def profile() -> None:
    """Trains an instrumented rukund. Later builds find the result through $RUKUN_PROFILE."""
    build = SOURCE / "build/instrumented"
    shutil.rmtree(PROFILE, ignore_errors=True)
    run("cmake", "-S", SOURCE, "-B", build, "-G", "Ninja", "-DCMAKE_C_COMPILER=gcc",
        "-DRK_BINDINGS=OFF", "-DRK_WERROR=OFF", "-DRK_LTO=OFF", f"-DRK_PROFILE={PROFILE}",
        "-DRK_PROFILE_GENERATE=ON")
    run("cmake", "--build", build, "--target", "rukund", "bench_load")
    run("env", f"RUKUN_BUILD={build}", "PYTHONPATH=tests/support", "tests/bench/train")
    if not any(PROFILE.glob("*iteration*.gcda")):
        raise Failure(f"the training run wrote no profile of rukund to {PROFILE}")
    os.environ["RUKUN_PROFILE"] = str(PROFILE)


def tarball() -> None:
    build, name = SOURCE / "build/tarball", f"rukun-{VERSION}-linux-{platform.machine()}"
    run("cmake", "-S", SOURCE, "-B", build, "-G", "Ninja", "-DCMAKE_C_COMPILER=gcc",
        "-DRK_TESTS=OFF", "-DRK_BINDINGS=OFF",
        f"-DCMAKE_PROJECT_INCLUDE={SOURCE}/release/static.cmake",
        *shlex.split(os.environ.get("CMAKE_ARGS", "")))
    run("cmake", "--build", build, "--target", *BINARIES)
    members = {"LICENSE": SOURCE / "LICENSE", **service_files(build)}
    for binary, path in BINARIES.items():
        needed = re.findall(r"\(NEEDED\).*\[(.*)\]", output("readelf", "--dynamic", build / path))
        if others := [library for library in needed if not GLIBC.fullmatch(library)]:
            raise Failure(f"{binary} must need only glibc, but also needs {', '.join(others)}")
        # Function names stay, for the backtrace of a failed assertion.
        run("strip", "--strip-debug", build / path)
        members[f"bin/{binary}"] = build / path
    notices = license_notices(static_inputs(build, BINARIES))
    members |= {f"licenses/{package}": path for package, path in notices.items()}
    write_archive(OUT / f"{name}.tar.gz",
                  {f"{name}/{member}": path for member, path in sorted(members.items())})


def debian() -> None:
    run("dpkg-buildpackage", "-us", "-uc", "-b")
    for package in WORK.glob("*.deb"):
        package.rename(OUT / package.name)


def wheels() -> None:
    run(SOURCE / "bindings/python/build-wheels", OUT, *os.environ.get("RUKUN_PYTHONS", "").split())


def npm() -> None:
    # It puts Node's type declarations into the checkout, where tsc also finds them for the copy.
    run(ROOT / "tests/sdk/build-typescript")
    run("npm", "pack", "--loglevel=warn", "--no-update-notifier", "--pack-destination", OUT,
        cwd=SOURCE / "clients/typescript")


def rock() -> None:
    """A source rock, which luarocks compiles for the Lua version that it installs for."""
    name = f"rukun-{VERSION}"
    rockspec = (SOURCE / "bindings/lua/rukun-scm-1.rockspec").read_text()
    fields = {"version": f"{VERSION}-1", "url": f"https://rukun.invalid/{name}.tar.gz"}
    for field, value in fields.items():
        rockspec, count = re.subn(rf'(?m)^( *{field} = )".*?"', rf'\1"{value}"', rockspec)
        if count != 1:
            raise Failure(f"the rockspec must set {field} once, but sets it {count} times")
    sources = WORK / f"{name}.tar.gz"
    write_archive(sources, {f"{name}/{path}": SOURCE / path for path in ROCK_SOURCES})
    with zipfile.ZipFile(OUT / f"{name}-1.src.rock", "w") as archive:
        archive.writestr(f"{name}-1.rockspec", rockspec)
        archive.write(sources, sources.name)


def chart() -> None:
    # Helm's usual name, rukun-VERSION.tgz, is taken by the npm tarball.
    write_archive(OUT / f"rukun-chart-{VERSION}.tgz", {"rukun": SOURCE / "docker/kubernetes/rukun"})


KINDS = {build.__name__: build
         for build in (chart, rock, npm, profile, tarball, debian, wheels)}


def release(kinds: list[str]) -> None:
    """dist/ appears only once it is complete."""
    for directory in (DIST, WORK):
        if directory.exists():
            shutil.rmtree(directory)
    OUT.mkdir(parents=True)
    os.environ["RUKUN_COMMIT"] = output("git", "rev-parse", "HEAD").strip()
    if shutil.which("ccache"):
        os.environ.update(CMAKE_C_COMPILER_LAUNCHER="ccache", CCACHE_BASEDIR=str(SOURCE))
    if output("git", "status", "--porcelain", "--untracked-files=no"):
        print("release: warning: the artifacts include uncommitted changes", file=sys.stderr)
    for kind in kinds:
        print(f"release: building {kind}", file=sys.stderr)
        try:
            copy_sources()
            if KINDS[kind] in (tarball, debian, wheels) and "RUKUN_PROFILE" not in os.environ:
                profile()
            KINDS[kind]()
        except (Failure, OSError, subprocess.CalledProcessError) as error:
            raise Failure(f"cannot build {kind}, so dist/ was not written: {error}") from None
    sums = "".join(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n"
                   for path in sorted(OUT.iterdir()))
    (OUT / "SHA256SUMS").write_text(sums)
    shutil.move(OUT, DIST)
    shutil.rmtree(WORK)
    print(*(path.relative_to(ROOT) for path in sorted(DIST.iterdir())), sep="\n")


def main(kinds: list[str]) -> None:
    for kind in kinds:
        if kind not in KINDS:
            raise Failure(f"unknown kind {kind}; the kinds are: {' '.join(KINDS)}")
    if not (ROOT / ".git").exists():
        raise Failure(f"{ROOT} is not a git checkout; clone the repository to build a release")
    tags = output("git", "tag", "--points-at", "HEAD", "v[0-9]*").split()
    if tags and not any(tag.partition("-")[0] == f"v{VERSION}" for tag in tags):
        raise Failure(f"the commit is tagged {tags[0]}, but CMakeLists.txt has version {VERSION}; "
                      "correct one of them")
    WORK.parent.mkdir(exist_ok=True)
    with open(WORK.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        release([kind for kind in KINDS if kind in (kinds or KINDS.keys() - {"profile"})])


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except (Failure, OSError, subprocess.CalledProcessError) as problem:
        sys.exit(f"release: {problem}")
