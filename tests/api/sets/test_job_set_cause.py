"""Finished job sets give way only if they cause a shortage: results first, then names."""

from collections.abc import Iterator

import pytest
from api.sets import test_job_sets
from harness import redis_server
from harness.rukun_cluster import Cluster, Rpc, RpcError, wait_until
from api.protocols.test_api_calls import unique
from api.sets.test_job_set_reserve import count_whole, fill, run_sets

rpc = test_job_sets.rpc
on_redis = pytest.mark.engines("redis", reason="it limits the memory of its own Redis server")
pytestmark = pytest.mark.full

QUOTA = 400_000


@pytest.fixture
def team(rpc: Rpc) -> Iterator[str]:
    prefix = unique("team") + "/"
    rpc.call("quota.set", prefix=prefix, bytes_max=QUOTA)
    yield prefix
    rpc.call("quota.delete", prefix=prefix)


@pytest.fixture
def small_redis() -> Iterator[Rpc]:
    """Finished sets keep 6 MiB of it."""
    with Cluster(size=1) as nodes, nodes.wait_ready()["n1"].connect() as rpc:
        nodes.redis.own("CONFIG", "SET", "maxmemory", "16mb")
        yield rpc


def sizes(rpc: Rpc, topic: str) -> list[int]:
    return [line["bytes"] for line in rpc.call("jobset.list", topic=topic, limit=1000)["jobsets"]]


def check_topics(rpc: Rpc, *topics: str) -> None:
    """Statistics wait for the check of every topic that has changed, and a check evicts."""
    for topic in topics:
        rpc.call("queue.configure", topic=topic, visibility_ms=30_000)
    rpc.call("queue.stats")


@pytest.mark.parametrize("neighbor", ["burst", "running set"])
def test_sets_within_half_of_a_quota_last(rpc: Rpc, team: str, neighbor: str) -> None:
    run_sets(rpc, f"{team}invoices", range(60), 2000)
    assert sum(sizes(rpc, f"{team}invoices")) > 0.35 * QUOTA
    if neighbor == "burst":
        fill(rpc, "queue.publish", topic=f"{team}mail", data="x" * 2000)
    else:
        for topic in f"{team}invoices", f"{team}import":
            rpc.call("jobset.open", topic=topic, name="open")
            rpc.call("queue.publish", topic=topic, jobset="open", data=1)
            rpc.call("queue.ack", id=rpc.call("queue.consume", topic=topic)["id"],
                     value="x" * 70_000)
    fill(rpc, "queue.publish", topic=f"{team}mail", data="x" * 100)
    rpc.call("queue.purge", topic=f"{team}mail")
    for number in range(60):
        key = {"topic": f"{team}invoices", "name": f"{number:04}"}
        assert not rpc.call("jobset.open", **key)["created"]
        assert rpc.call("jobset.results", **key)["results"][0]["result"] == "x" * 2000


def test_sets_beside_a_cache_lose_results_but_no_names_under_a_quota(rpc: Rpc, team: str) -> None:
    topic = f"{team}invoices"
    for number in range(110):
        rpc.call("cache.put", cache=f"{team}pages", key=str(number), value="x" * 2000)
    run_sets(rpc, topic, range(100), 2000)
    assert len(sizes(rpc, topic)) == 100 > count_whole(rpc, topic)
    fill(rpc, "cache.put", cache=f"{team}pages", value="x" * 2000)
    assert len(sizes(rpc, topic)) == 100 and count_whole(rpc, topic) * 2700 > 0.04 * QUOTA


def test_a_burst_leaves_half_of_a_quota_and_all_names(rpc: Rpc, team: str) -> None:
    run_sets(rpc, f"{team}invoices", range(120), 2000)
    assert count_whole(rpc, f"{team}invoices") == 120
    fill(rpc, "queue.publish", topic=f"{team}mail", data="x" * 2000)
    left = sizes(rpc, f"{team}invoices")
    # The last eviction also frees a sixteenth for the next writes.
    assert len(left) == 120 and 0.42 * QUOTA < sum(left) <= 0.5 * QUOTA


@pytest.mark.parametrize("size", [0, 500])
def test_endless_sets_make_room_in_their_own_topic(rpc: Rpc, team: str, size: int) -> None:
    run_sets(rpc, f"{team}invoices", range(30), 1)
    run_sets(rpc, f"{team}uploads", range(1000), size)
    rpc.call("queue.publish", topic=f"{team}mail", data="x" * 30_000)
    with pytest.raises(RpcError, match="not_found"):
        rpc.call("jobset.info", topic=f"{team}uploads", name="0000")
    # An eviction leaves about 50, and only the newest 16 are protected.
    assert count_whole(rpc, f"{team}uploads") > 32
    assert count_whole(rpc, f"{team}invoices") == 30


@on_redis
@pytest.mark.parametrize("topics", [["parts"], ["a", "b", "c"]])
def test_sets_within_half_of_redis_last(small_redis: Rpc, topics: list[str]) -> None:
    rpc, count = small_redis, 270 // len(topics)
    for topic in topics:
        run_sets(rpc, topic, range(count), 20_000)
    fill(rpc, "queue.publish", topic="mail", data="x" * 20_000)
    fill(rpc, "cache.put", cache="files", value="x" * 100_000)
    check_topics(rpc, *topics)
    assert [count_whole(rpc, topic) for topic in topics] == [count] * len(topics)


@on_redis
def test_sets_beside_a_cache_lose_results_only_after_a_rejection(small_redis: Rpc) -> None:
    rpc = small_redis
    for number in range(75):
        rpc.call("cache.put", cache="files", key=str(number), value="x" * 100_000)
    run_sets(rpc, "parts", range(190), 20_000)
    check_topics(rpc, "parts")
    assert count_whole(rpc, "parts") == 190

    def has_given_way() -> bool:
        fill(rpc, "cache.put", cache="files", value="x" * 100_000)
        return count_whole(rpc, "parts") < 190

    wait_until(has_given_way)
    assert len(sizes(rpc, "parts")) == 190


@on_redis
def test_sets_beside_a_cache_stop_no_publisher(small_redis: Rpc) -> None:
    rpc = small_redis
    for number in range(90):
        rpc.call("cache.put", cache="files", key=str(number), value="x" * 100_000)
    run_sets(rpc, "parts", range(10), 20_000)
    check_topics(rpc, "parts")  # Otherwise Redis can be full before the node knows of any set.
    run_sets(rpc, "parts", range(10, 600), 20_000)
    assert len(sizes(rpc, "parts")) == 600 > count_whole(rpc, "parts")


@on_redis
def test_sets_over_half_of_redis_last_until_it_is_short(small_redis: Rpc) -> None:
    rpc, topics = small_redis, [f"parts-{number}" for number in range(5)]
    run_sets(rpc, "few", range(20), 20_000)
    for topic in topics:
        run_sets(rpc, topic, range(90), 20_000)
    check_topics(rpc, *topics)
    assert [count_whole(rpc, topic) for topic in topics] == [90] * 5

    def held() -> int:
        return sum(sum(sizes(rpc, topic)) for topic in ("few", *topics))

    def have_given_way() -> bool:
        """Redis fills slowly, because a rejected write would take more than the excess."""
        rpc.call("queue.publish", topic="mail", data="x" * 40_000)
        check_topics(rpc, *topics)
        return held() <= 6 << 20

    wait_until(have_given_way, 60)
    assert held() > 0.95 * (6 << 20)
    assert [len(sizes(rpc, topic)) for topic in topics] == [90] * 5
    assert count_whole(rpc, "few") == 20


@pytest.mark.embedded("it starts its own Redis server")
def test_the_diagnosis_names_sets_in_a_full_redis() -> None:
    with (redis_server.Redis(maxmemory=12 << 20) as redis,
          Cluster(1, ["--engine", "redis", "--redis-url", redis.url()]) as nodes,
          nodes.wait_ready()["n1"].connect() as rpc):
        run_sets(rpc, "parts", range(30), 100_000)
        fill(rpc, "queue.publish", topic="mail", data="x" * 50_000)

        def is_named() -> bool:
            # A cache write makes the node read the memory of Redis.
            fill(rpc, "cache.put", cache="files", value="x" * 100_000)
            findings = nodes["n1"].get("/diagnosis?scope=data&full=true").data["findings"]
            return any("of the memory of Redis; the largest is 0000" in finding["what"]
                       for finding in findings)

        wait_until(is_named, 60)


@pytest.mark.embedded("it starts its own Redis Cluster")
def test_each_master_judges_its_own_sets() -> None:
    layout = redis_server.Cluster.layout_apart(["a"])
    with (redis_server.Cluster(layout=layout, maxmemory=16 << 20) as redis,
          Cluster(1, ["--engine", "redis", "--redis-url", redis.url()]) as nodes,
          nodes.wait_ready()["n1"].connect() as rpc):
        wait_until(lambda: redis.owner(redis.slot("rukun:meta"))("HGET", "rukun:meta", "format")
                   not in (None, "1"))
        run_sets(rpc, "{a}parts", range(50), 100_000)
        for topic in "b", "c":
            run_sets(rpc, topic, range(45), 100_000)

        def have_given_way() -> bool:
            for topic in "{a}mail", "mail":
                fill(rpc, "queue.publish", topic=topic, data="x" * 50_000)
            check_topics(rpc, "{a}parts", "b", "c")
            return sum(sizes(rpc, "b") + sizes(rpc, "c")) <= 6 << 20

        wait_until(have_given_way)
        assert count_whole(rpc, "{a}parts") == 50
