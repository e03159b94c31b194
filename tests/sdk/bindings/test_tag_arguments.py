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
    {"prefix": None}, {"prefix": ""}, {"tags": None}, {"tags": "t"}, {"tags": [None]},
    {"prefix": "k", "tags": ["t"]}, {"prefix": "k", "tags": []}], ids=str)
def test_a_missing_selector_deletes_nothing(endpoint, cache, selector):
    async def invalidate():
        async with await rukun.aio.connect(endpoint) as client:
            await client.cache(cache.name).invalidate(**selector)

    cache.put("k", 1, ttl=60, tags=["t"])
    for attempt in lambda: cache.invalidate(**selector), lambda: asyncio.run(invalidate()):
        with pytest.raises((TypeError, ValueError, rukun.Error)):
            attempt()
    assert cache.invalidate() == 1


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("count, requests", [(0, 0), (16, 1), (17, 2), (40, 3)])
def test_any_number_of_tags_is_invalidated(endpoint, is_async, count, requests):
    calls, tags = [], (f"t{number // 2}" for number in range(2 * count))
    with rukun.Client(endpoint, on_call=calls.append) as client:
        cache = client.cache(uuid.uuid4().hex)
        for number in range(count + 1):
            cache.put(f"k{number}", 1, ttl=600, tags=[f"t{number}"])
        if is_async:
            asyncio.run(rukun.aio.Client(client).cache(cache.name).invalidate(tags=tags))
        else:
            cache.invalidate(tags=tags)
        assert list(cache.get_many(f"k{number}" for number in range(count + 1))) == [f"k{count}"]
    assert sum(call.operation == "cache.invalidate" for call in calls) == requests


@pytest.mark.parametrize("wrong", ["", "x" * 513])
def test_a_wrong_tag_in_a_later_request_deletes_nothing(cache, wrong):
    cache.put("k", 1, ttl=600, tags=["0"])
    with pytest.raises(rukun.OutOfBounds, match=r"tags\[16\]"):
        cache.invalidate(tags=[*map(str, range(16)), wrong])
    assert cache.get("k") == 1


@pytest.mark.parametrize("call, remedy", [
    (lambda cache, ttl: cache.put("k", 1, ttl=ttl), "None if it has no tags"),
    (lambda cache, ttl: cache.put_many({"k": 1}, ttl=ttl), "None if it has no tags"),
    (lambda cache, ttl: cache.add("k", ttl=ttl), "pass None"),
    (lambda cache, ttl: cache.touch("k", ttl), "put it again without a ttl"),
    (lambda cache, ttl: cache.fill("k", int, ttl), "pass a long ttl")])
def test_the_error_for_a_ttl_of_zero_names_a_remedy_that_works(cache, call, remedy):
    with pytest.raises(ValueError, match=f"ttl: must be greater than 0, got 0; .*{remedy}"):
        call(cache, 0)
    call(cache, None if "None" in remedy else 10**7)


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


def test_an_empty_cache_name_is_rejected(endpoint):
    with rukun.Client(endpoint) as client:
        assert client.cache().name == "default"
        with pytest.raises(ValueError, match="omit it"):
            client.cache("")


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
