"""An application cannot tell Rukun's backends from the libraries' Redis backends."""

import itertools
import os
import random
import re
import types
from collections.abc import Iterator
from typing import Any

import cachelib
import django_rukun
import limits
import pytest
import redis
import rukun.backends.cachelib
import rukun.backends.limits
from django.core.cache.backends.redis import RedisCache
from django_redis.cache import RedisCache as DjangoRedis
from harness.paths import ROOT

from sdk.adapters import differential
from sdk.adapters.differences import DEFAULT_TIMEOUT, SECTIONS
from sdk.adapters.differential import DAY, MAX_VALUE_BYTES, About, Call, Side, Stored, compare

pytestmark = pytest.mark.filterwarnings("ignore::django.core.cache.CacheKeyWarning",
                                        "ignore:Float timeouts")

SCALE = int(os.environ.get("RUKUN_TEST_SCALE", "1"))
#: A seed and a number of calls.
runs = pytest.mark.parametrize("seed, count", [(0, 250), *(
    pytest.param(seed, 4000, marks=pytest.mark.nightly) for seed in range(1, 1 + SCALE))])


def test_the_exceptions_are_those_in_the_docs() -> None:
    page = (ROOT / "docs/reference/adapter-differences.md").read_text()
    results = page.split("\n## Results\n")[1].split("\n## ")[0]
    listed = {section.split("\n")[0]: re.findall(r"^\| (.*?) \|", section, re.M)[1:]
              for section in results.split("\n### ")[1:]}
    assert listed == {title: list(rules) for title, rules in SECTIONS.items()}


def check(calls: Iterator[Call], count: int, reference: Side, adapter: Side,
          *sections: str) -> None:
    """A long run also shows that each documented difference still exists."""
    rules = {name: rule for title in sections for name, rule in SECTIONS[title].items()}
    needed = compare(itertools.islice(calls, count), reference, adapter, rules)
    if count > 1000:
        # django-redis raises an error of the server only for an overflow, which has its own rule.
        assert needed >= rules.keys() - ({"An error of the server"} if "django-redis" in sections
                                         else set())


def redis_side(backend: Any, url: str, get: Any, name: Any) -> Side:
    server = redis.from_url(url)

    def stored(key: Any, version: int | None) -> Stored | None:
        left = server.pttl(name(key, version))
        return None if left == -2 else Stored(get(key, version),
                                              None if left < 0 else About(left / 1000))
    return Side(backend, stored, lambda *key: server.delete(name(*key)))


def rukun_side(backend: Any, get: Any, name: Any) -> Side:
    cache = backend._cache

    def stored(key: Any, version: int | None) -> Stored | None:
        found = cache._call("cache.get", key=name(key, version))
        left = found.get("ttl_ms")
        return Stored(get(key, version), left and About(left / 1000)) if found["found"] else None
    return Side(backend, stored, lambda *key: cache.delete(name(*key)))


JSON = {"SERIALIZER": "django_redis.serializers.json.JSONSerializer",
        "COMPRESSOR": "django_redis.compressors.zlib.ZlibCompressor"}


@runs
@pytest.mark.parametrize("kind, options",
                         [(DjangoRedis, {}), (DjangoRedis, JSON), (RedisCache, {})],
                         ids=["django-redis", "django-redis-json", "django"])
def test_django(url: str, redis_url: str, kind: type, options: dict[str, str], seed: int,
                count: int) -> None:
    params = {"KEY_PREFIX": "s[*]" if options else "", "TIMEOUT": DEFAULT_TIMEOUT}
    theirs = kind(redis_url, params | {"OPTIONS": options})
    ours = django_rukun.RukunCache(
        url, params | {"OPTIONS": options | {"max_value_bytes": MAX_VALUE_BYTES}})
    is_own = kind is RedisCache
    calls = differential.django_calls(
        random.Random(f"{seed}{options}"),
        differential.DJANGO_METHODS if is_own else differential.DJANGO_REDIS_METHODS,
        redis.from_url(redis_url).time()[0], bool(options))
    if options:  # Each serializer has its own exception.
        calls = (call for call in calls if call.values != [differential.UNSERIALIZABLE])
    check(calls, count,
          redis_side(theirs, redis_url, lambda key, v: theirs.get(key, None, v), theirs.make_key),
          rukun_side(ours, lambda key, v: ours.get(key, None, v), ours._key),
          "Django's Redis backend" if is_own else "django-redis", "Both Django backends",
          "All caches")


@runs
@pytest.mark.parametrize("prefix, is_json", [("app/", False), (lambda: "user 7/", True)],
                         ids=["pickle", "json"])
def test_cachelib(url: str, redis_url: str, prefix: Any, is_json: bool, seed: int,
                  count: int) -> None:
    theirs = cachelib.RedisCache(redis.from_url(redis_url), default_timeout=DEFAULT_TIMEOUT,
                                 key_prefix=prefix)
    ours = rukun.backends.cachelib.RukunCache(url, DEFAULT_TIMEOUT, prefix,
                                              max_value_bytes=MAX_VALUE_BYTES)
    if is_json:
        theirs.serializer = ours.serializer = cachelib.serializers.JSONSerializer()
    check(differential.cachelib_calls(random.Random(seed), is_json), count,
          redis_side(theirs, redis_url, lambda key, _: theirs.get(key),
                     lambda key, _: f"{theirs._get_prefix()}{key}"),
          rukun_side(ours, lambda key, _: ours.get(key), lambda key, _: ours._name(key)),
          "cachelib", "All caches")


class Locks:
    """Two rivals for each kind of lock."""

    def __init__(self, cache: Any) -> None:
        self.locks = [cache.lock(f"job/{timeout}", timeout=timeout, blocking=False)
                      for timeout in (None, 3600, 2 * DAY, 30 * DAY) for _ in range(2)]

    def use(self, index: int, method: str, *arguments: Any) -> Any:
        return getattr(self.locks[index], method)(*arguments)


@runs
def test_locks(url: str, redis_url: str, seed: int, count: int) -> None:
    chance = random.Random(seed)
    uses = [("acquire",), ("acquire",), ("release",), ("locked",), ("owned",), ("reacquire",),
            ("extend", 3600), ("extend", 3 * DAY), ("extend", 7200, True)]
    calls = [Call("use", (chance.randrange(8), *chance.choice(uses))) for _ in range(count // 2)]
    calls += [Call("use", (index, "release")) for index in range(8)]
    compare(calls, Side(Locks(DjangoRedis(redis_url, {}))),
            Side(Locks(django_rukun.RukunCache(url, {}))), {})


#: So long that the duration of the test does not matter.
WINDOW = 100 * DAY


class Limits:
    """A strategy of `limits` whose results can be compared."""

    def __init__(self, strategy: str, url: str) -> None:
        self.storage = limits.storage.storage_from_string(url, key_prefix="shop")
        self.strategy = limits.strategies.STRATEGIES[strategy](self.storage)
        self.hit, self.test, self.clear = self.strategy.hit, self.strategy.test, self.strategy.clear
        self.check, self.reset = self.storage.check, self.storage.reset

    def stats(self, *arguments: Any) -> tuple[int, About]:
        reset_time, remaining = self.strategy.get_window_stats(*arguments)
        # In the first millisecond of a sliding window, `limits` reports its start as the reset.
        return remaining, About((reset_time + 1000) % WINDOW)


@runs
@pytest.mark.parametrize("strategy", limits.strategies.STRATEGIES)
def test_limits(url: str, redis_url: str, monkeypatch: pytest.MonkeyPatch, strategy: str, seed: int,
                count: int) -> None:
    now, chance, server = [1e9], random.Random(seed), redis.from_url(redis_url)
    for module in limits.strategies, limits.storage.redis, rukun.backends.limits:
        monkeypatch.setattr(module, "time", types.SimpleNamespace(time=lambda: now[0]))
    monkeypatch.setattr("rukun.backends._shared.windows.SEGMENT_HITS", 3)
    theirs, ours = Limits(strategy, redis_url), Limits(strategy, url)

    def advance(seconds: int) -> None:
        now[0] += seconds
        for key in server.keys():
            server.pexpire(key, server.pttl(key) - seconds * 1000)

    def calls() -> Iterator[Call]:
        while True:
            now[0] += 0.001
            if strategy != "fixed-window" and chance.random() < 0.04:
                advance(int(chance.choice([0.1371, 0.2931, 0.7177]) * WINDOW))
            subject = (limits.RateLimitItemPerDay(chance.choice([0, 3, 20, 20]), WINDOW // DAY),
                       chance.choice(["ada", "ada", "a\0" + "x" * 600]))
            method = chance.choice(["hit"] * 8 + ["test", "stats"] * 3)
            if chance.random() < 0.02:
                method = chance.choice(["clear", "clear", "check", "reset"])
            if method in ("check", "reset"):
                yield Call(method, values=[ours.storage._cache.stats()["entries"]])
            else:
                cost = {"cost": chance.choice([1, 1, 1, 2, 5, 21])}
                yield Call(method, subject, cost if method in ("hit", "test") else {})

    ours.hit(limits.parse("1/hour")), theirs.hit(limits.parse("1/hour"))  # Creates the cache.
    is_exact = strategy == "fixed-window"
    compare(itertools.islice(calls(), count), Side(theirs), Side(ours),
            {} if is_exact else SECTIONS["limits"])
