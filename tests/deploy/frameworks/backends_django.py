"""Code that was written for django-redis. See test_backends.py."""

import asyncio
import concurrent.futures
import datetime
import importlib
import pickle
import re
import time

import django
import pytest
import redis
import rukun
from django.conf import settings
from django.http import HttpResponse
from django.test import Client, override_settings
from django.urls import path
from django.views.decorators.cache import cache_page
from django_rukun import RukunCache, patterns
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster, free_ports
from harness.waiting import wait_until
from places import ROOT

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
django.setup()
pytestmark = pytest.mark.filterwarnings("ignore::django.core.cache.CacheKeyWarning")

renders = []


def front(request):
    renders.append(request)
    return HttpResponse("served")


urlpatterns = [path("", cache_page(60)(front))]


@pytest.fixture
def cache(url):
    return RukunCache(url, {"OPTIONS": {"CLIENT_CLASS": "django_redis.client.DefaultClient"}})


def in_thread(function):
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        return pool.submit(function).result()


def test_a_page_is_served_during_an_outage(own_node, caplog):
    entry = {"BACKEND": "django_rukun.RukunCache", "LOCATION": f"rukun://{own_node.rpc}",
             "OPTIONS": {"IGNORE_EXCEPTIONS": True, "SOCKET_TIMEOUT": 5}}
    cache, strict = RukunCache(own_node.rpc, entry), RukunCache(
        own_node.rpc, {"OPTIONS": {"deadline": 1}})
    with override_settings(CACHES={"default": entry}):
        assert [Client().get("/").content for _ in range(2)] == [b"served"] * 2
        assert len(renders) == 1
        own_node.kill()
        began = time.monotonic()
        assert [Client().get("/").content for _ in range(20)] == [b"served"] * 20
        assert time.monotonic() - began < 30, "each call waited for its deadline"
    assert len(renders) == 21 and "IGNORE_EXCEPTIONS hides" in caplog.text
    assert (cache.get("a", 1), cache.get_many("ab"), cache.get_or_set("a", 2)) == (1, {}, 2)
    assert asyncio.run(cache.aget("a", 3)) == 3 and "a" not in cache
    for method in "delete", "touch", "incr", "decr", "incr_version", "ttl", "persist", "keys", \
            "delete_pattern", "delete_many":
        assert getattr(cache, method)("a") is None, method
    assert {cache.set("a", 1), cache.add("a", 1), cache.set_many({"a": 1}), cache.clear()} == {None}
    with pytest.raises(rukun.CannotConnect):
        strict.get("a")
    with pytest.raises(rukun.Error):
        cache.lock("a", timeout=5).acquire(blocking=False)
    with override_settings(DJANGO_REDIS_IGNORE_EXCEPTIONS=True, DJANGO_REDIS_LOGGER="shop",
                           DJANGO_REDIS_LOG_IGNORED_EXCEPTIONS=True):
        assert RukunCache(own_node.rpc, {"OPTIONS": {"deadline": 1}}).get("a", 4) == 4
        assert caplog.records[-1].name == "shop"
    own_node.start()
    wait_until(lambda: cache.set("a", "text"), 60, "a write")
    with pytest.raises(rukun.NotConvertible):
        cache.incr("a")


@pytest.mark.parametrize("engine", ["cache", "cached_db"])
@pytest.mark.parametrize("other, options, is_hidden", [
    ("django_redis.cache.RedisCache", {}, False),
    ("django_redis.cache.RedisCache", {"IGNORE_EXCEPTIONS": True}, True),
    ("django.core.cache.backends.locmem.LocMemCache", {}, True)])
def test_a_setting_for_another_cache_hides_no_failed_logout(engine, other, options, is_hidden):
    engine = f"django.contrib.sessions.backends.{engine}"
    key = importlib.import_module(engine).KEY_PREFIX + "abc"
    with override_settings(DJANGO_REDIS_IGNORE_EXCEPTIONS=True, SESSION_ENGINE=engine,
                           CACHES={"default": {"BACKEND": other}}):
        cache = RukunCache(f"127.0.0.1:{free_ports(1)[0]}",
                           {"OPTIONS": {"deadline": 0.2, **options}})

        def raises(call):
            try:
                call()
            except rukun.CannotConnect:
                return True
            return False

        assert cache.get("page", 1) == 1 and cache.delete("page") is None
        assert raises(lambda: cache.delete(key)) != is_hidden
        assert raises(lambda: asyncio.run(cache.adelete(key))) != is_hidden
        assert raises(lambda: cache.set(key, {})) != (is_hidden or engine.endswith("db"))


def test_with_stale_reads_a_session_outlasts_the_loss_of_the_quorum():
    with Cluster() as nodes:
        first, *others = nodes.wait_ready().nodes
        cache = RukunCache(first.rpc, {"OPTIONS": {"stale_reads": True}})
        key = "django.contrib.sessions.cacheabc"
        cache.set(key, {"user": 7})
        wait_until(lambda: first.post("/cache/get", {
            "cache": "django", "key": f":1:{key}", "consistency": "local"})["found"])
        for node in others:
            node.kill()
        assert [cache.get(key) for _ in range(3)] == [{"user": 7}] * 3


def test_the_example_in_the_docs(cache):
    page = (ROOT / "docs/clients/django.md").read_text()
    cache.set_many({"user:1": 1, "page": 1})
    exec(re.search(r"## Code for django-redis.*?```python\n(.*?)```", page, re.S)[1])
    assert cache.keys("*") == ["page"]


def test_timeouts_and_nx(cache):
    assert cache.set("a", "first", 100, nx=True) is True
    assert cache.set("a", "second", nx=True) is False
    assert asyncio.run(cache.aset("a", "third", nx=True)) is False
    assert cache.get("a") == "first" and 60 < cache.ttl("a") <= 100
    assert cache.expire("a", datetime.timedelta(hours=1)) and 3500 < cache.ttl("a") <= 3600
    assert cache.persist("a") is True and cache.ttl("a") is None and cache.persist("a") is False
    assert cache.expire("a", 0) and "a" not in cache
    assert (cache.ttl("a"), cache.expire("a", 5), cache.persist("a")) == (0, False, False)


def test_patterns_match_what_redis_matches():
    keys = ["", "a", "b", "ab", "abc", "a*", "a-", "a]", "a\\", "a\nb", "a.", "^", "aab", "abab"]
    with Redis() as server, redis.Redis(port=server.port, decode_responses=True) as reference:
        reference.mset(dict.fromkeys(keys, 1))
        for pattern in ["*", "a*", "*b", "a?", "a*b", "*a*b*", "a\\*", "a[bc]", "a[^b]", "[a-b]",
                        "[b-a]", "a[\\]]", "a.", "a\\", "a[", "a[b", "[]", "[^]", "[\\^]", "a**b",
                        "a[\\-b]", "?*?", "(a|b)"]:
            assert set(filter(patterns.Pattern(pattern).matches, keys)) == set(
                reference.keys(pattern)), pattern
    assert not patterns.Pattern("*a" * 30 + "b").matches("a" * 500)


def test_keys_and_delete_pattern(url):
    cache, other = (RukunCache(url, {"KEY_PREFIX": prefix}) for prefix in ("s[*]:?", "s*:x"))
    odd = ["user:" + "x" * 600, "user:\0", "user:é"]
    users = [f"user:{number}" for number in range(1100)] + odd
    cache.set_many(dict.fromkeys([*users, "page:*", "page:" + "x" * 600], "value"))
    cache.set("user:1", "value", version=2)
    other.set_many({"user:1": "value", odd[0]: "value"})
    assert sorted(cache.keys("user:*")) == sorted(users)
    assert cache.keys("page:\\*") == ["page:*"] and cache.keys("*", version=2) == ["user:1"]
    assert cache.keys(odd[0]) == odd[:1]
    assert cache.delete_pattern("user:?", itersize=10) == 12
    assert cache.delete_pattern("user:*") == len(users) - 12
    assert cache.get_many(users) == {} and len(cache.keys("*")) == 2
    assert len(other.keys("*")) == cache.delete_pattern("*", prefix="s*:x") == 2


def test_earlier_releases_can_read_a_value_with_its_key(cache):
    cache.set("x" * 600, {"a": 1})
    cache.keys("*")
    (line,) = cache._cache._call("cache.find", prefix="sha256:")["keys"]
    assert pickle.loads(cache._cache.get(line["key"])) == {"a": 1}


def test_a_scan_sees_the_latest_writes(cluster):
    """A scan goes to the client's own node, which may be a follower."""
    for node in cluster:
        cache = RukunCache(f"rukun://{node.rpc}/scan", {})
        for number in range(100):
            cache.set(f"user:{number}", 1)
            assert cache.delete_pattern("user:*") == 1, number


def test_a_custom_key_function(url):
    cache = RukunCache(url, {"KEY_FUNCTION": lambda key, prefix, version: f"{key}/v{version}"})
    cache.set_many({"a1": 1, "b1": 1})
    assert cache.keys("a*") == ["a1"]


@pytest.mark.parametrize("timeout", [None, 60, 2 * 86400])
def test_lock_arguments(cache, timeout):
    def new(**arguments):
        return cache.lock("job", timeout=timeout, **arguments)

    lock = new()
    assert not lock.locked() and lock.acquire(blocking=False) is True
    assert lock.owned() and new().locked() and not new().owned() and not in_thread(lock.owned)
    for rival in lock, new():
        assert rival.acquire(blocking=False) is False
        assert rival.acquire(blocking_timeout=0.1) is False
    for arguments in {"blocking": False}, {"blocking_timeout": 0.1, "sleep": 0.01}:
        with pytest.raises(redis.exceptions.LockError):
            in_thread(new(**arguments).__enter__)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        waiter = new(blocking=False, thread_local=False)
        granted = pool.submit(waiter.acquire, blocking=True)
        wait_until(lambda: cache.client.call("lock.info", resource=lock.name)["waiters"])
        lock.release()
        assert granted.result() is True
    waiter.release()
    with pytest.raises(redis.exceptions.LockError):
        lock.release()
    with pytest.raises(redis.exceptions.LockNotOwnedError), new(blocking_timeout=20):
        cache.client.call("lock.break", resource=lock.name)


def test_a_timed_lock(cache):
    def left():
        return cache.client.holders(lock.name)[0]["lease_left_ms"] / 1000

    lock = cache.lock("job", timeout=100)
    assert lock.acquire(token="same") and not cache.lock("job", 1, 100).acquire(0, False, 0, "same")
    assert lock.extend(100) and 160 < left() <= 200
    assert lock.reacquire() and 60 < left() <= 100
    with pytest.raises(redis.exceptions.LockError):
        in_thread(lock.release)
    elsewhere = cache.lock("job", timeout=100)
    elsewhere.local.token = b"same"
    assert elsewhere.extend(0.01, replace_ttl=True)
    with cache.lock("job", timeout=100, blocking_timeout=60):
        with pytest.raises(redis.exceptions.LockNotOwnedError):
            lock.release()


def test_a_lock_without_these_arguments_is_unchanged(cache):
    lock = cache.lock("job", lease=60)
    assert isinstance(lock, rukun.Lock) and lock.acquire(0) is lock and lock.fence
    with pytest.raises(rukun.LockHeld):
        cache.lock("job").acquire(wait=0)
    assert cache.lock("job", timeout=5).acquire(blocking=False) is False
    lock.release()
    with pytest.raises(TypeError, match="wait"):
        cache.lock("job", timeout=5, wait=1)


def test_what_is_missing_says_so(url, caplog):
    cache = RukunCache(url, {"OPTIONS": {"COMPRESSOR": "zlib", "PASSWORD": "secret"}})
    assert cache.set("a", 1) and "COMPRESSOR" in caplog.text and "secret" not in caplog.text
    for name in "sadd", "hset":
        assert not hasattr(cache, name)
        with pytest.raises(NotImplementedError, match="no hashes or sets"):
            getattr(cache, name)("key", "member")


def test_a_url_with_tls_a_token_and_a_namespace(secure):
    url, ca = secure
    cache = RukunCache([url], {"OPTIONS": {"ca": ca}})
    with cache.lock("job", timeout=60):
        cache.set("a", 1)
    assert cache.client.cache("shop:django").get(":1:a") == cache.delete_pattern("*") == 1
