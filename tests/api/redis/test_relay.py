"""Outboxes and delivery limits of real nodes, where Redis makes a difference: waiters on other
nodes, timers that nobody triggers, a full Redis and failovers."""
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.redis_server import Cluster as RedisCluster
from harness.redis_server import Redis, wait_until

from harness.rukun_cluster import SLOW, SPREAD, Cluster


def on(url, folder):
    return Cluster(3, flags=["--engine", "redis", "--redis-url", url, *SPREAD], folder=folder)


def ok(node, operation, **fields):
    answer = node.post("/queue/" + operation, fields, timeout=60)
    assert answer.status == 200, f"{operation}: {answer}"
    return answer.data


def until_ok(node, operation, **fields):
    wait_until(lambda: node.post("/queue/" + operation, fields).status == 200, 60, operation)


@pytest.fixture(scope="module")
def redis():
    with Redis() as server:
        yield server


@pytest.fixture(scope="module")
def nodes(redis, tmp_path_factory):
    with on(redis.url(), tmp_path_factory.mktemp("relay")) as cluster:
        cluster.wait_ready()
        until_ok(cluster["n1"], "configure", topic="first", rate_max=1)
        yield cluster


# Without a wake-up, a waiting consumer retries only after 10 s.
WAIT_MS = 9000


@pytest.mark.parametrize("limit", ["in_flight_max", "tenant_in_flight_max"])
def test_an_ack_wakes_a_limited_consumer_on_another_node(nodes, limit):
    ok(nodes["n1"], "configure", topic=limit, **{limit: 1})
    ok(nodes["n1"], "publish", topic=limit, messages=[{"data": i, "tenant": "a"} for i in (1, 2)])
    first = ok(nodes["n1"], "consume", topic=limit)
    with ThreadPoolExecutor() as pool:
        second = pool.submit(ok, nodes["n2"], "consume", topic=limit, wait_ms=WAIT_MS)
        wait_until(lambda: nodes["n2"].metric("rukun_redis_queue_parked") == 1)
        ok(nodes["n3"], "ack", id=first["id"])
        assert second.result()["message"] == 2


@pytest.mark.parametrize("limit", ["rate_max", "tenant_rate_max"])
def test_a_rate_serves_all_waiting_consumers(nodes, limit):
    ok(nodes["n1"], "configure", topic=limit, **{limit: 10})
    ok(nodes["n1"], "pause", topic=limit)
    ok(nodes["n1"], "publish", topic=limit, messages=[{"data": i} for i in range(14)])
    with ThreadPoolExecutor(14) as pool:
        calls = [pool.submit(ok, nodes[f"n{2 + i % 2}"], "consume", topic=limit, wait_ms=WAIT_MS)
                 for i in range(14)]
        wait_until(lambda: sum(node.metric("rukun_redis_queue_parked") for node in nodes) == 14)
        ok(nodes["n1"], "resume", topic=limit)
        assert {call.result()["message"] for call in calls} == set(range(14))


def test_consumers_can_drain_an_outbox_that_fills_redis(nodes, redis):
    node = nodes["n1"]
    ok(node, "configure", topic="sink", messages_max=1)
    ok(node, "subscribe", topic="source", to="sink")
    ok(node, "publish", topic="source", messages=[{"data": i} for i in range(5)])
    wait_until(lambda: ok(node, "info", topic="source").get("outbox") == 4)
    wait_until(lambda: ok(node, "stats").get("outbox") == 4)
    assert [line["outbox"] for line in ok(node, "top")["topics"] if "outbox" in line] == [4]
    redis("CONFIG", "SET", "maxmemory", 1)
    try:
        assert node.post("/queue/publish", {"topic": "source", "data": 0}).status == 507
        for i in range(5):
            delivery = ok(node, "consume", topic="sink", wait_ms=30000)
            assert delivery["message"] == i
            ok(node, "ack", id=delivery["id"])
        wait_until(lambda: redis("EXISTS", "q:{source}:outbox:entries") == 0)
    finally:
        redis("CONFIG", "SET", "maxmemory", 0)


def fill(node, redis, topic):
    """Publishes until Redis is full, and returns the number of messages."""
    redis("CONFIG", "SET", "maxmemory", int(redis.info("used_memory")) + (4 << 20))
    count, message = 0, {"topic": topic, "data": "x" * 50000}
    while (answer := node.post("/queue/publish", message)).status == 200:
        count += 1
    assert answer.status == 507 and count > 20
    # Buffers that Redis frees must not end the shortage.
    redis("CONFIG", "SET", "maxmemory", int(redis.info("used_memory")) - (2 << 20))
    return count


def work_off(node, first, second, count):
    """Runs both stages of a pipeline, and retries an ack that is rejected."""
    jobs, done = [], []

    def step():
        jobs.extend(ok(node, "consume", topic=first, max=10)["messages"])
        while jobs and node.post("/queue/ack", {"id": jobs[0]["id"], "publish": [
                {"topic": second, "data": jobs[0]["message"]}]}).status == 200:
            jobs.pop(0)
        for last in ok(node, "consume", topic=second, max=10)["messages"]:
            done.append(ok(node, "ack", id=last["id"]))
        return len(done) == count

    wait_until(step, 60, "the pipeline")


@pytest.mark.parametrize("how", ["consume", "purge", "drop"])
def test_a_pipeline_that_fills_redis_drains(nodes, redis, how):
    node, (source, first, second) = nodes["n1"], (f"{how}.{name}" for name in "abc")
    ok(node, "configure", topic=first, messages_max=20, keep_ms=60000, dead_topic=f"{how}.dead")
    ok(node, "subscribe", topic=source, to=first)
    assert node.post("/quota/set", {"prefix": how, "objects_max": 1000}).status == 200
    try:
        count = fill(node, redis, source)
        assert node.post("/queue/publish", {"topic": source, "data": 0}).status == 507
        if how != "consume":
            ok(nodes["n2"], how, topic=first)
        else:
            work_off(nodes["n2"], first, second, count)
        wait_until(lambda: not redis("KEYS", f"q:{{{how}.*:outbox:*"))
        assert not redis("KEYS", f"q:{{{how}.*:msg")
        until_ok(node, "publish", topic=second, data="accepted again")
    finally:
        redis("CONFIG", "SET", "maxmemory", 0)


@pytest.mark.slow
def test_a_timeout_moves_a_dead_letter_after_its_node_died(tmp_path):
    """The sweep would need a minute to reach the topic."""
    with RedisCluster(replicas=0) as redis, on(redis.url(), tmp_path) as nodes:
        nodes.wait_ready()
        until_ok(nodes["n1"], "configure", topic="z", dead_topic="letters", deliveries_max=1)
        index = redis.owner(redis.slot("{q:topics}"))
        index("ZADD", "{q:topics}:names", *[part for i in range(50000) for part in (0, f"a{i}")])
        ok(nodes["n1"], "publish", topic="z", data="late")
        ok(nodes["n1"], "consume", topic="z", visibility_ms=1000)
        nodes["n1"].kill()
        letter = ok(nodes["n2"], "consume", topic="letters", wait_ms=int(15000 * SLOW))
        assert letter["message"] == "late" and letter["headers"]["rukun-source"] == "z"
        wait_until(lambda: index("EXISTS", "{q:topics}:watched") == 0, 60, "an empty watch list")
        ok(nodes["n2"], "publish", topic="z", data="again")
        ok(nodes["n2"], "consume", topic="z", visibility_ms=100)
        assert ok(nodes["n3"], "consume", topic="letters", wait_ms=15000)["message"] is not None


@pytest.mark.slow
def test_failovers_lose_and_repeat_no_copy_with_wait(tmp_path):
    subscribers = ["a", "b", "c"]  # on three masters
    with RedisCluster(node_timeout_ms=2000) as redis, on(redis.url("wait=1"), tmp_path) as nodes:
        node, sent, is_over = nodes.wait_ready()["n1"], [], []
        for to in subscribers:
            until_ok(node, "subscribe", topic="source", to=to)

        def publish():
            while not is_over and len(sent) < 20000:
                until_ok(node, "publish", topic="source", data=len(sent), publish_id=f"{len(sent)}")
                sent.append(len(sent))

        with ThreadPoolExecutor() as pool:
            publisher = pool.submit(publish)
            try:
                for to in subscribers:
                    goal = len(sent) + 50
                    wait_until(lambda: len(sent) >= goal, 60, "more publishes")
                    slot = redis.slot(f"q:{{{to}}}")
                    master = redis.owner(slot)
                    master.kill()
                    wait_until(lambda: redis.owner(slot) is not master, 60, "a failover")
                    master.start()
                    wait_until(lambda: master.info("role") == "slave" and redis.is_whole(), 60)
            finally:
                is_over.append(True)
            publisher.result()
        wait_until(lambda: "outbox" not in ok(node, "info", topic="source"), 60, "the relay")
        for to in subscribers:
            seen = []
            while batch := ok(node, "consume", topic=to, max=1000)["messages"]:
                seen += [message["message"] for message in batch]
            assert seen == sent, to
