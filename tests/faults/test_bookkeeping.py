"""Fills a small node, and a small Redis, with each kind of thing that is not a message.

Publishes must outlast it, and deleting it must free its memory."""

import contextlib
import dataclasses
import re
from collections.abc import Callable

import pytest
from harness.engine_markers import OWN_REDIS
from harness.paths import ROOT
from harness.rukun_cluster import Cluster, RpcError, wait_until

pytestmark = [pytest.mark.nightly,
              pytest.mark.engines("embedded", *OWN_REDIS, reason="limits its own Redis")]

MIB = 1 << 20
NODE_BYTES, REDIS_BYTES = 64 * MIB, 8 * MIB
DAY_MS = 86_400_000
WINDOW, SAMPLE, MOST = 200, 10_000, 100_000
REJECTIONS = {"full", "busy", "limit"}


@dataclasses.dataclass
class Kind:
    """`create` and `delete` give a request's fields for a name. `delete` may ignore the name."""

    method: str
    create: Callable
    undo: str | None = None
    delete: Callable | None = None
    creates_topic: bool = False


def entry(name, **more):
    return {"cache": "pages", "key": name, "value": 1, "ttl_ms": DAY_MS, **more}


def drop_pages(_):
    return {"cache": "pages"}


KINDS = {
    "counters": Kind("cache.add", lambda name: {"cache": "pages", "key": name, "delta": 1},
                     "cache.drop", drop_pages),
    "entries": Kind("cache.put", entry, "cache.drop", drop_pages),
    "tags": Kind("cache.put", lambda name: entry(name, tags=[name + k for k in "abcd"]),
                 "cache.drop", drop_pages),
    "tags by key": Kind("cache.put", lambda name: entry(name, tags=[name + k for k in "abcd"]),
                        "cache.delete", lambda name: {"cache": "pages", "key": name}),
    "old tags": Kind("cache.put", lambda name: entry("home", tags=[name + k for k in "abcd"]),
                     "cache.drop", drop_pages),
    "invalidations": Kind("cache.invalidate", lambda name: {"cache": "pages", "tags": [name]},
                          "cache.drop", drop_pages),
    "caches": Kind("cache.put", lambda name: entry("home", cache=name),
                   "cache.drop", lambda name: {"cache": name}),
    "cache settings": Kind("cache.configure", lambda name: {"cache": name, "ttl_ms": DAY_MS},
                           "cache.drop", lambda name: {"cache": name}),
    "topics": Kind("queue.configure", lambda name: {"topic": name, "visibility_ms": 5000},
                   "queue.drop", lambda name: {"topic": name}),
    "pauses": Kind("queue.pause", lambda name: {"topic": "jobs", "tenant": name},
                   "queue.drop", lambda _: {"topic": "jobs"}),
    "plans": Kind("queue.plan", lambda name: {"topic": "jobs", "tenant": name, "rate_max": 5},
                  "queue.drop", lambda _: {"topic": "jobs"}),
    "subscriptions": Kind("queue.subscribe", lambda name: {"topic": name, "to": "jobs"},
                          "queue.unsubscribe", lambda name: {"topic": name, "to": "jobs"},
                          creates_topic=True),
    "job sets": Kind("jobset.open", lambda name: {"topic": "jobs", "name": name},
                     "queue.drop", lambda _: {"topic": "jobs"}),
    "schedules": Kind("schedule.set", lambda name: {"name": name, "topic": "jobs",
                                                    "every_ms": DAY_MS, "data": "x" * 20_000},
                      "schedule.delete", lambda name: {"name": name}),
    "locks": Kind("lock.acquire", lambda name: {"resource": name, "owner": "o", "lease_ms": DAY_MS},
                  "lock.release", lambda name: {"resource": name, "owner": "o"}),
    "sessions": Kind("session.open", lambda name: {"name": name, "ttl_ms": DAY_MS},
                     "session.close"),
    "limiters": Kind("limit.take", lambda name: {"name": name, "rate": 1, "per_ms": DAY_MS}),
    "quotas": Kind("quota.set", lambda name: {"prefix": name, "objects_max": 1},
                   "quota.delete", lambda name: {"prefix": name}),
    "roles": Kind("role.set", lambda name: {"name": name[:60], "rules": [f"queue.* {name}"] * 50},
                  "role.delete", lambda name: {"name": name[:60]}),
}
#: The other operations that add data, and why they are not above.
OTHERS = {"queue.publish": "messages", "queue.redrive": "messages", "schedule.run": "messages",
          "token.create": "turns authentication on"}

WAITS = {
    "polls": ("queue.consume", lambda _: {"topic": "idle"}),
    "polls of many topics": ("queue.consume", lambda _: {"topics": [f"t{i}" for i in range(32)]}),
    "results": ("queue.job", lambda job: {"id": job}),
    "cancellations": ("queue.watch", lambda job: {"id": job}),
    "sets": ("jobset.info", lambda _: {"topic": "jobs", "name": "set"}),
    "fills": ("cache.get", lambda _: {"key": "slow", "fill_ms": 300_000}),
    "lock waits": ("lock.acquire", lambda _: {"resource": "held", "owner": "other"}),
}


@pytest.fixture
def node():
    with Cluster(1, flags=["--memory-bytes", str(NODE_BYTES), "--groups", "1"]) as cluster:
        if cluster.redis is not None:
            cluster.redis.own("CONFIG", "SET", "maxmemory", REDIS_BYTES)
            cluster.redis.own("CONFIG", "SET", "appendfsync", "no")
        yield cluster.wait_ready()["n1"]


def fullness(node):
    """The used part of the node's memory or of its Redis, whichever is larger."""
    store = node.cluster.redis
    return max(node.metric("rukun_memory_used_bytes") / NODE_BYTES,
               int(store.own.info("used_memory")) / REDIS_BYTES if store else 0)


def await_freed(node, before, peak):
    """Hash tables and buffers keep a part of their growth."""
    wait_until(lambda: fullness(node) < before + max((peak - before) / 2, 0.15), 60,
               f"the memory is free, from {peak:.0%} to {before:.0%}", pause=0.5)


def publishes(node):
    return node.post("/queue/publish", {"topic": "orders", "data": 1}).status == 200


def send_all(rpc, method, requests):
    """The results, with None for each request that was rejected for lack of room."""
    results = []
    for number in [rpc.send(method, **fields) for fields in requests]:
        try:
            results.append(rpc.wait(number))
        except RpcError as error:
            is_stored = "the route change is stored" in str(error)
            assert is_stored or error.code in REJECTIONS, error
            results.append({} if is_stored else None)
    return results


def test_every_operation_that_adds_data_is_covered():
    table = (ROOT / "core/api/operations.def").read_text()
    found = re.findall(r'"(\w+)", "(\w+)", SINCE\(\w+\),\s+(?:GROWS|STORES)', table)
    methods = {f"{area}.{verb}" for area, verb in found if area not in ("internal", "cluster")}
    assert methods - {kind.method for kind in KINDS.values()} <= set(OTHERS)


@pytest.mark.parametrize("kind", KINDS.values(), ids=KINDS)
def test_publishes_outlast(node, kind):
    assert publishes(node)
    before, deletions = fullness(node), []
    with node.connect() as rpc:
        for first in range(0, MOST, WINDOW):
            names = [f"n{number}-".ljust(450, "x") for number in range(first, first + WINDOW)]
            results = send_all(rpc, kind.method, map(kind.create, names))
            deletions += [kind.delete(name) if kind.delete else {"session": result.get("session")}
                          for name, result in zip(names, results) if result is not None]
            if not any(results) or (first == SAMPLE and fullness(node) < before + 0.03):
                break
        assert deletions
        peak = fullness(node)
        wait_until(lambda: publishes(node), 10, f"a publish beside {len(deletions)} of these")
        if kind.undo is None:
            return
        deletions = list({str(fields): fields for fields in deletions}.values())
        for first in range(0, len(deletions), WINDOW):
            batch = deletions[first:first + WINDOW]
            assert all(send_all(rpc, kind.undo, batch))
            if kind.creates_topic:
                assert all(send_all(rpc, "queue.drop", [{"topic": one["topic"]} for one in batch]))
    await_freed(node, before, peak)


@pytest.mark.parametrize("method, fields", WAITS.values(), ids=WAITS)
def test_publishes_outlast_waiting_requests(node, method, fields):
    with contextlib.ExitStack() as stack:
        rpc = stack.enter_context(node.connect())
        rpc.call("queue.publish", topic="jobs", data=1)
        job = rpc.call("queue.consume", topic="jobs", visibility_ms=DAY_MS)["id"]
        rpc.call("jobset.open", topic="jobs", name="set")
        rpc.call("cache.get", key="slow", fill_ms=300_000)
        rpc.call("lock.acquire", resource="held", owner="o", lease_ms=DAY_MS)
        before = fullness(node)
        for _ in range(40):
            waiter = stack.enter_context(node.connect())
            for _ in range(400):
                waiter.send(method, wait_ms=300_000, **fields(job))
            waiter.call("cluster.info")
        peak = fullness(node)
        assert peak > before + 0.1
        wait_until(lambda: publishes(node), 10, "a publish")
        lock = {"resource": "free", "owner": "o", "wait_ms": 1000}
        wait_until(lambda: node.post("/lock/acquire", lock).status == 200, 10, "a lock")
        if method == "lock.acquire":  # its place in the queue outlasts its connection
            rpc.call("lock.break", resource="held")
            return
    await_freed(node, before, peak)
