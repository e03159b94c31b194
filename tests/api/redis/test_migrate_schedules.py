"""Running schedules move to Redis and back without losing or repeating a firing."""
import subprocess

import pytest
from harness.redis_server import Redis, wait_until
from harness.rukun_cluster import RUKUND
from api.redis.test_migrate import ok, rukun, url_of
from api.redis.test_migrate_jobs import migrate, start

EVERY_MS = 200
TICKING = {"every_ms": EVERY_MS, "missed": "all"}


def schedules(node):
    return {line["name"]: line for line in ok(node, "/schedule/list")["schedules"]}


def wait_for_firings(node):
    """Waits until every running schedule has caught up, and has fired again."""
    now = ok(node, "/schedule/set", name="clock", topic="clock", every_ms=10**9)["next_at"] - 10**9
    ok(node, "/schedule/delete", name="clock")
    wait_until(lambda: all(line["paused"] or line.get("last_at", 0) > now
                           for line in schedules(node).values()))


def recover(nodes, path):
    nodes["n1"].stop()
    subprocess.run([RUKUND, "recover", nodes["n1"].data, "--to", path], check=True)


def times_in(node, topic):
    return [int(message["headers"]["rukun-scheduled-at"])
            for message in ok(node, "/queue/consume", topic=topic, max=1000)["messages"]]


@pytest.mark.full
def test_each_time_fires_once_across_migrations(tmp_path):
    backup, definitions, stale, back = (tmp_path / name for name in ("a", "b", "c", "d"))
    firsts = {}

    def add(node, name, **fields):
        firsts[name] = ok(node, "/schedule/set", name=name, topic=name, **fields)["next_at"]

    with start(tmp_path / "old") as nodes:
        node = nodes["n1"]
        wait_until(lambda: node.post("/schedule/list", {}).status == 200)
        add(node, "inter{v}al", **TICKING)
        add(node, "cron", cron="* * * * * *", timezone="Asia/Tokyo", missed="all")
        add(node, "single", overlap="skip", **TICKING)
        add(node, "paused", cron="0 3 29 2 *")
        ok(node, "/schedule/pause", name="paused")
        wait_for_firings(node)
        rukun("snapshot", "save", backup, cluster=nodes)
    with Redis() as redis:
        url = url_of(redis)
        migrate(backup, "--to", url, "--definitions", definitions)
        with start(tmp_path / "redis", definitions, url) as nodes:
            add(nodes["n1"], "added", **TICKING)
            # The definitions are older than the data in Redis, as a nightly backup would be.
            recover(nodes, stale)
            nodes.start()
            wait_for_firings(nodes.wait_ready()["n1"])
        migrate(url, "--to", back, "--definitions", stale)
    with start(tmp_path / "new", back) as nodes:
        node = nodes["n1"]
        wait_for_firings(node)
        assert schedules(node)["paused"]["paused"] and times_in(node, "paused") == []
        assert times_in(node, "single") == [firsts["single"]]
        for name, step in (("inter{v}al", EVERY_MS), ("added", EVERY_MS), ("cron", 1000)):
            last_at = schedules(node)[name]["last_at"]
            times = times_in(node, name)
            assert times == list(range(firsts[name], times[-1] + 1, step)) and times[-1] >= last_at
