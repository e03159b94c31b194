"""The rock, as luarocks installs it from dist/, under each Lua."""

import os
import pathlib
import shutil
import subprocess

import pytest
from roots import ROOT, artifact

from deploy.packages.installation import Installation
from harness.rukun_cluster import Cluster

HERE = pathlib.Path(__file__).resolve().parent
ROCKSPEC = "bindings/lua/rukun-scm-1.rockspec"

pytestmark = [pytest.mark.slow, pytest.mark.skipif(
    shutil.which("luarocks") is None, reason="luarocks is not installed")]


@pytest.fixture(scope="module")
def cluster():
    with Cluster() as nodes:
        yield nodes.wait_ready()


def test_lint():
    subprocess.run(["luarocks", "lint", ROOT / ROCKSPEC], check=True)


@pytest.mark.parametrize("version, programs", [("5.1", ["lua5.1", "luajit"]),
                                               ("5.4", ["lua5.4"])])
def test_it_builds_and_works(cluster, tmp_path, version, programs):
    made = subprocess.run(["luarocks", "--lua-version", version, "--tree", tmp_path, "install",
                           artifact("*.src.rock")], cwd=tmp_path, text=True, capture_output=True,
                          timeout=900)
    assert made.returncode == 0, made.stdout[-2000:] + made.stderr[-2000:]
    share, lib = tmp_path / "share/lua" / version, tmp_path / "lib/lua" / version
    environment = dict(os.environ, LUA_PATH=f"{share}/?.lua;{share}/?/init.lua",
                       LUA_CPATH=f"{lib}/?.so",
                       RUKUN_ENDPOINTS=",".join(node.rpc for node in cluster))
    for name in ("LUA_PATH_5_4", "LUA_CPATH_5_4"):
        environment.pop(name, None)
    for program in programs:
        done = subprocess.run([program, HERE / "rock.lua", program], env=environment, text=True,
                              capture_output=True, timeout=120)
        assert (done.stdout, done.returncode) == ("done\n", 0), program + done.stderr
        for seed in range(8):
            subprocess.run([program, ROOT / "tests/sdk/bindings/generated_tasks.lua",
                            cluster.nodes[0].rpc, str(seed)],
                           env=environment, timeout=120, check=True)
        if program != "lua5.1":  # whose handlers cannot wait in a task
            subprocess.run([program, ROOT / "tests/sdk/bindings/task_callbacks.lua",
                            cluster.nodes[0].rpc, program, "timeout_beside_another_task"],
                           env=environment, timeout=120, check=True)
    paths = {"LUA_PATH": f"{share}/?.lua", "LUA_CPATH": f"{lib}/?.so"}
    for program in programs:
        Installation.local(cluster.nodes[0], tmp_path, **paths).check_lua(program, tmp_path)
    if version == "5.1":
        nginx = Installation.local(cluster.nodes[0], tmp_path, LUA_PATH=f"{share}/?.lua;;")
        nginx.check_openresty(share)
