"""No request waits for a scan of the other keys in Redis: neither a cache's invalidation, nor the
first put under a quota."""
import contextlib
import pathlib
import re
from collections.abc import Iterator
from typing import Any

import pytest
from harness.migration import rukun
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes
from harness.rukun_cluster import RpcError
from api.redis.test_changes import until

pytestmark = pytest.mark.full
TASKS = "{cache:names}:clears"
KEYS = [f"page{{{number}}}:{number}" for number in range(200)]


class Large:
    """A Redis with many other keys, in which sweeps wait until `allow_sweeps`."""

    def __init__(self, store: Any, nodes: Nodes, key_count: int) -> None:
        self.store, self.nodes = store, nodes
        self.masters = store.masters() if isinstance(store, Cluster) else [store]
        [owner] = self.owners("rukun:meta")
        wait_until(lambda: int(owner("HGET", "rukun:meta", "format") or 0) >= 8)
        for master in self.masters:
            tag = next(tag for tag in range(999) if master in self.owners(str(tag)))
            master("DEBUG", "POPULATE", key_count // len(self.masters), f"{{{tag}}}")
            master("ACL", "SETUSER", "default", "-hscan", "(+hscan ~cache:* ~rukun:* ~q:*)")

    def owners(self, key: str) -> list[Redis]:
        is_cluster = isinstance(self.store, Cluster)
        return [self.store.owner(self.store.slot(key))] if is_cluster else self.masters

    def keys(self, pattern: str) -> list[str]:
        return [key for master in self.masters for key in master("KEYS", pattern)]

    def clear(self, rpc: Any, method: str = "cache.invalidate", **fields: Any) -> Any:
        """The pause uses up the time for which a request scans, or waits for the index."""
        self.masters[0]("CLIENT", "PAUSE", 3100)
        return rpc.call(method, deadline_ms=20000, **fields)

    def allow_sweeps(self) -> None:
        for master in self.masters:
            master("ACL", "SETUSER", "default", "+hscan")

    def wait_swept(self) -> None:
        wait_until(lambda: not self.keys(TASKS), 60, "the sweep ends")
        assert not self.keys("rukun:*:cleared")


@contextlib.contextmanager
def large(store: Any, size: int = 1, key_count: int = 60_000) -> Iterator[Large]:
    with store, Nodes(size, ["--engine", "redis", "--redis-url",
                             store.url(query="check-ms=100")]) as nodes:
        yield Large(store, nodes.wait_ready(), key_count)


def found(rpc: Any, keys: list[str], cache: str = "c", **fields: Any) -> list[str]:
    return [key for key in keys if "value" in rpc.call("cache.get", cache=cache, key=key, **fields)]


@pytest.mark.parametrize("kind", ["single", "cluster"])
def test_a_clear_takes_effect_at_once_and_survives_a_restart(kind: str) -> None:
    store = Redis() if kind == "single" else Cluster(replicas=0, layout=Cluster.even_layout(2))
    with large(store, key_count=60_000 if kind == "single" else 260_000) as redis:
        node = redis.nodes["n1"]
        with node.connect() as rpc:
            for key in [*KEYS, "other"]:
                for cache in "c", "cc":
                    rpc.call("cache.put", cache=cache, key=key, value=5)
            tokens = {key: rpc.call("cache.get", cache="c", key=key, fill_ms=60000)["fill_token"]
                      for key in [f"page-missing-{number}" for number in range(20)]}
            redis.clear(rpc, cache="c", prefix="page")
            assert len(redis.keys("cache:c:{page%*")) > 100
            assert not found(rpc, KEYS[:40])
            for key in KEYS[40:60]:
                assert rpc.call("cache.add", cache="c", key=key, delta=1)["value"] == 1
            for key in KEYS[60:80]:
                rpc.call("cache.put", cache="c", key=key, value=6, if_absent=True)
            for key in KEYS[80:100]:
                assert not rpc.call("cache.touch", cache="c", key=key, ttl_ms=60000)["touched"]
            for key in KEYS[100:120]:
                assert not rpc.call("cache.delete", cache="c", key=key)["deleted"]
            for key, token in tokens.items():
                with pytest.raises(RpcError, match="void_token"):
                    rpc.call("cache.put", cache="c", key=key, value=1, fill_token=token)
        node.kill()
        redis.allow_sweeps()
        node.start()
        redis.nodes.wait_ready()
        redis.wait_swept()
        assert len(redis.keys("cache:c:{*}")) == 41
        with node.connect() as rpc:
            assert found(rpc, [*KEYS, "other"]) == [*KEYS[40:80], "other"]
            assert found(rpc, KEYS, "cc") == KEYS


def script_count(redis: Large) -> int:
    stats = "".join(master("INFO", "commandstats") for master in redis.masters)
    return sum(int(calls) for calls in re.findall(r"cmdstat_evalsha:calls=(\d+)", stats))


def test_concurrent_clears_on_a_small_cluster_write_no_rules() -> None:
    store = Cluster(replicas=0, layout=Cluster.even_layout(2))
    with large(store, key_count=40_000) as redis, redis.nodes["n1"].connect(timeout=120) as rpc:
        redis.masters[0]("CLIENT", "PAUSE", 1100)
        for number in [rpc.send("cache.invalidate", cache="c", prefix=f"user/{user}/",
                                deadline_ms=120_000) for user in range(10)]:
            assert rpc.wait(number)["count"] == 0
        assert not redis.keys(TASKS)


def test_concurrent_clears_share_their_scripts() -> None:
    """One client leaves while its request sends the rules of all. More requests would wait
    for the index instead."""
    store = Cluster(replicas=0, layout=Cluster.even_layout(2))
    with (large(store, key_count=260_000) as redis, redis.nodes["n1"].connect(timeout=120) as rpc):
        keys = [f"user/{user}/{number}" for user in range(11) for number in range(30)]
        for number in [rpc.send("cache.put", cache="c", key=key, value=1) for key in keys]:
            rpc.wait(number)
        before = script_count(redis)
        redis.masters[0]("CLIENT", "PAUSE", 3100)
        with redis.nodes["n1"].connect() as leaver:
            leaver.send("cache.invalidate", cache="c", prefix="none/", deadline_ms=120_000)
            numbers = [rpc.send("cache.invalidate", cache="c", prefix=f"user/{user}/",
                                deadline_ms=120_000) for user in range(6)]
            wait_until(lambda: redis.owners(TASKS)[0]("HLEN", TASKS) == 7, 60)
        for number in numbers:
            rpc.wait(number)
        assert 16384 <= script_count(redis) - before < 2 * 16384
        assert found(rpc, keys) == keys[6 * 30:]


def test_the_task_of_a_failed_clear_is_swept_soon() -> None:
    with large(Redis()) as redis, redis.nodes["n1"].connect() as rpc:
        redis.store("SET", "rukun:{0}:cleared", "not a hash")
        redis.masters[0]("CLIENT", "PAUSE", 600)
        with pytest.raises(RpcError):
            rpc.call("cache.invalidate", cache="c", deadline_ms=2000)
        assert redis.keys(TASKS)
        redis.store("DEL", "rukun:{0}:cleared")
        redis.allow_sweeps()
        redis.wait_swept()


def test_a_failed_clear_does_not_start_the_sweep_of_a_slower_one() -> None:
    """That sweep would pass entries before the slower request's rule, and then remove the rule."""
    with large(Redis()) as redis, redis.nodes["n1"].connect() as rpc:
        redis.store("SET", "rukun:{0}:cleared", "not a hash")
        due_times = []
        for deadline_ms in 600_000, 2000:
            redis.masters[0]("CLIENT", "PAUSE", 3100 if deadline_ms > 2000 else 1100)
            with pytest.raises(RpcError):
                rpc.call("cache.invalidate", cache="c", deadline_ms=deadline_ms)
            task = redis.store("EVAL", "return {cmsgpack.unpack(redis.call('HVALS', KEYS[1])[1])}",
                               1, TASKS)
            due_times.append((int(task[0]), int(task[1])))
        (first_id, first_due_us), (second_id, second_due_us) = due_times
        assert second_id > first_id and second_due_us == first_due_us


def test_a_small_cluster_does_not_delete_a_large_cache_key_by_key() -> None:
    store = Cluster(replicas=0, layout=Cluster.even_layout(2))
    with large(store, key_count=0) as redis, redis.nodes["n1"].connect(timeout=120) as rpc:
        keys = [str(number) for number in range(40_000)]
        for first in range(0, len(keys), 1000):
            rpc.call("cache.put", cache="c",
                     entries=[{"key": key, "value": 1} for key in keys[first:first + 1000]])
        assert 16384 <= redis.clear(rpc, cache="c")["count"] < 20_000
        assert not found(rpc, keys[::100])


def test_a_second_clear_removes_what_was_put_after_the_first() -> None:
    with large(Redis()) as redis, redis.nodes["n1"].connect() as rpc:
        for method in "cache.invalidate", "cache.drop":
            for key in KEYS:
                rpc.call("cache.put", cache="c", key=key, value=1)
            redis.store("CONFIG", "SET", "maxmemory", 1)
            redis.clear(rpc, method, cache="c")
            redis.store("CONFIG", "SET", "maxmemory", 0)
            assert not found(rpc, KEYS[:100])
        redis.allow_sweeps()
        redis.wait_swept()
        assert not redis.keys("cache:c:*}")


def test_other_nodes_drop_their_copies() -> None:
    with (large(Redis(), 2) as redis, redis.nodes["n1"].connect() as rpc,
          redis.nodes["n2"].connect() as reader):
        wait_until(lambda: redis.nodes["n2"].metric("rukun_lru_live") == 1)
        for key in KEYS:
            rpc.call("cache.put", cache="c", key=key, value=1)
        assert found(reader, KEYS) == KEYS
        position = redis.clear(rpc, cache="c", prefix="page")["position"]
        assert not found(reader, KEYS[:100], position=position)
        wait_until(lambda: not found(reader, KEYS[100:], consistency="local"))


def test_the_event_of_a_clear_names_its_prefix() -> None:
    prefix = 'a"b\\c\n\u00e9'
    with large(Redis()) as redis, redis.nodes["n1"].connect() as rpc:
        def reports_prefix() -> bool:
            """On a busy machine, the pause can count as an outage, which is a gap."""
            with redis.nodes["n1"].connect() as subscriber, contextlib.suppress(RpcError):
                subscriber.call("events", caches=["c"], stream=1)
                subscriber.call("events.complete", stream=1)
                redis.store("CLIENT", "PAUSE", 600)
                rpc.call("cache.invalidate", cache="c", prefix=prefix, deadline_ms=1100)
                if until(subscriber, lambda event: True)[0].get("prefix") == prefix:
                    return True
            return False
        wait_until(reports_prefix, 30, "an event with the prefix")


def test_a_migration_waits_for_the_sweep(tmp_path: pathlib.Path) -> None:
    with large(Redis()) as redis:
        with redis.nodes["n1"].connect() as rpc:
            redis.clear(rpc, cache="c")
        redis.nodes["n1"].stop()
        redis.allow_sweeps()
        assert TASKS in rukun("migrate", redis.store.url(), "--drop-definitions", "--to",
                              tmp_path / "backup", code=1)


def test_the_first_put_under_a_quota_waits_for_no_scan() -> None:
    """This scan never ends."""
    with large(Redis()) as redis, redis.nodes["n1"].connect() as rpc:
        redis.store("ACL", "SETUSER", "default", "-scan")
        rpc.call("quota.set", prefix="c/", objects_max=1000)
        rpc.call("cache.put", cache="c", key="k", value=1, deadline_ms=5000)
        assert found(rpc, ["k"])
