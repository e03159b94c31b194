"""An invalidation by prefix finds its entries in the node's index, without a scan."""

import contextlib
from collections.abc import Iterator
from typing import Any

import pytest
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import Rpc, RpcError

pytestmark = pytest.mark.sanitize
SIZE = "rukun_redis_key_index_bytes"


class World:
    """Two nodes. `rpc` invalidates through n1, and `writer` uses n2."""

    def __init__(self, store: Any, nodes: Nodes, rpc: Rpc, writer: Rpc) -> None:
        self.store, self.nodes, self.rpc, self.writer = store, nodes, rpc, writer

    @property
    def servers(self) -> list[Redis]:
        return getattr(self.store, "servers", [self.store])

    def allow(self, *rules: str) -> None:
        for server in self.servers:
            server("ACL", "SETUSER", "default", *rules)

    def put(self, keys: list[str], cache: str = "c", **fields: Any) -> None:
        for first in range(0, len(keys), 1000):
            for sent in [self.writer.send("cache.put", cache=cache, key=key, value=1, **fields)
                         for key in keys[first:first + 1000]]:
                self.writer.wait(sent)

    def invalidate(self, prefix: str = "", cache: str = "c") -> int:
        fields = {"prefix": prefix} if prefix else {}
        return self.rpc.call("cache.invalidate", cache=cache, deadline_ms=60000, **fields)["count"]

    def load_index(self) -> None:
        """Ends with SCAN denied, so that an invalidation fails unless it uses the index."""
        def is_loaded() -> bool:
            self.allow("+scan")
            for _ in range(2):
                self.invalidate(cache="unused")
            self.allow("-scan")
            with contextlib.suppress(RpcError):
                return self.invalidate(cache="unused") == 0
            return False
        wait_until(is_loaded, 60, "the index is loaded")


@contextlib.contextmanager
def start(kind: str, *flags: str) -> Iterator[World]:
    store = Redis() if kind == "single" else Cluster(layout=Cluster.even_layout(2),
                                                     node_timeout_ms=600_000)
    with store, Nodes(2, ["--engine", "redis", "--redis-url", store.url(), *flags]) as nodes:
        nodes.wait_ready()
        with nodes["n1"].connect(timeout=90) as rpc, nodes["n2"].connect(timeout=90) as writer:
            yield World(store, nodes, rpc, writer)


@pytest.fixture(scope="module", params=["single", "cluster"])
def world(request: pytest.FixtureRequest) -> Iterator[World]:
    with start(request.param) as started:
        started.put([f"old:{number}" for number in range(30)])
        started.writer.call("cache.get", cache="c", key="old:missing", fill_ms=600_000)
        started.load_index()
        yield started


def test_it_has_the_entries_and_fill_tokens_from_before(world: World) -> None:
    assert world.invalidate("old:") == 30
    assert not [key for server in world.servers for key in server("KEYS", "cache:c:{old*:fill")]


def test_it_has_the_writes_of_another_node_at_once(world: World) -> None:
    for user in range(50):
        world.put([f"user:{user}:{part}" for part in "ab"])
        world.writer.call("cache.add", cache="c", key=f"user:{user}:visits", delta=1)
        assert world.invalidate(f"user:{user}:") == 3


@pytest.mark.parametrize("cache", ["default", "a:{b}%"])
def test_it_voids_the_fill_token_of_another_node(world: World, cache: str) -> None:
    def get(key: str) -> Any:
        return world.writer.call("cache.get", cache=cache, key=key, fill_ms=600_000)["fill_token"]
    key = 'report:{1}%"\\\n\u00e9'
    void, valid = get(key), get("other")
    assert world.invalidate(key[:-1], cache) == 0
    with pytest.raises(RpcError, match="void_token"):
        world.writer.call("cache.put", cache=cache, key=key, value=1, fill_token=void)
    world.writer.call("cache.put", cache=cache, key="other", value=1, fill_token=valid)


def test_a_touch_and_a_failed_fill_keep_the_entry_in_it(world: World) -> None:
    world.put(["kept:touched", "kept:stale"], soft_ttl_ms=1)
    world.writer.call("cache.touch", cache="c", key="kept:touched", ttl_ms=600_000)
    token = wait_until(lambda: world.writer.call(
        "cache.get", cache="c", key="kept:stale", fill_ms=600_000).get("fill_token"))
    world.writer.call("cache.get", cache="c", key="kept:stale", fill_token=token)
    assert world.invalidate("kept:") == 2


def test_it_serves_several_pages_and_leaves_other_caches(world: World) -> None:
    keys = [f"page:{number}" for number in range(1200)]
    world.put(keys, "pages")
    world.put(keys[:20], "pages2")
    assert world.rpc.call("cache.drop", cache="pages", deadline_ms=60000)["count"] == 1200
    assert world.invalidate("page:1", "pages2") == 11


def test_deleted_keys_leave_it() -> None:
    with start("single") as world:
        world.load_index()
        world.put(["a:1", "a:2", "b"])
        assert world.invalidate("a:") == 2
        assert world.nodes["n1"].metric(SIZE) > 0
        world.writer.call("cache.delete", cache="c", key="b")
        assert world.invalidate("none") == 0
        assert world.nodes["n1"].metric(SIZE) == 0


def test_many_expired_entries_cost_no_more_than_a_scan() -> None:
    with start("single") as world:
        world.load_index()
        world.put([f"brief:{number}" for number in range(3000)], ttl_ms=1)
        world.put(["lasting"])
        wait_until(lambda: world.store("KEYS", "cache:c:*}") == ["cache:c:{lasting}"])
        world.allow("+scan")
        world.store("CONFIG", "RESETSTAT")
        assert world.invalidate() == 1
        deletes = world.store("INFO", "commandstats").split("cmdstat_del:calls=")[1].split(",")[0]
        assert int(deletes) < 3000
        wait_until(lambda: world.nodes["n1"].metric(SIZE) < 1000, what="a new index replaces it")


def test_a_cluster_in_another_database_removes_no_key() -> None:
    with start("single") as world, \
            Nodes(1, ["--engine", "redis", "--redis-url", world.store.url("/2")]) as others, \
            others.wait_ready()["n1"].connect() as other:
        world.load_index()
        world.put(["page"])
        other.call("cache.put", cache="c", key="page", value=1)
        assert other.call("cache.delete", cache="c", key="page")["deleted"]
        assert world.invalidate() == 1


@pytest.mark.parametrize("can_reload", [True, False], ids=["in-time", "afterwards"])
def test_expired_keys_keep_no_cache_out_of_it(can_reload: bool) -> None:
    def is_indexed() -> bool:
        world.allow("-scan")
        with contextlib.suppress(RpcError):
            return world.invalidate("none") == 0
        world.allow("+scan")
        world.invalidate("none")
        return False

    with start("single", "--memory-bytes", str(64 << 20)) as world:
        world.load_index()
        world.allow("+scan" if can_reload else "-scan")
        keys = [f"{number}:".ljust(500, "x") for number in range(10_000)]
        world.put(keys[:7000], ttl_ms=1)  # over three quarters of the index's 4 MiB
        wait_until(lambda: not can_reload or world.nodes["n1"].metric(SIZE) < 2 << 20)
        world.put(keys[7000:], ttl_ms=1)
        if can_reload:
            assert is_indexed()
        else:
            assert not is_indexed()
            wait_until(is_indexed, 20, "the cache is in the index again")


@pytest.mark.parametrize("rule_count", [1, 500])
def test_a_rule_applies_among_any_number_of_others(rule_count: int) -> None:
    with start("single") as world:
        keys = ["a", "ab", "abc", "b"]
        for cache in "c", "d", "e":
            world.put(keys, cache)
        now_us = int(world.store("TIME")[0]) * 10**6 + 10**6
        starts = ["cache:c:{ab", "cache:d:{", *(f"cache:e:{{{n}" for n in range(rule_count))]
        world.store("HSET", "rukun:{0}:cleared",
                    *[word for start in starts for word in (start, f"{now_us} 1")])
        assert {cache: [key for key in keys if world.rpc.call("cache.get", cache=cache,
                                                              key=key)["found"]]
                for cache in "cde"} == {"c": ["a", "b"], "d": [], "e": keys}


def test_a_cache_that_does_not_fit_is_scanned() -> None:
    with start("single", "--memory-bytes", str(64 << 20)) as world:
        world.load_index()
        world.put(["small"], "other")
        world.put([f"{number}:".ljust(500, "x") for number in range(9000)])
        assert world.invalidate(cache="other") == 1
        assert world.nodes["n1"].metric(SIZE) < 1000
        world.allow("+scan")
        assert world.invalidate("7:") == 1
