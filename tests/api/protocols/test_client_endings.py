"""Runs the C programs about failed, cancelled and exiting callers, in tests/sdk/client."""

import os
import ssl
import subprocess

import pytest
from harness.authority import Authority
from harness.paths import ROOT
from harness.rukun_cluster import BUILD, SLOW

PROGRAMS = BUILD / "tests/sdk/client"


def run(*command, **options):
    """The limit is below the minute after which a fill token expires by itself."""
    return subprocess.run(command, text=True, capture_output=True, timeout=45 * SLOW, **options)


@pytest.mark.sanitize
@pytest.mark.parametrize("name", ["endings", "conveniences", "starts"])
def test_a_program(fresh, name):
    (node,) = fresh(size=1).wait_ready()
    pid = [str(node.process.pid)] if name == "conveniences" else []
    done = run(PROGRAMS / f"client_{name}", node.rpc, *pid)
    assert (done.returncode, done.stderr) == (0, "")


def test_cpp_exceptions_leave_nothing_held(fresh, tmp_path):
    (node,) = fresh(size=1).wait_ready()
    library = BUILD / "clients/c"
    subprocess.run(["c++", "-Wall", "-Werror", ROOT / "tests/sdk/client/exceptions.cc",
                    f"-I{ROOT}/clients/c/include", f"-L{library}", f"-Wl,-rpath,{library}",
                    "-lrukun", "-o", tmp_path / "exceptions"], check=True)
    done = run(tmp_path / "exceptions", node.rpc)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("host, late_status", [([], "ok"), (["host"], "closed")])
def test_a_process_exits_during_its_tls_handshakes(fresh, tmp_path, host, late_status):
    authority = Authority(tmp_path / "ca")
    (node,) = cluster = fresh(size=1, flags=authority.node("n1").flags, start=False)
    node.context = ssl.create_default_context(cafile=authority.ca)
    node.start()
    cluster.wait_ready()
    environment = os.environ | {"RUKUN_ENDPOINTS": f"tls://{node.rpc}",
                                "RUKUN_CA": str(authority.ca)}
    for microseconds in range(0, 8000, 500):
        done = run(PROGRAMS / "client_exits", str(microseconds), *host, env=environment)
        assert (done.returncode, done.stdout) == (7, late_status + "\n")
