"""Evaluates the shipped alert rules with promtool."""

import json
import pathlib
import re
import shutil
import subprocess
import tempfile

import pytest

from harness.rukun_cluster import ROOT

RULES = ROOT / "docs/monitoring/alerts.yml"
needs_promtool = pytest.mark.skipif(shutil.which("promtool") is None,
                                    reason="promtool is not installed")


def unchanging(pages: dict[str, str], minutes: int) -> dict[str, str]:
    """The series of these responses of /metrics, by instance, as if they stayed the same."""
    used = set(re.findall(r"rukun_\w+", RULES.read_text()))
    return {f'{name}{{instance="{instance}",{labels}}}': f"{value}x{minutes}"
            for instance, page in pages.items()
            for name, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", page, re.M)
            if name in used}


def expect_alerts(series: dict[str, str], minutes: int, *alerts: dict[str, str],
                  among: str = ".*", also_by: str = "") -> None:
    """`series` has one sample per minute. An alert is given by its name and object labels."""
    labels = f"alertname, cluster, check, member, topic, cache, lock, prefix, token, {also_by}"
    expected = [",".join(f"{name}={json.dumps(value)}" for name, value in alert.items())
                for alert in alerts]
    test = {"interval": "1m",
            "input_series": [{"series": name, "values": text} for name, text in series.items()],
            "promql_expr_test": [{
                "expr": f'count by ({labels}) (ALERTS{{alertstate="firing",alertname=~"{among}"}})',
                "eval_time": f"{minutes}m",
                "exp_samples": [{"labels": f"{{{one}}}", "value": 1} for one in expected]}]}
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory) / "test.yml"
        file.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))
        done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True,
                              check=False)
    assert done.returncode == 0, done.stdout + done.stderr
