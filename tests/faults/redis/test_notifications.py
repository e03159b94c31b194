"""Notifications stay within their shard, and a job wakes one of the waiting nodes."""

import concurrent.futures
import contextlib
import itertools
from collections.abc import Iterator
from typing import Any

import pytest
from harness.notifications import broadcasts, count_consumes, released_user, wait_sharded
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import Node, Rpc
from harness.valkey import use_valkey
from faults.redis.shard_traffic import name_in

pytestmark = pytest.mark.full
LAYOUT = Cluster.even_layout(2)
VALUES = itertools.count()
PROMPT_MS = 5000  # a waiter that is not woken looks again after 10 s


def start_nodes(url: str, count: int = 3) -> Nodes:
    return Nodes(count, flags=["--engine", "redis", "--redis-url", url])


def call(node: Node, operation: str, **fields: object) -> Any:
    with node.connect() as rpc:
        return rpc.call(operation, **fields)


def make_copy(reader: Node, key: str) -> None:
    def is_hit() -> bool:
        hits = reader.metric("rukun_lru_hits_total")
        call(reader, "cache.get", key=key, consistency="local")
        return bool(reader.metric("rukun_lru_hits_total") > hits)
    wait_until(is_hit, what="the node has a copy")


def assert_notified(writer: Node, reader: Node, name: str) -> None:
    value = next(VALUES)
    make_copy(reader, name)
    call(writer, "cache.put", key=name, value=value)
    wait_until(lambda: call(reader, "cache.get", key=name, consistency="local").get("value")
               == value, 5, "the invalidation")
    with reader.connect() as rpc:
        waiting = rpc.send("queue.consume", topic=name, wait_ms=PROMPT_MS)
        wait_until(lambda: reader.metric("rukun_redis_queue_parked") == 1, what="it waits")
        call(writer, "queue.publish", topic=name, data=value)
        assert rpc.wait(waiting)["message"] == value


@pytest.fixture(scope="module", params=["redis", pytest.param("valkey", marks=pytest.mark.slow)])
def world(request: pytest.FixtureRequest,
          tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Cluster, Nodes]]:
    with pytest.MonkeyPatch.context() as patch:
        if request.param == "valkey":
            use_valkey(patch, tmp_path_factory.mktemp("valkey"))
        redis = Cluster(layout=LAYOUT, node_timeout_ms=600_000)
    with redis, start_nodes(redis.url()) as nodes:
        wait_sharded(redis.servers, nodes.wait_ready())
        yield redis, nodes


def test_nothing_is_broadcast(world: tuple[Cluster, Nodes]) -> None:
    redis, nodes = world
    before = broadcasts(redis.servers)
    for slots in LAYOUT:
        assert_notified(nodes["n1"], nodes["n2"], name_in(slots, "quiet"))
    assert broadcasts(redis.servers) == before


def test_a_lost_listener_drops_the_copies(world: tuple[Cluster, Nodes]) -> None:
    redis, nodes = world
    key = name_in(LAYOUT[0], "lost")
    call(nodes["n1"], "cache.put", key=key, value="old")
    make_copy(nodes["n2"], key)
    master = redis.servers[0]
    master("DEL", f"cache:{{{key}}}")
    for line in master("CLIENT", "LIST").splitlines():
        if " ssub=0 " not in line:
            master("CLIENT", "KILL", "ID", line.split()[0].removeprefix("id="))
    wait_until(lambda: not call(nodes["n2"], "cache.get", key=key, consistency="local")["found"])
    assert_notified(nodes["n1"], nodes["n2"], key)


def test_a_channel_follows_its_slot(world: tuple[Cluster, Nodes]) -> None:
    redis, nodes = world
    source, target = redis.servers
    redis.move_slot(0, target)
    wait_until(lambda: any(redis.slot(name) == 0 for name in target("PUBSUB", "SHARDCHANNELS")),
               5, "the nodes subscribe at the new master")
    wait_sharded(redis.servers, nodes)
    test_nothing_is_broadcast(world)
    redis.move_slot(0, source)


def test_a_denied_shard_channel_falls_back(world: tuple[Cluster, Nodes]) -> None:
    redis, nodes = world
    redis.servers[0]("ACL", "SETUSER", "default", "-spublish")
    assert_notified(nodes["n1"], nodes["n2"], name_in(LAYOUT[0], "denied"))
    redis.servers[0]("ACL", "SETUSER", "default", "+spublish")


def test_one_node_with_the_released_acl_keeps_all_broadcasting() -> None:
    with Cluster(layout=LAYOUT, node_timeout_ms=600_000) as redis, \
            start_nodes(redis.url("prefix=app:")) as nodes:
        nodes.wait_ready()
        wait_sharded(redis.servers, nodes)
        nodes.flags[nodes.flags.index("--redis-url") + 1] = released_user(redis.servers,
                                                                          redis.url())
        nodes["n2"].restart()
        wait_until(lambda: "notifications are broadcast" in nodes["n2"].log_text())
        nodes.wait_ready()
        for slots in LAYOUT:
            assert_notified(nodes["n1"], nodes["n2"], name_in(slots, "to"))
            assert_notified(nodes["n2"], nodes["n1"], name_in(slots, "from"))


# --- turns


@pytest.fixture(scope="module")
def single() -> Iterator[tuple[Redis, Nodes]]:
    with Redis() as redis, start_nodes(redis.url()) as nodes:
        wait_until(lambda: all(group["machine_version"] >= 19 for node in nodes.wait_ready()
                               for group in node.raft()["groups"]))
        yield redis, nodes


def wait_on_all(stack: contextlib.ExitStack, redis: Redis, nodes: Nodes,
                topic: str) -> list[tuple[Rpc, int]]:
    """Starts a consume on each node, in the order of their turns."""
    call(nodes["n1"], "queue.configure", topic=topic, visibility_ms=600_000)
    waits = []
    for count, node in enumerate(nodes, 1):
        rpc = stack.enter_context(node.connect())
        waits.append((rpc, rpc.send("queue.consume", topic=topic, wait_ms=PROMPT_MS)))
        wait_until(lambda: (redis("GET", f"q:{{{topic}}}:awaited") or "").count(" ") == count)
    return waits


@pytest.mark.parametrize("source", ["topic", "keyed", "topics"])
def test_a_job_costs_one_consume(single: tuple[Redis, Nodes], source: str) -> None:
    redis, nodes = single
    several = {"topics": [source, "idle"], "order": "rotate"}
    fields = several if source == "topics" else {"topic": source}
    taken: list[int] = []

    def work(node: Node) -> None:
        for seq in itertools.count(1):
            headers = {"Idempotency-Key": f"{node.name}/{seq}"} if source == "keyed" else {}
            job = node.post("/queue/consume", {**fields, "wait_ms": 18_000}, headers=headers)
            if job["message"] == "stop":
                return
            taken.append(job["message"])

    def feed(count: int) -> None:
        for number in range(len(taken), len(taken) + count):
            wait_until(lambda: all(node.metric("rukun_redis_queue_parked") for node in nodes))
            call(nodes["n1"], "queue.publish", topic=source, data=number)
            wait_until(lambda: number in taken, 5, pause=0.002)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        workers = [pool.submit(work, node) for node in nodes]
        try:
            feed(3)
            consumes = count_consumes([redis], f"q:{{{source}}}", lambda: feed(30))
        finally:
            call(nodes["n1"], "queue.publish", topic=source, messages=[{"data": "stop"}] * 3)
        for worker in workers:
            worker.result()
    assert 30 <= consumes < 60, "without turns, each of the three nodes consumes"


def test_a_node_without_a_consumer_passes(single: tuple[Redis, Nodes]) -> None:
    redis, nodes = single
    with contextlib.ExitStack() as stack:
        (first, _), (second, waiting), _ = wait_on_all(stack, redis, nodes, "passed")
        first.close()
        wait_until(lambda: nodes["n1"].metric("rukun_redis_queue_parked") == 0)
        nodes["n3"].pause()  # it would otherwise compete after its standby
        stack.callback(nodes["n3"].resume)
        call(nodes["n2"], "queue.publish", topic="passed", data=1)
        assert second.wait(waiting)["message"] == 1
        wait_until(lambda: redis("GET", "q:{passed}:awaited").count(" ") == 2, what="n1 has left")


def test_a_frozen_node_does_not_hold_up_its_turn(single: tuple[Redis, Nodes]) -> None:
    redis, nodes = single
    with contextlib.ExitStack() as stack:
        _, *others = wait_on_all(stack, redis, nodes, "frozen")
        nodes["n1"].pause()
        stack.callback(nodes["n1"].resume)
        call(nodes["n2"], "queue.publish", topic="frozen", messages=[{"data": 1}] * 2)
        assert [rpc.wait(waiting)["message"] for rpc, waiting in others] == [1, 1]


@pytest.mark.parametrize("options", [{}, {"group": "g"}])
def test_the_other_nodes_learn_of_a_timeout(single: tuple[Redis, Nodes],
                                            options: dict[str, str]) -> None:
    redis, nodes = single
    topic = f"timeout{len(options)}"
    with contextlib.ExitStack() as stack:
        waits = wait_on_all(stack, redis, nodes, topic)
        call(nodes["n1"], "queue.configure", topic=topic, visibility_ms=200)
        call(nodes["n1"], "queue.publish", topic=topic, data=1, **options)
        assert sorted(rpc.wait(waiting)["attempt"] for rpc, waiting in waits) == [1, 2, 3]


def test_a_retry_gets_its_response_while_nodes_take_turns(single: tuple[Redis, Nodes]) -> None:
    redis, nodes = single

    def consume(node: Node) -> Any:
        return node.post("/queue/consume", {"topic": "retried", "wait_ms": PROMPT_MS},
                         headers={"Idempotency-Key": "k"})

    with contextlib.ExitStack() as stack:
        for rpc, _ in wait_on_all(stack, redis, nodes, "retried"):
            rpc.close()
    wait_until(lambda: not any(node.metric("rukun_redis_queue_parked") for node in nodes))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        first = pool.submit(consume, nodes["n1"])
        wait_until(lambda: nodes["n1"].metric("rukun_redis_queue_parked") == 1)
        call(nodes["n3"], "queue.publish", topic="retried", data=1)
        assert first.result()["message_id"] == consume(nodes["n2"])["message_id"]
