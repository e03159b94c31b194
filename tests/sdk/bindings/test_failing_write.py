"""librukun resends a request if it runs out of memory in the middle of sending it."""

import os
import pathlib
import subprocess
import sys

from harness.paths import BUILD
from harness.rukun_cluster import Cluster

PROGRAM = """
import rukun, sys
with rukun.Client(sys.argv[1]) as client:
    client.cache().put("k", b"x" * 70000)
    print(client.cache().get("k") == b"x" * 70000)
"""


def test_the_request_is_resent_on_a_new_connection(tmp_path):
    library = tmp_path / "failing_write.so"
    source = pathlib.Path(__file__).with_name("failing_write.c")
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, source, "-levent_core"], check=True)
    environment = dict(os.environ, LD_PRELOAD=library, PYTHONPATH=BUILD / "bindings/python")
    with Cluster(size=1) as cluster:
        done = subprocess.run([sys.executable, "-B", "-c", PROGRAM, cluster["n1"].rpc],
                              env=environment, capture_output=True, text=True, timeout=60)
    assert (done.stdout, done.stderr) == ("True\n", "a write failed\n")
