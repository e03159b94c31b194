"""On Redis Cluster, a former holder's put cannot land after a newer holder's put to its tag."""

import threading

import pytest
from harness.redis_server import Cluster, Tap, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import RpcError

pytestmark = pytest.mark.nightly


def test_a_put_in_flight_is_fenced() -> None:
    arrived, proceed = threading.Event(), threading.Event()

    def delay_stale_value(data: bytes) -> None:
        if b"stale value" in data:
            arrived.set()
            proceed.wait(30)

    with Cluster(layout=Cluster.even_layout(1)) as redis, Tap(redis.servers[0]) as tap:
        master = redis.servers[0]
        tap.before = delay_stale_value
        master("CONFIG", "SET", "cluster-announce-port", tap.port)
        url = f"redis+cluster://127.0.0.1:{tap.port}?timeout-ms=30000"
        with Nodes(3, ["--engine", "redis", "--redis-url", url]) as nodes, \
                nodes.wait_ready()["n1"].connect() as former, nodes["n2"].connect() as holder:
            former.call("cache.put", key="{report}/page", value="first", fence=1, fence_name="r")
            sent = former.send("cache.put", key="{report}/page", value="stale value", fence=1,
                               fence_name="r")
            assert arrived.wait(10)
            holder.call("cache.put", key="{report}/summary", value="new", fence=2, fence_name="r")
            proceed.set()
            with pytest.raises(RpcError, match="stale_fence"):
                former.wait(sent)
            assert holder.call("cache.get", key="{report}/page")["value"] == "first"
            wait_until(lambda: not master("KEYS", "*:puts"), what="no put stays registered")
