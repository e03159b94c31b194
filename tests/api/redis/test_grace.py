"""Visibility timeouts do not expire during an outage or in the grace period after it."""
import contextlib
import time

import pytest
from harness import redis_server
from harness.redis_server import Redis, wait_until
from harness.rukun_cluster import Cluster
from api.redis.script_bench import START_MS, Connection, Topics, script
from api.redis.test_queue_engine import consume, later, publish

GAP_MS, GRACE_MS, LIMIT_MS = 2000, 10_000, 60_000
OUTAGE_S = 5


# --- the scripts

class GraceTopics(Topics):
    def beat(self, after_ms, is_ready=True, history=7, is_idle=False):
        """Returns the rest of the grace period."""
        self.at(self.now + after_ms)
        return self.evaluate(script("store/grace.lua"), ["rukun:meta"],
                             [history, int(is_ready), GAP_MS, GRACE_MS, LIMIT_MS, 0, 0,
                              int(is_idle)])[1]


@pytest.fixture
def topics(redis):
    with contextlib.closing(Connection(redis.port)) as connection:
        connection("HSET", "rukun:meta", "history", 7)
        yield GraceTopics(connection)


def test_only_a_gap_between_ready_nodes_starts_a_grace_period(topics):
    assert [topics.beat(5000, is_ready=False), topics.beat(5000)] == [0, 0]  # the first start
    assert [topics.beat(500, is_ready=bool(i % 2)) for i in range(10)] == [0] * 10
    assert topics.beat(GAP_MS + 1, history=8) == 0
    assert [topics.beat(0), topics.beat(1000)] == [GRACE_MS, GRACE_MS - 1000]
    assert [topics.beat(1000) for _ in range(10)][-2:] == [0, 0]


def test_repeated_outages_reach_a_limit(topics):
    topics.beat(0)
    results = [topics.beat(3000) for _ in range(50)]
    assert results == [GRACE_MS] * 30 + [-1] * 20
    assert [topics.beat(1000) for _ in range(10)][-2:] == [-1, 0]
    assert topics.beat(3000) == GRACE_MS


def test_a_long_outage_ends_with_a_grace_period(topics):
    topics.beat(0)
    assert [topics.beat(1000, is_ready=False) for _ in range(70)][-1] == -1
    assert topics.beat(1000) == GRACE_MS
    assert topics.beat(3_600_000) == GRACE_MS


def test_an_outage_without_consumers_has_no_limit(topics):
    topics.beat(0)
    assert [topics.beat(1000, is_ready=False, is_idle=True) for _ in range(200)][-1] == GRACE_MS


def test_the_index_of_the_permissions_only_rises(topics):
    def exchange(index, history=7):
        return topics.evaluate(script("store/grace.lua"), ["rukun:meta"],
                               [history, 1, GAP_MS, GRACE_MS, LIMIT_MS, 1, index, 0])[5]
    assert [exchange(0), exchange(40), exchange(12), exchange(99, history=8), exchange(41)] == \
        [0, 40, 40, 40, 41]


def test_a_full_redis_accepts_heartbeats(topics):
    text = script("store/grace.lua", has_clock=False)
    topics.redis("CONFIG", "SET", "maxmemory", 1)
    topics.evaluate(text, ["rukun:meta"], [7, 1, GAP_MS, GRACE_MS, LIMIT_MS])
    assert topics.redis("HEXISTS", "rukun:meta", "heartbeat") == 1


def test_an_outdated_request_expires_no_delivery(topics):
    topics.publish("t", "a", "b")
    topics.take("t")
    topics.grace = (START_MS + GAP_MS, "", "")
    topics.at(START_MS + 40_000)
    assert len(topics.consume("t", max=2, visibility=0)) == 1
    assert [topics.info("t")[state] for state in ("ready", "in_flight")] == [1, 1]
    topics.at(topics.now + 500)
    topics.grace = (topics.now, "", "")
    assert topics.info("t")["in_flight"] == 0


def test_a_grace_period_covers_only_earlier_deliveries(topics):
    earlier, _ = topics.publish("t", "a", "b")
    topics.take("t")
    topics.at(START_MS + 40_000)
    topics.grace = (topics.now + GAP_MS, GRACE_MS, 1)
    [(id, attempt, *_)] = topics.consume("t", visibility=100)
    assert (id != earlier, attempt) == (True, 1)
    topics.at(topics.now + 100)
    assert [line[:2] for line in topics.consume("t", max=2, visibility=100)] == [[id, 2]]
    topics.at(topics.now + 100)
    topics.grace = (topics.now + GAP_MS, GRACE_MS, 2)  # another outage
    assert topics.info("t")["in_flight"] == 2


# --- nodes

def start(url, folder):
    return Cluster(3, flags=["--engine", "redis", "--redis-url", url], folder=folder)


@contextlib.contextmanager
def redis_killed(redis, nodes):
    redis.kill()
    yield
    redis.start()


@contextlib.contextmanager
def redis_paused(redis, nodes):
    redis.pause()
    yield
    redis.resume()


@contextlib.contextmanager
def nodes_killed(redis, nodes):
    for node in nodes:
        node.kill()
    yield
    nodes.start()


@contextlib.contextmanager
def quorum_lost(redis, nodes):
    others = [nodes["n2"], nodes["n3"]]
    for node in others:
        node.kill()
    yield
    for node in others:
        node.start()


def survive(nodes, outage, visibility_ms=1500):
    """One consumer acks after the outage. Another has died, so its message must return."""
    node = nodes.wait_ready()["n1"]
    assert node.post("/queue/configure", {"topic": "t", "deliveries_max": 1}).status == 200
    publish(node, "t")
    publish(node, "abandoned")
    time.sleep(1)  # a cluster has had no outage before its first heartbeat
    delivery = consume(node, "t", visibility_ms=visibility_ms)["id"]
    consume(node, "abandoned", visibility_ms=visibility_ms)
    with outage:
        later(lambda: node.post("/queue/stats", {"topic": "t"}))  # waits in the node or socket
        time.sleep(OUTAGE_S)
    nodes.wait_ready()
    waiting = later(lambda: consume(nodes["n2"], "abandoned", wait_ms=30_000))
    time.sleep(2)
    stats = node.post("/queue/stats", {"topic": "t"})
    assert (stats["in_flight"], stats["dead"], stats["failed"]) == (1, 0, 0)
    assert node.post("/queue/ack", {"id": delivery}).status == 200

    publish(node, "new")
    consume(node, "new", visibility_ms=200)
    assert consume(node, "new", wait_ms=3000)["attempt"] == 2
    assert waiting.result(GRACE_MS / 1000 + 3)["attempt"] == 2


@pytest.mark.full
@pytest.mark.parametrize("fault", [redis_killed, redis_paused, nodes_killed, quorum_lost])
def test_a_delivery_survives_an_outage(tmp_path, fault):
    with Redis(aof=True) as redis, start(redis.url(), tmp_path) as nodes:
        # A node without a quorum still serves queues, and takes a moment to notice.
        survive(nodes, fault(redis, nodes), 5500 if fault is quorum_lost else 1500)


@pytest.mark.full
def test_a_delivery_survives_an_outage_of_one_master(tmp_path):
    layout = redis_server.Cluster.layout_apart(["t"])
    with redis_server.Cluster(replicas=0, node_timeout_ms=30_000, layout=layout) as masters, \
            start(masters.url(), tmp_path) as nodes:
        master = masters.owner(masters.slot("t"))
        assert master is not masters.owner(masters.slot("rukun:meta"))
        survive(nodes, redis_paused(master, nodes))


def test_a_restart_of_one_node_delays_no_redelivery(tmp_path, redis):
    with start(redis.url(), tmp_path) as nodes:
        nodes.wait_ready()
        wait_until(lambda: redis("HEXISTS", "rukun:meta", "heartbeat"))
        leader = nodes.leader()
        other = next(node for node in nodes if node is not leader)
        publish(other, "t")
        consume(other, "t", visibility_ms=4000)
        leader.kill()
        time.sleep(3)
        leader.start()
        nodes.wait_ready()
        assert consume(leader, "t", wait_ms=4000)["attempt"] == 2
