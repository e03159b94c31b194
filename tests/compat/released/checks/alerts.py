"""The check `alerts`: the name, severity and labels of each alert, and the dashboard's UID."""

import json
import pathlib
import re

from checks.context import Context


def alerts(context: Context) -> None:
    """The recorded labels are those of a rule's first `by`. A label is kept if any `by` of the
    rule has it, or if the rule has no `by`."""
    source = pathlib.Path(context.target.source)
    text = re.sub(r"(?m)^ *#.*", "", (source / "docs/monitoring/alerts.yml").read_text())
    facts, kept = [], set()
    for rule in text.split("- alert: ")[1:]:
        name, labels = rule.split()[0], re.search(r"\bby\s*\((.*?)\)", rule, re.S)
        facts.append(f"{name} severity " + re.search(r"severity: (\w+)", rule)[1])
        if labels:
            facts += [f"{name} label {label}" for label in re.findall(r"\w+", labels[1])]
            kept |= {f"{name} label {label}" for others in re.findall(r"\bby\s*\(([^)]*)", rule)
                     for label in re.findall(r"\w+", others)}
        else:
            facts.append(f"{name} label instance")
            kept.add(f"{name} label")
    dashboard = json.loads((source / "docs/monitoring/dashboard.json").read_text())
    context.compare("alerts.txt", [*facts, f"dashboard uid {dashboard['uid']}"],
                    lambda line: line in kept or line.rpartition(" ")[0] in kept)
