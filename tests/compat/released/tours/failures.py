"""Dead letters, snoozes, cancellations and timeouts."""

from collections.abc import Iterator

from kit import Cluster, done, wait_until
from tours.tour import Operation, Request, Tour

COMMANDS = r"""
? lock list -o json
? queue snooze {first} --delay 1h -o json
- queue job {first} --wait 10ms
? queue cancel {first} -o json
? queue cancel {first} -o json
- queue job {first} --wait 20s
- queue ack {second}
? queue job {second} --wait 20s -o json
? queue failures letters -o json
? queue peek letters --dead --search 'ORDER 1' -o json
? queue redrive letters --search 'ORDER 1' --yes -o json
? queue purge letters --dead --reason 'SMTP timeout *' --yes -o json
- queue redrive letters
= queue run letters --wait 0 -- cat
- queue configure slow --deliveries-max 1 --size-max 1Mi
- queue publish slow 1
- queue run slow --limit 1 --wait 20s --snooze 10ms -- sh -c 'exit 75'
= queue run slow --limit 1 --wait 20s --timeout 3s -- sh -c 'cat; exec sleep 600'
? queue failures slow -o json
? queue discard-lost letters -o json
? schedule list -o json
? quota list -o json
- quota delete team/
- queue purge copy
? cluster can-stop n1 --wait 30s -o json
= lock run l -- env -u RUKUN_TOKEN RUKUN_TOKEN_FILE=own/admin-token {tool} cache get k --cache shop
"""


def populate(cluster: Cluster) -> None:
    """Adds dead letters with two reasons, and two jobs that have timed out."""
    at = cluster.nodes[0].http
    for number, reason in enumerate(["SMTP timeout 10001", "SMTP timeout 10002", "bad address"]):
        done(at, "queue.publish", topic="letters", data=f"order {number}")
        done(at, "queue.nack", id=done(at, "queue.consume", topic="letters")["id"], dead=True,
             reason=reason)
    done(at, "queue.configure", topic="fatal", deliveries_max=2)
    done(at, "queue.publish", topic="fatal", messages=[{"data": 1}] * 2)
    done(at, "queue.consume", topic="fatal", max=2, visibility_ms=100)
    wait_until(lambda: done(at, "queue.info", topic="fatal")["ready"] == 2, 20, "two timeouts")


def operations(first: str, second: str) -> list[Operation]:
    return [
        ("lock.list", {}), ("lock.top", {}),
        ("queue.consume", {"topic": "fatal"}), ("queue.consume", {"topic": "fatal", "max": 2}),
        ("queue.return", {"id": first, "delay_ms": 3600000}),
        ("queue.job", {"id": first, "wait_ms": 1}),
        ("queue.delete", {"id": second, "dead": True}),
        ("queue.peek", {"topic": "letters", "dead": True, "search": "smtp"}),
        ("queue.discard_lost", {"topic": "letters"}),
        ("schedule.list", {}), ("quota.list", {}), ("cluster.info", {}),
    ]


def requests() -> Iterator[Request]:
    yield "GET", "/cluster", None, {}
    yield "POST", "/cache/get", {"key": "k"}, {"Rukun-Cluster": "0" * 32}
    yield "POST", "/cache/get", {"key": "k"}, {"Rukun-Cluster": "nodes=3"}
    yield "GET", "/snapshot?confirm=true", None, {}
    yield "POST", "/snapshot-confirm", None, {}


TOUR = Tour("failures", COMMANDS, operations, populate=populate, requests=requests)
