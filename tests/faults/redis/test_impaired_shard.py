"""A master without its replica, or with an evicting policy, counts as a missing shard."""

import contextlib
import dataclasses
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import pytest
from harness.paths import BUILD
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import Node
from faults.redis.shard_traffic import name_in

HOUR_MS = 3_600_000


def start_node(url: str) -> Nodes:
    return Nodes(1, flags=["--engine", "redis", "--redis-url", url])


def call(node: Node, operation: str, **fields: object) -> Any:
    with node.connect() as rpc:
        return rpc.call(operation, **fields)


@dataclasses.dataclass
class Shards:
    node: Node
    master: Redis
    replica: Redis
    slots: range
    other_slots: range

    def missing(self) -> Any:
        return self.node.get("/health")["missing_shards"]

    @contextlib.contextmanager
    def impaired(self, reason: str) -> Iterator[None]:
        if reason == "replicas":
            self.replica.pause()
        else:
            self.master("CONFIG", "SET", "maxmemory-policy", reason)
        try:
            yield
        finally:
            self.replica.resume()
            self.master("CONFIG", "SET", "maxmemory-policy", "noeviction")
        wait_until(lambda: self.missing() == [], what="the shard returns")


@pytest.fixture(scope="module")
def shards() -> Iterator[Shards]:
    with Cluster(node_timeout_ms=600_000) as redis, \
            start_node(redis.url("wait=1&wait-ms=500&check-ms=200")) as nodes:
        master = redis.owner(0)
        [replica] = [one for one in redis.servers if one.info("master_port") == str(master.port)]
        made = Shards(nodes.wait_ready()["n1"], master, replica, range(5000), range(6000, 16384))
        for slots in Cluster.even_layout(3):  # a new replica confirms nothing for up to a second
            fields = {"key": name_in(slots, "first"), "value": 1}
            wait_until(lambda: made.node.post("/cache/put", fields).status == 200)
        yield made


@pytest.mark.full
@pytest.mark.parametrize("reason", ["replicas", "allkeys-lru"])
def test_an_idle_shard_is_reported_and_the_others_serve(shards: Shards, reason: str) -> None:
    node = shards.node
    away, here = name_in(shards.slots, reason), name_in(shards.other_slots, reason)
    call(node, "queue.publish", topic=away, data=1)
    with shards.impaired(reason):
        [shard] = wait_until(shards.missing, what="the verdict")
        assert shard["address"] == shards.master.address and reason in shard["reason"]
        assert node.is_ready() and node.metric("rukun_redis_up") == 0
        doctor = subprocess.run([BUILD / "clients/cli/rukun", "--endpoints", node.rpc, "doctor",
                                 "-o", "json"], capture_output=True, text=True, timeout=60)
        assert doctor.returncode == 1 and shard["reason"] in doctor.stdout
        rejected = node.post("/queue/publish", {"topic": away, "data": 2},
                             headers={"Rukun-Deadline-Ms": "200"})
        assert (rejected.status, rejected["outcome"]) == (503, "not_done")
        assert reason in rejected["detail"]
        for number in range(20):
            call(node, "queue.publish", topic=here, data=number)
            assert call(node, "queue.consume", topics=[away, here], wait_ms=9000,
                        visibility_ms=HOUR_MS)["message"] == number
    stats = call(node, "queue.stats", topic=away)
    assert (stats["published"], stats["in_flight"]) == (1, 0)


@pytest.mark.full
@pytest.mark.parametrize("kind", ["topic", "keyed", "topics"])
def test_an_unconfirmed_delivery_is_requeued(shards: Shards, kind: str) -> None:
    node, topic = shards.node, name_in(shards.slots, kind)
    call(node, "queue.configure", topic=topic, deliveries_max=1, visibility_ms=HOUR_MS)
    source = {"topics": [topic, name_in(shards.other_slots, kind)]} if kind == "topics" else {
        "topic": topic}
    call(node, "queue.publish", topic=topic, data=7)
    headers = {"Idempotency-Key": kind} if kind == "keyed" else {}
    with shards.impaired("replicas"):
        assert node.post("/queue/consume", source, headers=headers).data.get("message") is None
    retry = node.post("/queue/consume", source, headers=headers).data
    job = retry if retry.get("message") else call(node, "queue.consume", topic=topic, wait_ms=5000)
    assert job["message"] == 7
    call(node, "queue.nack", id=job["id"])
    assert call(node, "queue.info", topic=topic)["dead"] == 1, "one delivery was counted"


@pytest.mark.full
def test_a_consume_that_a_frozen_redis_runs_late_is_requeued() -> None:
    with Redis() as redis, start_node(redis.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        call(node, "queue.configure", topic="t", deliveries_max=1, visibility_ms=HOUR_MS)
        call(node, "queue.publish", topic="t", data=7)
        redis.pause()
        late = node.post("/queue/consume", {"topic": "t"}, headers={"Rukun-Deadline-Ms": "200"})
        redis.resume()
        assert late.status == 504
        assert call(node, "queue.consume", topic="t", wait_ms=5000)["message"] == 7


@pytest.mark.full
def test_sessions_and_leases_pause_while_redis_can_evict() -> None:
    with Redis() as redis, start_node(redis.url(query="check-ms=100")) as nodes:
        node = nodes.wait_ready()["n1"]
        session = call(node, "session.open", ttl_ms=2000)["session"]
        call(node, "lock.acquire", resource="r", owner="a", session=session)
        redis("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
        wait_until(lambda: not node.is_ready(), what="the verdict")
        for _ in range(6):
            assert call(node, "session.keepalive", session=session)["ok"]
            time.sleep(0.5)
        redis("CONFIG", "SET", "maxmemory-policy", "noeviction")
        assert call(node, "lock.check", resource="r", owner="a")["held"]
