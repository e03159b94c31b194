"""The Python examples of the concept pages print what their `# Output:` comments show.

The blocks of a page run in order, as one program, on an empty node. A worker is stopped once it
has printed its output."""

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


@pytest.mark.parametrize("page", PAGES)
def test_examples(fresh: Callable[..., Cluster], page: str) -> None:
    program = "\n".join(BLOCK.findall((DOCS / page).read_text()))
    documented = re.findall(r"# Output: (.*\n)", program)
    assert documented, "the page shows no output"
    (node,) = fresh(size=1).wait_ready()
    environment = os.environ | {"PYTHONPATH": str(BUILD / "bindings/python"),
                                "RUKUN_ENDPOINTS": node.rpc}
    with subprocess.Popen(["timeout", "--foreground", "120", sys.executable, "-Buc", program],
                          env=environment, text=True, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        printed = [process.stdout.readline() for _ in documented]
        if "app.run()" in program:
            process.terminate()
        printed += process.stdout
    assert (process.returncode, printed) == (0, documented)
