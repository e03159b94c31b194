"""Job sets, duplicate publishes and the diagnosis."""

from collections.abc import Iterator

from kit import Cluster, bearer, call, done, wait_until
from tours.tour import Operation, Request, Tour

SET = {"topic": "parts", "name": "import"}

COMMANDS = r"""
? jobset list -o json
? jobset list parts --prefix imp --limit 1 -o json
? jobset info parts import -o json
- jobset info parts import --wait 10ms
- jobset info parts none
? jobset results parts import -o json
= queue run parts --limit 2 --wait 20s -- sh -c 'echo $RUKUN_FAILURES'
- jobset info parts import --wait 20s
? jobset results parts import --dead -o json
? jobset redrive parts import -o json
= queue run none parts --order rotate --forward-signal --limit 1 --wait 20s -- cat
- jobset info parts import --wait 20s
? jobset cancel parts open --keep 1h -o json
- jobset info parts open --wait 20s
? queue publish once 1 --publish-id p --report-duplicate -o json
= lock run l -- sh -c '"$0" queue publish once 1 --publish-id p --report-duplicate | cut -d" " -f2' {tool}
- queue configure jobs --retry-jitter 1s
- call queue.nack '{{"id":"{first}","dead":true}}'
? queue redrive jobs {first} -o json
- quota delete team/
- queue purge copy
? doctor -o json
- cache get k --cache shop --cluster 00000000000000000000000000000000
= lock run l -- sh -c 'id=$("$0" cluster info -o json | grep -Eom1 "[0-9a-f]{{32}}") && RUKUN_CLUSTER=$id "$0" cache get k --cache shop' {tool}
"""


def populate(cluster: Cluster) -> None:
    """Adds an open set, and a running one with a result, a dead job and a job that has failed."""
    at = cluster.nodes[0].http
    done(at, "cache.get", key="abandoned", fill_ms=60000)  # old enough for a later takeover
    done(at, "queue.configure", topic="parts", keep_ms=3600000, dead_topic="failed parts")
    done(at, "jobset.open", topic="parts", name="open")
    done(at, "jobset.open", **SET, on_complete={"topic": "summaries", "data": 1})
    done(at, "queue.publish", topic="parts", jobset="import", jobset_offset=0,
         messages=[{"data": n} for n in range(4)])
    done(at, "jobset.seal", **SET)
    good, bad, unlucky = done(at, "queue.consume", topic="parts", max=3, consumer="c")["messages"]
    done(at, "queue.ack", id=good["id"], value="result")
    done(at, "queue.nack", id=bad["id"], dead=True, reason="invalid row")
    done(at, "queue.nack", id=unlucky["id"], delay_ms=0)
    wait_until(lambda: call(at, "queue.info", topic="failed parts")[1].get("ready"), 20, "a letter")


def operations(first: str, second: str) -> list[Operation]:
    other, step = {"topic": "more", "name": "s"}, {"topic": "steps", "data": 1}
    member, twice = {"topic": "more", "data": 1, "jobset": "s"}, {"data": 1, "publish_id": "p"}
    return [
        ("jobset.open", other | {"on_complete": step, "on_success": step}),
        ("jobset.open", other | {"on_success": step}),
        ("queue.publish", member | {"jobset_offset": 0, "jobset_checksum": 7}),
        ("queue.publish", member | {"jobset_offset": 0}),
        ("queue.publish", member | {"jobset_incarnation": 1}),
        ("jobset.seal", other | {"added": 2}), ("jobset.seal", other), ("queue.publish", member),
        ("queue.stats", {"topic": "parts"}), ("jobset.info", SET | {"wait_ms": 1}),
        ("jobset.results", SET), ("jobset.results", SET | {"limit": 1}),
        ("jobset.list", {"limit": 1}), ("jobset.cancel", other | {"keep_ms": 3600000}),
        ("jobset.seal", other), ("jobset.info", other | {"name": "none"}),
        ("queue.finished", {"topic": "parts"}),
        ("queue.peek", {"topic": "parts", "report_failures": True}),
        ("queue.peek", {"topic": "fatal", "report_failures": True}),
        ("queue.consume", {"topic": "parts", "report_failures": True}),
        ("queue.consume", {"topics": ["none", "parts"], "order": "rotate", "max": 2}),
        ("queue.publish", {"topic": "once", "messages": [twice], "report_duplicates": True}),
        ("queue.publish", {"topic": "once", **twice, "report_duplicates": True}),
        ("queue.watch", {"id": first, "wait_ms": 1}),
        ("queue.return", {"id": first, "delay_ms": 3600000, "snooze": True}),
        ("queue.delete", {"id": second}), ("queue.watch", {"id": second}),
        ("queue.configure", {"topic": "parts", "retry_jitter_ms": 500}),
        ("queue.info", {"topic": "parts"}),
        ("cache.get", {"key": "slow", "fill_ms": 60000}),
        ("cache.get", {"key": "abandoned", "fill_ms": 60000, "takeover_ms": 1, "wait_ms": 100}),
        ("role.set", {"name": "r", "rules": ["jobset.* a/", "queue.finished a/", "queue.watch"]}),
        ("cluster.info", {}),
    ]


def requests() -> Iterator[Request]:
    yield "GET", "/diagnosis?scope=data&full=true", None, {}
    yield "GET", "/diagnosis", None, bearer(None)


TOUR = Tour("job_sets", COMMANDS, operations, populate=populate, requests=requests)
