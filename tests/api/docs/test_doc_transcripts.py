"""The curl transcripts (`console` blocks) of the manual are accurate.

Each command runs, and its output must match the page. Whitespace is ignored and `...` matches
anything. IDs, tokens and versions differ from run to run, so the first response that shows an
example value binds it to the real one, which then replaces it in later commands and responses."""

import os
import re
import subprocess

import pytest

from harness.rukun_cluster import ROOT

PAGES = {page: (ROOT / "docs" / f"{page}.md").read_text() for page in (
    "concepts/locks", "concepts/queues", "concepts/follow-ups", "concepts/caches", "clients/http")}
GENERATED = re.compile(r'"(?:id|message_id|session|fill_token|fence|version)":"?([\w-]+)'
                       r"|Rukun-Position: (\S+)")


def steps(page):
    """Pairs of a command and its documented output."""
    for block in re.findall(r"^```console\n(.*?)^```", PAGES[page], re.DOTALL | re.MULTILINE):
        for step in re.split(r"^\$ ", block.replace("\\\n", ""), flags=re.MULTILINE)[1:]:
            yield step.split("\n", 1)


def compare(documented, actual, values):
    """Asserts that the output matches, and adds the newly bound values to `values`."""
    new = [name for match in GENERATED.finditer(documented)
           if (name := match[1] or match[2]) not in values]
    pattern = r"\s*".join(map(re.escape, documented.split())).replace(r"\.\.\.", ".*")
    for name, value in values.items():
        pattern = pattern.replace(re.escape(name), re.escape(value))
    for name in new:
        pattern = pattern.replace(re.escape(name), r"([\w:=-]+)", 1)
    match = re.fullmatch(pattern, actual.strip(), re.DOTALL)
    assert match, f"the page shows\n{documented}but the node returned\n{actual}"
    values.update(zip(new, match.groups()))


@pytest.mark.parametrize("page", PAGES)
def test_transcripts(fresh, page):
    (node,) = fresh(size=1).wait_ready()
    values = {}
    for command, documented in steps(page):
        for name, value in values.items():
            command = re.sub(rf"\b{re.escape(name)}\b", value, command)
        actual = subprocess.run(["bash", "-c", command], text=True, check=True, timeout=60,
                                env=os.environ | {"H": f"http://{node.http}"},
                                stdout=subprocess.PIPE).stdout
        compare(documented, actual, values)
    assert list(steps(page)), "the page has no transcript"
