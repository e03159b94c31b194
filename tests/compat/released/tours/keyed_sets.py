"""Job sets with keys, stuck locks and streamed backups."""

from kit import Cluster, call, done
from tours.tour import Operation, Tour

COMMANDS = r"""
? jobset info parts import -o json
? jobset info parts open -o json
? lock list -o json
? cache stats --cache shop -o json
- lock run l -- sh -c '"$0" snapshot save - | cat > streamed' {tool}
- snapshot verify streamed
- lock run l -- sh -c 'mkfifo pipe; cat pipe > piped & "$0" snapshot save pipe && wait && test -p pipe' {tool}
- snapshot verify piped
"""


def populate(cluster: Cluster) -> None:
    """Adds a lock whose only waiter has given up."""
    at = cluster.nodes[0].http
    done(at, "lock.acquire", resource="hung", owner="a", lease_ms=3600000)
    call(at, "lock.acquire", resource="hung", owner="b", wait_ms=100)


def operations(first: str, second: str) -> list[Operation]:
    key, step = {"topic": "rows", "name": "s"}, {"topic": "steps", "data": 1}
    rows = {"topic": "rows", "jobset": "s", "messages": [{"data": 1}, {"data": 2}]}
    return [
        ("jobset.open", key | {"on_complete": step, "on_success": step, "on_abort": step}),
        ("jobset.open", key | {"on_complete": step, "on_success": step}),
        ("queue.publish", rows | {"jobset_keys": ["a", "b"]}),
        ("queue.publish", rows | {"jobset_keys": ["b", "c"], "jobset_offset": 1}),
        ("queue.publish", rows | {"jobset_keys": ["d", "e"], "jobset_offset": 9}),
        ("jobset.info", key), ("jobset.list", {"state": "open", "search": "row"}),
        ("jobset.seal", key | {"added": 3, "digest": 77}), ("jobset.info", key),
        ("jobset.results", key | {"state": "pending"}), ("jobset.list", {"state": "failed"}),
        ("jobset.retain", key), ("jobset.retain", key | {"ttl_ms": 100, "owner": "*"}),
        ("jobset.retain", key | {"name": "none"}),
        ("queue.ack", {"ids": [first], "json_values": ['{"a":1}']}),
        ("queue.nack", {"id": second, "dead": True}),
        ("queue.redrive", {"topic": "jobs", "ids": [second], "data": "repaired"}),
        ("lock.list", {"prefix": "hung"}), ("lock.top", {"stuck_ms": 60000}),
        ("cache.stats", {"cache": "shop"}),
        ("role.set", {"name": "r", "rules": ["jobset.retain a/"]}),
    ]


TOUR = Tour("keyed_sets", COMMANDS, operations, populate=populate)
