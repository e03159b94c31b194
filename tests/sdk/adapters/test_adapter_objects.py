"""What released programs may do with a backend object: copy it, and override its methods."""

import copy
import pickle
from typing import Any

import django_rukun
import limits
from rukun.backends.cachelib import RukunCache
from rukun.backends.limits import RukunStorage


def test_djangos_backend_can_be_pickled_and_copied(url: str) -> None:
    cache = django_rukun.RukunCache(url, {})
    cache.set("k", 1)
    assert pickle.loads(pickle.dumps(cache)).get("k") == copy.deepcopy(cache).get("k") == 1


class Prefixed(RukunCache):
    def get(self, key: str) -> Any:
        return super().get(f"own/{key}")

    def set(self, key: str, value: Any, timeout: Any = None) -> bool:
        return super().set(f"own/{key}", value, timeout)

    def delete(self, key: str) -> bool:
        return super().delete(f"own/{key}")


def test_batches_use_the_methods_of_a_cachelib_subclass(url: str) -> None:
    cache, plain = Prefixed(url), RukunCache(url)
    assert cache.set_many({"a": 1, "b": 2}) == ["a", "b"]
    assert cache.get_many("a", "b") == plain.get_many("own/a", "own/b") == [1, 2]
    cache.delete_many("a")
    assert plain.get_many("own/a", "own/b") == [None, 2]


def test_a_cost_can_be_a_float(url: str) -> None:
    storage, limit = RukunStorage(url), limits.parse("3/hour")
    for name in "moving-window", "sliding-window-counter":
        limiter = limits.strategies.STRATEGIES[name](storage)
        assert [limiter.hit(limit, cost=2.0) for _ in range(2)] == [True, False]
