"""What a Redis may be like: a user with few rights, an old version, no memory left, and a server
that is started again while all its keys are looked through."""

import re
import subprocess
import threading
import time

import pytest
from harness.redis_server import Redis, Tap, wait_until

from harness.paths import ROOT
from harness.rukun_cluster import RUKUND, SLOW, Cluster
from harness.stores import documented_rights


def ok(node, path, **fields):
    answer = node.post(path, fields)
    assert answer.status == 200, f"{path} {fields}: {answer}"
    return answer.data


def on(url, size=1):
    return Cluster(size, flags=["--engine", "redis", "--redis-url", url])


def use_all(node):
    """Something of each area, with what takes the rarer ways through the scripts."""
    ok(node, "/lock/acquire", resource="r", owner="o")
    ok(node, "/lock/release", resource="r", owner="o")
    ok(node, "/queue/configure", topic="t", deliveries_max=1)
    ok(node, "/queue/publish", topic="t", data=1, ttl_ms=50, publish_id="p", group="g")
    ok(node, "/queue/publish", topic="t", data=2, delay_ms=1, fence=7)
    time.sleep(0.1)
    job = ok(node, "/queue/consume", topic="t", wait_ms=5000)
    assert job["message"] == 2
    ok(node, "/queue/nack", id=job["id"], delay_ms=0)
    wait_until(lambda: ok(node, "/queue/info", topic="t")["dead"], what="a dead letter")
    assert ok(node, "/queue/redrive", topic="t")["count"] >= 1
    ok(node, "/queue/configure", topic="t", keep_ms=60000)
    taken = ok(node, "/queue/consume", topic="t")
    ok(node, "/queue/progress", id=taken["id"], value=0.5)
    ok(node, "/queue/ack", id=taken["id"], value="done")
    assert ok(node, "/queue/job", id=taken["id"])["result"] == "done"
    ok(node, "/queue/purge", topic="t")
    ok(node, "/cache/put", k="a", v=1, ttl_ms=60000, soft_ttl_ms=30000, fence=3)
    ok(node, "/cache/touch", k="a", ttl_ms=70000)
    assert ok(node, "/cache/add", k="n", delta=2)["value"] == 2
    assert ok(node, "/cache/get", k="b", fill_ms=1000)["fill_token"]
    ok(node, "/cache/delete", k="a")
    assert ok(node, "/cache/invalidate")["count"] == 1


def test_the_documented_rights_are_enough(redis):
    redis("ACL", "SETUSER", "rukun", *documented_rights())
    url = f"redis://rukun:secret@{redis.address}?prefix=app:"
    with on(url, 3) as nodes:
        nodes.wait_ready()
        use_all(nodes["n2"])
    refused = [entry[entry.index("object") + 1] for entry in redis("ACL", "LOG")]
    assert refused == []


def test_each_command_of_the_scripts_is_a_documented_right(redis):
    """Some are rare: Redis itself says whether the user may."""
    redis("ACL", "SETUSER", "rukun", *documented_rights(), "+spublish")  # only for a Cluster
    text = "".join(path.read_text() for path in (ROOT / "server/redis/lua").rglob("*.lua"))
    commands = set(re.findall(r"call\('([A-Z]+)'", text))
    assert len(commands) > 30
    with redis.connect() as connection:
        connection("AUTH", "rukun", "secret")
        for command in sorted(commands):
            arity = abs(redis("COMMAND", "INFO", command)[0][1])
            connection.send(command, *["app:x"] * (arity - 1))
            try:
                connection.read()
            except Exception as error:  # noqa: B902
                assert not str(error).startswith("NOPERM"), error


def test_a_redis_without_lpos():
    """As before 6.0.6: messages that go from the middle of a list."""
    with Redis(rename_command='LPOS ""') as redis, on(redis.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        for i in range(5):
            ok(node, "/queue/publish", topic="t", data=i, **({"ttl_ms": 50} if i % 2 else {}))
        wait_until(lambda: ok(node, "/queue/info", topic="t")["ready"] == 3, what="two expire")
        taken = ok(node, "/queue/consume", topic="t", max=10)["messages"]
        assert [line["message"] for line in taken] == [0, 2, 4]
        assert redis("LLEN", "q:{t}") == 0


def test_a_redis_without_lpos_removes_a_message_near_the_end_of_a_list():
    with Redis(rename_command='LPOS ""') as redis, on(redis.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        ids = [ok(node, "/queue/publish", topic="t", data=i)["id"] for i in range(100)]
        ok(node, "/queue/delete", topic="t", id=ids[-2])
        assert redis("LLEN", "q:{t}") == 99


def test_a_full_redis_still_answers_those_who_would_fill():
    with Redis() as redis, on(redis.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        ok(node, "/cache/put", k="old", v="stale", soft_ttl_ms=1)
        ok(node, "/cache/put", k="n", v=1)
        redis("CONFIG", "SET", "maxmemory", "1")
        got = ok(node, "/cache/get", k="old", fill_ms=1000, wait_ms=1000)
        assert (got["value"], got["stale"], got.get("fill_token")) == ("stale", True, None)
        assert ok(node, "/cache/get", k="none", fill_ms=1000, wait_ms=1000)["found"] is False
        answer = node.post("/cache/add", {"k": "n", "delta": 1})
        assert (answer.status, answer["code"]) == (507, "full")
        ok(node, "/cache/configure", ttl_ms=3600000, policy="none")
        redis("CONFIG", "SET", "maxmemory", "0")
        redis("HSET", "cache:settings", *[part for i in range(4096) for part in (f"c{i}", 1)])
        redis("CONFIG", "SET", "maxmemory", "1")
        ok(node, "/cache/configure", ttl_ms=7200000)
        assert node.post("/cache/configure", {"cache": "new", "ttl_ms": 1}).status == 507
        redis("CONFIG", "SET", "maxmemory", "0")
        assert ok(node, "/cache/get", k="none", fill_ms=1000)["fill_token"]
        assert ok(node, "/cache/add", k="n", delta=1)["value"] == 2


def fill_cache(redis, count):
    with redis.connect() as connection:
        for i in range(count):
            words = ["value", 1, "encoding", "json", "version", i + 1]
            connection.send("HSET", f"cache:{{k{i}}}", *words)
        for _ in range(count):
            connection.read()


class Restarter:
    """Starts a Redis again when it is asked for the nth part of a scan."""

    def __init__(self, redis, nth):
        self.redis, self.left, self.error = redis, nth, "it was not started again"
        self.thread = threading.Thread(target=self.restart)

    def restart(self):
        try:
            self.redis.restart()
            self.error = None
        except Exception as error:  # the test has to know
            self.error = error

    def __call__(self, data):
        self.left -= data.count(b"SCAN\r\n")
        if self.left <= 0 and self.thread.ident is None:
            self.thread.start()
            self.thread.join()


@pytest.fixture
def tapped():
    with Redis(aof=True) as redis, Tap(redis) as tap:
        yield redis, tap


def test_invalidate_finds_all_though_redis_is_started_again(tapped):
    redis, tap = tapped
    with on(tap.url()) as nodes:
        node = nodes.wait_ready()["n1"]
        fill_cache(redis, 6000)
        tap.before = Restarter(redis, 4)
        answer = node.post("/cache/invalidate", {})
        # An outcome that is unknown is answered while Redis still reads its data.
        assert tap.before.thread.ident, "it was asked for so much"
        tap.before.thread.join()
        assert tap.before.error is None
        if answer.status == 200:
            assert redis("KEYS", "cache:{*}") == []
        else:
            assert answer["outcome"] == "unknown"


def test_a_migration_that_meets_a_restart_says_so(tapped, tmp_path):
    redis, tap = tapped
    with on(redis.url()) as nodes:
        nodes.wait_ready()
    fill_cache(redis, 1000)
    tap.before = Restarter(redis, 3)
    done = subprocess.run(
        [RUKUND.parent / "rukund", "migrate", tap.url(), "--drop-definitions", "--to",
         tmp_path / "out"],
        capture_output=True,
        text=True,
        timeout=60 * SLOW,
    )
    assert done.returncode != 0 and "start again" in done.stderr, done
