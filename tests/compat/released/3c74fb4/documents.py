"""What nodes tell over HTTP by GET, as offered at 3c74fb4; http.py runs this.

operations.json is what the API reference said of fields and answers, metrics.txt what /metrics
had; both may grow."""

import json
import pathlib

from checks.schemas import compare_document
from kit import ask, check_problem, lack

HERE = pathlib.Path(__file__).resolve().parent

CLUSTER = {
    "cluster": str, "history": str, "map_version": int, "engine": str, "durability": str,
    "version": str, "members_version": int, "reconciled": bool,
    "nodes": lambda lines: len(lines) == 3 and not any(lack(line, {
        "name": str, "number": int, "http": str, "rpc": str, "peer": str, "role": "voter",
        "up": True, "damaged": False}) for line in lines),
    "groups": lambda lines: len(lines) > 1 and not any(lack(line, {
        "id": int, "leader": str, "term": int}) for line in lines),
    "slots": lambda lines: lines[0][0] == 0 and all(len(line) == 3 for line in lines),
}


def documents(check, nodes):
    for at in nodes:
        for path in "/health", "/readyz":
            check.has(path, ask(at, "GET", path).json,
                      {"status": "ok", "node": str, "state": str, "quorum": True})
        check.has("/livez", ask(at, "GET", "/livez").json, {"status": "ok", "node": str})
        check.has("/cluster", ask(at, "GET", "/cluster").json, CLUSTER)
        group = {"role": str, "term": int, "leader": str, "commit": int, "applied": int}
        check.has("/raft/state", ask(at, "GET", "/raft/state").json, {
            "node": str, "number": int, "state": str, **group,
            "groups": lambda lines: not any(lack(line, {
                "id": int, **group, "first_index": int, "last_index": int, "voters": 3,
                "learners": int, "bytes": int, "objects": int, "machine_version": int})
                for line in lines)})
    at = nodes[0]
    for path in "/", "/ui":
        check.same(f"{path} is a page", ask(at, "GET", path).type, "text/html")
    answer = ask(at, "HEAD", "/health")
    check("HEAD /health", answer.status == 200 and not answer.body, answer)
    answer = ask(at, "POST", "/health", {})
    check_problem(check, "POST /health", answer, 405, "method_not_allowed")
    answer = ask(at, "GET", "/snapshot", timeout=60)
    check("/snapshot is bytes", answer.status == 200 and len(answer.body) > 100 and
          answer.type == "application/octet-stream", (answer.status, answer.type))


def metrics(check, nodes):
    """Each line of metrics.txt: name, type, names of labels."""
    answer = ask(nodes[1], "GET", "/metrics")
    check.same("/metrics is text", answer.type, "text/plain")
    kinds, labels = {}, {}
    for line in answer.body.decode().splitlines():
        words = line.split()
        if line.startswith("# TYPE"):
            kinds[words[2]] = words[3]
        elif words and words[0] != "#":
            metric, _, rest = line.partition("{")
            inside = rest.rpartition("}")[0] if rest else ""
            labels.setdefault(metric.split()[0], set()).update(
                part.split("=")[0] for part in inside.split(",") if part)
    for line in (HERE / "metrics.txt").read_text().splitlines():
        metric, kind, *wanted = line.split()
        check(f"metric {line}", kinds.get(metric) == kind, kinds.get(metric))
        for sample in [metric] if kind != "histogram" else [metric + "_sum", metric + "_count",
                                                            metric + "_bucket"]:
            own = set(wanted) | ({"le"} if sample.endswith("_bucket") else set())
            check(f"metric {sample} has the labels {own}", own <= labels.get(sample, {None}),
                  labels.get(sample))


# --- the reference

def reference(check, nodes):
    """/openapi.json, from which clients are generated, against that of 3c74fb4."""
    answer = ask(nodes[2], "GET", "/openapi.json")
    check.same("/openapi.json is JSON", answer.type, "application/json")
    spec = answer.json
    schemas = spec["components"]["schemas"]
    released = json.loads((HERE / "operations.json").read_text())
    compare_document(check, spec["paths"], schemas, released)
    for operation, was in released["schemas"].items():
        if operation.endswith(".reply") or "." not in operation:
            continue
        for field in was["required"]:
            fields = {one: EXAMPLE.get(one, nodes[0]) for one in was["required"] if one != field}
            answer = ask(nodes[0], "POST", "/" + operation.replace(".", "/"), fields)
            check_problem(check, f"{operation} without {field}", answer, 400, "invalid")


EXAMPLE = {"session": "s", "owner": "o", "client": "c", "seq": 1, "resource": "r", "topic": "t",
           "visibility_ms": 1000, "ttl_ms": 1000, "delta": 1, "name": "n",
           "key": "k", "value": 1}
