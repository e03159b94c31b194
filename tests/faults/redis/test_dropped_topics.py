"""On Redis Cluster, a topic and its entry in the index are on different masters."""

import concurrent.futures
from collections.abc import Iterator

import pytest
from faults.redis.test_notifications import LAYOUT, call, start_nodes
from harness.redis_server import Cluster, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import RpcError

pytestmark = pytest.mark.full
INDEX = "{q:topics}"


@pytest.fixture(scope="module")
def world() -> Iterator[tuple[Cluster, Nodes]]:
    with Cluster(layout=LAYOUT, node_timeout_ms=600_000) as redis, \
            start_nodes(redis.url(), 2) as nodes:
        nodes.wait_ready()
        meta = redis.owner(redis.slot("rukun:meta"))
        wait_until(lambda: meta("HGET", "rukun:meta", "format") == "13")
        for node in nodes:
            def knows_format(at: str = node.name) -> bool:
                call(nodes[at], "queue.publish", topic="probe", data=1)
                call(nodes[at], "queue.drop", topic="probe")
                return not call(nodes[at], "queue.list")["topics"]
            wait_until(knows_format)
        yield redis, nodes


@pytest.mark.parametrize("topic", ["plain", "{tag}named"])
def test_a_drop_leaves_only_keys_that_expire(world: tuple[Cluster, Nodes], topic: str) -> None:
    redis, nodes = world
    index = redis.owner(redis.slot(INDEX))
    call(nodes["n1"], "queue.publish", topic=topic, data=1)
    late = call(nodes["n1"], "queue.consume", topic=topic)["id"]
    call(nodes["n1"], "queue.drop", topic=topic)
    # A scan that has read the topic before the drop lists it again, until the next sweep.
    wait_until(lambda: not index("EXISTS", INDEX, f"{INDEX}:names") and
               set(index("HKEYS", f"{INDEX}:numbers")) <= {"scan", "complete"})
    for server in redis.servers:
        assert [key for key in server("KEYS", "q:*") if server("PTTL", key) == -1] == []
        server("ACL", "SETUSER", "default", "-scan")
    try:
        with pytest.raises(RpcError, match="gone"):
            call(nodes["n2"], "queue.ack", id=late, deadline_ms=3000)
    finally:
        for server in redis.servers:
            server("ACL", "SETUSER", "default", "+scan")


def test_a_topic_that_is_created_while_it_is_dropped_is_listed(
        world: tuple[Cluster, Nodes]) -> None:
    redis, nodes = world
    topics = [f"raced/{number}" for number in range(200)]

    def each(name: str, operation: str, **fields: int) -> list[str]:
        with nodes[name].connect() as rpc:
            return [rpc.call(operation, topic=topic, **fields).get("id") for topic in topics]

    ids = each("n1", "queue.publish", data=1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        drops = pool.submit(each, "n1", "queue.drop")
        ids += each("n2", "queue.publish", data=2)
        drops.result()
    ids += each("n2", "queue.publish", data=3)
    assert len(set(ids)) == len(ids)
    index = redis.owner(redis.slot(INDEX))
    wait_until(lambda: sorted(index("HKEYS", INDEX)) == sorted(topics), 30)
    each("n1", "queue.drop")
    wait_until(lambda: not index("EXISTS", INDEX), 30)
