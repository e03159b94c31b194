"""The way out of a log entry that crashes every node. The bugs are in faulty.c."""

import hashlib
import http.client
import json
import os
import re
import signal
import subprocess

import pytest

from harness import rukun_cluster
from harness.rukun_cluster import BUILD, RUKUND, SLOW, wait_until
from harness.stores import redis_server
from api.backup.test_backup import ok, prepare, rukun

pytestmark = pytest.mark.embedded("requests write to Redis instead of the log")

FAULTY = BUILD / "tests/faults" / "rukund"
FLAGS = ["--groups", "2", "--log-format", "json", "--election-timeout-ms", "300"]


@pytest.fixture(autouse=True)
def faulty_nodes(monkeypatch):
    monkeypatch.setattr(rukun_cluster, "RUKUND", FAULTY)


def shell(command, directory, code=0):
    done = subprocess.run(command, shell=True, cwd=directory, text=True, capture_output=True,
                          env=os.environ | {"PATH": f"{FAULTY.parent}:{os.environ['PATH']}"},
                          timeout=60 * SLOW)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def advice(node):
    lines = [json.loads(line) for line in node.log_text().splitlines() if line.startswith("{")]
    return [line for line in lines if "rukund recover" in line.get("command", "")]


def wait_dead(node):
    node.wait_exit(70, -signal.SIGABRT, -signal.SIGSEGV, -signal.SIGKILL)


def poison(node, kind, path="/queue/publish", **fields):
    with pytest.raises((OSError, http.client.HTTPException)):
        node.post(path, fields or {"topic": "work", "data": f"fault:{kind}"})
    wait_dead(node)


def crash_again(node):
    node.start()
    wait_dead(node)


def fill(node):
    for i in range(10):
        ok(node, "/cache/put", k=f"k{i}", v=i)
        ok(node, "/queue/publish", topic="work", data=i)


def check_filled(node):
    assert [ok(node, "/cache/get", k=f"k{i}")["value"] for i in range(10)] == list(range(10))
    taken = ok(node, "/queue/consume", topic="work", max=100)["messages"]
    assert [line["message"] for line in taken] == list(range(10))


def restored(fresh, backup, size=1, flags=()):
    cluster = fresh(size=size, flags=[*FLAGS, *flags], start=False)
    prepare(cluster, backup)
    cluster.start()
    return cluster.wait_ready()["n1"]


def digests(directory):
    return {path: hashlib.md5(path.read_bytes()).digest()
            for path in directory.rglob("*") if path.is_file()}


@pytest.mark.parametrize("kind", ["assertion", "segfault", "no-memory", "oom-killer"])
def test_the_logged_command_recovers_the_data(fresh, tmp_path, kind):
    node = fresh(size=1, flags=FLAGS, folder=tmp_path / "it's here").wait_ready()["n1"]
    fill(node)
    poison(node, kind)
    assert advice(node) == []
    crash_again(node)
    if kind == "oom-killer":  # only the next process can report it
        crash_again(node)
    line = advice(node)[0]
    assert line["level"] == "error"

    before = digests(node.data)
    said = shell(line["command"], tmp_path)
    assert digests(node.data) == before
    assert f"group {line['group']}: INCOMPLETE up to entry {line['index'] - 1}," in said
    assert re.search(rf"omitted: entries {line['index']} to .* 1 queue.publish", said)
    assert said.count(": complete") == 2 and "trying again" not in said
    check_filled(restored(fresh, tmp_path / "rukun-recovered.backup"))
    assert "already exists" in shell(line["command"], tmp_path, code=1)

    # Without the hint, the command finds the entry itself.
    (node.data / "crash").unlink()
    said = shell(f'rukund recover "{node.data}" --to found', tmp_path)
    assert f"trying again with --before {line['group']}:{line['index']}\n" in said
    assert not list(tmp_path.glob("*.part"))
    check_filled(restored(fresh, tmp_path / "found"))


def test_each_group_comes_from_the_newest_log(fresh, tmp_path):
    cluster = fresh(flags=FLAGS).wait_ready()
    ok(cluster["n1"], "/cache/put", k="early", v=1)
    assert cluster["n1"].get("/snapshot").status == 200
    cluster["n3"].kill()
    fill(cluster["n1"])
    assert cluster["n1"].get("/snapshot").status == 200  # snapshots, with entries after them
    ok(cluster["n1"], "/cache/put", k="late", v=2)
    dirs = f"{cluster['n3'].data} {cluster['n1'].data}"
    assert "stop its node first" in shell(f"rukund recover {dirs} --to b", tmp_path, code=1)
    for node in cluster:
        node.kill()
    assert "already includes" in shell(f"rukund recover {dirs} --before 1:1 --to b", tmp_path, 2)
    assert "no group 3" in shell(f"rukund recover {dirs} --before 3:9 --to b", tmp_path, 2)
    assert "data directory?" in shell("rukund recover . --to b", tmp_path, 2)
    assert list(tmp_path.iterdir()) == []
    assert "omitted" not in shell(f"rukund recover {dirs} {cluster['n2'].data} --to b", tmp_path)
    node = restored(fresh, tmp_path / "b", size=3)
    check_filled(node)
    assert ok(node, "/cache/get", k="late")["value"] == 2
    node.kill()
    assert "different clusters" in shell(f"rukund recover {dirs} {node.data} --to c", tmp_path, 2)


def test_no_advice_after_kills_or_for_a_newer_version(fresh, tmp_path):
    cluster = fresh(size=1, flags=FLAGS).wait_ready()
    node = cluster["n1"]
    for _ in range(3):
        fill(node)
        node.restart()
        cluster.wait_ready()
    poison(node, "newer")
    crash_again(node)
    crash_again(node)
    assert advice(node) == []
    assert "unsupported" in shell(f"rukund recover {node.data} --to b", tmp_path, code=1)


def test_with_redis_the_backup_brings_the_roles(fresh, tmp_path):
    """The documented recovery steps: the log holds access control, and Redis the rest."""
    redis = redis_server.Redis(aof=True)
    old, new = (f"redis://{redis.address}?prefix={prefix}:" for prefix in ("old", "new"))
    flags = ["--engine", "redis", "--redis-url"]
    try:
        node = fresh(size=1, flags=[*FLAGS, *flags, old]).wait_ready()["n1"]
        fill(node)
        ok(node, "/role/set", name="kept", rules=["queue.publish work"])
        poison(node, "assertion", "/role/set", name="bad", rules=["cache.get fault:assertion"])
        crash_again(node)
        shell(advice(node)[0]["command"], tmp_path)
        rukun("migrate", old, "--drop-definitions", "--to", tmp_path / "redis.backup")
        said = rukun("migrate", tmp_path / "redis.backup", "--to", new)
        floor = re.search(r"--min-fencing-token (\d+)", said)[1]
        node = restored(fresh, tmp_path / "rukun-recovered.backup",
                        flags=[*flags, new, "--min-fencing-token", floor])
        check_filled(node)
        roles = {role["name"] for role in ok(node, "/role/list")["roles"]}
        assert "kept" in roles and "bad" not in roles
    finally:
        redis.close()


def save(cluster, path, fault, *words):
    return subprocess.run(
        [BUILD / "clients/cli/rukun", "--endpoints", cluster["n1"].rpc, "snapshot", "save", path,
         *words], env=os.environ | {"RUKUN_RUKUND": str(FAULTY), "RUKUN_FAULT": fault},
        text=True, capture_output=True, timeout=60 * SLOW)


def test_backups_that_the_cli_cannot_verify_are_kept(fresh, tmp_path):
    cluster = fresh(size=1, flags=FLAGS).wait_ready()
    fill(cluster["n1"])
    wait_until(lambda: all(group["machine_version"] > 1
                           for group in cluster["n1"].raft()["groups"]))
    path = tmp_path / "backup"
    done = save(cluster, path, "old", "-o", "json")
    assert done.returncode == 0 and "saved but not verified" in done.stderr
    result = json.loads(done.stdout)
    assert result["verified"] is False and "too old" in result["reason"]
    assert "sound" in rukun("snapshot", "verify", path)

    # An old binary still checks every checksum.
    good = path.read_bytes()
    (tmp_path / "bad").write_bytes(good[:-200] + bytes([good[-200] ^ 1]) + good[-199:])
    assert "corrupt" in shell("RUKUN_FAULT=old rukund verify bad", tmp_path, code=1)

    # One that loads but would fail in the restore does not replace the good one.
    done = save(cluster, path, "retire")
    assert done.returncode == 1 and "loads but cannot be restored" in done.stderr
    assert path.read_bytes() == good
    subprocess.run([RUKUND, "verify", f"{path}.invalid"], check=True, capture_output=True)
