"""The alerts that a version's own rules raise for the metrics of its own nodes."""

import json
import re
import subprocess
import time

NEW_LETTER = "app/payments"
#: A probe empties this topic just before the scrape, and metrics may be 2 s late.
EMPTIED = "app/late-acks/failed"
#: The values of other labels name a node, or whichever topic has won a tie.
COMPARED_VALUES = "severity", "reason", "check"
BEFORE_MINUTES, EVALUATED_MINUTES = 30, (2, 14)


def fail_jobs(world, topic, count):
    world.app("queue.publish", topic=topic, messages=[{"data": 1}] * count)
    jobs = world.app("queue.consume", topic=topic, max=count)["messages"]
    world.app("queue.nack", ids=[job["id"] for job in jobs], dead=True)


def prepare(world):
    """Returns the pages with old dead letters. Then a job fails, and a subscriber becomes full."""
    world.admin("queue.configure", topic=NEW_LETTER, deliveries_max=3)
    for number in range(12):
        fail_jobs(world, f"app/imports{number}", 3)
    world.admin("queue.configure", topic="app/audit", messages_max=1)
    world.admin("queue.subscribe", topic="app/orders", to="app/audit")
    world.scrape()
    time.sleep(2)
    pages = world.scrape()
    fail_jobs(world, NEW_LETTER, 1)
    world.app("queue.publish", topic="app/orders", messages=[{"data": 1}] * 3)
    return pages


def series_of(pages, names):
    return {f'{name}{{job="rukun",instance="{instance}",{labels}}}': value for instance, page in pages.items()
            for name, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", page, re.M) if name in names}


def facts(rules, before, during, folder):
    """Each alert that fires if the pages stay as they are, and each of its labels."""
    names = set(re.findall(r"rukun_\w+", rules.read_text()))
    before, during = series_of(before, names), series_of(during, names)
    series = [{"series": name, "values": " ".join([before.get(name, "_")] * BEFORE_MINUTES +
                                                  [during.get(name, "stale")] * (max(EVALUATED_MINUTES) + 1))}
              for name in before | during]
    queries = [{"expr": 'ALERTS{alertstate="firing"}', "eval_time": f"{BEFORE_MINUTES + minutes}m", "exp_samples": []}
               for minutes in EVALUATED_MINUTES]
    test = folder / "alerts.json"
    test.write_text(json.dumps({"rule_files": [str(rules)], "tests": [
        {"interval": "1m", "input_series": series, "promql_expr_test": queries}]}))
    done = subprocess.run(["promtool", "test", "rules", test], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0 and "got:" not in done.stdout:
        raise RuntimeError(done.stdout)
    for text in re.findall(r'\{(__name__="ALERTS".*?)\}', done.stdout):
        labels = dict(re.findall(r'(\w+)="(.*?)"', text))
        if labels.get("topic") == EMPTIED:
            continue
        alert = labels.pop("alertname")
        del labels["__name__"], labels["alertstate"]
        for name, value in labels.items():
            is_compared = name in COMPARED_VALUES or value == NEW_LETTER
            yield f"{alert} {name}={value}" if is_compared else f"{alert} {name}"
