"""Tagged cache entries move between the engines, and invalidated ones do not."""
import pytest
from harness.redis_server import Cluster, Redis, wait_until
from api.redis.test_migrate import ok, rukun, url_of
from api.redis.test_migrate_jobs import migrate, start

KEYS = [f"k{number}" for number in range(600)]


def tags_of(number):
    return ["all", f"t:{{{number % 4}}}"]


def invalidate(node, tag):
    wait_until(lambda: node.post("/cache/invalidate", {"cache": "c", "tags": [tag]}).status == 200)


def check(node, *remainders):
    wait_until(lambda: node.post("/cache/get", {"key": "k"}).status == 200)
    lines = ok(node, "/cache/get", cache="c", keys=KEYS)["entries"]
    assert [line.get("tags") for line in lines] == [
        tags_of(number) if number % 4 in remainders else None for number in range(len(KEYS))]


def save_tagged(tmp_path):
    with start(tmp_path / "old") as nodes:
        invalidate(nodes["n1"], "unused")
        ok(nodes["n1"], "/cache/put", cache="c", entries=[
            {"key": key, "value": 1, "ttl_ms": 3600000, "tags": tags_of(number)}
            for number, key in enumerate(KEYS)])
        invalidate(nodes["n1"], "t:{0}")
        rukun("snapshot", "save", tmp_path / "backup", cluster=nodes)


@pytest.mark.parametrize("kind", [Redis, pytest.param(Cluster, marks=pytest.mark.slow)])
def test_tags_there_and_back(tmp_path, kind):
    save_tagged(tmp_path)
    with kind() if kind is Redis else kind(replicas=0) as redis:  # A failover stops a migration.
        migrate(tmp_path / "backup", "--to", url_of(redis))
        with start(tmp_path / "redis", url=url_of(redis)) as nodes:
            check(nodes["n1"], 1, 2, 3)
            invalidate(nodes["n1"], "t:{1}")
        migrate(url_of(redis), "--drop-definitions", "--to", tmp_path / "back")
    with start(tmp_path / "embedded", tmp_path / "back") as nodes:
        check(nodes["n1"], 2, 3)
        invalidate(nodes["n1"], "t:{2}")
        check(nodes["n1"], 3)


def test_a_restore_keeps_tags_and_invalidations(tmp_path):
    save_tagged(tmp_path)
    with start(tmp_path / "new", tmp_path / "backup") as nodes:
        check(nodes["n1"], 1, 2, 3)
        invalidate(nodes["n1"], "t:{1}")
        check(nodes["n1"], 2, 3)
