"""The libraries that are built on limits and cachelib. See test_backends.py."""

import datetime
import multiprocessing
import re
import time

import fastapi.testclient
import flask
import flask_caching
import flask_limiter
import limits
import pytest
import rukun
import rukun.backends.limits
import slowapi
from harness.waiting import wait_until
from places import ROOT
from rukun.backends.cachelib import RukunCache


def example(url):
    """The names that the example in the docs defines."""
    code = re.search(r"```python\n(.*?)```", (ROOT / "docs/clients/flask.md").read_text(), re.S)[1]
    names = {"__name__": __name__}
    exec(code.replace("rukun://10.0.0.1:7500/shop", url), names)
    return names


def flask_client(url):
    return example(url)["app"].test_client()


def slowapi_client(url, **options):
    app = fastapi.FastAPI()
    limiter = app.state.limiter = slowapi.Limiter(lambda: "ada", storage_uri=url, **options)

    @app.get("/visits")
    @limiter.limit("25/hour")
    def visits(request: fastapi.Request):
        return {}
    return fastapi.testclient.TestClient(app)


@pytest.mark.parametrize("create", [flask_client, slowapi_client])
def test_four_processes_admit_25_of_100_requests(url, create):
    client, context = create(url), multiprocessing.get_context("fork")
    statuses, together = context.Queue(), context.Barrier(4)

    def send():
        together.wait()
        statuses.put([client.get("/visits").status_code for _ in range(25)])

    processes = [context.Process(target=send) for _ in range(4)]
    for process in processes:
        process.start()
    seen = [status for _ in processes for status in statuses.get(timeout=120)]
    for process in processes:
        process.join()
    assert sorted(seen) == [200] * 25 + [429] * 75


@pytest.mark.parametrize("user", ["ada", "x" * 600, "a\0b"])
def test_a_fixed_window(url, user):
    storage = limits.storage.storage_from_string(url)
    limiter, item = limits.strategies.FixedWindowRateLimiter(storage), limits.parse("3/hour")
    assert storage.check() and limiter.test(item, user) and limiter.hit(item, user, cost=2)
    reset, remaining = limiter.get_window_stats(item, user)
    assert remaining == 1 and 3500 < reset - time.time() <= 3600
    assert limiter.hit(item, user) and not limiter.hit(item, user)
    limiter.clear(item, user)
    assert limiter.hit(item, user) and storage.reset() == 1
    short = limits.parse("1/second")
    assert limiter.hit(short, user)
    wait_until(lambda: limiter.hit(short, user), 30, "the next window")


@pytest.mark.parametrize("strategy", ["moving-window", "sliding-window-counter"])
def test_four_processes_share_a_window(url, strategy):
    """The moving window fills a segment."""
    limiter = limits.strategies.STRATEGIES[strategy](limits.storage.storage_from_string(url))
    context, item = multiprocessing.get_context("fork"), limits.parse("300/day")
    counts = context.Queue()
    processes = [context.Process(
        target=lambda: counts.put(sum(limiter.hit(item) for _ in range(100)))) for _ in range(4)]
    for process in processes:
        process.start()
    assert sum(counts.get(timeout=200) for _ in processes) == 300
    for process in processes:
        process.join()


def test_a_redis_url_is_rejected():
    with pytest.raises(ValueError, match="CACHE_RUKUN_URL"):
        flask_caching.Cache(flask.Flask(__name__), config={
            "CACHE_TYPE": "rukun.backends.flask_caching.RukunCache", "CACHE_REDIS_URL": "redis://"})


def test_sessions_and_cached_views_are_shared(url):
    first, second = example(url), example(url)
    browser, other = first["app"].test_client(), second["app"].test_client()
    assert browser.get("/visits").json == {"visits": 1}
    other.set_cookie("session", browser.get_cookie("session").value)
    assert [one.get("/visits").json["visits"] for one in (other, browser)] == [2, 3]
    assert browser.get("/prices").json == second["cache"].get("view//prices") == {"tea": 3}
    calls = []
    double = first["cache"].memoize(60)(lambda number: calls.append(number) or 2 * number)
    assert [double(2), double(2), len(calls)] == [4, 4, 1]
    first["cache"].delete_memoized(double)
    assert double(2) == 4 and len(calls) == 2
    assert second["cache"].clear() and first["cache"].get("view//prices") is None
    assert browser.get("/visits").json == {"visits": 4}


def test_cachelib(url):
    cache, other = RukunCache(url, key_prefix="a*"), RukunCache(url, key_prefix="ab")
    values = {"": None, "k" * 600: b"\xff", "a\0": True, "n": 1 << 70, "i": -5, "d": {"a": {1}}}
    assert cache.set_many(values) == list(values) and other.set("i", 1)
    assert cache.get_dict(*values) == values and cache.get("a\0") is True and cache.has("")
    assert not cache.add("i", 0) and cache.add("new", 0) and not cache.has("missing")
    assert (cache.inc("i", 7), cache.dec("counter"), cache.inc("d")) == (2, -1, None)
    for timeout, seconds in (None, 300), (0, 0), (datetime.timedelta(days=999), 365 * 86400):
        cache.set("t", 1, timeout)
        left = cache._cache._call("cache.get", key="a*t").get("ttl_ms", 0) / 1000
        assert left == pytest.approx(seconds, abs=60)
    assert cache.set("t", 1, -2) and not cache.has("t")
    assert cache.set("d", bytes(4 << 20)) is False and not cache.has("d")
    assert cache.delete("i") and not cache.delete("i") and cache.delete_many("n") == ["n"]
    assert cache.clear() and not any(map(cache.has, values)) and other.get("i") == 1


def test_an_outage(own_node):
    url, options = f"rukun://{own_node.rpc}", {"deadline": 5}
    storage = limits.storage.storage_from_string(url, wrap_exceptions=True, **options)
    app = flask.Flask(__name__)
    limiter = flask_limiter.Limiter(lambda: "ada", app=app, storage_uri=url,
                                    storage_options=options, in_memory_fallback_enabled=True)
    cache = flask_caching.Cache(app, config={
        "CACHE_TYPE": "rukun.backends.flask_caching.RukunCache", "CACHE_RUKUN_URL": url,
        "CACHE_OPTIONS": options})
    app.get("/")(limiter.limit("20/hour")(cache.cached(60)(lambda: "served")))
    assert app.test_client().get("/").text == "served" and storage.check()
    own_node.kill()
    began = time.monotonic()
    assert [app.test_client().get("/").status_code for _ in range(21)] == [200] * 20 + [429]
    assert time.monotonic() - began < 50, "each call waited for its deadline"
    assert storage.check() is False
    with pytest.raises(limits.errors.StorageError):
        storage.incr("key", 60)
    with pytest.raises(rukun.Error):
        cache.get("key")
    own_node.start()
    wait_until(storage.check, 60, "recovery")


def test_tls_and_tokens(secure):
    url, ca = secure
    cache = RukunCache(url, ca=ca)
    assert cache.set("a", [1]) and cache.get("a") == [1] and cache.clear()
    storage = limits.storage.storage_from_string(url, ca=ca)
    assert storage.check() and storage.incr("a", 60) == storage.get("a") == 1
    assert storage.acquire_entry("a", 1, 60) and storage.acquire_sliding_window_entry("a", 1, 60)
    large = RukunCache(url, ca=ca, max_value_bytes=4 << 20)
    assert large.set("a", bytes(2 << 20)) and large.get("a") == bytes(2 << 20) and large.delete("a")
