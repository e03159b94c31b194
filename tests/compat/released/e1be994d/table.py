"""The table of e1be994d, release 0.6.0."""

from kit import Cluster, call, done
from tables import Operation, Release, Stored, c, lua, python, shared

from . import stored

COMMANDS = r"""
? lock list -o json
? call cache.list '{{}}' -o json
- quota delete tight/
- quota delete team/
- queue purge copy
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


RELEASE = Release(
    commit="e1be994d",
    clients=[*shared("typescript", "go"), python("adapters", "adapters", "{rukund}", "{bindings}"),
             python("resty", "resty", "{rukund}", "{source}"), lua(), c()],
    parts=shared("data", "api", "tool", "metrics", "abi", "python", "alerts"),
    modules={"django_rukun": ["RukunCache", "LockError", "LockNotOwnedError"],
             "rukun.backends.limits": ["RukunStorage"], "rukun.backends.cachelib": ["RukunCache"],
             "rukun.backends.flask_caching": ["RukunCache"]},
    constructors=["RukunStorage", "Extension"],
    populate=populate,
    operations=operations,
    commands=COMMANDS,
    stored=Stored(read_with_sdks=stored.read_with_sdks),
)
