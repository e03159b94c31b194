"""The alert rules and the dashboard of docs/monitoring, by promtool (Debian package prometheus)."""

import json
import pathlib
import re
import shutil
import subprocess

import pytest

from harness.rukun_cluster import ROOT, wait_until

RULES = ROOT / "docs" / "monitoring" / "alerts.yml"
PROMTOOL = shutil.which("promtool")

pytestmark = [pytest.mark.full,
              pytest.mark.skipif(PROMTOOL is None, reason="promtool is not installed")]


def promtool(*arguments, text=""):
    done = subprocess.run([PROMTOOL, *map(str, arguments)], capture_output=True, text=True,
                          check=False, input=text)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_rules_fire_for_recorded_faults():
    """The series are those of nodes with the fault; see tests/deploy/monitoring/record."""
    promtool("check", "rules", RULES)
    promtool("test", "rules", *sorted((ROOT / "tests/deploy/monitoring").glob("*.test.yml")))


@pytest.mark.parametrize("paused_in, count", [("staging", 1), ("production", 0)])
def test_which_old_backlogs_are_alerts(tmp_path, paused_in, count):
    labels = '{job="rukun",namespace="%s",service="rukun-nodes",topic="mail"}'
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [
            {"series": "rukun_topic_oldest_ready_seconds" + labels % "production",
             "values": "400x5"},
            {"series": "rukun_topic_paused" + labels % paused_in, "values": "1x5"}],
        "promql_expr_test": [{"expr": 'count(ALERTS{alertstate="firing"}) or vector(0)',
                              "eval_time": "4m", "exp_samples": [{"value": count}]}]}]}))
    promtool("test", "rules", tmp_path / "test.yml")


@pytest.mark.parametrize("has_age", [True, False])
def test_growing_bookkeeping_is_no_alert(tmp_path: pathlib.Path, has_age: bool) -> None:
    series = {"ready_messages": "2000+100x7", "paused": "0x7"}
    if has_age:
        series["oldest_ready_seconds"] = "0x7"
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": f'rukun_topic_{name}{{topic="t"}}', "values": values}
                         for name, values in series.items()],
        "promql_expr_test": [{"expr": 'count(ALERTS{alertstate="firing"}) or vector(0)',
                              "eval_time": "7m", "exp_samples": [{"value": int(has_age)}]}]}]}))
    promtool("test", "rules", tmp_path / "test.yml")


@pytest.mark.parametrize("delivered", [0, 1])
def test_a_consumed_dead_topic_keeps_its_backlog_alert(tmp_path, delivered):
    series = {"oldest_ready_seconds": 400, "is_dead_topic": 1, "delivered_total": delivered}
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": f'rukun_topic_{name}{{topic="t"}}', "values": f"{value}x5"}
                         for name, value in series.items()],
        "promql_expr_test": [{"expr": 'count(ALERTS{alertstate="firing"}) or vector(0)',
                              "eval_time": "4m", "exp_samples": [{"value": delivered}]}]}]}))
    promtool("test", "rules", tmp_path / "test.yml")


@pytest.mark.parametrize("values, count", [("0x3", 1), ("1 1 0 1", 0)])
def test_a_lasting_loss_of_a_redis_shard_is_an_alert(tmp_path: pathlib.Path, values: str,
                                                     count: int) -> None:
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": "rukun_redis_up", "values": values},
                         {"series": "rukun_quorum", "values": "1x3"}],
        "promql_expr_test": [{"expr": 'count(ALERTS{alertstate="firing"}) or vector(0)',
                              "eval_time": "2m", "exp_samples": [{"value": count}]}]}]}))
    promtool("test", "rules", tmp_path / "test.yml")


@pytest.mark.parametrize("series, alerts", [
    # 100 MB per minute is 24 GB in four hours.
    ({"backlog_file_bytes": "0+1e8x30", "disk_free_bytes": "2e10x30"}, ["RukunBacklogFillsDisk"]),
    ({"backlog_file_bytes": "0+1e8x30", "disk_free_bytes": "3e10x30"}, []),
    ({"backlog_file_bytes": "9e10x30", "disk_free_bytes": "7e8x30"}, []),
    ({"backlog_corrupt_segments": "0x20 1x9"}, ["RukunSegmentNotRepaired"]),
    ({"backlog_corrupt_segments": "0x27 1x2"}, []),
])
def test_alerts_of_the_backlog_on_disk(tmp_path, series, alerts):
    series = series | {"backlog_disk_required_bytes": "6e8x30"}
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": f'rukun_{name}{{instance="n1"}}', "values": values}
                         for name, values in series.items()],
        "promql_expr_test": [{
            "expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "30m",
            "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1}
                            for name in alerts]}]}]}))
    promtool("test", "rules", tmp_path / "test.yml")


@pytest.mark.parametrize("values, alerts", [
    ("60x1440 86400x1440", []),
    ("0x2880", ["RukunBackupMissing"]),
    ("0x1440 86400x1440", []),
])
def test_alerts_of_backups(tmp_path, values, alerts):
    settings = {"rule_files": [str(RULES)], "evaluation_interval": "30m"}
    (tmp_path / "test.yml").write_text(json.dumps({**settings, "tests": [{
        "interval": "1m",
        "input_series": [{"series": 'rukun_last_backup_timestamp_seconds{instance="n1"}',
                          "values": values}],
        "promql_expr_test": [{
            "expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "40h",
            "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1}
                            for name in alerts]}]}]}))
    promtool("test", "rules", tmp_path / "test.yml")


@pytest.mark.parametrize("up, healthy, quorum, alert", [
    (0, 0, 1, "RukunNodeUnreachable"), (1, 0, 1, "RukunNodeUnhealthy"), (1, 1, 1, None),
    (0, 0, 0, None)])
def test_alerts_about_a_member(tmp_path, up, healthy, quorum, alert):
    """n1 reports on n3. Without a quorum, n1 may be the node that is cut off."""
    series = {'rukun_member_up{instance="n1",member="n3"}': up, 'rukun_quorum{instance="n2"}': 1,
              'rukun_member_healthy{instance="n1",member="n3"}': healthy,
              'rukun_quorum{instance="n1"}': quorum, 'rukun_diagnosis_complete{instance="n2"}': 1}
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": name, "values": f"{value}x20"}
                         for name, value in series.items()],
        "promql_expr_test": [{
            "expr": 'count by (alertname, member) (ALERTS{alertstate="firing"})',
            "eval_time": "20m",
            "exp_samples": [{"labels": f'{{alertname="{alert}",member="n3"}}', "value": 1}]
            if alert else []}]}]}))
    promtool("test", "rules", tmp_path / "test.yml")


def test_names_of_metrics_are_as_promtool_wants_them(cluster):
    for path, fields in (("queue/publish", {"topic": 'a "b"', "data": 1}),
                         ("cache/put", {"key": "a", "value": 1}),
                         ("lock/acquire", {"resource": "a", "owner": "ada"})):
        assert cluster["n1"].post("/" + path, fields).status == 200
    with cluster["n1"].connect() as rpc:
        rpc.call("cache.get", key="a")
    for node in cluster:
        assert promtool("check", "metrics", text=node.get("/metrics").body.decode()) == ""


@pytest.mark.embedded("the Redis engine has no metrics of backups and segments")
def test_the_dashboard_asks_for_what_there_is(cluster, tmp_path):
    """Each query can be read, and each metric in it is one that nodes have."""
    dashboard = json.loads((ROOT / "docs" / "monitoring" / "dashboard.json").read_text())
    queries = [target["expr"] for panel in dashboard["panels"]
               for target in panel.get("targets", [])]
    rules = [{"record": f"panel:{number}", "expr": query.replace("$__rate_interval", "1m")}
             for number, query in enumerate(queries)]
    file = tmp_path / "rules.yml"
    file.write_text(json.dumps({"groups": [{"name": "panels", "rules": rules}]}))
    promtool("check", "rules", file)
    # A node has the metrics of quotas only while there is a quota.
    quota = {"prefix": "dashboard/", "bytes_max": 1}
    wait_until(lambda: cluster["n1"].post("/quota/set", quota).status == 200, what="the quota")
    wait_until(lambda: cluster["n1"].post("/quota/list", {})["quotas"]
               and b"\nrukun_quota_bytes{" in cluster["n1"].get("/metrics").body, what="its usage")
    text = cluster["n1"].get("/metrics").body.decode()
    known = set(re.findall(r"^# TYPE (\S+)", text, re.MULTILINE))
    known.add("rukun_redis_up")  # tests/api/redis/test_missing_shard.py reads it
    for name in re.findall(r"rukun_[a-z_]+", " ".join(queries) + RULES.read_text()):
        assert name in known or name.removesuffix("_bucket") in known, name


@pytest.mark.parametrize("values, count", [("1x7", 1), ("0 1 1 1 0 0 0 0", 0)])
def test_tls_files_that_stay_unusable_are_an_alert(tmp_path, values, count):
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": "rukun_tls_files_unusable", "values": values}],
        "promql_expr_test": [{"expr": 'count(ALERTS{alertstate="firing"}) or vector(0)',
                              "eval_time": "7m", "exp_samples": [{"value": count}]}]}]}))
    promtool("test", "rules", tmp_path / "test.yml")
