"""`memoize` shares a cache with processes of earlier releases."""

import asyncio
import hashlib
import itertools
import json
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import rukun
import rukun.aio
from harness.roles import Roles
from harness.rukun_cluster import Cluster

Memoize = Callable[..., Callable[..., Any]]

#: The key of price("book") in bb09a4f.
BOOK = "price/9b410512c50f20d35e84c2014cfbde7fdc0a332b8827c16a82abc3b74b191e34"


def key_of(title: str, *arguments: Any, **named: Any) -> str:
    text = json.dumps([arguments, named], sort_keys=True)
    return f"{title}/{hashlib.sha256(text.encode()).hexdigest()}"


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    with Cluster(1) as cluster:
        yield cluster.wait_ready().nodes[0].rpc


@pytest.fixture(params=["blocking", "near", "asyncio"])
def shared(request: pytest.FixtureRequest, address: str) -> Iterator[tuple[rukun.Cache, Memoize]]:
    """The cache as the old process uses it, and the decorator of the new one."""
    with rukun.Client(address, deadline=60) as client:
        cache = client.cache(uuid.uuid4().hex, near=request.param == "near")

        def memoize(function: Callable[..., Any], **options: Any) -> Callable[..., Any]:
            if request.param != "asyncio":
                return cache.memoize(600, **options)(function)
            memoized = rukun.aio.Client(client).cache(cache.name).memoize(600, **options)(function)
            return lambda *arguments, **named: asyncio.run(memoized(*arguments, **named))
        yield cache, memoize


def counter() -> Callable[..., int]:
    runs = itertools.count(1)
    return lambda item, currency="EUR": next(runs)


def test_an_old_forget_invalidates_the_entry(shared: tuple[rukun.Cache, Memoize]) -> None:
    old, memoize = shared
    price = memoize(counter(), name="price")
    assert price("book") == price(item="book") == old.get(BOOK) == 1
    key = key_of("price", "book", "EUR")
    assert old.get(key + "/link") == {"version": old.entry(key).version, "copy": BOOK,
                                      "copy_version": old.entry(BOOK).version}
    old.delete(BOOK)
    assert price("book") == price("book") == old.get(key) == 2
    old.delete(BOOK)
    old.put(BOOK, "recomputed by the old process")
    assert price(item="book") == price("book") == 3
    old.delete(key_of("price", item="book"))
    assert price(item="book") == 4
    old.delete(key)  # as the forget() of 0.2.0 does
    assert price("book") == price("book") == 5


def test_a_nested_function_has_another_title(shared: tuple[rukun.Cache, Memoize]) -> None:
    old, memoize = shared
    price = memoize(counter())
    assert price("book", "EUR") == price("book", "EUR") == 1
    assert old.delete(key_of(f"{__name__}.counter.<locals>.<lambda>", "book", "EUR"))
    assert price("book", "EUR") == 2


@pytest.mark.parametrize("has_old_entry", [False, True])
def test_an_old_forget_during_the_computation(shared: tuple[rukun.Cache, Memoize],
                                              has_old_entry: bool) -> None:
    (old, memoize), runs = shared, itertools.count(1)
    if has_old_entry:
        old.put(BOOK, 0)

    def compute(item: str, currency: str = "EUR") -> int:
        if (run := next(runs)) == 1:
            old.delete(BOOK)
        return run
    price = memoize(compute, name="price")
    price("book")
    assert price("book") == old.get(BOOK) == 2


def test_a_failure_lets_an_old_process_fill(shared: tuple[rukun.Cache, Memoize]) -> None:
    old, memoize = shared
    with pytest.raises(ZeroDivisionError):
        memoize(lambda item, currency="EUR": 1 / 0, name="price", wait=None)("book")
    assert "fill_token" in old._call("cache.get", key=BOOK, fill_ms=1000, wait_ms=30_000)


def test_an_old_forget_after_both_computed(shared: tuple[rukun.Cache, Memoize]) -> None:
    old, memoize = shared
    token = old._call("cache.get", key=BOOK, fill_ms=60_000)["fill_token"]
    price = memoize(counter(), name="price")
    assert price("book") == 1
    old._call("cache.put", key=BOOK, value=1, fill_token=token)
    old.delete(BOOK)
    assert price("book") == price("book") == 2


def test_sibling_closures_are_independent(shared: tuple[rukun.Cache, Memoize]) -> None:
    (old, memoize), runs = shared, itertools.count(1)
    functions = [lambda item, tenant=tenant: next(runs) for tenant in "abc"]
    siblings = [memoize(function) for function in functions]
    assert [price("book") for price in siblings] == [1, 2, 3]
    assert old.delete(key_of(f"{__name__}.{functions[0].__qualname__}", "book"))
    assert [price("book") for price in siblings] == [1, 2, 3]


@pytest.mark.parametrize(("quota", "count", "size"), [
    ({"bytes_max": 150_000}, 1, 100_000), *(({"objects_max": n}, n, 1) for n in (6, 7, 8))])
def test_copies_give_way_to_entries(shared: tuple[rukun.Cache, Memoize], quota: dict[str, int],
                                    count: int, size: int) -> None:
    (old, memoize), runs = shared, itertools.count()
    old._client.call("quota.set", prefix=old.name + "/", **quota)
    price = memoize(lambda item, currency="EUR": [next(runs), "x" * size], name="price")
    assert [price(item)[0] for item in [*range(count)] * 2] == [*range(count)] * 2
    pytest.raises(rukun.Full, price, count)


def test_freeing_a_link_does_not_revive_its_entry(shared: tuple[rukun.Cache, Memoize]) -> None:
    old, memoize = shared
    old._client.call("quota.set", prefix=old.name + "/", objects_max=3)
    price = memoize(counter(), name="price")
    price("book")
    old.delete(BOOK)
    assert [price(item) for item in ("pen", "ink", "book")] == [2, 3, 4]


def test_a_role_that_cannot_delete() -> None:
    runs = itertools.count(1)
    with Cluster(1) as cluster, Roles(cluster.wait_ready().nodes[0].rpc) as roles, \
            roles.client("cache.get", "cache.put") as client, ThreadPoolExecutor(6) as pool:
        @client.cache("shop").memoize(600, name="price")
        def price(item: str, currency: str = "EUR") -> int:
            time.sleep(0.2)
            return next(runs)
        roles.admin.call("quota.set", prefix="shop/", objects_max=4)
        price("book")
        roles.admin.cache("shop").delete(BOOK)
        assert set(pool.map(price, ["book"] * 6)) == {2}
        assert [price("pen"), price("ink")] == [3, 4]
