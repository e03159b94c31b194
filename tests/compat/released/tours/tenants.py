"""Plans, pauses, debounce, cache tags and the hashes of a job set."""

from kit import Cluster, done
from tours.tour import Operation, Tour

TOPIC = {"topic": "tenants"}

COMMANDS = r"""
- queue plan tenants bolt --rate-max 600 --rate-period 1m --in-flight-max 2
- queue pause tenants --tenant bolt --duration 1h
? queue controls tenants -o json
- queue resume tenants --tenant bolt
- queue plan tenants bolt --remove
? queue groups tenants -o json
? queue publish tenants 2 --unique doc --replace --delay 1h --delay-max 2h -o json
? queue job tenants --unique doc -o json
? queue cancel tenants --unique doc -o json
- queue cancel tenants --unique doc
? queue remove tenants --tenant acme --yes -o json
? cache put-many '{{"a":1,"b":2}}' --cache tagged --ttl 1h --tag t -o json
? cache invalidate --cache tagged --tag t -o json
- cache get a --cache tagged
? cache invalidate --cache tagged --prefix k -o json
"""


def populate(cluster: Cluster) -> None:
    """Adds a plan, a pause, a blocked group, a debounced job and a tagged entry."""
    at = cluster.nodes[0].http
    done(at, "queue.plan", **TOPIC, tenant="acme", rate_max=100, in_flight_max=5)
    done(at, "queue.publish", **TOPIC, messages=[{"data": 1, "tenant": "acme", "group": "g"}] * 2)
    failed = done(at, "queue.consume", **TOPIC)
    done(at, "queue.nack", id=failed["id"], reason="why", delay_ms=3600000)
    done(at, "queue.pause", **TOPIC, group="paused", for_ms=3600000)
    done(at, "queue.publish", **TOPIC, data=1, unique={"key": "doc", "replace": True})
    done(at, "cache.put", cache="tagged", key="k", value=1, ttl_ms=3600000, tags=["u"])


def operations(first: str, second: str) -> list[Operation]:
    acme, cache, key = TOPIC | {"tenant": "acme"}, {"cache": "tagged"}, TOPIC | {"name": "s"}
    return [
        ("queue.controls", TOPIC), ("queue.groups", TOPIC), ("queue.tenants", acme),
        ("queue.plan", acme | {"rate_max": 5, "rate_period_ms": 60000}),
        ("queue.pause", acme | {"for_ms": 60000}), ("queue.resume", acme), ("queue.peek", acme),
        ("queue.publish", TOPIC | {"data": 2, "unique": {"key": "doc", "replace": True}}),
        ("queue.job", TOPIC | {"unique_key": "doc"}), ("queue.delete", TOPIC | {"unique_key": "doc"}),
        ("queue.redrive", acme), ("queue.remove", acme), ("queue.remove", TOPIC),
        ("cache.get", cache | {"key": "k"}), ("cache.invalidate", cache | {"tags": ["u"]}),
        ("cache.put", cache | {"entries": [{"key": "a", "value": 1}]}),
        ("jobset.open", key),
        ("queue.publish", TOPIC | {"jobset": "s", "messages": [{"data": 1}],
                                   "jobset_hashes": ["0123456789abcdef"]}),
        ("jobset.hashes", key),
    ]


TOUR = Tour("tenants", COMMANDS, operations, populate=populate)
