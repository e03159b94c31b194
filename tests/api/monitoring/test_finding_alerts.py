"""The alert rules that use the diagnosis, and clusters that share a Prometheus job."""

import json
import re

import pytest
from harness.alerts import RULES, expect_alerts, needs_promtool

pytestmark = [pytest.mark.full, needs_promtool]

FINDING = "rukun_diagnosis_findings"


@pytest.mark.parametrize("check, level, labels, alert", [
    ("backup", "warning", {}, "RukunBackupOld"),
    ("dead_letters", "warning", {"topic": "t"}, "RukunDeadLetters"),
    ("dead_letters", "warning", {}, "RukunDeadLetters"),
    ("outboxes", "error", {"topic": "t"}, "RukunRelayBlocked"),
    ("outboxes", "warning", {"topic": "t"}, None),
    ("quotas", "error", {"prefix": "p"}, "RukunQuotaFull"),
    ("quotas", "warning", {"prefix": "p"}, None),
    ("locks", "warning", {"lock": "l"}, "RukunLockStuck"),
    ("certificate", "error", {"member": "n1"}, "RukunCertificateExpiring"),
    ("certificate", "warning", {"member": "n1"}, None),
    ("tokens", "warning", {"token": "t"}, "RukunTokenExpiring"),
    ("backlogs", "warning", {"topic": "t"}, "RukunTopicUnconsumed"),
    ("groups", "warning", {"topic": "t"}, "RukunGroupBlocked"),
    ("schedules", "warning", {}, "RukunScheduleBlocked"),
    ("abandoned_jobsets", "warning", {"topic": "t"}, "RukunJobSetAbandoned"),
    ("refusals", "warning", {"member": "n1"}, "RukunClientsRefused"),
    ("clock", "error", {"check": "clock", "member": "n1"}, "RukunDiagnosisError"),
    ("quorum", "warning", {}, None),
])
def test_a_finding_raises_one_alert_per_cluster(check: str, level: str, labels: dict[str, str],
                                                alert: str | None) -> None:
    """The finding moves from n1 to n2 with a gap of one scrape, as after an election."""
    text = ",".join(f'{name}="{value}"'
                    for name, value in (labels | {"check": check, "level": level}).items())
    series = {}
    for cluster in "ab":
        for node, values in ("n1", "1x67 stale"), ("n2", "_x69 1x1"):
            target = f'cluster="{cluster}",instance="{cluster}{node}"'
            series |= {f"{FINDING}{{{target},{text}}}": values, f"rukun_quorum{{{target}}}": "1x70",
                       f"rukun_diagnosis_complete{{{target}}}": "1x70"}
    if alert == "RukunDiagnosisError":  # Every node reports these findings.
        series = dict.fromkeys(series, "1x70")
    expect_alerts(series, 70, *[{"alertname": alert, "cluster": cluster, **labels}
                                for cluster in "ab" if alert])


@pytest.mark.parametrize("values, fires", [("1 stale 1 stale _ 1 stale 1 1", True),
                                           ("_x3 1 1 stale", False)])
def test_only_a_lasting_lock_wait_is_an_alert(values: str, fires: bool) -> None:
    expect_alerts({FINDING + '{check="locks",lock="l"}': values}, 8,
                  *[{"alertname": "RukunLockStuck", "lock": "l"}] * fires)


@pytest.mark.parametrize("leader, fires", [
    ("", False), ('check="backlogs",reason="limit"', False),
    ('check="topics",reason="limit"', True),
    ('check="data",reason="stale"', True), ('check="quotas",reason="unavailable"', True),
    ("not scraped", True), ("too old", True)])
def test_an_unknown_state_is_an_alert(leader: str, fires: bool) -> None:
    """Cluster b is healthy, and must not hide that."""
    n1, n2, other = 'cluster="a",instance="n1"', 'cluster="a",instance="n2"', 'cluster="b"'
    names = [f"rukun_{name}{{{target}}}" for name in ("quorum", "diagnosis_complete")
             for target in (n2, other)]
    names.append(f'rukun_diagnosis_unchecked{{{n2},check="data",reason="follower"}}')
    if leader != "not scraped":
        names.append(f"rukun_quorum{{{n1}}}")
    if leader not in ("not scraped", "too old"):
        names.append(f"rukun_diagnosis_complete{{{n1}}}")
    if "=" in leader:
        names.append(f"rukun_diagnosis_unchecked{{{n1},{leader}}}")
    expect_alerts(dict.fromkeys(names, "1x20"), 20,
                  *[{"alertname": "RukunDiagnosisIncomplete", "cluster": "a"}] * fires)


def test_a_healthy_cluster_does_not_hide_another() -> None:
    expect_alerts({'rukun_quorum{cluster="a"}': "0x5", 'rukun_quorum{cluster="b"}': "1x5"}, 5,
                  {"alertname": "RukunNoQuorum", "cluster": "a"})


@pytest.mark.parametrize("fingerprint, cluster, fires", [
    ("1", "a", False), ("2", "b", False), ("2", "a", True)])
def test_clusters_with_the_same_labels_are_an_alert(fingerprint: str, cluster: str,
                                                    fires: bool) -> None:
    targets = ['instance="n1",cluster="a",fingerprint="1"',
               f'instance="n2",cluster="{cluster}",fingerprint="{fingerprint}"']
    expect_alerts({f"rukun_cluster_info{{{one}}}": "1x6" for one in targets}, 6,
                  *[{"alertname": "RukunClustersMixed", "cluster": "a"}] * fires)


def test_every_rule_and_panel_keeps_clusters_apart() -> None:
    groupings = re.findall(r"\b(?:by|on) \((.*?)\)", RULES.read_text())
    labels = ["job", "cluster", "namespace", "service"]
    assert groupings and all(one.startswith(", ".join(labels)) for one in groupings)
    dashboard = json.loads(RULES.with_name("dashboard.json").read_text())
    assert [one["name"] for one in dashboard["templating"]["list"]] == ["datasource", *labels]
    queries = " ".join(target["expr"] for panel in dashboard["panels"]
                       for target in panel.get("targets", []))
    selector = "{" + ",".join(f'{name}="${name}"' for name in labels)
    selectors = re.findall(r"\b(?:rukun_\w+|up)\b(\S*)", queries)
    assert selectors and all(one.startswith(selector) for one in selectors)


def test_a_new_dead_letter_names_its_topic_beside_larger_ones() -> None:
    series = {f'{FINDING}{{check="dead_letters",level="warning",topic="old"}}': "1x20",
              'rukun_topic_dead_messages{topic="old"}': "9x20",
              'rukun_topic_dead_messages{topic="payments"}': "0x17 1x2"}
    expect_alerts(series, 20, *({"alertname": "RukunDeadLetters", "topic": topic}
                                for topic in ("old", "payments")), among="RukunDeadLetters")


@pytest.mark.parametrize("labels", [{"topic": "t", "reason": "full"}, {"reason": "full"},
                                    {"topic": "t", "reason": "unavailable"}, {"topic": "t"}])
def test_a_blocked_relay_has_its_topic_and_its_reason(labels: dict[str, str]) -> None:
    series = {f'rukun_relay_blocked_lanes{{reason="{reason}"}}':
              "2x9" if reason == labels.get("reason") else "0x9"
              for reason in ("full", "unavailable")}
    if "topic" in labels:
        series[f'{FINDING}{{check="outboxes",level="error",topic="t"}}'] = "1x9"
    expect_alerts(series, 9, {"alertname": "RukunRelayBlocked", **labels},
                  among="RukunRelayBlocked", also_by="reason")


@pytest.mark.parametrize("starts, fires", [("1x3 2x2 3x2 4x2", True), ("1x5 2x2 3x2", False)])
def test_a_node_that_keeps_restarting(starts: str, fires: bool) -> None:
    series = {'process_start_time_seconds{instance="n1"}': starts,
              'process_start_time_seconds{instance="postgres"}': "1+1x12",
              'rukun_build_info{instance="n1"}': "1x12"}
    expect_alerts(series, 11, *[{"alertname": "RukunNodeRestarting"}] * fires)


def test_expired_messages_are_an_alert_unless_they_are_bookkeeping() -> None:
    series = {'rukun_topic_oldest_ready_seconds{topic="jobs"}': "0x9"}
    for topic in "jobs", "records":
        series |= {f'rukun_topic_expired_total{{topic="{topic}"}}': "0x4 3x4",
                   f'rukun_topic_paused{{topic="{topic}"}}': "0x9"}
    expect_alerts(series, 9, {"alertname": "RukunJobsExpired", "topic": "jobs"})


@pytest.mark.parametrize("total, fires", [("0x4 1x4", True), ("1x9", False)])
def test_a_topic_whose_first_sample_has_an_expired_message(total: str, fires: bool) -> None:
    series = {'rukun_topic_expired_total{topic="new"}': "_x5 1x4",
              "rukun_queue_expired_total": total}
    expect_alerts(series, 9, *[{"alertname": "RukunJobsExpired", "topic": "new"}] * fires)
