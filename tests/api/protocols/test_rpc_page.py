"""Runs the example of docs/reference/rpc-protocol.md."""

import re
import subprocess
import sys

from harness.rukun_cluster import ROOT


def test_example(fresh):
    node = fresh(size=1).wait_ready()["n1"]
    page = (ROOT / "docs/reference/rpc-protocol.md").read_text()
    (example,) = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    example = example.replace("7501", node.rpc.rpartition(":")[2])
    done = subprocess.run([sys.executable, "-c", example], capture_output=True, text=True,
                          check=False, timeout=30)
    assert done.stdout == "hello\n", done
