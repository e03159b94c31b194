"""On Redis Cluster, a complete index answers for the ID of an ended topic without a scan."""

import contextlib
from collections.abc import Iterator

import pytest
from faults.redis.test_notifications import call, start_nodes
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import RpcError

pytestmark = pytest.mark.full
INDEX, NUMBERS = "{q:topics}", "{q:topics}:numbers"
World = tuple[Redis, Redis, Nodes]


@pytest.fixture
def world() -> Iterator[World]:
    """The master of the index, the master of the topics, and two nodes."""
    with Cluster(layout=Cluster.layout_apart(["q:topics"]), node_timeout_ms=600_000) as redis, \
            start_nodes(redis.url(), 2) as nodes:
        index, other = redis.servers
        nodes.wait_ready()
        wait_until(lambda: index("HGET", NUMBERS, "complete"), 60, "a complete index")
        yield index, other, nodes


@contextlib.contextmanager
def denied(server: Redis, command: str) -> Iterator[None]:
    server("ACL", "SETUSER", "default", f"-{command}")
    try:
        yield
    finally:
        server("ACL", "SETUSER", "default", f"+{command}")


def test_an_old_id_needs_no_scan(world: World) -> None:
    index, other, nodes = world
    old = call(nodes["n1"], "queue.publish", topic="ended", data=1)["id"]
    call(nodes["n1"], "queue.drop", topic="ended")
    index("DEL", *wait_until(lambda: index("KEYS", f"{INDEX}:ended:*")))  # as after an hour
    nodes["n2"].restart()
    nodes.wait_ready()

    def is_gone_without_a_scan() -> bool:
        with denied(other, "scan"), pytest.raises(RpcError) as caught:
            call(nodes["n2"], "queue.delete", id=old, deadline_ms=1000)
        return "gone" in str(caught.value)

    wait_until(lambda: index("HGET", NUMBERS, "complete") and is_gone_without_a_scan(), 60)


def test_a_topic_that_a_full_index_has_rejected_is_found(world: World) -> None:
    index, _, nodes = world
    index("CONFIG", "SET", "maxmemory", 1)
    job = call(nodes["n1"], "queue.publish", topic="unlisted", data=1)["id"]
    wait_until(lambda: not index("HGET", NUMBERS, "complete"), what="the mark is removed")
    assert not index("HEXISTS", INDEX, "unlisted")
    assert call(nodes["n2"], "queue.delete", id=job)["deleted"]


def test_the_mark_of_another_process_proves_nothing(world: World) -> None:
    """A replica that takes over has the mark, and may lack the latest topics."""
    index, _, nodes = world
    job = call(nodes["n1"], "queue.publish", topic="lost", data=1)["id"]
    number = index("HGET", INDEX, "lost")
    # Without its token, a scan that is still running cannot mark the index again.
    index("EVAL", "redis.call('HSET', KEYS[1], 'complete', 'run other') "
          "redis.call('HDEL', KEYS[1], ARGV[1], 'scan')", 1, NUMBERS, number)
    assert call(nodes["n2"], "queue.delete", id=job)["deleted"]


def test_a_topic_of_a_node_without_the_index_is_found(world: World) -> None:
    """That node cannot remove the mark, on which the other one relies."""
    index, other, nodes = world
    for server in index, other:
        server("ACL", "SETUSER", "apart", "on", ">secret", "~*", "&*", "+@all")
    url = nodes.flags[nodes.flags.index("--redis-url") + 1]
    nodes.flags = [flag for flag in nodes.flags if flag not in ("--redis-url", url)]
    nodes["n1"].extra = ["--redis-url", url.replace("://", "://apart:secret@")]
    nodes["n1"].restart()
    nodes.wait_ready()
    wait_until(lambda: index("HGET", NUMBERS, "complete"), 60, "a complete index")
    index("ACL", "SETUSER", "apart", "off")
    index("CLIENT", "KILL", "USER", "apart")
    wait_until(lambda: index("HGET", NUMBERS, "complete"), 60, "a complete index")
    job = call(nodes["n1"], "queue.publish", topic="unlisted", data=1)["id"]
    assert index("HGET", NUMBERS, "complete") and not index("HEXISTS", INDEX, "unlisted")
    assert call(nodes["n2"], "queue.delete", id=job)["deleted"]
