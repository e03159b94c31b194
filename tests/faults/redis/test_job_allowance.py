"""Nodes divide each master's reserve for finished jobs among its topics."""
import itertools

import pytest
from harness.redis_server import Cluster as RedisCluster
from harness.redis_server import wait_until
from harness.rukun_cluster import Cluster

MIB = 1 << 20
# 48 jobs fit with their overhead. With an odd number, the topic that is checked last can keep 19.
RESULT = "r" * 20_400
RESERVE = MIB // len(RESULT)  # results in 5% of 20 MiB


def finish(rpc, topic, count):
    rpc.call("queue.configure", topic=topic, keep_ms=3600000)
    rpc.call("queue.publish", topic=topic, messages=[{"data": 1}] * count)
    taken = rpc.call("queue.consume", topic=topic, max=count)["messages"]
    rpc.call("queue.ack", ids=[message["id"] for message in taken], value=RESULT)


@pytest.mark.full
def test_only_the_largest_topics_of_a_master_lose_results():
    with (RedisCluster(replicas=0) as redis,
          Cluster(flags=["--engine", "redis", "--redis-url", redis.url()]) as cluster,
          cluster.wait_ready().nodes[0].connect() as rpc):
        def master_of(topic):
            return redis.owner(redis.slot(topic))

        def kept(topic):
            return int(master_of(topic)("ZCARD", f"q:{{{topic}}}:ended"))

        small, names = "small", (f"t{number}" for number in itertools.count())
        large = list(itertools.islice((t for t in names if master_of(t) is master_of(small)), 2))
        elsewhere = next(t for t in names if master_of(t) is not master_of(small))
        for topic in small, *large, elsewhere:
            finish(rpc, topic, 12 if topic == small else 45)
        for master in master_of(elsewhere), master_of(small):
            master("SETRANGE", next(t for t in names if master_of(t) is master), 20 * MIB, "x")
            master("CONFIG", "SET", "maxmemory", 20 * MIB)

        wait_until(lambda: sum(map(kept, [small, *large])) <= RESERVE, 30, "the evictions")
        assert [kept(topic) for topic in (small, *large, elsewhere)] == [12, 18, 18, 45]
