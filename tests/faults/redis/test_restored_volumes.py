"""The nodes return to an earlier time, or have a copy, while Redis keeps its data."""

import contextlib
import pathlib
import shutil
from collections.abc import Iterator

import pytest
from faults.redis.test_foreign_servers import flags, ok, sentinel_of
from harness.redis_server import Certificates, Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import Node
from harness.secure_cluster import SecureCluster
from harness.stores import documented_rights

pytestmark = pytest.mark.nightly

LOCK = {"resource": "report", "lease_ms": 600_000, "deadline_ms": 2000}


@pytest.fixture(params=["single", "secure", "sentinel", "cluster"])
def nodes(request: pytest.FixtureRequest, tmp_path: pathlib.Path) -> Iterator[Nodes]:
    with contextlib.ExitStack() as stack:
        tls = stack.enter_context(Certificates()) if request.param == "secure" else None
        if request.param == "cluster":
            url = stack.enter_context(Cluster(layout=Cluster.even_layout(2))).url()
        else:
            redis = stack.enter_context(Redis(tls=tls))
            redis("ACL", "SETUSER", "rukun", *documented_rights())
            url = f"redis://rukun:secret@{redis.address}?prefix=app:"
        if request.param == "sentinel":
            sentinel = stack.enter_context(sentinel_of(redis.port))
            url = f"redis+sentinel://rukun:secret@{sentinel.address}/main?prefix=app:"
        if tls is not None:
            url = f"{url.replace('redis:', 'rediss:')}&ca={tls.ca}"
        yield stack.enter_context(
            SecureCluster(tmp_path, flags(url)) if tls else Nodes(3, flags(url))).wait_ready()


def restart(nodes: Nodes, *, save: bool = False, restore: bool = False) -> None:
    for node in nodes:
        node.kill()
    for node in nodes:
        snapshot = node.data.with_suffix(".snapshot")
        if save:
            shutil.copytree(node.data, snapshot)
        if restore:
            node.wipe()
            shutil.copytree(snapshot, node.data)
    nodes.start()
    nodes.wait_ready()


def grant(node: Node, resource: str) -> int:
    fields = {**LOCK, "resource": resource, "owner": "a"}
    return int(wait_until(lambda: node.post("/lock/acquire", fields).data.get("fence"), 30))


def is_copied(node: Node, topic: str, to: str) -> bool:
    """Whether a publish to the topic is routed. A topic with routes keeps no message."""
    def ready(name: str) -> int:
        return int(node.post("/queue/stats", {"topic": name}).data.get("ready", 0))
    before = ready(topic), ready(to)
    ok(node, "/queue/publish", topic=topic, data=1)
    wait_until(lambda: (ready(topic), ready(to)) != before, what="the message arrives")
    return ready(to) > before[1]


def test_locks_and_routes_return_after_a_restore(nodes: Nodes) -> None:
    node = nodes["n1"]
    for topic in ("orders", "dropped"):
        ok(node, "/queue/subscribe", topic=topic, to=f"{topic}-copy")
    restart(nodes, save=True)
    for _ in range(4):
        restart(nodes)
        last = grant(node, "report")
    for topic in ("orders", "dropped"):
        ok(node, "/queue/unsubscribe", topic=topic, to=f"{topic}-copy")
    ok(node, "/queue/drop", topic="dropped")
    ok(node, "/queue/subscribe", topic="later", to="later-copy")
    ok(node, "/queue/configure", topic="jobs", dead_topic="failures")

    restart(nodes, restore=True)
    assert grant(node, "other") > last
    assert node.post("/lock/acquire", {**LOCK, "owner": "b"}).status == 409
    for topic, is_listed in {"orders": True, "dropped": True, "later": False}.items():
        wait_until(lambda: is_copied(node, topic, f"{topic}-copy") == is_listed, what=topic)
    wait_until(lambda: ok(node, "/queue/info", topic="jobs").get("dead_topic") != "failures")


def test_routes_from_a_clock_that_was_ahead_are_replaced(redis: Redis) -> None:
    with Nodes(1, flags(redis.url())) as nodes:
        node = nodes.wait_ready()["n1"]
        ok(node, "/queue/subscribe", topic="orders", to="billing")
        redis("HINCRBY", "q:{orders}:info", "routes_version", 86_400_000_000)
        ok(node, "/queue/unsubscribe", topic="orders", to="billing")
        wait_until(lambda: not is_copied(node, "orders", "billing"))


@pytest.mark.slow
@pytest.mark.parametrize("restarts", [1, 3])
def test_a_live_copy_gets_neither_the_locks_nor_the_routes(redis: Redis, restarts: int) -> None:
    """After one restart, the original has the term with which the copy starts."""
    with Nodes(1, flags(redis.url())) as original, \
            Nodes(1, flags(redis.url()), start=False) as copy:
        node, twin = original.wait_ready()["n1"], copy["n1"]
        grant(node, "first")
        restart(original, save=True)
        for _ in range(restarts - 1):
            restart(original)
        grant(node, "report")
        ok(node, "/queue/subscribe", topic="orders", to="billing")
        shutil.copytree(node.data.with_suffix(".snapshot"), twin.data)
        twin.start()
        wait_until(lambda: "Redis rejected this leader's lock writes" in twin.log_text())
        for _ in range(7):  # longer than a silent holder keeps the store
            response = twin.post("/lock/acquire", {**LOCK, "resource": "free", "owner": "b"})
            assert response.status == 503 and "claimed by" in response["detail"], response
            assert is_copied(node, "orders", "billing")
        assert node.metric("rukun_store_regresses_total") == 0

        node.kill()
        grant(twin, "free")
        assert twin.post("/lock/acquire", {**LOCK, "owner": "b"}).status == 409
