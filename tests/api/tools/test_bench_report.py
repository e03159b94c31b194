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
        "| **Locks** | Rukun, 3 nodes | 2,000 (1,000 to 6,000) | 1.0 | 2.5 | 7.0 |  "
        "| 0.75 (0.25 to 2.00) |",
        "|  | Rukun, Redis engine | 400 (400 to 400) | 1.0 | 2.5 | 7.0 | 5.00 (2.50 to 15.00) "
        "| 0.10 (0.05 to 0.40) |",
        "|  | Redis, 1 server | 4,000 (1,000 to 8,000) | 1.0 | 2.5 | 7.0 "
        "| 0.75 (0.25 to 2.00) |  |",
        "|  | I/O baseline | 10,000 (10,000 to 10,000) |  |  | 7.0 | 0.20 (0.10 to 0.60) |  |",
        "| **Queues** | A & <B> | 50 (50 to 50) (errors: 6) | 1.0 | 2.5 | 7.0 |  |  |",
        "", "The caption."]


def test_headline_has_rounded_ranges_and_a_row_with_tls() -> None:
    rows = [*RESULTS["rows"], row("Locks", report.SECURE, "rukun", [812, 1234, 5432])]
    assert report.headline({"rows": rows}).splitlines()[2:] == [
        "| Lock: acquire and release | 2,000 (1,000 to 6,000) | 2.5 ms "
        "| 0.75× one Redis (0.25 to 2.0) |",
        "| The same with TLS and tokens | 1,200 (810 to 5,400) | 2.5 ms "
        "| 0.81× without them (0.62 to 0.91) |"]


def test_chart_has_sorted_bars_on_one_scale_per_workload() -> None:
    svg = ElementTree.fromstring(report.chart(RESULTS))
    bars = [(float(bar.attrib["width"]) / report.BAR_WIDTH, bar.attrib["fill"])
            for bar in svg.iter(f"{SVG}rect")]
    rukun, rival = report.COLORS["rukun"], report.COLORS["rival"]
    assert bars == [(0.5, rival), (0.25, rukun), (0.05, rukun), (1, rival)]
    assert [text.text for text in svg.iter(f"{SVG}text")][:-1] == [
        "Locks", "Redis, 1 server", "4,000", "Rukun, 3 nodes", "2,000", "Rukun, Redis engine",
        "400", "Queues", "A & <B>", "50"]


@pytest.mark.parametrize("path", ["README.md", "docs/reference/performance.md"])
def test_only_the_text_between_the_markers_is_replaced(path: str) -> None:
    page = (ROOT / path).read_text()
    before, after = page.split(report.BEGIN)[0], page.split(report.END)[1]
    assert report.replace_table(page, "new") == (
        f"{before}{report.BEGIN}\n\nnew\n\n{report.END}{after}")
    with pytest.raises(ValueError, match="must contain"):
        report.replace_table(before + report.BEGIN + after, "new")


def test_saved_results_are_rendered_and_errors_fail_the_command(tmp_path: pathlib.Path) -> None:
    saved = tmp_path / "results.json"
    saved.write_text(json.dumps(RESULTS))
    done = subprocess.run([ROOT / "tests" / "bench" / "rivals", "--render", "--results", saved],
                          capture_output=True, text=True, timeout=60, check=False,
                          env=script_environment())
    assert (done.returncode, done.stderr) == (1, "Queues: A & <B>: requests failed\n")
    assert done.stdout == report.table(RESULTS) + "\n"
    assert (tmp_path / "results.svg").read_text() == report.chart(RESULTS)
