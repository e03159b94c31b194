"""Each package ships every module of the source tree, and works from its own files alone.

The tests stage the files with the package's own rule, and take the binaries from the build under
test. The nightly step deploy/packages repeats the checks on the real artifacts."""

import fnmatch
import importlib.util
import json
import os
import re
import shutil
import subprocess
import tarfile
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path, PurePath

import pytest
from deploy.packages import contents
from deploy.packages.installation import Installation
from harness.paths import BUILD, ROOT
from harness.rukun_cluster import Cluster, Node

#: Without site-packages, so the result does not depend on the frameworks of this machine.
PYTHON = "/usr/bin/python3 -S"
LUA_EXTENSION = BUILD / "bindings/lua/rukun/_rukun.so"
Installer = Callable[..., Installation]


def run(*command: str | Path, cwd: Path, **variables: str | Path) -> str:
    environment = {"PATH": os.environ["PATH"], "HOME": cwd} | variables
    done = subprocess.run(command, cwd=cwd, env=environment, capture_output=True, text=True,
                          timeout=300)
    assert done.returncode == 0, f"{command}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


def copy_sources(directory: Path, *prefixes: str) -> Path:
    """Packaging tools write beside their sources, so they get a copy."""
    for name in contents.source_files():
        if "/" not in name or name.startswith(prefixes):
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, directory / name)
    return directory


def files_in(directory: Path) -> set[str]:
    return {str(path.relative_to(directory)) for path in directory.rglob("*")
            if path.is_file() and "__pycache__" not in path.parts}


def build_with_setuptools(kind: str, project: Path) -> Path:
    """Returns the wheel or the sdist."""
    hook = f"from setuptools import build_meta; build_meta.build_{kind}('out')"
    run("/usr/bin/python3", "-c", hook, cwd=project)
    (built,) = (project / "out").iterdir()
    return built


def build_inputs(*targets: str) -> set[str]:
    """The source files from which the build under test made these targets."""
    inputs = run("ninja", "-t", "inputs", *targets, cwd=BUILD).splitlines()
    objects = [name for name in inputs if name.endswith(".o")]
    inputs += re.findall(r"(?m)^    (.*)", run("ninja", "-t", "deps", *objects, cwd=BUILD))
    paths = {os.path.relpath(BUILD / name, ROOT) for name in set(inputs)}
    found = paths.intersection(contents.source_files())
    assert {".c", ".h"} <= {os.path.splitext(name)[1] for name in found}
    # A directory's CMake files are read before anything in or below it is compiled.
    directories = {parent for name in found for parent in PurePath(name).parents}
    return found | contents.files_under("cmake", relative=False) | {
        name for name in contents.source_files() if PurePath(name).parent in directories
        and name.endswith(("CMakeLists.txt", ".cmake", ".in")) and name != "MANIFEST.in"}


@pytest.fixture(scope="module")
def server() -> Iterator[Node]:
    with Cluster(size=1) as cluster:
        yield cluster.wait_ready().nodes[0]


@pytest.fixture
def installation(server: Node, tmp_path: Path) -> Installer:
    return lambda **variables: Installation.local(server, tmp_path, **variables)


def stage_debian(package: str, directory: Path, *install: str | Path) -> Path:
    """Runs the command that fills debian/tmp. Returns /usr with what the package takes from it."""
    source = copy_sources(directory / "source", "bindings/", "debian/")
    (source / "built").mkdir()
    (source / "built/bindings").symlink_to(BUILD / "bindings")
    staged = source / "debian/tmp"
    run(*(install or ["make", "-f", "debian/rules", f"install-{package}", "built=built"]),
        cwd=source, DESTDIR=staged)
    for pattern in (source / f"debian/{package}.install").read_text().split():
        for path in list(staged.glob(pattern)):
            os.renames(path, directory / package / path.relative_to(staged))
    return directory / package / "usr"


@pytest.fixture(scope="module")
def lua_rukun(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return stage_debian("lua-rukun", tmp_path_factory.mktemp("debian"))


def test_debian_lua(lua_rukun: Path, installation: Installer) -> None:
    share, (lib,) = lua_rukun / "share/lua/5.4", lua_rukun.glob("lib/*/lua/5.4")
    assert files_in(share) == contents.lua_files()
    installation(LUA_PATH=f"{share}/?.lua;{share}/?/init.lua",
                 LUA_CPATH=f"{lib}/?.so").check_lua("lua5.4", lua_rukun)


def test_debian_openresty(lua_rukun: Path, installation: Installer) -> None:
    share = lua_rukun / "share/lua/5.1"
    installation(LUA_PATH=f"{share}/?.lua;;").check_openresty(
        share, also=contents.module_names(files_in(share), ".lua"))


def test_debian_python(installation: Installer, tmp_path: Path) -> None:
    packages = stage_debian("python3-rukun", tmp_path) / "lib/python3/dist-packages"
    installation(PYTHONPATH=packages).check_python(PYTHON, packages)


def test_debian_headers(installation: Installer, tmp_path: Path) -> None:
    include = stage_debian("librukun-dev", tmp_path, "cmake", "--install", BUILD,
                           "--prefix", "/usr", "--component", "Development") / "include"
    library = BUILD / "clients/c"
    installation(LD_LIBRARY_PATH=library).check_c(include, f"-I{include} -L{library} -lrukun")


def test_the_sdist(tmp_path: Path) -> None:
    """A wheel has the files that test_debian_python installs, because both use setup.py."""
    source = copy_sources(tmp_path, "bindings/", "clients/CMakeLists.txt", "clients/c/", "cmake/",
                          "core/")
    with tarfile.open(build_with_setuptools("sdist", source)) as sdist:
        shipped = {name.split("/", 1)[-1] for name in sdist.getnames()}
    needed = build_inputs("rukun_python").union(
        *(contents.files_under(directory, relative=False)
          for directory in ("bindings/python/rukun", *contents.adapters())))
    assert needed - shipped == set()


@pytest.mark.parametrize("adapter", contents.adapters())
def test_the_wheel_of_an_adapter(adapter: str, tmp_path: Path) -> None:
    project = copy_sources(tmp_path, f"{adapter}/") / adapter
    with zipfile.ZipFile(build_with_setuptools("wheel", project)) as wheel:
        shipped = {name for name in wheel.namelist() if ".dist-info/" not in name}
    assert shipped == contents.project_files(adapter)


def unpack_source_rock(directory: Path) -> tuple[Path, Path]:
    """Makes the rock as `./dev release` does. Returns its rockspec and its sources."""
    spec = importlib.util.spec_from_file_location("release_build", ROOT / "release/build.py")
    release = importlib.util.module_from_spec(spec)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(ROOT / "release")
        spec.loader.exec_module(release)
    release.SOURCE, release.OUT, release.WORK = ROOT, directory, directory
    release.rock()
    unpacked = directory / "unpacked"
    shutil.unpack_archive(next(directory.glob("*.src.rock")), unpacked, "zip")
    run("tar", "-xzf", next(unpacked.glob("*.tar.gz")), cwd=unpacked)
    return next(unpacked.glob("*.rockspec")), next(unpacked.glob("*/CMakeLists.txt")).parent


def test_the_rock(installation: Installer, tmp_path: Path) -> None:
    """The test runs the rockspec's install command itself, so the gate needs no luarocks."""
    rockspec, sources = unpack_source_rock(tmp_path)
    assert build_inputs("rukun_lua") - files_in(sources) == set()
    share = tmp_path / "share"
    command = run("lua5.4", "-e", f"dofile('{rockspec}') print(assert(build.install_command))",
                  cwd=sources)
    run("sh", "-ec", command.replace("$(LUADIR)", str(share)), cwd=sources)
    # Released rocks have rukun.lua, so programs need no ?/init.lua in their path.
    assert files_in(share) == contents.lua_files() - {"rukun/init.lua"} | {"rukun.lua"}
    shutil.copy(LUA_EXTENSION, share / "rukun")
    installation(LUA_PATH=f"{share}/?.lua", LUA_CPATH=f"{share}/?.so").check_lua("lua5.4", share)


def test_the_npm_package(installation: Installer, tmp_path: Path) -> None:
    """esbuild stands in for the much slower tsc, and the declaration files are empty."""
    package = copy_sources(tmp_path / "source", "clients/typescript/") / "clients/typescript"
    script = json.loads((package / "package.json").read_text())["scripts"]["build"]
    for project in script.removeprefix("tsc --build ").split():
        config = json.loads(run("tsc", "--showConfig", "--project", project, cwd=package))
        options = config["compilerOptions"]
        run("esbuild", *(name for name in config["files"] if not name.endswith(".d.ts")),
            f"--outbase={options['rootDir']}", f"--outdir={options['outDir']}", "--platform=node",
            f"--format={'esm' if options['module'].startswith('es') else 'cjs'}", cwd=package)
        if options.get("composite") or options.get("declaration"):
            for path in list((package / options["outDir"]).rglob("*.js")):
                path.with_suffix(".d.ts").touch()
    packed = run("npm", "pack", "--ignore-scripts", "--offline", "--no-update-notifier",
                 cwd=package)
    with tarfile.open(package / packed.split()[-1]) as archive:
        archive.extractall(tmp_path)
    os.renames(tmp_path / "package", tmp_path / "project/node_modules/rukun")
    installation(PATH=os.environ["PATH"]).check_typescript(tmp_path / "project")


def is_in_docker_context(name: str) -> bool:
    """The last line of .dockerignore that matches the file or one of its directories decides."""
    path = PurePath(name)
    for line in reversed((ROOT / ".dockerignore").read_text().split()):
        pattern = line.removeprefix("!").split("/")
        for start in range(len(path.parts)) if pattern[0] == "**" else [0]:
            wanted = pattern[1:] if pattern[0] == "**" else pattern
            parts = path.parts[start:start + len(wanted)]
            if len(parts) == len(wanted) and all(map(fnmatch.fnmatchcase, parts, wanted)):
                return line.startswith("!")
    return True


def test_the_docker_context_has_what_the_image_is_built_from() -> None:
    copied = re.findall(r"(?m)^COPY (?!--from|\. )(\S+)", (ROOT / "docker/Dockerfile").read_text())
    needed = build_inputs("rukund", "rukun", "rukun_shared", "rukund_texts", "rukun_texts")
    needed |= {*copied, *contents.files_under("debian", relative=False)}
    assert {name for name in needed if not is_in_docker_context(name)} == set()


@pytest.mark.parametrize("language, files", [("lua", contents.lua_files),
                                             ("python", contents.sdk_files)])
def test_the_build_directory(language: str, files: Callable[[], set[str]]) -> None:
    """`./dev env` points programs there."""
    built = files_in(BUILD / "bindings" / language)
    assert built == files() | {"rukun/_rukun.so"}
