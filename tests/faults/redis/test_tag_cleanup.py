"""Redis frees what a dropped cache or an invalidated tag leaves, and no clock saves a fill."""

import pytest
from harness.clocks import Clock
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import RpcError

pytestmark = pytest.mark.nightly
WEEK_MS = 7 * 86_400_000


def nodes_on(store):
    return Nodes(1, ["--engine", "redis", "--redis-url", store.url()])


@pytest.fixture(params=["single", "cluster"])
def store(request):
    with Redis() if request.param == "single" else Cluster(layout=Cluster.even_layout(2)) as made:
        yield made


def keys(store, pattern):
    return [key for master in getattr(store, "servers", [store]) for key in master("KEYS", pattern)]


def put_pages(rpc, cache, tags_of):
    assert rpc.call("cache.put", cache=cache, entries=[
        {"key": f"page{i}", "value": 1, "ttl_ms": WEEK_MS, "tags": tags_of(i)}
        for i in range(1000)])["ok"]


def test_invalid_entries_go_although_the_node_restarts(store):
    with nodes_on(store) as nodes:
        node = nodes.wait_ready()["n1"]
        with node.connect() as rpc:
            put_pages(rpc, "pages", lambda i: ["catalog" if i else "home"])
            rpc.call("cache.invalidate", cache="pages", tags=["catalog"])
        node.restart()
        wait_until(lambda: keys(store, "cache:pages:{page*}") == ["cache:pages:{page0}"], 30)
        wait_until(lambda: not keys(store, "*:reclaims"), 30, "the task ends")


@pytest.mark.parametrize("method", ["cache.drop", "cache.invalidate"])
def test_an_emptied_cache_frees_only_its_unused_tags(store, method):
    with nodes_on(store) as nodes, nodes.wait_ready()["n1"].connect() as rpc:
        nodes.wait_version()
        for cache in "pages", "other":
            put_pages(rpc, cache, lambda i: [f"post{i}"])
        rpc.call(method, cache="pages")
        rpc.call("cache.put", cache="pages", key="new", value=1, ttl_ms=WEEK_MS, tags=["post7"])
        wait_until(lambda: keys(store, "cache:pages:*:tag") == ["cache:pages:{post7}:tag"], 30)
        assert rpc.call("cache.get", cache="pages", key="new")["value"] == 1
        assert len(keys(store, "cache:other:*:tag")) == 1000


@pytest.mark.parametrize("method, fields", [
    ("cache.delete", {"keys": [f"page{i}" for i in range(1000)]}),
    ("cache.invalidate", {"prefix": "page"}), ("cache.invalidate", {"tags": ["catalog"]})])
def test_tags_go_with_their_last_entry(store, method, fields):
    with nodes_on(store) as nodes, nodes.wait_ready()["n1"].connect() as rpc:
        nodes.wait_version()
        token = rpc.call("cache.get", cache="pages", key="slow", fill_ms=100_000)["fill_token"]
        rpc.call("cache.invalidate", cache="pages", tags=["post1"])
        rpc.call("cache.put", cache="pages", key="kept", value=1, ttl_ms=WEEK_MS,
                 tags=["post7", "post{%}"])
        put_pages(rpc, "pages", lambda i: [f"post{i}", "catalog"])
        rpc.call(method, cache="pages", **fields)
        wait_until(lambda: len(keys(store, "cache:pages:{post*:tag")) == 3, 30)
        wait_until(lambda: not keys(store, "*:reclaims"), 30, "the task ends")
        assert rpc.call("cache.get", cache="pages", key="kept")["value"] == 1
        with pytest.raises(RpcError, match="void_token"):
            rpc.call("cache.put", cache="pages", key="slow", value="old", ttl_ms=WEEK_MS,
                     tags=["post1"], fill_token=token)


def test_a_fill_on_a_master_with_a_fast_clock_is_void(tmp_path, monkeypatch):
    clock = Clock(tmp_path, ahead=2)
    with Cluster(layout=Cluster.layout_apart(["page"]), node_timeout_ms=15_000) as redis:
        with monkeypatch.context() as patch:
            patch.setenv("LD_PRELOAD", str(clock.library))
            patch.setenv("RUKUN_CLOCK_FILE", str(clock.file))
            redis.servers[0].restart()
        wait_until(redis.is_whole, 30)
        with nodes_on(redis) as nodes, nodes.wait_ready()["n1"].connect() as rpc:
            token = rpc.call("cache.get", key="page", fill_ms=10_000)["fill_token"]
            rpc.call("cache.invalidate", tags=["post"])
            with pytest.raises(RpcError, match="void_token"):
                rpc.call("cache.put", key="page", value="old", ttl_ms=WEEK_MS, tags=["post"],
                         fill_token=token)
