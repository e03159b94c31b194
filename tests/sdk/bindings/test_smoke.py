"""C applications against a real cluster, and their memory leaks."""

import os
import pathlib
import shutil
import subprocess
import uuid

import pytest
from harness.paths import BUILD, ROOT

HERE = pathlib.Path(__file__).resolve().parent

EXPECTED = """\
connect: connect
lock: safe
second try: held
short wait: wait_timeout
second release: not_owner
fence rises: yes
same publish id: same
delivered: {"n":1} attempt 1
message id: same
second ack: gone
left: 0
redelivered: attempt 2 size 2
stale ack: stale_delivery
after nack: attempt 3
absent: none
value: [1,2] version same
wrong version: version_mismatch
not absent: exists
right version: rises
batch: none, version same, JSON
no keys: out_of_bounds
deleted: yes
deleted again: no
counter: 1099511627773
call: 0
closed: closed
"""


def run(command, environment=None, seconds=60):
    done = subprocess.run(command, env=environment, capture_output=True, text=True,
                          timeout=seconds)
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout


def endpoints(cluster):
    return ",".join(node.rpc for node in cluster)


@pytest.fixture(scope="module")
def smoke_program(tmp_path_factory):
    """Compiled and linked as an application would be."""
    if not (BUILD / "clients/c/librukun.so").exists():
        pytest.fail(f"no librukun.so in {BUILD}")
    program = tmp_path_factory.mktemp("smoke") / "smoke"
    run(["gcc", "-std=c11", "-Wall", "-Wextra", "-Werror", "-O1", HERE / "smoke.c", "-o", program,
         "-I", ROOT / "clients/c/include", "-L", BUILD / "clients/c", "-lrukun"])
    return program


@pytest.mark.skipif(shutil.which("valgrind") is None, reason="no valgrind here")
@pytest.mark.full
def test_c_leaks_nothing(cluster, smoke_program):
    environment = dict(os.environ, LD_LIBRARY_PATH=str(BUILD / "clients/c"))
    assert run(["valgrind", "-q", "--leak-check=full", "--error-exitcode=9", smoke_program,
                endpoints(cluster), uuid.uuid4().hex], environment, 240) == EXPECTED
