"""With `wait=N`, a write succeeds only after a confirmed write on each master that it concerns.

That includes a repeat which finds its work done, because the earlier attempt may exist only on
the master. Each row runs while the replicas follow. It then runs again, with its request ID and
with a new one, while a master has no replica.
"""

import contextlib
import itertools
import pathlib
import re
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import pytest
from harness.paths import ROOT
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import Rpc, RpcError
from harness.valkey import use_valkey

HOUR_MS = 3_600_000
QUERY = "wait=1&wait-ms=400"
#: A WAIT blocks its connection, so a request that needs no replica can take twice `wait-ms`.
DEADLINE = {"deadline_ms": 1200}
ALL_MASTERS = None
Fields = dict[str, Any]


class Row(NamedTuple):
    method: str
    #: Gets a new name, prepares the state, and returns the fields of the request.
    prepare: Callable[[Rpc, str], Fields]
    #: Hashes to the slot that the request changes. Every name has the tag of the locks.
    slot_of: str | None = "lock"


def session(rpc: Rpc, _: str) -> Fields:
    return {"session": rpc.call("session.open", ttl_ms=HOUR_MS)["session"]}


def lock(rpc: Rpc, name: str) -> Fields:
    rpc.call("lock.acquire", resource=name, owner="o", lease_ms=HOUR_MS)
    return {"resource": name, "owner": "o"}


def topic(rpc: Rpc, name: str) -> Fields:
    rpc.call("queue.configure", topic=name, keep_ms=HOUR_MS)
    rpc.call("queue.publish", topic=name, data=1)
    return {"topic": name}


def delivery(rpc: Rpc, name: str) -> Fields:
    return {"id": rpc.call("queue.consume", visibility_ms=HOUR_MS, **topic(rpc, name))["id"]}


def dead_letter(rpc: Rpc, name: str) -> Fields:
    rpc.call("queue.nack", dead=True, **delivery(rpc, name))
    return {"topic": name}


def jobset(rpc: Rpc, name: str) -> Fields:
    rpc.call("jobset.open", topic=name, name="s")
    return {"topic": name, "name": "s"}


def entry(rpc: Rpc, name: str) -> Fields:
    rpc.call("cache.put", cache=name, key="lock", value=1)
    return {"cache": name, "key": "lock"}


def cache(rpc: Rpc, name: str) -> Fields:
    return {"cache": entry(rpc, name)["cache"]}


def plus(prepare: Callable[[Rpc, str], Fields], **fields: Any) -> Callable[[Rpc, str], Fields]:
    return lambda rpc, name: prepare(rpc, name) | fields


def bulk(rpc: Rpc, name: str) -> Fields:
    return {"ids": [delivery(rpc, name)["id"]]}


ROWS = [
    Row("session.open", lambda *_: {"ttl_ms": HOUR_MS}),
    Row("session.close", session),
    Row("lock.acquire", plus(lock, lease_ms=HOUR_MS)),
    Row("lock.renew", plus(lock, lease_ms=HOUR_MS)),
    Row("lock.release", lock),
    Row("lock.cancel", lambda *_: {}),  # it takes the request ID as that of an acquire
    Row("lock.break", lambda rpc, name: {"resource": lock(rpc, name)["resource"]}),
    Row("queue.publish", plus(topic, data=2, publish_id="once")),
    Row("queue.consume", plus(topic, visibility_ms=HOUR_MS)),
    Row("queue.ack", delivery),
    Row("queue.ack", bulk),
    Row("queue.nack", plus(delivery, delay_ms=HOUR_MS)),
    Row("queue.return", delivery),
    Row("queue.wait_for", lambda rpc, name: delivery(rpc, name) | {
        "to": jobset(rpc, name)["topic"], "jobset": "s"}),
    Row("queue.extend", plus(delivery, visibility_ms=HOUR_MS)),
    Row("queue.progress", plus(delivery, value=1)),
    Row("queue.delete", delivery),
    Row("queue.delete", bulk),
    Row("queue.configure", plus(topic, keep_ms=HOUR_MS)),
    Row("queue.pause", topic),
    Row("queue.resume", topic),
    Row("queue.plan", plus(topic, tenant="t", rate_max=1)),
    Row("queue.remove", plus(topic, tenant="t")),
    Row("queue.purge", topic),
    Row("queue.drop", topic),
    Row("queue.discard_lost", topic),
    Row("queue.redrive", dead_letter),
    Row("jobset.open", jobset),
    Row("jobset.seal", jobset),
    Row("jobset.cancel", jobset),
    Row("jobset.retain", jobset),
    Row("cache.put", plus(entry, value=1)),
    Row("cache.add", plus(entry, delta=0)),
    Row("cache.touch", plus(entry, ttl_ms=HOUR_MS)),
    Row("cache.delete", entry),
    Row("cache.invalidate", cache, ALL_MASTERS),
    # The node's index can still have a deleted key. Another node's does not.
    Row("cache.invalidate", plus(cache, prefix="other"), ALL_MASTERS),
    Row("cache.drop", cache, ALL_MASTERS),
    Row("cache.configure", plus(cache, ttl_ms=HOUR_MS), "cache:settings"),
]


def test_every_write_to_redis_has_a_row() -> None:
    table = (ROOT / "core/api/operations.def").read_text()
    writes = {f"{noun}.{verb}" for noun, verb, effect, on_redis in re.findall(
        r'RK_OPERATION\(\w+, \d+, "(\w+)", "(\w+)",\s+SINCE\(\d+\),\s+(\w+),.*?'
        r"ENGINES\(\w+,\s+(\w+)\)", table, re.DOTALL)
        if effect in ("WRITE", "GROWS", "STORES") and on_redis not in ("SAME", "NONE")
        and noun not in ("internal", "call")}
    assert writes == {row.method for row in ROWS}


@contextlib.contextmanager
def deployment(kind: str) -> Iterator[tuple[Any, dict[Redis, Redis]]]:
    """The Redis, and the replica of each master."""
    with contextlib.ExitStack() as stack:
        store: Any
        if kind == "cluster":
            store = stack.enter_context(Cluster(layout=Cluster.even_layout(2),
                                                node_timeout_ms=600_000))
            replicas = {master: stack.enter_context(store.spare()) for master in store.servers}
            for master, replica in replicas.items():
                store.add_replica(replica, master)
        else:
            store = stack.enter_context(Redis())
            replicas = {store: stack.enter_context(Redis(replicaof=f"127.0.0.1 {store.port}"))}
        for master in replicas:
            wait_until(lambda of=master: "state=online" in (of.info("slave0") or ""))
        yield store, replicas


@contextlib.contextmanager
def cut_off(replica: Redis) -> Iterator[None]:
    replica("CONFIG", "SET", "masterauth", "wrong")
    replica("CLIENT", "KILL", "TYPE", "master")
    yield
    replica("CONFIG", "SET", "masterauth", "")


def outcome_of(rpc: Rpc, number: int) -> str:
    try:
        rpc.wait(number)
    except RpcError as error:
        return str(error.code)
    return "ok"


@pytest.mark.parametrize("kind", ["single", "cluster",
                                  pytest.param("valkey", marks=pytest.mark.nightly)])
def test_a_repeat_succeeds_only_with_a_confirmed_write(
        kind: str, monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path) -> None:
    if kind == "valkey":
        use_valkey(monkeypatch, tmp_path)
    ids = ({"client": f"c{number}", "seq": 1} for number in itertools.count())
    with deployment(kind) as (store, replicas), \
            Nodes(1, ["--engine", "redis", "--redis-url", store.url(query=QUERY)]) as nodes, \
            nodes.wait_ready()["n1"].connect() as rpc:
        def concerns(row: Row, master: Redis) -> bool:
            return kind != "cluster" or row.slot_of is ALL_MASTERS or \
                store.owner(store.slot(row.slot_of)) is master

        requests = [(row, row.prepare(rpc, f"{{lock}}{number}") | next(ids))
                    for number, row in enumerate(ROWS)]
        for row, fields in requests:
            rpc.call(row.method, **fields)
        for master, replica in replicas.items():
            logged = len(nodes["n1"].log_text())
            with cut_off(replica):
                # Otherwise the WAITs of the other rows would hold back one that sends none.
                wait_until(lambda at=logged: "too few responding" in nodes["n1"].log_text()[at:])
                sent = [(row.method, rpc.send(row.method, **fields | request_id | DEADLINE))
                        for row, fields in requests if concerns(row, master)
                        for request_id in ({}, next(ids))]
                outcomes = {(method, outcome_of(rpc, number)) for method, number in sent}
                assert {(method, outcome) for method, outcome in outcomes
                        if outcome not in ("unavailable", "unknown_outcome")} == set()
                if not concerns(Row("cache.put", entry), master):
                    entry(rpc, "on-a-complete-shard")
            wait_until(lambda: outcome_of(rpc, rpc.send("cache.invalidate", cache="c")) == "ok",
                       60, "the replica follows again")
