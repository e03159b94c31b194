"""The cluster records its last complete backup, and reports its age."""

import json
import os
import subprocess

import pytest

from harness.clocks import Clock
from harness.rukun_cluster import ROOT, RUKUND, Cluster, wait_until
from api.backup.test_backup import RUKUN, ok, rukun
from api.queues.test_calendar import HOUR, HOUR_MS, reboot, start, step

pytestmark = pytest.mark.embedded("the data is in Redis")

METRIC = "rukun_last_backup_timestamp_seconds"


def last_backup(node):
    return node.get("/health").data["last_backup_at"]


def test_only_a_complete_backup_is_recorded(cluster, tmp_path):
    node = cluster["n1"]
    assert node.get("/snapshot?confirm=true").status == 200
    # This stands for a file that fails verification.
    done = subprocess.run([RUKUN, "--endpoints", node.rpc, "snapshot", "save", tmp_path / "bad"],
                          env=os.environ | {"RUKUN_RUKUND": "false"}, capture_output=True)
    assert done.returncode == 1 and (tmp_path / "bad.invalid").exists()
    ok(node, "/quota/delete", prefix="a write of group 0, after any record")
    assert last_backup(cluster.leader()) == 0 and node.metric(METRIC) == 0

    assert "did not record" not in rukun("snapshot", "save", tmp_path / "good", cluster=cluster)
    wait_until(lambda: all(map(last_backup, cluster)))
    first = last_backup(node)
    assert {one.metric(METRIC) for one in cluster} == {first // 1000}
    assert "Last backup: " in rukun("doctor", cluster=cluster)

    # Released CLIs and curl send no confirmation.
    assert cluster["n2"].get("/snapshot").status == 200
    wait_until(lambda: last_backup(node) > first)


@pytest.mark.full
def test_doctor_warns_of_an_old_backup_until_the_timer_runs(tmp_path):
    def run_timer(**more):
        environment = {"PATH": f"{RUKUN.parent}:{RUKUND.parent}:{os.environ['PATH']}",
                       "RUKUN_ENDPOINTS": node.rpc, "RUKUN_BACKUP_KEEP": "2",
                       "RUKUN_BACKUP_DIR": str(directory)}
        return subprocess.run([ROOT / "debian/rukun-backup"], env=os.environ | environment | more,
                              capture_output=True).returncode

    def report():
        return json.loads(rukun("doctor", "-o", "json", cluster=cluster))

    directory = tmp_path / "my backups"
    directory.mkdir()
    old = ["rukun-29990101T000000Z", "rukun-29990102T000000Z"]  # named by a fast clock
    for name in *old, "rukun-20200103T000000Z.part", "notes":
        (directory / name).touch()
    with Cluster(1, start=False) as cluster:
        node = cluster["n1"]
        Clock(tmp_path, -4 * 86400).attach(node)
        cluster.start()
        rukun("snapshot", "save", tmp_path / "first", cluster=cluster.wait_ready())
        wait_until(lambda: last_backup(node))
        assert run_timer(RUKUN_RUKUND="false") != 0
        assert all((directory / name).exists() for name in old)

        node.stop()
        node.prefix = []
        cluster.start()
        cluster.wait_ready()
        assert "the last complete backup is 4 days old" in str(report()["findings"])
        assert run_timer() == 0
        wait_until(lambda: "backup" not in str(report()["findings"]))
        assert report()["last_backup"]["age_ms"] < 3_600_000
    notes, new, kept = sorted(path.name for path in directory.iterdir() if not path.suffix)
    assert (notes, kept) == ("notes", old[1])
    rukun("snapshot", "verify", directory / new)


@pytest.mark.full
def test_the_time_of_the_last_backup_survives_wrong_clocks(tmp_path):
    def save():
        before = last_backup(node)
        assert node.get("/snapshot").status == 200
        return wait_until(lambda: last_backup(node) != before and last_backup(node))

    clock = Clock(tmp_path, -72 * HOUR)
    with start(clock) as cluster:
        node = cluster.wait_ready()["n1"]
        saved_at = save()
        step(cluster, clock, 0)
        for ahead in 72 * HOUR, 0, -1000 * HOUR, 0:
            reboot(cluster, clock, ahead)
        assert last_backup(node) == saved_at
        step(cluster, clock, 72 * HOUR)
        save()
        step(cluster, clock, 0)
        assert 0 <= clock.now_ms() + 2000 - last_backup(node) < HOUR_MS
