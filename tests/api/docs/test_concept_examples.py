"""The Python examples of the concept pages print what their `# Output:` comments show.

The blocks of a page run in order, as one program, on an empty node."""

import os
import re
import subprocess
import sys
from collections.abc import Callable

import pytest

from harness.paths import BUILD, ROOT
from harness.rukun_cluster import Cluster

#: The example of job-sets.md runs until it is stopped, so the SDKs' tests run it.
PAGES = ["caches", "fairness", "fan-out", "guarantees", "locks", "moving-over", "overview",
         "queues", "quotas", "rate-limiter", "schedules", "several-topics"]


@pytest.mark.parametrize("page", ["README", *(f"concepts/{name}" for name in PAGES)])
def test_examples(fresh: Callable[..., Cluster], page: str) -> None:
    text = (ROOT / f"docs/{page}.md").read_text()
    program = "\n".join(re.findall(r"^```python\n(.*?)^```", text, re.DOTALL | re.MULTILINE))
    documented = re.findall(r"# Output: (.*)", program)
    assert documented, "the page shows no output"
    (node,) = fresh(size=1).wait_ready()
    environment = os.environ | {"PYTHONPATH": str(BUILD / "bindings/python"),
                                "RUKUN_ENDPOINTS": node.rpc}
    done = subprocess.run([sys.executable, "-B", "-c", program], env=environment, text=True,
                          capture_output=True, timeout=120)
    assert (done.returncode, done.stdout.splitlines()) == (0, documented), done.stderr
