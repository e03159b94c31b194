"""docs/reference/metrics.md is current and describes exactly what a running node exposes."""

import re
import subprocess

import pytest

from harness.rukun_cluster import ROOT, RUKUND, SPREAD, Cluster, wait_until
from harness.stores import ENGINE

PAGE = (ROOT / "docs/reference/metrics.md").read_text()
# name: (type, labels, description)
ROWS = {name: (kind, set(re.findall(r"\w+", labels)), text) for name, kind, labels, text
        in re.findall(r"^\| `(\w+)` \| (\w+) \|(.*?)\| (.*) \|$", PAGE, re.M)}


@pytest.fixture
def cluster():
    with Cluster(flags=[*SPREAD, "--sqs", "127.0.0.1:0"]) as nodes:
        yield nodes.wait_ready()


def test_the_page_is_current():
    printed = subprocess.run([RUKUND, "--print-metrics-reference"], capture_output=True,
                             text=True, check=True).stdout
    assert PAGE == printed, "run: rukund --print-metrics-reference > docs/reference/metrics.md"


def check_scrape(text):
    """Checks every sample against the page, and returns the names that have a HELP line."""
    for series, labels in re.findall(r"^(\w+)(\{.*\})? \S+$", text, re.M):
        name = series if series in ROWS else re.sub("_(bucket|sum|count)$", "", series)
        assert name in ROWS, f"add {series} to server/rukund/metrics/metrics_catalog.def"
        kind, documented, description = ROWS[name]
        assert (kind == "histogram") == (name != series), series
        assert set(re.findall(r'(\w+)="', labels)) - {"le"} <= documented, series
        assert f"# HELP {name} {description}\n# TYPE {name} {kind}\n" in text
    return set(re.findall(r"^# HELP (\w+)", text, re.M))


def test_the_page_lists_what_nodes_expose(cluster):
    node = cluster["n1"]
    assert node.post("/queue/publish", {"topic": "t", "data": 1}).status == 200
    assert node.post("/cache/put", {"cache": "c", "k": "k", "v": 1}).status == 200
    assert node.post("/quota/set", {"prefix": "metered/", "objects_max": 1}).status == 200
    assert node.post("/queue/subscribe", {"topic": "source", "to": "t"}).status == 200
    assert node.post("/queue/configure", {"topic": "t", "messages_max": 1}).status == 200
    assert node.post("/queue/publish", {"topic": "source", "data": 1}).status == 200
    expected = {name for name, (kind, _, _) in ROWS.items() if ENGINE != "embedded" or not (
        name.startswith(("rukun_redis_", "rukun_lru_")) or
        name.startswith("rukun_store_") and kind == "gauge")}
    if ENGINE != "embedded":
        expected -= {name for name in ROWS if "Absent with the Redis engine" in ROWS[name][2]}
    seen = set()

    def has_seen_all():
        for one in cluster:
            seen.update(check_scrape(one.request("GET", "/metrics").body.decode()))
        return seen >= expected

    wait_until(has_seen_all, what="every metric of the page is exposed")
    assert seen == expected
