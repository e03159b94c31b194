"""The diagnosis names the caches that cannot evict, from 80% of their limit."""

import pytest
from harness.alerts import expect_alerts, needs_promtool, unchanging
from harness.browser import CHROMIUM
from harness.redis_server import Redis
from harness.rukun_cluster import Node, wait_until
from api.queues.test_consumers import ADMIN, flags, ok, post  # noqa: F401
from api.monitoring.test_diagnosis import Fresh, diagnose, reasons, team, texts
from api.monitoring.test_doctor_outages import doctor
from api.monitoring.test_findings import COMPLETE, finding, scrape_until
from api.ui.test_page_jobs import browser, shows  # noqa: F401

embedded = pytest.mark.embedded("Redis has no limit for one cache")
SHARE = 1 << 20  # of each of three data groups
VALUE = "x" * 10_000


def start(fresh: Fresh, *more: str) -> Node:
    node = fresh(size=1, flags=["--groups", "3", *more]).wait_ready()["n1"]
    if "--engine" not in more:  # The policy needs a newer state machine version than the first.
        wait_until(lambda: post(node, "cache.configure", cache="c", policy="none").status == 200)
    return node


def fill(node: Node, cache: str, percent: int, policy: str = "none") -> None:
    """The tag puts all keys into one data group, so the cache as a whole stays two thirds empty."""
    ok(node, "cache.configure", cache=cache, policy=policy, bytes_max=3 * SHARE)
    while (stats := ok(node, "cache.stats", cache=cache))["bytes"] * 100 < SHARE * percent:
        key = f"{{tag}}{stats['entries']}"
        if post(node, "cache.put", cache=cache, key=key, value=VALUE).status == 507:
            return


def levels(node: Node, token: str = ADMIN) -> dict[str, str]:
    return {one["cache"]: one["level"] for one in diagnose(node, token)["findings"]
            if one["check"] == "caches"}


@embedded
@pytest.mark.nightly
def test_the_fullest_data_group_decides(fresh: Fresh) -> None:
    node = start(fresh)
    for cache, percent, policy in [("roomy", 78, "none"), ("high", 80, "none"),
                                   ("full", 100, "none"), ("evicting", 90, "lru")]:
        fill(node, cache, percent, policy)
    rows = {row["cache"]: row for row in ok(node, "cache.list")["caches"]}
    assert rows["high"]["fullest_bytes_max"] == SHARE > rows["high"]["fullest_bytes"] > SHARE * 0.79
    assert "fullest_bytes" not in rows["evicting"]
    assert list(levels(node).items()) == [("full", "wrong"), ("high", "note")]
    doctor(node.rpc, 1, "cache full cannot evict and is full", "in its fullest data group",
           "warning: cache high cannot evict and is nearly full", absent=["roomy", "evicting"])
    scrape_until(node, finding("caches", "error", cache="full"),
                 finding("caches", "warning", cache="high"))

    ok(node, "cache.configure", cache="full", bytes_max=6 * SHARE)  # as the advice says
    assert levels(node) == {"high": "note"}


@embedded
def test_a_team_sees_only_its_own_caches(fresh: Fresh, flags: list[str]) -> None:  # noqa: F811
    """The small caches fill more than one page of the list."""
    node = start(fresh, *flags)
    ok(node, "token.create", name="first", role="admin")
    for number in range(120):
        ok(node, "cache.put", cache=f"a:{number}", key="k", value=1)
    for cache in "a:results", "b:results", "c:results":
        fill(node, cache, 85)
    token = team(node, "team", "cache.* c:", "cache.* a:", "cache.* a:res", "queue.* b:")
    report = diagnose(node, token)
    assert sorted(text.split()[1] for text in texts(report, "caches")) == ["a:results", "c:results"]
    assert "caches" not in reasons(report) and "b:results" not in str(report)
    assert len(levels(node)) == 3
    assert reasons(diagnose(node, team(node, "blind", "queue.*")))["caches"] == "forbidden"


@embedded
def test_a_cache_that_could_evict_dominates_its_quota(fresh: Fresh) -> None:
    def warned() -> list[tuple[str, str]]:
        return [(one["cache"], one["level"]) for one in diagnose(node)["findings"]
                if one["check"] == "quotas" and "bytes_max" in one["advice"]]

    node = start(fresh)
    for prefix, cache, percent, policy in [("a:", "pages", 55, "lru"), ("b:", "tasks", 55, "none"),
                                           ("c:", "pages", 40, "lru"), ("c:", "rows", 40, "lru")]:
        fill(node, prefix + cache, percent, policy)
        ok(node, "quota.set", prefix=prefix, bytes_max=SHARE)
    wait_until(lambda: warned() == [("a:pages", "note")])
    ok(node, "quota.set", prefix="a:", bytes_max=2 * SHARE)
    wait_until(lambda: warned() == [])
    ok(node, "quota.set", prefix="a:", objects_max=100)
    wait_until(lambda: warned() == [("a:pages", "note")])


def test_all_caches_share_the_limit_of_redis(fresh: Fresh) -> None:
    with Redis(maxmemory="32mb") as redis:
        node = start(fresh, "--engine", "redis", "--redis-url", redis.url(query="check-ms=200"))
        ok(node, "cache.put", cache="results", key="k", value=VALUE)
        wait_until(lambda: ok(node, "cache.list")["caches"])
        for percent, expected in (65, {}), (76, {"results": "note"}), (92, {"results": "wrong"}):
            while (used := int(redis("INFO", "memory").split("used_memory:")[1].split()[0])) \
                    < (32 << 20) * percent // 100:
                redis("SET", used, "x" * 50_000)
            wait_until(lambda: ok(node, "cache.list")["caches"][0]["fullest_bytes"] > used * 0.97)
            wait_until(lambda: levels(node) == expected)
        assert post(node, "cache.put", cache="results", key="new", value=VALUE).status == 507
        doctor(node.rpc, 1, "cache results cannot evict and is full", "maxmemory of Redis")


@embedded
@needs_promtool
@pytest.mark.full
def test_each_cache_raises_one_alert(fresh: Fresh) -> None:
    node = start(fresh)
    fill(node, "high", 85)
    fill(node, "full", 100)
    expect_alerts(unchanging({"n1": scrape_until(node, COMPLETE)}, 20), 20,
                  {"alertname": "RukunCacheNearlyFull", "cache": "high"},
                  {"alertname": "RukunCacheFull", "cache": "full"},
                  among="Rukun(Cache|Diagnosis).*")


@embedded
@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="no chromium")
def test_the_overview_links_to_the_cache(fresh: Fresh, browser) -> None:  # noqa: F811
    node = start(fresh)
    fill(node, "results", 100)
    page = browser.open(f"http://{node.http}/ui")
    shows(page, ".problems", "Cache results cannot evict and is full")
    page.wait("document.querySelector('.problems a').hash === '#/caches/results'")
