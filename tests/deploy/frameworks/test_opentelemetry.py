"""The OpenTelemetry recipe, run as the docs print it."""

import json
import re
import subprocess

from places import ROOT

BEFORE = """
import json
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider, export
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
exporter, provider = InMemorySpanExporter(), TracerProvider()
provider.add_span_processor(export.SimpleSpanProcessor(exporter))
trace.set_tracer_provider(provider)
"""
AFTER = """
spans = exporter.get_finished_spans()
names = {span.context.span_id: span.name for span in spans}
print(json.dumps({span.name: names[span.parent.span_id] for span in spans if span.parent}))
"""


def test_a_trace_leads_from_the_publisher_to_the_handler(folder, environment):
    page = (ROOT / "docs/recipes/opentelemetry.md").read_text()
    (recipe,) = re.findall(r"^```python\n(.*?)^```$", page, re.DOTALL | re.MULTILINE)
    output = subprocess.check_output([folder / "environment/bin/python", "-c",
                                      BEFORE + recipe + AFTER], env=environment, timeout=120)
    assert json.loads(output) == {"queue.publish": "checkout", "process order": "checkout",
                                  "cache.put": "process order"}
