"""The option max_value_bytes of Django's and cachelib's backends."""

import pickle
import random
from typing import Any

import django_rukun
import pytest
import rukun
from django.core.exceptions import ImproperlyConfigured
from harness.conformance.deployment import Deployment
from rukun.backends._shared import store
from rukun.backends.cachelib import RukunCache

pytestmark = pytest.mark.filterwarnings("ignore::django.core.cache.CacheKeyWarning")

LARGE, OTHER = (random.Random(seed).randbytes(1_200_000) for seed in (1, 2))
CHUNKS = 5


def django(url: str, **options: Any) -> Any:
    return django_rukun.RukunCache(url, {"OPTIONS": options})


def cachelib(url: str, **options: Any) -> Any:
    return RukunCache(url, key_prefix="app/", **options)


both = pytest.mark.parametrize("create", [django, cachelib])


def names(cache: Any) -> list[str]:
    found, after = set(), {}
    while True:
        page = cache._cache._call("cache.find", limit=200, **after)
        found |= {line["key"] for line in page["keys"]}
        if "after" not in page:
            return sorted(found)
        after = {"after": page["after"]}


@both
@pytest.mark.parametrize("key", ["chart", "é" * 229, "é" * 252])
def test_no_chunk_outlives_its_value(url: str, create: Any, key: str) -> None:
    cache = create(url, max_value_bytes=8 << 20)
    assert cache.set(key, LARGE * 2) and cache.get(key) == LARGE * 2
    for remove, left in [(lambda: cache.set(key, "small"), 1), (lambda: cache.delete(key), 0),
                         (lambda: cache.set_many({key: 1}), 1), (cache.clear, 0),
                         (lambda: cache.set(key, LARGE * 7), 0)]:
        assert cache.set(key, LARGE) and len(names(cache)) == 1 + CHUNKS
        remove()
        assert len(names(cache)) == left


@both
def test_a_missing_chunk_is_a_miss(url: str, create: Any) -> None:
    cache = create(url, max_value_bytes=8 << 20)
    for replacement in OTHER, "small":
        cache.set("chart", LARGE)
        assert not cache.add("chart", replacement) and cache.get("chart") == LARGE
        cache._cache.delete(names(cache)[-1])
        assert cache.get("chart") is None
        if create is django:
            assert not (cache.get_many(["chart"]) or cache.touch("chart") or cache.ttl("chart"))
        else:
            assert cache.get_many("chart") == [None] and not cache.has("chart")
        assert cache.add("chart", replacement) and cache.get("chart") == replacement
    assert len(names(cache)) == 1


def before(owner: Any, method: str, action: Any) -> None:
    """Runs the action once, ahead of the next call of the method."""
    original = getattr(owner, method)

    def overtaken(*arguments: Any, **named: Any) -> Any:
        setattr(owner, method, original)
        action()
        return original(*arguments, **named)
    setattr(owner, method, overtaken)


@pytest.mark.parametrize("moment", ["put_many", "_put_entry"])
@pytest.mark.parametrize("method, is_stored", [("add", False), ("set", True)])
def test_writes_that_overlap_leave_one_whole_value(url: str, moment: str, method: str,
                                                   is_stored: bool) -> None:
    first, second = (cachelib(url, max_value_bytes=8 << 20) for _ in range(2))
    before(second._cache if moment == "put_many" else second._store, moment,
           lambda: first.add("chart", LARGE))
    assert getattr(second, method)("chart", OTHER) is is_stored
    assert first.get("chart") == (OTHER if is_stored else LARGE)
    assert len(names(first)) == 1 + CHUNKS


def test_a_value_is_readable_throughout_its_replacement(url: str) -> None:
    reader, writer = (cachelib(url, max_value_bytes=8 << 20) for _ in range(2))
    writer.set("chart", LARGE)
    seen = []
    before(writer._store, "_put_entry", lambda: seen.append(reader.get("chart")))
    writer.set("chart", OTHER)
    before(reader._store, "_read_many", lambda: writer.set("chart", LARGE))
    assert seen == [LARGE] and reader.get("chart") == LARGE


def test_a_failure_to_delete_the_old_chunks_keeps_the_new_value(url: str) -> None:
    cache = cachelib(url, max_value_bytes=8 << 20)
    cache.set("chart", LARGE)
    before(cache._cache, "delete_many", lambda: cache._cache._client.call("no.such.method"))
    with pytest.raises(rukun.Error) as raised:
        cache.set("chart", OTHER)
    assert raised.value.outcome == "unknown" and cache.get("chart") == OTHER


def test_a_write_over_a_quota_leaves_only_the_old_value(url: str, deployment: Any) -> None:
    cache = cachelib(url, max_value_bytes=16 << 20)
    deployment.call("quota.set", prefix=cache._cache.name, bytes_max=4 << 20)
    cache.set("chart", LARGE)
    with pytest.raises(rukun.Full):
        cache.set("chart", OTHER * 8)
    assert cache.get("chart") == LARGE and len(names(cache)) == 1 + CHUNKS


@pytest.mark.embedded("Redis has no limit for one cache")
def test_a_full_cache_keeps_a_new_large_value(url: str) -> None:
    cache = cachelib(url, max_value_bytes=16 << 20)
    cache._cache.configure(bytes_max=24 << 20)
    for batch in range(30):
        keys = [f"{batch}.{number}" for number in range(20)]
        cache.set_many(dict.fromkeys(keys, bytes(50_000)))
        assert cache.get_many(*keys) == cache.get_many(*keys)
    for key in "abc":
        assert cache.set(key, LARGE * 4) and cache.get(key) == LARGE * 4


@pytest.mark.embedded("Redis has no limit for one cache")
def test_a_value_that_is_larger_than_its_cache_evicts_nothing(url: str) -> None:
    cache = cachelib(url, max_value_bytes=32 << 20)
    cache._cache.configure(bytes_max=24 << 20)
    keys = cache.set_many({f"session{number}": "text" for number in range(50)})
    assert cache.set("chart", bytes(25 << 20)) is False
    assert cache.get_many(*keys) == ["text"] * 50


def test_a_role_without_statistics_stores_large_values(deployment: Any, monkeypatch: Any) -> None:
    with Deployment(deployment.certificates, size=1, is_secure=True) as secure:
        secure.call("role.set", name="pages", rules=["cache.get", "cache.put", "cache.delete"])
        token = secure.call("token.create", name="pages", role="pages")["token"]
        secure.wait_for_token(token)
        monkeypatch.setenv("RUKUN_CA", secure.certificates.ca)
        cache = cachelib(f"rukuns://:{token}@{secure.nodes[0].rpc}", max_value_bytes=8 << 20)
        assert cache.set("chart", LARGE) and cache.get("chart") == LARGE


@pytest.mark.parametrize("victims, is_stored", [(range(10), True), ([0] * 10, False)])
def test_a_write_goes_on_while_each_chunk_is_evicted_only_once(
        url: str, victims: Any, is_stored: bool) -> None:
    """In a full cache, each chunk that is written again can evict another one."""
    cache = cachelib(url, max_value_bytes=8 << 20)
    put_many, chunks, remaining = cache._cache.put_many, [], list(victims)

    def evicting(given: Any, **options: Any) -> None:
        put_many(given, **options)
        chunks.extend(given)
        if remaining:
            cache._cache.delete(chunks[remaining.pop(0)])

    cache._cache.put_many = evicting
    assert cache.set("chart", LARGE * 3) is is_stored
    assert cache.get("chart") == (LARGE * 3 if is_stored else None)


def test_timeouts_cover_the_chunks_and_keys_hides_them(url: str) -> None:
    cache = django(url, max_value_bytes=8 << 20)
    keys = ["chart", "x" * 600]
    cache.set_many(dict.fromkeys(keys, LARGE), 1000)
    for timeout, expected in (9000, {9}), (None, {0}), (2000, {2}):
        assert all(cache.touch(key, timeout) for key in keys)
        assert {round(cache._cache._call("cache.get", key=name).get("ttl_ms", 0) / 1e6)
                for name in names(cache)} == expected
    assert sorted(cache.keys("*")) == keys and cache.get_many(keys) == dict.fromkeys(keys, LARGE)
    assert cache.delete_pattern("*") == 2 and names(cache) == []


@both
def test_without_the_option_nothing_is_chunked(url: str, create: Any,
                                               caplog: pytest.LogCaptureFixture) -> None:
    cache = create(url)
    assert [cache.set(key, LARGE) for key in "ab"] == [False] * 2 and names(cache) == []
    (record,) = caplog.records
    assert "max_value_bytes" in record.getMessage()
    create(url, max_value_bytes=8 << 20).set("a", LARGE)
    assert cache.get("a") == LARGE


@pytest.mark.parametrize("limit", [0, (64 << 20) + 1, "8MB", True])
def test_an_invalid_limit_is_rejected_at_startup(url: str, limit: object) -> None:
    with pytest.raises(ValueError, match="max_value_bytes"):
        cachelib(url, max_value_bytes=limit)
    with pytest.raises(ImproperlyConfigured, match="max_value_bytes"):
        django(url, max_value_bytes=limit)


def test_the_stored_format(url: str) -> None:
    cache, write_id, data = django(url), b"0123456789abcdef", pickle.dumps("text")
    head = b"N.\0rukun-chunks-1\0" + write_id + b"\0\0\0\2"
    chunk = f":1:k\x1fchunk/{write_id.hex()}/"
    cache._cache.put_many({":1:k": head, f"{chunk}0": data[:5], f"{chunk}1": data[5:]})
    assert cache.get("k") == "text"
    assert pickle.loads(head) is None, "what an earlier release reads"


@pytest.mark.nightly
def test_the_largest_value(url: str) -> None:
    cache = cachelib(url, max_value_bytes=store.VALUE_BYTES_MAX)
    try:
        cache._cache.configure(bytes_max=512 << 20)
    except rukun.Error as error:
        assert error.code == "unsupported", "Redis has no limit for one cache"
    value = random.Random(3).randbytes(store.VALUE_BYTES_MAX - 100)
    assert cache.set("chart", value) and cache.get("chart") == value
    assert cache.set("chart", value + bytes(100)) is False and names(cache) == []
