"""The Python examples of the concept pages print what their `# Output:` comments show.

The blocks of a page run in order on an empty node. They form one program, which ends with the page
or with a worker. A worker is stopped once it has printed its output."""

import os
import re
import subprocess
import sys
from collections.abc import Callable

import pytest

from harness.paths import BUILD, ROOT
from harness.rukun_cluster import Cluster

DOCS = ROOT / "docs"
BLOCK = re.compile(r"^```python\n(.*?)^```", re.DOTALL | re.MULTILINE)
PAGES = ["README.md", "clients/workers.md", "recipes/changing-a-topic.md",
         "recipes/webhooks.md", "recipes/reindexing.md", "recipes/deleting-a-tenant.md",
         *(f"concepts/{path.name}" for path in sorted(DOCS.glob("concepts/*.md"))
           if BLOCK.search(path.read_text()))]


def run(program: str, endpoint: str) -> None:
    documented = re.findall(r"# Output: (.*\n)", program)
    assert documented, "the page shows no output"
    environment = os.environ | {"PYTHONPATH": str(BUILD / "bindings/python"),
                                "RUKUN_ENDPOINTS": endpoint}
    with subprocess.Popen(["timeout", "--foreground", "120", sys.executable, "-Buc", program],
                          env=environment, text=True, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        printed = [process.stdout.readline() for _ in documented]
        if "app.run()" in program:
            process.terminate()
        printed += process.stdout
    assert (process.returncode, printed) == (0, documented)


@pytest.mark.parametrize("page", PAGES)
def test_examples(fresh: Callable[..., Cluster], page: str) -> None:
    (node,) = fresh(size=1).wait_ready()
    blocks = BLOCK.findall((DOCS / page).read_text())
    assert blocks, "the page has no example"
    program = ""
    for number, block in enumerate(blocks, 1):
        program += block
        if "app.run()" in block or number == len(blocks):
            run(program, node.rpc)
            program = ""
