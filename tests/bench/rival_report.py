"""Turns the results of `./dev bench rivals` into Markdown tables and an SVG chart.

The results are {"caption": text, "rows": [row, ...]}. A row has the titles "workload" and "system",
a "kind" (rukun, rival or baseline), and "rounds" with one measurement per round. Ratios are
computed within each round, because the machine's speed changes between rounds.
"""

import html
import statistics
import textwrap
from collections.abc import Callable
from typing import Any

Row = dict[str, Any]

BEGIN, END = "<!-- begin: ./dev bench rivals -->", "<!-- end: ./dev bench rivals -->"
SLOW_MARKERS = ("<!-- begin: ./dev bench rivals --sync-ms 3 -->",
                "<!-- end: ./dev bench rivals --sync-ms 3 -->")
REFERENCE, SECURE = "Rukun, 3 nodes", "Rukun, 3 nodes, TLS and tokens"
SINGLE_REDIS = ("Redis, 1 server", "Redis, no persistence")
# The workloads and systems of the README's table, with the names that it gives them.
HEADLINE_WORKLOADS = {"Locks": "Lock: acquire and release",
                      "Queues": "Queue: publish, consume and ack", "Caches": "Cache: 90% reads"}
HEADLINE_RIVALS = {
    "etcd, 3 nodes": "etcd", "ZooKeeper, 3 nodes": "ZooKeeper", "RabbitMQ, 3 nodes": "RabbitMQ",
    "NATS JetStream, 3 nodes": "NATS without syncs",
    "NATS JetStream, 3 nodes, synced": "NATS with syncs", "memcached": "memcached",
    "Redis, 2 replicas, WAIT": "replicated Redis", **dict.fromkeys(SINGLE_REDIS, "one Redis")}

# The chart has no background. These colors have enough contrast on both white and black.
TEXT_COLOR = "#737d8c"
COLORS = {"rukun": "#2f81f7", "rival": "#9aa3af"}
PANEL_WIDTH, LABEL_WIDTH, BAR_WIDTH, LINE_HEIGHT = 490, 215, 200, 22


def median(row: Row, key: str) -> float:
    return statistics.median(one[key] for one in row["rounds"])


def by_workload(rows: list[Row]) -> dict[str, list[Row]]:
    groups: dict[str, list[Row]] = {}
    for row in rows:
        groups.setdefault(row["workload"], []).append(row)
    return groups


def spread(values: list[float], show: Callable[[float], str], unit: str = "") -> str:
    return f"{show(statistics.median(values))}{unit} ({show(min(values))} to {show(max(values))})"


def rates(row: Row) -> list[float]:
    return [one["per_second"] for one in row["rounds"]]


def ratios(row: Row, other: Row) -> list[float]:
    return [mine / theirs for mine, theirs in zip(rates(row), rates(other))]


def ratio(row: Row | None, other: Row | None) -> str:
    """The median, minimum and maximum over the rounds of one throughput divided by the other."""
    if row is None or other is None or row is other:
        return ""
    return spread(ratios(row, other), "{:.2f}".format)


def table(results: dict[str, Any]) -> str:
    lines = [f"| Workload | System | Per second | p50 (ms) | p99 (ms) | CPU (µs) | {REFERENCE} ÷ "
             "system | System ÷ one Redis |", "|---|---|--:|--:|--:|--:|--:|--:|"]
    for workload, rows in by_workload(results["rows"]).items():
        reference = next((row for row in rows if row["system"] == REFERENCE), None)
        redis = next((row for row in rows if row["system"] in SINGLE_REDIS), None)
        for row in rows:
            errors = sum(one["errors"] for one in row["rounds"])
            cells = [
                f"**{workload}**" if row is rows[0] else "", row["system"],
                spread(rates(row), "{:,.0f}".format) + (f" (errors: {errors:,})" if errors else ""),
                *(f"{median(row, key):.1f}" if key in row["rounds"][0] else ""
                  for key in ("p50_ms", "p99_ms", "cpu_us")),
                ratio(reference, row), ratio(row, redis) if row["kind"] == "rukun" else ""]
            lines.append(f"| {' | '.join(cells)} |")
    return "\n".join([*lines, "", caption(results)])


def caption(results: dict[str, Any]) -> str:
    return textwrap.fill(results["caption"], 100, break_on_hyphens=False)


def rounded(value: float) -> str:
    """Two significant digits."""
    return f"{float(f'{value:.2g}'):,.{0 if value >= 9.95 else 1 if value >= 0.995 else 2}f}"


def headline(results: dict[str, Any]) -> str:
    """The README's table: three nodes against the rivals, and with TLS against plaintext."""
    lines = ["| Workload | Per second | p99 latency | Relative throughput |", "|---|---|---|---|"]
    workloads = by_workload(results["rows"])
    for workload, title in HEADLINE_WORKLOADS.items():
        rows = {row["system"]: row for row in workloads.get(workload, [])}
        if REFERENCE not in rows:
            continue
        for system, label, others in ((REFERENCE, title, HEADLINE_RIVALS),
                                      (SECURE, "The same with TLS and tokens",
                                       {REFERENCE: "without them"})):
            if row := rows.get(system):
                relative = ", ".join(spread(ratios(row, rows[other]), rounded, f"× {name}")
                                     for other, name in others.items() if other in rows)
                lines.append(f"| {label} | {spread(rates(row), rounded)} "
                             f"| {rounded(median(row, 'p99_ms'))} ms | {relative} |")
    return "\n".join(lines)


def text(x: float, y: float, content: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes}>{html.escape(content)}</text>'


def panel(left: int, top: int, title: str, rows: list[Row]) -> list[str]:
    """One workload, with bars from zero on its own scale and the fastest system first."""
    scale = BAR_WIDTH / max(one["per_second"] for row in rows for one in row["rounds"])
    zero = left + LABEL_WIDTH
    parts = [text(left, top, title, ' font-size="15" font-weight="bold"')]
    for number, row in enumerate(sorted(rows, key=lambda row: -median(row, "per_second")), 1):
        y = top + number * LINE_HEIGHT
        rate, low, high = median(row, "per_second"), min(rates(row)), max(rates(row))
        style = f' fill="{COLORS["rukun"]}"' if row["kind"] == "rukun" else ""
        parts += [
            text(zero - 8, y, row["system"], f' text-anchor="end"{style}'),
            f'<rect x="{zero}" y="{y - 12}" width="{rate * scale:.1f}" height="15" '
            f'fill="{COLORS[row["kind"]]}"/>',
            f'<path d="M{zero + low * scale:.1f} {y - 8}v7m0 -3.5H{zero + high * scale:.1f}'
            'm0 -3.5v7" fill="none" stroke="#c76b00" stroke-width="1.5"/>',
            text(zero + high * scale + 6, y, f"{rate:,.0f}", style)]
    return parts


def chart(results: dict[str, Any]) -> str:
    groups = list(by_workload([row for row in results["rows"] if row["kind"] in COLORS]).items())
    parts, top = [], 24
    for first in range(0, len(groups), 2):
        pair = groups[first:first + 2]
        for column, (title, rows) in enumerate(pair):
            parts += panel(10 + column * PANEL_WIDTH, top, title, rows)
        top += (max(len(rows) for _, rows in pair) + 2) * LINE_HEIGHT
    parts.append(text(10, top - 8, "Operations per second. Bars show the median and whiskers the "
                      "range over the rounds. Each workload has its own scale."))
    width, height = 2 * PANEL_WIDTH, top + 4
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" role="img" fill="{TEXT_COLOR}" font-size="13" '
        'font-family="Helvetica, Arial, sans-serif">',
        "<title>Throughput of Rukun and other systems</title>", *parts, "</svg>\n"])


def replace_table(page: str, new_table: str, markers: tuple[str, str] = (BEGIN, END)) -> str:
    begin, end = markers
    before, _, rest = page.partition(begin)
    _, found, after = rest.partition(end)
    if not found:
        raise ValueError(f"the page must contain {begin} followed by {end}")
    return f"{before}{begin}\n\n{new_table}\n\n{end}{after}"
