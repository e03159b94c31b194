"""A backlog that is on disk moves to Redis and back."""
import json

from api.redis.test_migrate import Cluster, on_redis, rukun, url_of, wait_until

import pytest
from harness.cold_data import FLAGS, ColdData, segment_files  # isort: skip


@pytest.mark.full
def test_messages_on_disk_go_to_redis_and_back(redis, tmp_path):
    saved, back = tmp_path / "saved", tmp_path / "back"
    with Cluster(1, flags=FLAGS, folder=tmp_path / "old") as old:
        node = old.wait_ready()["n1"]
        data = ColdData(node)
        wait_until(lambda: sum(f.stat().st_size for f in segment_files(node)) > 8e6,
                   what="segments")
        rukun("snapshot", "save", saved, cluster=old)
    assert json.loads(rukun("migrate", saved, "--to", url_of(redis), "-o", "json"))[
        "messages"] == sum(map(len, data.ids.values()))
    assert "2000 messages" in rukun("migrate", url_of(redis), "--drop-definitions", "--to", back,
                                    "--dry-run")
    rukun("migrate", url_of(redis), "--drop-definitions", "--to", back, "--groups", "2")
    groups = json.loads(rukun("snapshot", "verify", back, "-o", "json"))["groups"]
    assert sum(group["bytes"] for group in groups) < 10e6  # the rest is in segments
    with on_redis(redis, tmp_path / "redis", size=1) as moved:
        data.check(moved.wait_ready()["n1"])
    with Cluster(1, flags=FLAGS, folder=tmp_path / "new", start=False) as new:
        rukun("snapshot", "restore", back, "--data", new["n1"].data)
        new.start()
        data.check(new.wait_ready()["n1"])
