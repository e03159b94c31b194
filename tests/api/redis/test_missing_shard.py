"""The master with all global keys of a Redis Cluster is missing, and the other one serves."""

import contextlib
import dataclasses
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from harness.browser import CHROMIUM, Browser
from harness.paths import BUILD
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import Node
from api.redis.script_bench import embedded

GLOBAL_TAGS = ["rukun:meta", "q:topics", "cache:settings", "cache:names", "lock", "away"]
TTL_MS = 600_000


@dataclasses.dataclass
class Outage:
    node: Node
    lost: Redis
    kept: Redis
    delivery: str = ""
    history: str = ""

    def call(self, operation: str, **fields: object) -> Any:
        with self.node.connect() as rpc:
            return rpc.call(operation, **fields)

    def restart_node(self) -> None:
        self.node.restart()
        wait_until(self.node.is_ready, what="the node is ready")

    def default_ttl(self) -> int:
        self.call("cache.put", key="k", value=1)
        return int(self.kept("PTTL", "cache:{k}"))


@contextlib.contextmanager
def start_outage() -> Iterator[Outage]:
    """The node restarts during the outage, so it remembers nothing."""
    with Cluster(layout=Cluster.layout_apart(GLOBAL_TAGS), node_timeout_ms=600_000) as redis, \
            Nodes(1, flags=["--engine", "redis", "--redis-url", redis.url()]) as nodes:
        outage = Outage(nodes.wait_ready()["n1"], *redis.servers)
        outage.call("cache.configure", ttl_ms=TTL_MS)
        outage.call("queue.publish", topic="old", data=1)
        outage.delivery = outage.call("queue.consume", topic="old", visibility_ms=TTL_MS)["id"]
        outage.history = outage.lost("HGET", "rukun:meta", "history")
        wait_until(lambda: outage.kept("HGET", "rukun:{1}:cache-settings", "default"),
                   what="a copy of the cache settings")
        outage.lost.kill()
        outage.restart_node()
        yield outage


@pytest.fixture(scope="module")
def outage() -> Iterator[Outage]:
    with start_outage() as made:
        yield made


def test_an_id_finds_its_topic(outage: Outage) -> None:
    assert outage.call("queue.ack", id=outage.delivery)["ack"]


def test_a_job_set_needs_only_its_shard(outage: Outage) -> None:
    outage.call("jobset.open", topic="parts", name="s", on_success={"topic": "summary", "data": 1})
    outage.call("queue.publish", topic="parts", jobset="s", data=1)
    outage.call("jobset.seal", topic="parts", name="s")
    outage.call("queue.ack", id=outage.call("queue.consume", topic="parts")["id"])
    assert outage.call("queue.consume", topic="summary", wait_ms=18_000)["message"] == 1
    assert outage.call("jobset.list", topic="parts")["jobsets"][0]["state"] == "complete"


@pytest.mark.parametrize("topic", ["new", "{tag}new"])
def test_a_new_topic_works(outage: Outage, topic: str) -> None:
    outage.call("queue.publish", topic=topic, data=1)
    outage.call("queue.consume", topic=topic, visibility_ms=100)
    again = outage.call("queue.consume", topic=topic, wait_ms=18_000)
    assert again["attempt"] == 2
    assert outage.call("queue.ack", id=again["id"])["ack"]


def test_a_timeout_reaches_the_dead_topic(outage: Outage) -> None:
    outage.call("queue.configure", topic="failing", deliveries_max=1, dead_topic="failed")
    outage.call("queue.publish", topic="failing", data=7)
    outage.call("queue.consume", topic="failing", visibility_ms=1500)
    assert outage.call("queue.consume", topic="failed", wait_ms=18_000)["message"] == 7


def test_a_consume_from_several_topics_skips_the_shard(outage: Outage) -> None:
    outage.call("queue.publish", topic="here", data=7, delay_ms=700)
    assert outage.call("queue.consume", topics=["away", "here"], wait_ms=18_000)["message"] == 7


def test_few_large_requests_wait_for_the_shard(outage: Outage) -> None:
    with outage.node.connect() as rpc:
        calls = [rpc.send("cache.put", key="away", value="v" * 1_000_000, deadline_ms=TTL_MS)
                 for _ in range(5)]
        _, number, error, _ = rpc.receive()
        assert number in calls and error["code"] == "unavailable"


def test_a_quota_still_admits_and_rejects(outage: Outage) -> None:
    outage.call("quota.set", prefix="team/", objects_max=20)
    outage.call("cache.put", cache="team/c", key="k", value=1)
    statuses = [outage.node.post("/queue/publish", {"topic": "team/t", "data": 1}).status
                for _ in range(30)]
    assert statuses[:15] == [200] * 15 and statuses[-1] not in (200, 503, 504)


def test_a_cache_keeps_its_default_ttl(outage: Outage) -> None:
    assert 0 < outage.default_ttl() <= TTL_MS


@pytest.mark.full
def test_health_and_doctor_name_the_shard(outage: Outage) -> None:
    [shard] = outage.node.get("/health")["missing_shards"]
    assert (shard["address"], shard["locks"]) == (outage.lost.address, True)
    assert outage.node.metric("rukun_redis_up") == 0
    done = subprocess.run([BUILD / "clients/cli/rukun", "--endpoints", outage.node.rpc, "doctor",
                           "-o", "json"], capture_output=True, text=True, timeout=60)
    assert done.returncode == 1
    assert f"Redis shard {outage.lost.address} (slots {shard['slots']}" in done.stdout
    unchecked = outage.node.get("/diagnosis", timeout=60)["unchecked"]
    assert {"locks", "topics"} <= {one["check"] for one in unchecked}


@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="chromium is not installed")
def test_the_web_ui_names_the_shard(outage: Outage) -> None:
    with Browser() as browser:
        page = browser.open(f"http://{outage.node.http}/ui")
        page.wait("document.querySelector('.problems') !== null")
        assert f"Redis shard {outage.lost.address}" in page.text()


@pytest.mark.full
@pytest.mark.sanitize
def test_the_global_keys_are_rebuilt_on_an_empty_master() -> None:
    with start_outage() as outage:
        outage.call("queue.publish", topic="new", data=1)
        outage.node.kill()
        outage.lost.start()
        outage.restart_node()
        wait_until(lambda: "cluster_state:ok" in outage.lost("CLUSTER", "INFO"))
        wait_until(lambda: outage.lost("ZRANGE", "{q:topics}:names", 0, -1) == ["new", "old"],
                   what="the index")
        wait_until(lambda: outage.lost("HGET", "cache:settings", "default"), what="the settings")
        assert wait_until(lambda: outage.lost("HGET", "rukun:meta", "history")) == outage.history
        assert 0 < outage.default_ttl() <= TTL_MS
        assert outage.call("queue.ack", id=outage.delivery)["ack"]


@pytest.mark.full
@pytest.mark.parametrize("then", ["restart", pytest.param("configure", marks=pytest.mark.slow)])
def test_default_ttls_survive_a_rollback(then: str) -> None:
    with Cluster(layout=Cluster.layout_apart(GLOBAL_TAGS), node_timeout_ms=600_000) as redis, \
            Nodes(1, flags=["--engine", "redis", "--redis-url", redis.url()]) as nodes:
        outage = Outage(nodes.wait_ready()["n1"], *redis.servers)
        wait_until(lambda: outage.lost("HGET", "cache:settings", ""), what="a version")
        outage.call("cache.configure", cache="dropped", ttl_ms=TTL_MS)
        before = outage.lost("HGETALL", "cache:settings")
        outage.call("cache.drop", cache="dropped")
        outage.call("cache.configure", ttl_ms=TTL_MS)
        wait_until(lambda: outage.kept("HGET", "rukun:{1}:cache-settings", "default"),
                   what="a copy of the cache settings")
        outage.lost("EVAL", "redis.call('DEL', KEYS[1]) redis.call('HSET', KEYS[1], unpack(ARGV))",
                    1, "cache:settings", *before)
        if then == "restart":
            outage.restart_node()
        else:
            outage.call("cache.configure", cache="other", ttl_ms=1, deadline_ms=18_000)
            assert outage.lost("HGET", "cache:settings", "other") == "1"
        assert 0 < outage.default_ttl() <= TTL_MS
        wait_until(lambda: outage.lost("HMGET", "cache:settings", "default", "dropped") ==
                   [str(TTL_MS), None], what="the restored settings")


@pytest.mark.full
def test_a_consume_from_several_topics_skips_a_master_that_only_reads() -> None:
    with Cluster(layout=Cluster.layout_apart(["away"]), node_timeout_ms=600_000) as redis, \
            Nodes(1, flags=["--engine", "redis", "--redis-url", redis.url()]) as nodes:
        outage = Outage(nodes.wait_ready()["n1"], *redis.servers)

        def consume() -> Any:
            return outage.call("queue.consume", topics=["away", "here"], wait_ms=18_000,
                               visibility_ms=TTL_MS)["message"]

        outage.call("queue.publish", topic="away", data=1)
        outage.lost("CONFIG", "SET", "min-replicas-to-write", 1)
        outage.call("queue.publish", topic="here", data=2, delay_ms=700)
        assert consume() == 2
        outage.lost("CONFIG", "SET", "min-replicas-to-write", 0)
        assert consume() == 1


@pytest.mark.slow
def test_a_skipped_consume_requeues_what_it_took() -> None:
    with Cluster(layout=Cluster.layout_apart(["away"]), node_timeout_ms=600_000) as redis, \
            Nodes(1, flags=["--engine", "redis", "--redis-url", redis.url()]) as nodes:
        outage = Outage(nodes.wait_ready()["n1"], *redis.servers)
        outage.call("queue.configure", topic="away", deliveries_max=1)
        outage.call("queue.publish", topic="here", data=2, delay_ms=3000)
        with outage.node.connect() as rpc:
            call = rpc.send("queue.consume", topics=["away", "here"], wait_ms=18_000,
                            visibility_ms=TTL_MS)
            wait_until(lambda: outage.lost("EXISTS", "q:{away}:awaited"), what="the watch")
            # The wake-up makes the node send its consume to a frozen master.
            outage.lost.pause()
            pending = rpc.send("queue.publish", topic="away", data=1, deadline_ms=TTL_MS)
            outage.kept("PUBLISH", "q:wake", "q:{away}")
            assert rpc.wait(call)["message"] == 2
            outage.lost.resume()
            rpc.wait(pending)
        assert outage.call("queue.consume", topic="away", wait_ms=18_000)["message"] == 1


@pytest.mark.slow
@pytest.mark.parametrize("is_empty", [True, False])
def test_a_node_starts_beside_a_master_that_only_reads(is_empty: bool) -> None:
    with start_outage() as outage:
        outage.lost.start()
        wait_until(lambda: "cluster_state:ok" in outage.lost("CLUSTER", "INFO"))
        wait_until(lambda: outage.lost("HGET", "rukun:meta", "history"), what="the metadata")
        outage.node.kill()
        if is_empty:
            outage.lost("FLUSHALL")
        outage.lost("CONFIG", "SET", "min-replicas-to-write", 1)
        outage.restart_node()
        assert 0 < outage.default_ttl() <= TTL_MS
        assert outage.call("queue.ack", id=outage.delivery)["ack"]


@pytest.mark.slow
def test_a_node_is_not_ready_while_the_whole_cluster_is_down() -> None:
    with Cluster(replicas=0) as redis, \
            Nodes(1, flags=["--engine", "redis", "--redis-url", redis.url()]) as nodes:
        node = nodes.wait_ready()["n1"]
        redis.servers[0].kill()
        wait_until(lambda: not node.is_ready(), what="the other masters stop serving")
        assert "cluster-require-full-coverage no" in node.get("/health")["reason"]
        redis.servers[0].start()
        nodes.wait_ready()


def test_topics_whose_numbers_collide_stay_apart(redis: Redis) -> None:
    def run(operation: str, name: str, *rest: int) -> Any:
        keys = ["tag"] if operation == "reserve" else ["topics", "numbers", "names"]
        return redis("EVAL", embedded("index/topics.lua"), len(keys), *keys, operation, name,
                     9, 0, *rest)

    for operation in ("add", "reserve"):
        assert [run(operation, name, 100) for name in "aba"] == [100, 101, 100]
    assert run("restore", "c", 100, 7) == 100
    assert redis("HMGET", "numbers", 100, "100/7") == ["a", "c"]
    assert [run("restore", "counted", 5, 7), run("add", "by an older node")] == [5, 6]
