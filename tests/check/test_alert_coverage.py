"""Every finding of the diagnosis has an alert, or a stated reason why it needs none."""

import re

from harness.paths import ROOT

RULES = (ROOT / "docs/monitoring/alerts.yml").read_text()
SOURCES = "".join(path.read_text() for path in sorted((ROOT / "core/diagnosis").glob("*.c")))

#: Findings that an alert covers through another metric, and that alert.
COVERED = {
    ("quorum", "error"): "RukunNoQuorum",
    ("down", "error"): "RukunNodeUnreachable",
    ("link", "error"): "RukunNodeUnreachable",
    ("link", "warning"): "RukunNodeUnhealthy",
    ("replication", "error"): "RukunNodeUnhealthy",
    ("replication", "warning"): "RukunNodeUnhealthy",
    ("lag", "warning"): "RukunNodeUnhealthy",
    ("corruption", "error"): "RukunDataDamaged",
    ("segments", "warning"): "RukunSegmentNotRepaired",
    ("memory", "error"): "RukunMemoryNearBound",
    ("memory", "warning"): "RukunMemoryNearBound",
    ("fragmentation", "warning"): "RukunMemoryNearBound",
    ("disk", "error"): "RukunDiskNearlyFull",
    ("disk", "warning"): "RukunBacklogFillsDisk",
    ("tls", "error"): "RukunTlsFilesUnusable",
    ("workers", "warning"): "RukunBacklogOld",
}
NEEDS_NO_PERSON = {
    ("quorum", "warning"): "The number of voters is the operator's choice.",
    ("state", "warning"): "It describes how the node started, and nothing is stopped.",
    ("readiness", "warning"): "A node that catches up becomes ready by itself.",
    ("version", "warning"): "It is normal during an upgrade.",
    ("clock", "warning"): "The cluster corrects it, and a large offset is an error.",
    ("redis", "warning"): "It is advice on the configuration of Redis.",
    ("redis_growth", "warning"): "It is advice on sizing, for a worst case.",
    ("exposure", "warning"): "The operator has chosen public metrics.",
    ("certificate", "warning"): "It becomes an error in the last fifth of the lifetime.",
    ("tenant_limits", "warning"): "The operator has chosen the limit.",
    ("quotas", "warning"): "Writes still succeed.",
    ("outboxes", "warning"): "It becomes an error after a minute.",
    ("jobsets", "warning"): "It explains a full quota or memory, which has its own alert.",
}


def findings():
    """A check whose level is computed counts with both."""
    levels = {"RK_FINDING_WRONG": ["error"], "RK_FINDING_NOTE": ["warning"],
              "true": ["error"], "false": ["warning"]}
    both = ["error", "warning"]
    for check, level in re.findall(r'rk_diagnosis_add\(\s*[^,]+,\s*"(\w+)",\s*([^,]+),', SOURCES):
        yield from ((check, one) for one in levels.get(level, both))
    names = dict(re.findall(r'\[(SCAN_\w+)\] = \{"(\w+)"', SOURCES))
    literal = r"finding(?:\)| finding = )\{(SCAN_\w+),[^,]+,\s*([^,]+),"
    for check, level in re.findall(literal, SOURCES):
        yield from ((names[check], one) for one in levels.get(level, both))


def has_alert(check, level):
    for selector in re.findall(r"rukun_diagnosis_findings\{(.*?)\}", RULES, re.S):
        wanted = dict(re.findall(r'(\w+(?:=|!~))"(.*?)"', selector))
        if wanted.get("check=", check) == check and wanted.get("level=", level) == level and \
                check not in wanted.get("check!~", "").split("|"):
            return True
    return False


def test_every_finding_has_an_alert_or_a_reason():
    found = set(findings())
    assert {("groups", "warning"), ("caches", "error"), ("refusals", "warning")} <= found
    without_rule = {finding for finding in found if not has_alert(*finding)}
    assert without_rule == COVERED.keys() | NEEDS_NO_PERSON.keys()
    assert all(f"alert: {alert}\n" in RULES for alert in COVERED.values())
