"""The example application, and the pages about typed jobs and tracing."""

import os
import re
import shutil
import subprocess
import sys

import pytest
from harness.paths import ROOT

EXAMPLE = ROOT / "docs/examples/saas"
RECORD_SPANS = """
import atexit
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider, export
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
exporter, provider = InMemorySpanExporter(), TracerProvider()
provider.add_span_processor(export.SimpleSpanProcessor(exporter))
trace.set_tracer_provider(provider)

@atexit.register
def show():
    spans = {span.context.span_id: span for span in exporter.get_finished_spans()}
    for span in sorted(spans.values(), key=lambda span: span.start_time):
        depth, parent = 0, span.parent
        while parent:
            depth, parent = depth + 1, spans[parent.span_id].parent
        print("    " * (depth - 1) + "└── " * bool(depth) + span.name)
"""


def blocks(page, language):
    text = (ROOT / "docs" / page).read_text()
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


def python(*arguments, cwd=None, **variables):
    done = subprocess.run([sys.executable, "-B", *arguments], cwd=cwd, capture_output=True,
                          env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path), **variables},
                          text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.embedded("the pytest plugin starts its own node")
def test_the_example_application_passes_its_own_tests(tmp_path):
    copy = shutil.copytree(EXAMPLE, tmp_path / "saas")
    assert "3 passed" in python("-m", "pytest", "-q", cwd=copy)
    assert sum(len(path.read_text().splitlines()) for path in EXAMPLE.glob("*.py")) < 200


def test_the_tracing_recipe_has_the_spans_that_it_shows(endpoint):
    (program,), (tree,) = (blocks("recipes/opentelemetry.md", kind) for kind in ("python", "text"))
    assert python("-c", RECORD_SPANS + program, RUKUN_ENDPOINTS=endpoint) == tree


@pytest.mark.parametrize("page", ["clients/typed-jobs.md", "recipes/live-progress.md"])
def test_a_page_prints_what_it_shows(endpoint, page):
    program = "\n".join(blocks(page, "python"))
    assert python("-c", program, RUKUN_ENDPOINTS=endpoint).splitlines() == \
        re.findall(r"# Output: (.*)", program)
