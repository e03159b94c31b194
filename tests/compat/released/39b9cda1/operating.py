"""What operators' configurations rely on in 39b9cda1.

    operating.py alerts SOURCE_FOLDER      the name, severity and labels of each shipped alert
    operating.py chart SOURCE_FOLDER       the values of the Helm chart
    operating.py signals RUKUND            SIGHUP, SIGUSR1, SIGUSR2 and the readiness for systemd

No earlier folder pins alerts or chart values, so these lists are complete."""

import json
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import time

import forerunner  # noqa: F401
from common import compare, done
from kit import SLOW, Checks, Cluster

check = Checks()


def alerts(source):
    """The labels were those of a rule's first `by`. Any `by` keeps a label, and so does none."""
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
    compare(check, "alerts.txt", [*facts, f"dashboard uid {dashboard['uid']}"],
            lambda line: line in kept or line.rpartition(" ")[0] in kept)


def value_names(schema, whole, at=""):
    if "$ref" in schema:
        *_, section, name = schema["$ref"].split("/")
        schema = whole[section][name]
    for name, value in schema.get("properties", {}).items():
        yield at + name
        if isinstance(value, dict):
            yield from value_names(value, whole, f"{at}{name}.")


def chart(source):
    folder = source / "docker/kubernetes/rukun"
    schema = json.loads((folder / "values.schema.json").read_text())
    compare(check, "chart.txt", value_names(schema, schema))
    if shutil.which("helm") is None:
        print("there is no helm: the chart is not rendered")
        return

    def rendered(values):
        return subprocess.run(["helm", "template", "shop", folder, "--set",
                               "tls.secret=tls,adminTokenSecret=admin," + values], check=True,
                              capture_output=True, text=True).stdout
    policy = rendered("networkPolicy.enabled=true")
    check("networkPolicy.enabled", "kind: NetworkPolicy" in policy)
    check("networkPolicy.allowClients",
          rendered("networkPolicy.enabled=true,networkPolicy.allowClients=false") != policy)
    check("serviceMonitor.tokenSecret", "scrape-token" in rendered(
        "serviceMonitor.enabled=true,serviceMonitor.tokenSecret=scrape-token"))


def signals(rukund):
    with Cluster(rukund, size=1) as cluster, \
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        node, cluster.environment["NOTIFY_SOCKET"] = cluster.nodes[0], f"{cluster.folder}/notify"
        manager.bind(cluster.environment["NOTIFY_SOCKET"])
        manager.settimeout(30 * SLOW)
        cluster.start()
        check("a unit with Type=notify starts",
              any(b"READY=1" in manager.recv(4096) for _ in range(100)))
        for number in signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2:
            node.process.send_signal(number)
            time.sleep(0.3)
            check(f"it serves after {number.name}", done(node.http, "cache.put", key="k", value=1))
        check.same("it still stops", node.stop(), 0)


if __name__ == "__main__":
    title, *words = [word for word in sys.argv[1:] if word != "--write"] or [""]
    if title not in ("alerts", "chart", "signals") or len(words) != 1:
        sys.exit(__doc__)
    check.part(globals()[title], pathlib.Path(words[0]).resolve())
    check.end()
