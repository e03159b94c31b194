"""What tests/sdk/conformance/test_cache_tags.py cannot express: the arguments of Python and Lua."""

import asyncio
import subprocess
import uuid

import pytest
import rukun
import rukun.aio
from harness.rukun_cluster import Cluster
from test_lua_layer import ENVIRONMENT


@pytest.fixture(scope="module")
def endpoint():
    with Cluster(1) as cluster:
        yield cluster.wait_ready()["n1"].rpc


@pytest.fixture
def cache(endpoint):
    with rukun.Client(endpoint) as client:
        yield client.cache(uuid.uuid4().hex)


@pytest.mark.parametrize("selector", [
    {"prefix": None}, {"prefix": ""}, {"tags": None}, {"tags": ()}, {"tags": "t"}, {"tags": [None]},
    {"prefix": "k", "tags": ["t"]}], ids=str)
def test_a_missing_selector_deletes_nothing(endpoint, cache, selector):
    async def invalidate():
        async with await rukun.aio.connect(endpoint) as client:
            await client.cache(cache.name).invalidate(**selector)

    cache.put("k", 1, ttl=60, tags=["t"])
    for attempt in lambda: cache.invalidate(**selector), lambda: asyncio.run(invalidate()):
        with pytest.raises((TypeError, ValueError, rukun.Error)):
            attempt()
    assert cache.invalidate() == 1


def test_memoize_takes_its_tags_from_the_arguments(cache):
    runs = []

    @cache.memoize(ttl=60, name="profile", tags=lambda user: [f"user/{user}"] if user else None)
    def profile(user):
        runs.append(user)

    for _ in range(2):
        profile(1), profile(user=2)
        cache.invalidate(tags=(f"user/{user}" for user in [2]))
    assert runs == [1, 2, 2]
    with pytest.raises(TypeError, match="tags: expected a list"):
        profile(0)


def test_a_batch_keeps_unusual_values(cache):
    nested = []
    for _ in range(63):
        nested = [nested]
    values = [None, 2**64 - 1, -2**63, 1.0, 1e-320, "\0\u2028", {"value": 1}, nested, b""]
    entries = {f"k{number}": value for number, value in enumerate(values)}
    for key, value in entries.items():
        cache.put(key, value)
    singles = cache.get_many(entries)
    cache.invalidate()
    assert list(cache.put_many(entries)) == list(entries)
    assert repr(cache.get_many(entries)) == repr(singles)


def test_lua(endpoint):
    script = """
        local cache = assert(require("rukun").connect { endpoints = ENDPOINT }):cache("lua")
        local runs = 0
        local square = cache:memoize(function(n) runs = runs + 1 return n * n end, {
            ttl = 60, name = "square",
            tags = function(n) return n > 0 and { "n" .. n } or nil end })
        for _ = 1, 2 do
            assert(square(1) == 1 and square(2) == 4 and cache:invalidate_tags { "n2" })
        end
        assert(runs == 3 and not pcall(square, 0))
        assert(not pcall(cache.invalidate, cache, nil) and not cache:invalidate(""))
        assert(not pcall(cache.invalidate_tags, cache, { nil, "n1" }))
        assert(square(1) == 1 and runs == 3 and cache:invalidate() >= 1)
    """.replace("ENDPOINT", repr(endpoint))
    subprocess.run(["lua5.4", "-e", script], env=ENVIRONMENT, check=True, timeout=60)
