"""The table and the chart of `./dev bench rivals`, made from given results."""

import json
import pathlib
import subprocess
from xml.etree import ElementTree

import pytest

from harness.paths import script_environment
from harness.rukun_cluster import ROOT

from bench import rival_report as report

SVG = "{http://www.w3.org/2000/svg}"


def row(workload: str, system: str, kind: str, rates: list[int], errors: int = 0) -> report.Row:
    latency = {} if kind == "baseline" else {"p50_ms": 1, "p99_ms": 2.5}
    return {"workload": workload, "system": system, "kind": kind, "rounds": [
        {"per_second": rate, "cpu_us": 7, "errors": errors, **latency} for rate in rates]}


RESULTS = {"caption": "The caption.", "failures": [], "rows": [
    row("Locks", "Rukun, 3 nodes", "rukun", [1000, 2000, 6000]),
    row("Locks", "Rukun, Redis engine", "rukun", [400, 400, 400]),
    row("Locks", "Redis, 1 server", "rival", [4000, 1000, 8000]),
    row("Locks", "I/O baseline", "baseline", [10000, 10000, 10000]),
    row("Queues", "A & <B>", "rival", [50, 50, 50], errors=2)]}


def test_table_has_medians_and_ratios_within_rounds() -> None:
    assert report.table(RESULTS).splitlines()[2:] == [
        "| **Locks** | Rukun, 3 nodes | 2,000 | 1.0 | 2.5 | 7.0 |  | 0.75 (0.25 to 2.00) |",
        "|  | Rukun, Redis engine | 400 | 1.0 | 2.5 | 7.0 |  | 0.10 (0.05 to 0.40) |",
        "|  | Redis, 1 server | 4,000 | 1.0 | 2.5 | 7.0 | 0.75 (0.25 to 2.00) |  |",
        "|  | I/O baseline | 10,000 |  |  | 7.0 | 0.20 (0.10 to 0.60) |  |",
        "| **Queues** | A & <B> | 50 (errors: 6) | 1.0 | 2.5 | 7.0 |  |  |",
        "", "The caption."]


def test_chart_has_sorted_bars_on_one_scale_per_workload() -> None:
    svg = ElementTree.fromstring(report.chart(RESULTS))
    bars = [(float(bar.attrib["width"]) / report.BAR_WIDTH, bar.attrib["fill"])
            for bar in svg.iter(f"{SVG}rect")]
    rukun, rival = report.COLORS["rukun"], report.COLORS["rival"]
    assert bars == [(0.5, rival), (0.25, rukun), (0.05, rukun), (1, rival)]
    assert [text.text for text in svg.iter(f"{SVG}text")][:-1] == [
        "Locks", "Redis, 1 server", "4,000", "Rukun, 3 nodes", "2,000", "Rukun, Redis engine",
        "400", "Queues", "A & <B>", "50"]


def test_only_the_text_between_the_markers_is_replaced() -> None:
    page = (ROOT / "docs" / "reference" / "performance.md").read_text()
    before, after = page.split(report.BEGIN)[0], page.split(report.END)[1]
    assert report.replace_table(page, RESULTS) == (
        f"{before}{report.BEGIN}\n\n{report.table(RESULTS)}\n\n{report.END}{after}")
    with pytest.raises(ValueError, match="must contain"):
        report.replace_table(before + report.BEGIN + after, RESULTS)


def test_saved_results_are_rendered_and_errors_fail_the_command(tmp_path: pathlib.Path) -> None:
    saved = tmp_path / "results.json"
    saved.write_text(json.dumps(RESULTS))
    done = subprocess.run([ROOT / "tests" / "bench" / "rivals", "--render", "--results", saved],
                          capture_output=True, text=True, timeout=60, check=False,
                          env=script_environment())
    assert (done.returncode, done.stderr) == (1, "Queues: A & <B>: requests failed\n")
    assert done.stdout == report.table(RESULTS) + "\n"
    assert (tmp_path / "results.svg").read_text() == report.chart(RESULTS)
