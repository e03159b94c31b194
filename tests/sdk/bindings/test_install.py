"""`cmake --install`: what other projects find in it, whichever way they look."""

import os
import re
import shutil
import subprocess

import pytest
from harness.paths import BUILD, ROOT

PROGRAM = """
#include <rukun.h>
#include <stdio.h>

int main(int argc, char **argv)
{
    rukun_options options;
    rukun_options_init(&options);
    options.endpoints = argv[argc - 1];
    rukun_client *client = NULL;
    rukun_lock *lock = NULL;
    if (rukun_client_open(&client, &options, NULL) != RUKUN_OK) return 1;
    if (rukun_lock_acquire(&lock, client, "installed", NULL, NULL) != RUKUN_OK) return 2;
    printf("held %s\\n", rukun_lock_fence(lock) > 0 ? "yes" : "no");
    rukun_lock_free(lock);
    rukun_client_free(client);
    return 0;
}
"""

PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(user LANGUAGES C CXX)
{find}
foreach(kind rukun static)
    add_executable(with_${{kind}} ../program.c)
    target_link_libraries(with_${{kind}} PRIVATE rukun::${{kind}})
endforeach()
"""


def run(*command, **variables):
    done = subprocess.run([str(part) for part in command], capture_output=True, text=True,
                          timeout=200, env=os.environ | variables)
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("installed")
    (folder / "program.c").write_text(PROGRAM)
    return folder


@pytest.fixture(scope="module")
def prefix(folder):
    """An installed tree that was moved afterwards, as packages and archives are."""
    run("cmake", "--install", BUILD, "--prefix", folder / "first")
    return shutil.move(folder / "first", folder / "prefix")


def flags(prefix, *options):
    return run("pkg-config", *options, "rukun",
               PKG_CONFIG_PATH=str(prefix / "lib/pkgconfig")).split()


def test_pkg_config(prefix, folder, cluster):
    program = folder / "shared"
    run("cc", "-Wall", "-Werror", folder / "program.c", "-o", program,
        *flags(prefix, "--cflags", "--libs"))
    held = run(program, cluster.nodes[0].rpc, LD_LIBRARY_PATH=str(prefix / "lib"))
    assert held == "held yes\n"


def test_static_library_is_one_file(prefix, folder, cluster):
    program = folder / "static"
    libraries = ["-l:librukun.a" if flag == "-lrukun" else flag
                 for flag in flags(prefix, "--cflags", "--libs", "--static")]
    run("cc", folder / "program.c", "-o", program, *libraries)
    assert run(program, cluster.nodes[0].rpc) == "held yes\n"


@pytest.mark.parametrize("find", ["find_package(rukun 0.1 REQUIRED)",
                                  f"add_subdirectory({ROOT} rukun EXCLUDE_FROM_ALL)"])
@pytest.mark.full
def test_cmake_project(prefix, folder, cluster, find):
    name = find.split("(")[0]
    (folder / name).mkdir()
    (folder / name / "CMakeLists.txt").write_text(PROJECT.format(find=find))
    launcher = ["-DCMAKE_C_COMPILER_LAUNCHER=ccache"] if shutil.which("ccache") else []
    run("cmake", "-G", "Ninja", "-S", folder / name, "-B", folder / name / "build", *launcher,
        f"-DCMAKE_PREFIX_PATH={prefix}")
    run("cmake", "--build", folder / name / "build")
    for kind in ("rukun", "static"):
        held = run(folder / name / "build" / f"with_{kind}", cluster.nodes[0].rpc)
        assert held == "held yes\n", kind


def test_pages_and_settings(prefix):
    for page in ("man1/rukun.1", "man8/rukund.8"):
        done = subprocess.run(["groff", "-man", "-ww", "-Tutf8", prefix / "share/man" / page],
                              capture_output=True, text=True, timeout=60)
        assert done.returncode == 0 and done.stderr == ""
        assert "SYNOPSIS" in re.sub("\x1b\\[[0-9;]*m|.\b", "", done.stdout)
    settings = prefix / "share/doc/rukun/examples/rukund.conf"
    typed = settings.read_text().replace(";groups = 9", "groups = 4")
    settings.write_text(typed)
    said = run(prefix / "bin/rukund", "--config", settings, "--check-config")
    assert "groups = 4 ; file\n" in said and said.count("; file") == 1


def test_settings_of_the_page_are_understood(prefix, folder):
    page = (ROOT / "docs/operations/install.md").read_text()
    settings = folder / "page.conf"
    settings.write_text(re.search(r"```ini\n(name = n1\n.*?)```", page, re.DOTALL).group(1))
    said = run(prefix / "bin/rukund", "--config", settings, "--check-config")
    assert said.count("; file") == len(settings.read_text().splitlines())
