"""The origin of a job set, and the remaining operations on sessions and cache entries."""

from tours.tour import Operation, Tour

COMMANDS = r"""
? lock break hung -o json
"""


def operations(first: str, second: str) -> list[Operation]:
    key, entry = {"topic": "derived", "name": "s"}, {"cache": "shop", "key": "k"}
    return [
        ("jobset.open", key | {"origin": 7}), ("jobset.open", key | {"origin": 8}),
        ("jobset.info", key), ("jobset.list", {"topic": "derived"}),
        ("session.open", {"ttl_ms": 60000}), ("session.keepalive", {"session": "none"}),
        ("lock.acquire", {"resource": "free", "owner": "a"}),
        ("lock.renew", {"resource": "free", "owner": "a"}),
        ("lock.release", {"resource": "free", "owner": "a"}),
        ("cache.touch", entry | {"ttl_ms": 60000}), ("cache.delete", entry),
        ("cache.invalidate", {"cache": "shop"}),
    ]


TOUR = Tour("origins", COMMANDS, operations)
