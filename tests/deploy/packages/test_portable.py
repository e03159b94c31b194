"""librukun outside Linux: it links for macOS, and its POSIX fallbacks pass the SDK's tests."""

import os
import pathlib
import shutil
import sys

import pytest
from roots import ROOT, run

pytestmark = pytest.mark.slow

BUILD = pathlib.Path(os.environ.get("RUKUN_BUILD", ROOT / "build/release"))
#: By pkg-config name: the headers, and the libraries whose symbols they declare.
DEPENDENCIES = {"libevent": (["event2"], ["event"]), "jansson": (["jansson*.h"], ["jansson"]),
                "openssl": (["openssl"], ["ssl", "crypto"]),
                "msgpack": (["msgpack.h", "msgpack"], ["msgpackc"]),
                "libxxhash": (["xxh*.h"], ["xxhash"])}
LINUX_ONLY = {"eventfd", "syscall", "getrandom", "madvise", "ioctl", "pthread_setname_np", "gettid",
              "program_invocation_short_name", "malloc_usable_size", "explicit_bzero", "backtrace"}
SDK_TESTS = ["test_python_layer.py", "test_python_aio.py", "test_python_alone.py",
             "test_python_process.py", "test_forks.py", "test_subinterpreters.py"]


def symbols(library, which):
    return {line.split()[-1].split("@")[0] for line in run("nm", "-D", which, library).splitlines()}


def make_dependencies(prefix):
    """This machine's headers, and linker stubs with the symbols of its libraries."""
    multiarch = run("gcc", "-print-multiarch").strip()
    (prefix / "include").mkdir(parents=True)
    for package, (headers, libraries) in DEPENDENCIES.items():
        for folder in ("/usr/include", f"/usr/include/{multiarch}"):
            for path in (path for name in headers for path in pathlib.Path(folder).glob(name)):
                run("cp", "-rL", path, prefix / "include")
        for name in libraries:
            defined = symbols(f"/usr/lib/{multiarch}/lib{name}.so", "--defined-only")
            exported = ", ".join(f"_{symbol}" for symbol in sorted(defined))
            (prefix / f"lib{name}.tbd").write_text(
                "--- !tapi-tbd\ntbd-version: 4\ntargets: [ arm64-macos ]\n"
                f"install-name: '/usr/local/lib/lib{name}.dylib'\nexports:\n"
                f"  - targets: [ arm64-macos ]\n    symbols: [ {exported} ]\n...\n")
        (prefix / f"{package}.pc").write_text(
            f"Name: {package}\nDescription: stub\nVersion: 3\nCflags: -I{prefix}/include\n"
            f"Libs: -L{prefix} {' '.join(f'-l{name}' for name in libraries)}\n")


@pytest.fixture(scope="module")
def zig(tmp_path_factory):
    folder = tmp_path_factory.mktemp("zig")
    run("/usr/bin/python3", "-m", "venv", folder)
    run(folder / "bin/pip", "-q", "install", "ziglang==0.17.1")
    (program,) = folder.glob("lib/*/site-packages/ziglang/zig")
    return program


def test_it_compiles_and_links_for_macos(zig, tmp_path):
    """With the project's own CMake files, without warnings or undefined symbols."""
    make_dependencies(tmp_path / "prefix")
    tools = {"C_COMPILER": "cc -target aarch64-macos", "AR": "ar", "RANLIB": "ranlib"}
    for name, words in tools.items():
        (tmp_path / name).write_text(f'#!/bin/sh\nexec {zig} {words} "$@"\n')
        (tmp_path / name).chmod(0o755)
    build = tmp_path / "build"
    environment = os.environ | {"PKG_CONFIG_LIBDIR": str(tmp_path / "prefix"),
                                "ZIG_GLOBAL_CACHE_DIR": str(zig.with_name("cache"))}
    run("cmake", "-S", ROOT, "-B", build, "-G", "Ninja", "-DCMAKE_SYSTEM_NAME=Darwin",
        "-DCMAKE_SYSTEM_PROCESSOR=arm64", "-DCMAKE_BUILD_TYPE=Debug", "-DRK_WERROR=ON",
        f"-DCMAKE_INSTALL_NAME_TOOL={shutil.which('true')}",
        *(f"-DCMAKE_{name}={tmp_path / name}" for name in tools), env=environment)
    run("cmake", "--build", build, env=environment)
    library = (build / "clients/c/librukun.dylib").read_bytes()
    assert library.startswith(bytes.fromhex("cffaedfe")), "not a 64-bit Mach-O file"
    assert b"_rukun_client_open\0" in library


def test_the_posix_fallbacks_work():
    """The C library declares only POSIX.1-2008 in this build, so any other call is an error."""
    build = ROOT / "build/portable"
    launcher = ["-DCMAKE_C_COMPILER_LAUNCHER=ccache"] if shutil.which("ccache") else []
    run("cmake", "-S", ROOT, "-B", build, "-G", "Ninja", "-DRK_PORTABLE=ON", "-DRK_BINDINGS=ON",
        "-DRK_WERROR=ON", "-DCMAKE_BUILD_TYPE=Debug", *launcher)
    run("cmake", "--build", build, "--target", "product")
    for library in ("clients/c/librukun.so", "bindings/python/rukun/_rukun.so"):
        assert not symbols(build / library, "--undefined-only") & LINUX_ONLY
    if not (build / "server").is_symlink():
        (build / "server").symlink_to(BUILD / "server")
    # A raw fork runs no fork handlers, and only Linux can wipe memory without them.
    run(sys.executable, "-B", "-m", "pytest", "-q", "-m", "not slow", "-k", "not raw", *SDK_TESTS,
        cwd=ROOT / "tests/sdk/bindings",
        env=os.environ | {"RUKUN_BUILD": str(build), "PYTHONPATH": str(build / "bindings/python")})
