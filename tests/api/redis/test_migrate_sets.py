"""Job sets move between the engines, and then finish."""
import pathlib
from typing import Any

import pytest
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Node
from api.redis.test_migrate import ok, rukun, url_of
from api.redis.test_migrate_jobs import migrate, start

TOPIC, COUNT = "im{p}:ort", 300  # more than a page of the export
STEPS = {f"on_{event}": {"topic": "next", "data": event, "headers": {"a": "b"}, "priority": 3}
         for event in ("complete", "success")}


def take(node: Node, topic: str = TOPIC) -> Any:
    return ok(node, "/queue/consume", topic=topic, wait_ms=15000)


def fill(node: Node) -> None:
    wait_until(lambda: node.post("/jobset/open", {"topic": TOPIC, "name": "open"}).status == 200)
    for name, count in ("failed", 1), ("cancelled", 2), ("running", COUNT):
        ok(node, "/jobset/open", topic=TOPIC, name=name, **STEPS)
        ok(node, "/queue/publish", topic=TOPIC, jobset=name, jobset_offset=0, jobset_checksum=77,
           messages=[{"data": i} for i in range(count)])
        ok(node, "/jobset/seal", topic=TOPIC, name=name, digest=78)
    ok(node, "/jobset/cancel", topic=TOPIC, name="cancelled")
    ok(node, "/queue/nack", id=take(node)["id"], dead=True, reason="bad row")
    ok(node, "/queue/ack", id=take(node, "next")["id"])
    ok(node, "/queue/ack", id=take(node)["id"], value={"rows": 5})
    ok(node, "/queue/ack", id=take(node)["id"])
    take(node)


def results(node: Node, name: str) -> Any:
    return ok(node, "/jobset/results", topic=TOPIC, name=name)["results"]


def shown(node: Node) -> list[Any]:
    wait_until(lambda: node.post("/jobset/list", {}).status == 200)
    return [(one | {"bytes": None, "idle_ms": None},
             [{**row, "id": None} for row in results(node, one["name"])])
            for one in ok(node, "/jobset/list")["jobsets"]]


def finish(node: Node) -> None:
    assert not ok(node, "/jobset/open", topic=TOPIC, name="running", **STEPS)["created"]
    [dead] = results(node, "failed")
    assert ok(node, "/queue/redrive", topic=TOPIC, ids=[dead["id"]])["count"] == 1
    taken = ok(node, "/queue/consume", topic=TOPIC, max=1000)["messages"]
    ok(node, "/queue/ack", ids=[message["id"] for message in taken])
    steps = [take(node, "next") for _ in range(3)]
    assert [(step["headers"]["rukun-jobset"], step["message"]) for step in steps] == [
        ("running", "complete"), ("running", "success"), ("failed", "success")]
    assert steps[0]["headers"].items() >= {"a": "b", "rukun-jobset-done": str(COUNT)}.items()
    assert steps[0]["priority"] == 3


@pytest.mark.parametrize("kind", [Redis, pytest.param(Cluster, marks=pytest.mark.slow)])
def test_sets_there_and_back(tmp_path: pathlib.Path, kind: Any) -> None:
    with start(tmp_path / "old") as nodes:
        fill(nodes["n1"])
        before = shown(nodes["n1"])
        rukun("snapshot", "save", tmp_path / "backup", cluster=nodes)
    assert [one["state"] for one, _ in before] == ["cancelled", "complete", "open", "running"]
    with kind() if kind is Redis else kind(replicas=0) as redis:  # A failover stops a migration.
        migrate(tmp_path / "backup", "--to", url_of(redis))
        migrate(url_of(redis), "--drop-definitions", "--to", tmp_path / "back")
        with start(tmp_path / "redis", url=url_of(redis)) as nodes:
            assert shown(nodes["n1"]) == before
            finish(nodes["n1"])
    with start(tmp_path / "embedded", tmp_path / "back") as nodes:
        assert shown(nodes["n1"]) == before
        finish(nodes["n1"])
