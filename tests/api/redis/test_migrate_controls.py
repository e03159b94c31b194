"""Plans, pauses, used buckets and debounced jobs survive a restore and both migrations."""
import pytest
from api.redis.test_migrate import ok, rukun, url_of
from api.redis.test_migrate_jobs import migrate, start
from harness.redis_server import Cluster, Redis, wait_until

DAY_MS = 86_400_000
TOPIC = "hoo{k}s"
KEY = {"key": "doc", "replace": True}
PLANS = 300  # more than a page of the export


def call(node, verb, topic=TOPIC, **fields):
    return ok(node, f"/queue/{verb}", topic=topic, **fields)


def save(tmp_path):
    with start(tmp_path / "old") as nodes:
        node = nodes["n1"]
        nodes.wait_version()
        for number in range(PLANS):
            call(node, "plan", tenant=f"t{number:03}", rate_max=1, rate_period_ms=DAY_MS)
        call(node, "publish", messages=[{"data": "daily", "tenant": "t000"}] * 2)
        call(node, "ack", id=call(node, "consume")["id"])
        call(node, "pause", tenant="t001")
        call(node, "pause", group="g", for_ms=DAY_MS)
        call(node, "publish", messages=[{"data": 1, "tenant": "t001"}, {"data": 2, "group": "g"}])
        call(node, "configure", topic="daily", rate_max=1, rate_period_ms=DAY_MS)
        call(node, "publish", topic="daily", messages=[{"data": 1}] * 2)
        call(node, "ack", topic="daily", id=call(node, "consume", topic="daily")["id"])
        call(node, "pause", topic="timed", for_ms=DAY_MS)
        call(node, "publish", topic="index", data="saved", unique=KEY)
        rukun("snapshot", "save", tmp_path / "backup", cluster=nodes)


def check(nodes, data):
    node = nodes["n1"]
    wait_until(lambda: node.post("/queue/controls", {"topic": TOPIC}).status == 200)
    group, first, second, *rest = call(node, "controls", limit=1000)["controls"]
    assert (group["group"], "resume_at" in group, len(rest)) == ("g", True, PLANS - 2)
    assert first == {"tenant": "t000", "rate_max": 1, "rate_period_ms": DAY_MS, "paused": False}
    assert second["paused"] and "resume_at" not in second
    assert "resume_at" in call(node, "info", topic="timed")
    for topic, ready in (TOPIC, 3), ("daily", 1):
        assert call(node, "info", topic=topic)["ready"] == ready
        assert call(node, "consume", topic=topic)["message"] is None
    assert call(node, "publish", topic="index", data=data, unique=KEY)["replaced"]
    [job] = call(node, "peek", topic="index")["messages"]
    assert job["message"] == data and "group" not in job


@pytest.mark.parametrize("kind", [Redis, pytest.param(Cluster, marks=pytest.mark.slow)])
def test_there_and_back(tmp_path, kind):
    save(tmp_path)
    with kind() if kind is Redis else kind(replicas=0) as redis:  # A failover stops a migration.
        migrate(tmp_path / "backup", "--to", url_of(redis))
        with start(tmp_path / "redis", url=url_of(redis)) as nodes:
            check(nodes, "on Redis")
        migrate(url_of(redis), "--drop-definitions", "--to", tmp_path / "back")
    with start(tmp_path / "embedded", tmp_path / "back") as nodes:
        check(nodes, "back")
        call(nodes["n1"], "resume", group="g")
        assert call(nodes["n1"], "consume")["message"] == 2


def test_a_restore(tmp_path):
    save(tmp_path)
    with start(tmp_path / "new", tmp_path / "backup") as nodes:
        check(nodes, "restored")
