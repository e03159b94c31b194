"""Routes, outboxes, tenants, limits and the definitions of group 0 move between the engines."""
import json
import re
import subprocess

import pytest
from harness.redis_server import Cluster as RedisCluster
from harness.redis_server import Redis, wait_until
from harness.rukun_cluster import ROOT, RUKUND
from api.redis.test_migrate import HOUR, Cluster, ok, rukun, url_of

SOURCE, FULL = "ev{e}:nts", "fu{l}:l"
WAITING = 300  # more than a page of the export
LIMITS = {"in_flight_max": 50, "rate_max": 1000, "tenant_in_flight_max": 20, "tenant_rate_max": 99}
BATCH = {"topic": "batch", "max": 9, "group_batch": True, "details": True}
FIRST_DELIVERED_AT = []  # of the messages that fill has consumed with BATCH


def info(node, topic):
    return ok(node, "/queue/info", topic=topic)


def every_setting():
    """A distinct value for each row of the table, within its limits and not its default."""
    table = (ROOT / "core/api/topic_settings.def").read_text()
    names = re.findall(r"^    X\(\w+, (\w+),", table, re.MULTILINE)
    assert {"visibility_ms", "tenant_rate_max"} < set(names)
    return {name: 7000 + row for row, name in enumerate(names)}


def fill(node):
    wait_until(lambda: node.post("/queue/configure", {"topic": "fair", **LIMITS}).status == 200)
    ok(node, "/queue/configure", topic="settings", **every_setting())
    ok(node, "/queue/publish", topic="fair",
       messages=[{"data": i, "tenant": "big" if i < 5 else "small"} for i in range(6)])
    ok(node, "/queue/configure", topic="work", dead_topic="letters")
    ok(node, "/queue/publish", topic="work", data="bad", tenant="t")
    ok(node, "/queue/nack", id=ok(node, "/queue/consume", topic="work")["id"], dead=True)
    ok(node, "/queue/publish", topic="batch", messages=[{"data": 1, "group": "g"}] * 2)
    wait_until(lambda: node.post("/queue/consume", {**BATCH, "topic": "work"}).status == 200)
    taken = ok(node, "/queue/consume", **BATCH)["messages"]
    FIRST_DELIVERED_AT[:] = [line["first_delivered_at"] for line in taken]
    ok(node, "/queue/publish", topic="suspect", data=1)
    for _ in range(2):
        assert ok(node, "/queue/consume", topic="suspect", visibility_ms=100, wait_ms=15000)["id"]
    wait_until(lambda: info(node, "suspect")["ready"] == 1)
    for to in (FULL, "other"):
        ok(node, "/queue/configure", topic=to, messages_max=1)
        ok(node, "/queue/subscribe", topic=SOURCE, to=to, filter={"kind": {"prefix": "a"}})
    ok(node, "/queue/publish", topic=SOURCE, data="unrouted")
    ok(node, "/queue/publish", topic=SOURCE, messages=[
        {"data": i, "headers": {"kind": "ab"}, "tenant": "t", "priority": 2, "ttl_ms": HOUR}
        for i in range(WAITING + 1)])
    ok(node, "/quota/set", prefix="team/", bytes_max=1 << 30, objects_max=3)
    ok(node, "/queue/publish", topic="team/t", messages=[{"data": 1}] * 2)
    ok(node, "/cache/put", key="team/k", value=1)
    ok(node, "/schedule/set", name="nightly", cron="0 3 29 2 *", topic="work", data=1)
    wait_until(lambda: info(node, SOURCE)["outbox"] == 2 * WAITING)
    wait_until(lambda: "outbox" not in info(node, "work"))


def shown(node):
    assert info(node, "settings").items() >= every_setting().items()
    outboxes = ok(node, "/queue/outbox", topic=SOURCE)["outboxes"]
    quotas = ok(node, "/quota/list")["quotas"]
    return {
        "topics": [info(node, topic) for topic in ("fair", "work", "letters", SOURCE, FULL)],
        "unrouted": ok(node, "/queue/stats", topic=SOURCE)["unrouted"],
        "outboxes": [(line["to"], line["count"], line["bytes"]) for line in outboxes],
        "tenants": ok(node, "/queue/tenants", topic="fair")["tenants"],
        "subscriptions": ok(node, "/queue/subscriptions")["subscriptions"],
        "quotas": [(line["prefix"], line["bytes_max"], line["objects_max"], line["objects"])
                   for line in quotas],
        "schedules": ok(node, "/schedule/list")["schedules"],
    }


def check_it_works(node):
    assert ok(node, "/queue/consume", topic="suspect")["alone"]
    under_quota = {"topic": "team/t", "data": 1}
    assert "3 of 3 objects" in node.post("/queue/publish", under_quota)["detail"]
    ok(node, "/cache/delete", key="team/k")
    wait_until(lambda: node.post("/queue/publish", under_quota).status == 200)
    taken = ok(node, "/queue/consume", topic="fair", max=3)["messages"]
    assert [line["tenant"] for line in taken] == ["big", "small", "big"]
    taken = ok(node, "/queue/consume", **BATCH)["messages"]
    assert [line["attempt"] for line in taken] == [2, 2]
    assert [line["first_delivered_at"] for line in taken] == FIRST_DELIVERED_AT
    assert all(line["published_at"] <= line["first_delivered_at"] for line in taken)
    assert ok(node, "/queue/redrive", topic="letters")["count"] == 1
    assert ok(node, "/queue/consume", topic="work", wait_ms=20000)["message"] == "bad"
    ok(node, "/queue/publish", topic=SOURCE, data=WAITING + 1, headers={"kind": "a"})
    for to in (FULL, "other"):
        ok(node, "/queue/configure", topic=to, messages_max=0)
    wait_until(lambda: "outbox" not in info(node, SOURCE))
    for to in (FULL, "other"):
        taken = ok(node, "/queue/consume", topic=to, max=1000)["messages"]
        assert [line["message"] for line in taken] == list(range(WAITING + 2))
        assert (taken[1]["tenant"], taken[1]["priority"]) == ("t", 2)


def start(folder, backup=None, url=None):
    flags = ["--engine", "redis", "--redis-url", url] if url else []
    cluster = Cluster(1, folder=folder, flags=flags, start=False)
    if backup:
        rukun("snapshot", "restore", backup, "--data", cluster["n1"].data)
    cluster.start()
    cluster.wait_ready()
    wait_until(lambda: cluster["n1"].post("/queue/tenants", {"topic": "none"}).status == 404)
    return cluster


def migrate(*words):
    return json.loads(rukun("migrate", *words, "-o", "json"))


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    folder = tmp_path_factory.mktemp("saved")
    with start(folder / "old") as old:
        fill(old["n1"])
        rukun("snapshot", "save", folder / "backup", cluster=old)
        return folder / "backup", shown(old["n1"])


@pytest.mark.full
@pytest.mark.parametrize("kind", [Redis, pytest.param(RedisCluster, marks=pytest.mark.slow)])
def test_there_and_back_with_definitions(saved, tmp_path, kind):
    backup, before = saved
    definitions, recovered, back = (tmp_path / name for name in ("defs", "recovered", "back"))
    with kind() if kind is Redis else kind(replicas=0) as redis:  # A failover stops a migration.
        url = url_of(redis)
        there = migrate(backup, "--to", url, "--definitions", definitions)
        assert (there["outbox_entries"], there["watermarks"]) == (2 * WAITING, 3)
        with start(tmp_path / "redis", definitions, url) as nodes:
            assert shown(nodes["n1"]) == before
            fence = ok(nodes["n1"], "/lock/acquire", resource="r", owner="o")["fence"]
            nodes["n1"].stop()
            subprocess.run([RUKUND, "recover", nodes["n1"].data, "--to", recovered], check=True)
        again = migrate(url, "--to", back, "--definitions", recovered)
        assert (again["outbox_entries"], again["watermarks"]) == (2 * WAITING, 3)
        assert again["fence_floor"] >= fence
        migrate(back, "--to", url_of(redis, "second:"), "--definitions", tmp_path / "defs2")
        with start(tmp_path / "second", tmp_path / "defs2", url_of(redis, "second:")) as nodes:
            check_it_works(nodes["n1"])
    with start(tmp_path / "embedded", back) as nodes:
        assert shown(nodes["n1"]) == before
        check_it_works(nodes["n1"])


def test_routes_stay_behind_without_their_definitions(saved, tmp_path):
    with Redis() as redis:
        url = url_of(redis)
        assert "already exists" in rukun("migrate", saved[0], "--to", url, "--definitions",
                                         saved[0], code=1)
        assert "--drop-definitions" in rukun("migrate", saved[0], "--to", url, code=2)
        assert "--definitions FILE" in rukun("migrate", url, "--to", tmp_path / "f", code=2)
        left = rukun("migrate", saved[0], "--to", url, "--drop-definitions")
        left = left.split("not migrated:")[1]
        assert "2 routes of topics" in left and "--definitions" in left
        with start(tmp_path, url=url) as nodes:
            ok(nodes["n1"], "/queue/publish", topic=SOURCE, data=1, headers={"kind": "a"})
            source = info(nodes["n1"], SOURCE)
            assert (source["ready"], source["outbox"]) == (1, 2 * WAITING)


def test_every_setting_survives_a_backup(saved, tmp_path):
    with start(tmp_path / "restored", saved[0]) as nodes:
        assert shown(nodes["n1"]) == saved[1]


@pytest.mark.full
def test_a_setting_that_is_not_stored_migrates_as_its_default(saved, tmp_path):
    with Redis() as redis:
        migrate(saved[0], "--to", url_of(redis), "--drop-definitions")
        [key] = redis("KEYS", "*q:{settings}:info")
        assert redis("HDEL", key, "retry_ms") == 1
        migrate(url_of(redis), "--to", tmp_path / "back", "--drop-definitions")
    with start(tmp_path / "embedded", tmp_path / "back") as nodes:
        assert info(nodes["n1"], "settings").items() >= {
            **every_setting(), "retry_ms": 1000}.items()
