"""What only the newest tools can show. The program `run` starts these tests in its environment."""

import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator

import pytest

from harness.paths import BUILD, ROOT
from harness.rukun_cluster import Cluster

AWAIT_USING = """
import { startNode } from "rukun/testing";

let closed;
{
  await using node = await startNode();
  {
    await using client = await node.connect();
    closed = client;
    {
      await using lock = await client.lock("a");
      console.log(lock.state);
    }
    await client.lock("a", { waitMs: 0 });
  }
  console.log(await closed.cache().get("key").catch((error) => error.code));
  await using other = await node.connect();
  console.log((await other.lock("a", { waitMs: 0 })).state);
}
"""


def output(*command: object, cwd: pathlib.Path = ROOT, **variables: str) -> str:
    done = subprocess.run(list(map(str, command)), cwd=cwd, env=os.environ | variables, text=True,
                          capture_output=True, timeout=900, check=False)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]
    return done.stdout


@pytest.fixture
def address() -> Iterator[str]:
    with Cluster(size=1) as cluster:
        yield cluster.wait_ready().nodes[0].rpc


def test_the_server_uses_no_library_of_debian_but_the_c_library() -> None:
    """Otherwise the other tests would say nothing about the newest versions."""
    found = dict(re.findall(r"(\S+) => (\S+)", output("ldd", BUILD / "server/rukund/rukund")))
    assert {name.partition(".")[0] for name, path in found.items()
            if not path.startswith(str(BUILD.parent))} <= {"libc", "libdl", "libm", "libpthread"}
    direct = output("readelf", "-d", BUILD / "server/rukund/rukund")
    for name in re.findall(r"\[(libssl\S+)\]", direct) or pytest.fail("rukund lacks OpenSSL"):
        assert pathlib.Path(found[name]).resolve().is_relative_to(BUILD.parent / "openssl")


def test_await_using_compiles_and_runs(tmp_path: pathlib.Path) -> None:
    """Node runs the syntax itself, because the target leaves it as it is."""
    output(ROOT / "tests/sdk/build-typescript")
    (tmp_path / "node_modules").symlink_to(ROOT / "node_modules")
    (tmp_path / "main.mts").write_text(AWAIT_USING)
    output("tsc", "--strict", "--target", "esnext", "--module", "nodenext", "--skipLibCheck",
           "main.mts", cwd=tmp_path)
    assert output("node", "main.mjs", cwd=tmp_path).split() == ["safe", "closed", "safe"]


def test_the_rock_installs_and_works(tmp_path: pathlib.Path, address: str) -> None:
    source, tree = tmp_path / "source", tmp_path / "tree"
    for name in ("bindings", "clients/c", "cmake", "core"):
        shutil.copytree(ROOT / name, source / name)
    for name in ("CMakeLists.txt", "clients/CMakeLists.txt", "LICENSE"):
        shutil.copy(ROOT / name, source / name)
    prefix = os.environ["CONDA_PREFIX"]
    output("luarocks", "--tree", tree, "make", "bindings/lua/rukun-scm-1.rockspec",
           *(f"{name}_DIR={prefix}" for name in ("LIBEVENT", "JANSSON", "MSGPACK", "XXHASH")),
           cwd=source, CMAKE_BUILD_TYPE="Debug", PKG_CONFIG_PATH=f"{prefix}/lib/pkgconfig")
    version = output("lua", "-e", "io.write(_VERSION:match('%d.*'))")
    assert output("lua", ROOT / "tests/deploy/packages/rock.lua", "lua",
                  LUA_PATH=f"{tree}/share/lua/{version}/?.lua",
                  LUA_CPATH=f"{tree}/lib/lua/{version}/?.so", RUKUN_ENDPOINTS=address) == "done\n"
