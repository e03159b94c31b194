"""What a node learns from its Redis endpoint: other Sentinels, slots, and what replicas have."""

import contextlib
import pathlib

import pytest
from harness.redis_server import Cluster, Redis, Sentinels, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.valkey import use_valkey
from api.redis.probe import Probe


def start(count: int, url: str) -> Nodes:
    return Nodes(count, flags=["--engine", "redis", "--redis-url", url])


@pytest.mark.full
def test_a_failover_is_followed_without_the_listed_sentinel() -> None:
    with Sentinels() as group:
        listed, old = group.sentinels[0], group.master()
        with Probe(f"redis+sentinel://{listed.address}/{group.name}") as probe:
            probe.wait_up()
            listed.kill()
            old.kill()
            new = group.wait_failover(old)
            wait_until(lambda: f"connected to the master {new.address}" in str(probe.lines),
                       what="a connection to the new master")
            assert probe.ok("SET", "k", "after") == "OK"


def test_a_single_endpoint_that_enforces_slots_works() -> None:
    """Without INFO, a Cluster of one master looks like a proxy for several shards."""
    with Cluster(layout=Cluster.even_layout(1)) as redis:
        [server] = redis.servers
        server("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-info")
        with start(1, f"redis://app:secret@{server.address}") as nodes, \
                nodes.wait_ready()["n1"].connect() as rpc:
            topics = [f"t{number}" for number in range(20)]
            for call in [rpc.send("queue.publish", topic=topic, data=1) for topic in topics]:
                rpc.wait(call)
            for call in [rpc.send("queue.consume", topic=topic) for topic in topics]:
                assert rpc.call("queue.ack", id=rpc.wait(call)["id"])["ack"]


@pytest.mark.full
def test_wait_confirms_a_write_in_a_slot_that_is_moving() -> None:
    with Cluster(node_timeout_ms=30_000) as redis, \
            start(1, redis.url("wait=1&wait-ms=5000")) as nodes:
        node, slot = nodes.wait_ready()["n1"], redis.slot("cache:settings")
        assert node.post("/cache/configure", {"ttl_ms": 1000}).status == 200
        target = next(master for master in redis.masters() if master is not redis.owner(slot))
        source = redis.begin_move(slot, target)
        assert node.post("/cache/configure", {"ttl_ms": 2000}).status == 200
        redis.move_keys(slot, source, target)
        assert node.post("/cache/configure", {"ttl_ms": 3000}).status == 200


@pytest.mark.slow
@pytest.mark.parametrize("path, fields", [("/queue/publish", {"topic": "t", "data": 1}),
                                          ("/cache/put", {"key": "k", "value": 1})])
def test_wait_covers_a_retry_on_another_node(
        monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path, path: str,
        fields: dict[str, object]) -> None:
    use_valkey(monkeypatch, tmp_path)
    with contextlib.ExitStack() as stack:
        master = stack.enter_context(Redis())
        replica = stack.enter_context(Redis(replicaof=f"127.0.0.1 {master.port}"))
        nodes = stack.enter_context(start(3, master.url(query="wait=1&wait-ms=20"))).wait_ready()
        for key in "abcde":  # a node's heartbeat is a write, which can hide the fault once
            for node in nodes:
                wait_until(lambda: node.post(path, fields).status == 200, what="a confirmed write")
            replica.pause()
            statuses = [node.post(path, fields, headers={"Idempotency-Key": key}).status
                        for node in nodes]
            replica.resume()
            assert statuses == [504] * 3
