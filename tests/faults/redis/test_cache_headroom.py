"""Cache writes leave the last tenth of maxmemory free, and rarely run INFO to find that out."""

import concurrent.futures
import contextlib
import re

import pytest

from harness import redis_server
from harness.notifications import wait_sharded
from harness.rukun_cluster import Cluster, RpcError

MIB = 1 << 20


@contextlib.contextmanager
def deployment(master_count, node_count, maxmemory):
    """Yields the masters and the nodes. One master is a plain server."""
    layout = redis_server.Cluster.even_layout(master_count)
    with (redis_server.Redis(maxmemory=maxmemory) if master_count == 1 else
          redis_server.Cluster(layout=layout, maxmemory=maxmemory)) as redis, \
            Cluster(node_count, ["--engine", "redis", "--redis-url", redis.url()]) as nodes:
        yield [redis] if master_count == 1 else redis.servers, nodes.wait_ready()


def info_count(masters):
    return sum(int(re.match(r"calls=(\d+)", master.info("cmdstat_info"))[1]) for master in masters)


def put_many(connection, keys, value):
    """Sends all puts at once, and returns the keys that were stored."""
    stored = []
    for key, number in [(key, connection.send("cache.put", key=key, value=value)) for key in keys]:
        try:
            connection.wait(number)
            stored.append(key)
        except RpcError as error:
            assert error.code == "full", error
    return stored


@pytest.mark.parametrize("master_count", [1, 2])
def test_writes_to_a_redis_with_free_memory_do_not_run_info(master_count):
    with deployment(master_count, 1, "256mb") as (masters, nodes), \
            nodes["n1"].connect() as connection:
        before = info_count(masters)
        for first in range(0, 1000, 10):
            keys = [f"k{number}" for number in range(first, first + 10)]
            assert put_many(connection, keys, "v" * 100) == keys
            for number in [connection.send("cache.add", key=f"n{key}", delta=1) for key in keys]:
                connection.wait(number)
        assert info_count(masters) - before < 200, "of 2,000 writes"


@pytest.mark.parametrize("master_count, value_size", [(1, 400000), (1, 8000), (2, 8000)])
def test_a_burst_from_all_nodes_stops_at_the_limit_and_a_delete_ends_that(master_count, value_size):
    maxmemory, value = 24 * MIB, "v" * value_size
    with deployment(master_count, 3, maxmemory) as (masters, nodes):
        # Without shard channels, the delete's broadcasts briefly take 1 MB on the cluster bus.
        if master_count > 1:
            wait_sharded(masters, nodes)

        def burst(node):
            stored = []
            with node.connect() as connection:
                for first in range(0, master_count * maxmemory // value_size // 2, 20):
                    stored += put_many(
                        connection, [f"{node.name}-{first + n}" for n in range(20)], value)
            return stored

        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            stored = [key for keys in pool.map(burst, nodes) for key in keys]
        for master in masters:
            assert 0.7 < int(master.info("used_memory")) / maxmemory < 0.93
        with nodes["n1"].connect() as connection:
            connection.call("queue.publish", topic="jobs", data="m" * 100000)
            connection.call("lock.acquire", resource="r", owner="o")
            # That publish has loaded scripts, whose memory counts in Redis 8.
            for part in range(master_count):
                connection.call("cache.delete",
                                keys=stored[part::master_count][:4 * MIB // value_size])
            keys = [f"again{number}" for number in range(8)]
            assert put_many(connection, keys, "v" * 8000) == keys


def test_a_node_adds_little_after_other_data_took_the_free_memory():
    maxmemory = 32 * MIB
    with deployment(1, 1, maxmemory) as ([redis], nodes), nodes["n1"].connect() as connection:
        for number in range(10):
            connection.call("cache.put", key=f"early{number}", value=1)
        with redis.connect() as other:
            for number in range((maxmemory * 95 // 100 - int(redis.info("used_memory"))) >> 16):
                other("SETRANGE", f"other{number}", 65000, "x")
        stored = put_many(connection, [f"k{number}" for number in range(300)], "v" * 1000)
        assert len(stored) * 1000 <= maxmemory / 512
