"""Semaphores, caches without eviction, and the reserve of a full quota."""

from kit import Cluster, call, done
from tours.tour import Operation, Tour

COMMANDS = r"""
? lock list -o json
? call cache.list '{{}}' -o json
"""


def populate(cluster: Cluster) -> None:
    """Adds a semaphore with two holders, a cache that cannot evict, and a full quota."""
    at = cluster.nodes[0].http
    for owner in "ab":
        done(at, "lock.acquire", resource="permits", owner=owner, limit=2, lease_ms=3600000)
    done(at, "cache.configure", cache="results", policy="none")
    done(at, "cache.put", cache="results", key="k", value=1)
    done(at, "quota.set", prefix="tight/", objects_max=4)
    done(at, "queue.publish", topic="tight/jobs", messages=[{"data": 1}] * 4)
    for _ in range(2):  # The Redis engine then builds its index.
        call(at, "cache.invalidate", cache="results", prefix="none/")


def operations(first: str, second: str) -> list[Operation]:
    entry = {"cache": "tight/results", "key": "k"}
    return [
        ("lock.list", {"prefix": "permits"}), ("lock.top", {}), ("cache.list", {"contains": "results"}),
        ("queue.publish", {"topic": "tight/jobs", "data": 1}),
        ("queue.publish", {"topic": "tight/jobs", "data": 1, "use_reserve": True}),
        ("cache.put", entry | {"value": 1}), ("cache.put", entry | {"value": 1, "use_reserve": True}),
        ("cache.add", entry | {"key": "n", "delta": 1, "use_reserve": True}),
        ("lock.acquire", {"resource": "tight/worker", "owner": "a"}),
        ("queue.nack", {"id": second, "delay_ms": 3600000}),
        ("queue.redrive", {"topic": "jobs", "ids": [second], "data": "corrected"}),
    ]


TOUR = Tour("reserves", COMMANDS, operations, populate=populate)
