"""What differs between Linux distributions: the C library, package names and CA paths."""

import json
import os
import pathlib
import shlex
import shutil
import subprocess

import pytest

from harness.authority import Authority
from harness.paths import BUILD, ROOT
from harness.rukun_cluster import Cluster

pytestmark = pytest.mark.full


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


def test_all_product_sources_compile_with_musl(tmp_path):
    """Debian's libraries are built for glibc, so nothing can be linked."""
    multiarch = output("gcc", "-print-multiarch")
    musl = pathlib.Path("/usr/include", multiarch.replace("gnu", "musl"))
    assert musl.is_dir(), "install musl-dev"
    # Only these directories of /usr/include are visible, so no header of glibc can fill a gap.
    for pattern in ("event2", "hiredis", "jansson*.h", "jemalloc", "msgpack*", "openssl", "xxh*.h",
                    "llhttp.h", "linux", "asm", "asm-generic"):
        for directory in ("/usr/include", f"/usr/include/{multiarch}"):
            for path in pathlib.Path(directory).glob(pattern):
                output("cp", "-rL", path, tmp_path)
    compiler = ["gcc", "-fsyntax-only", "-Wall", "-Werror", "-nostdinc", "-isystem", musl,
                "-isystem", output("gcc", "-print-file-name=include"), "-isystem", tmp_path]
    groups = {}
    for unit in json.loads((BUILD / "compile_commands.json").read_text()):
        path = os.path.relpath(os.path.realpath(unit["file"]), ROOT)
        if path.startswith(("core/", "server/", "clients/")):
            command = unit["command"].replace("-isystem ", "-isystem")
            flags = tuple(word for word in shlex.split(command)
                          if word.startswith(("-I", "-D", "-std", "-isystem")))
            groups.setdefault(flags, set()).add(path)
    assert {"server/rukund/main.c", "clients/cli/main.c"} <= set().union(*groups.values())
    # It replaces heap_jemalloc.c with RK_JEMALLOC=OFF.
    next(paths for paths in groups.values()
         if "server/rukund/sys/hide.c" in paths).add("server/rukund/sys/heap_libc.c")
    errors = [subprocess.run([*compiler, *flags, *sorted(paths)], cwd=ROOT, capture_output=True,
                             text=True) for flags, paths in groups.items()]
    assert not any(done.returncode for done in errors), "".join(done.stderr for done in errors)


def configure(directory, renamed, *options):
    """Runs CMake with renamed pkg-config files. A new name of None hides the file."""
    packages = directory / "pkgconfig"
    shutil.rmtree(packages, ignore_errors=True)
    packages.mkdir()
    for place in output("pkg-config", "--variable", "pc_path", "pkg-config").split(":"):
        for path in pathlib.Path(place).glob("*.pc"):
            name = renamed.get(path.stem, None if path.stem.startswith("lua") else path.stem)
            if name is not None:
                shutil.copy(path, packages / f"{name}.pc")
    done = subprocess.run(
        ["cmake", "-S", ROOT, "-B", directory / "build", "-G", "Ninja", "-DRK_TESTS=OFF", *options],
        env=os.environ | {"PKG_CONFIG_LIBDIR": str(packages), "PKG_CONFIG_PATH": ""},
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    targets = "" if done.returncode else output("ninja", "-C", directory / "build", "-t", "targets")
    return done, {name for name in ("lua", "python") if f"rukun_{name}:" in targets}


@pytest.mark.parametrize("renamed", [
    {"lua5.4": "lua", "msgpack": "msgpack-c"},
    {"lua5.4": "lua54", "msgpack": None, "msgpack-c": None},
    {"lua5.4": "lua-5.4", "jemalloc": "libjemalloc"}], ids=lambda renamed: renamed["lua5.4"])
def test_cmake_finds_dependencies_under_other_names(tmp_path, renamed):
    done, bindings = configure(tmp_path, renamed)
    assert bindings == {"lua", "python"}, done.stdout


@pytest.mark.parametrize("lua, options, left, missing", [
    (None, [], {"python"}, "Lua binding, which needs Lua 5.4"),
    ("lua", ["-DPython3_EXECUTABLE=/missing"], {"lua"}, "Python binding, which needs Python 3"),
    ("lua", ["-DSWIG_PROGRAM=OFF"], set(), "Lua binding, which needs SWIG")],
    ids=["lua", "python", "swig"])
def test_a_binding_without_its_tools_is_left_out_unless_required(tmp_path, lua, options, left,
                                                                 missing):
    done, bindings = configure(tmp_path, {"lua5.4": lua}, *options)
    assert (done.returncode, bindings) == (0, left), done.stdout
    assert f"Leaving out the {missing}" in done.stdout
    done, _ = configure(tmp_path, {"lua5.4": lua}, "-DRK_BINDINGS=ON")
    assert done.returncode != 0 and "binding needs" in done.stdout


@pytest.fixture(scope="module")
def put_with_ca_at(tmp_path_factory):
    """Runs the CLI without OpenSSL's own directory, and with only the CA's file in /etc."""
    if subprocess.run(["unshare", "-rm", "true"], capture_output=True).returncode != 0:
        pytest.skip("mount namespaces are not permitted here")
    authority = Authority(tmp_path_factory.mktemp("tls") / "ca")
    openssl = output("openssl", "version", "-d").split('"')[1]
    script = f"""mount -t tmpfs none {openssl}; mount -t tmpfs none /etc
        install -D {authority.ca} "$1"; shift; exec "$@" """
    with Cluster(size=1, flags=[*authority.node("n1").flags, "--tls", "prefer"]) as cluster:
        node = cluster.wait_ready()["n1"]

        def put(path, **variables):
            return subprocess.run(
                ["unshare", "-rm", "sh", "-ec", script, "sh", path, BUILD / "clients/cli/rukun",
                 "cache", "put", "k", "v", "--endpoints", f"tls://{node.rpc}"],
                env={"PATH": os.environ["PATH"], **variables}, capture_output=True, text=True)
        yield put


@pytest.mark.parametrize("path", [
    "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"])
def test_a_bundled_openssl_finds_the_system_cas(put_with_ca_at, path):
    done = put_with_ca_at(path)
    assert done.returncode == 0, done.stderr


def test_openssl_variables_replace_the_system_cas(put_with_ca_at):
    assert put_with_ca_at("/etc/own.pem", SSL_CERT_FILE="/etc/own.pem").returncode == 0
    for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"):
        done = put_with_ca_at("/etc/ssl/cert.pem", **{name: "/etc/missing"})
        assert done.returncode != 0 and "certificate" in done.stderr, done.stderr
