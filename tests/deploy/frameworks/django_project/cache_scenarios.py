"""Scenarios for the cache backend. `python cache_scenarios.py NAME` runs one."""

import asyncio
import concurrent.futures
import socket
import sys
import threading
import warnings

import rukun
from django.core.cache import cache
from django_rukun import RukunCache

warnings.simplefilter("ignore")  # about keys that memcached rejects


def keys():
    odd = ["", "a\0b", "a\0c", "\ud800", "\udc80", "?", "a b\n", "é" * 600, "k" * 500, "{}", 7]
    for index, key in enumerate(odd):
        assert cache.add(key, index) and cache.incr(key) == index + 1 and cache.touch(key, None)
        with cache.lock(key, wait=0):
            pass
    assert cache.get_many(odd) == {key: index + 1 for index, key in enumerate(odd)}
    cache.delete_many(odd)
    assert cache.get_many(odd) == {}


def large_values():
    for size in 1 << 20, 4 << 20, 20 << 20:
        large = bytes(size)
        cache.set_many({"a": "old", "b": "old"})
        assert not cache.add("a", large) and cache.get("a") == "old"
        cache.set("a", large)
        assert cache.get_or_set("a", lambda: large) == large and "a" not in cache
        assert cache.set_many({"b": large, "c": size}) == ["b"]
        assert cache.get_many("abc") == {"c": size}
    many = dict.fromkeys(range(80), bytes(1000000))
    assert cache.set_many(many) == [] and cache.get_many(many) == many


def async_methods():
    async def main():
        await cache.aset("hits", 0, None)
        await asyncio.gather(*(cache.aincr("hits", 3) for _ in range(50)),
                             *(cache.adecr("hits") for _ in range(50)))
        assert await cache.aget("hits") == 100
        assert "ttl_ms" not in cache._cache._call("cache.get", key=":1:hits")
        assert sum(await asyncio.gather(*(cache.aadd("once", n) for n in range(20)))) == 1
        assert await cache.aset_many({"a": 1, "b": bytes(2 << 20)}) == ["b"]
        assert await cache.aincr_version("a") == 2 and await cache.atouch("a", 60, 2)
        assert await cache.aget_many("ab", version=2) == {"a": 1}
        await cache.adelete_many("a", version=2)
        assert await cache.adelete("once") and not await cache.ahas_key("a", version=2)
        await cache.aclear()
        assert await cache.aget_or_set("hits", 5) == 5
    asyncio.run(main())


def outage():
    """Concurrent calls share one connection, and the error of the first."""
    silent = socket.create_server(("127.0.0.1", 0))
    down = RukunCache(f"127.0.0.1:{silent.getsockname()[1]}", {"OPTIONS": {"deadline": 2}})
    attempts, connect = [], rukun._rukun.client_open
    rukun._rukun.client_open = lambda options: attempts.append(1) or connect(options)
    together = threading.Barrier(8)

    def get(_):
        together.wait()
        try:
            down.get("a")
        except rukun.CannotConnect as error:
            return error

    async def aget_together():
        return await asyncio.gather(*(down.aget("a") for _ in range(8)), return_exceptions=True)

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert all(pool.map(get, range(8))) and len(attempts) <= 2
    requests, request = [], down.get
    down.get = lambda *arguments: requests.append(1) or request(*arguments)
    for _ in range(2):  # a later call tries again
        requests.clear()
        assert {type(error) for error in asyncio.run(aget_together())} == {rukun.CannotConnect}
        assert 1 <= len(requests) <= 2


if __name__ == "__main__":
    globals()[sys.argv[1]]()
