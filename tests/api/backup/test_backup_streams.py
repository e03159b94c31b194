"""A backup to a pipe or a device is streamed, and recorded only if all of it was written."""

import json
import os
import pty
import socket
import stat
import subprocess

import pytest
from harness.rukun_cluster import RUKUND, Cluster, wait_until
from api.backup.test_backup import RUKUN, ok
from api.backup.test_backup_age import last_backup

pytestmark = pytest.mark.embedded("the data is in Redis")


@pytest.fixture
def node():
    with Cluster(1, flags=["--groups", "1"]) as cluster:
        yield cluster.wait_ready()["n1"]


@pytest.fixture
def shell(node, tmp_path):
    def run(script, **options):
        environment = {"PATH": f"{RUKUN.parent}:{RUKUND.parent}:{os.environ['PATH']}",
                       "RUKUN_ENDPOINTS": node.rpc, "TMPDIR": ""}
        return subprocess.run(["bash", "-o", "pipefail", "-c", script], cwd=tmp_path, text=True,
                              env=os.environ | environment, stderr=subprocess.PIPE, timeout=120,
                              **{"stdout": subprocess.PIPE} | options)
    return run


def recorded(node):
    ok(node, "/quota/delete", prefix="a write of group 0, after any record")
    return last_backup(node)


def fill(node, count):
    with node.connect() as rpc:
        for number in range(count):
            rpc.call("cache.put", key=f"k{number}", value=os.urandom(500_000))


def test_each_kind_of_stream_gets_the_backup(node, shell, tmp_path):
    fill(node, 1)
    os.mkfifo(tmp_path / "fifo")
    (tmp_path / "to-fifo").symlink_to("fifo")
    (tmp_path / "to-stdout").symlink_to("/dev/stdout")
    for script in ["rukun snapshot save - | cat >out",
                   "rukun snapshot save - -o json | cat >out",
                   "rukun snapshot save - 2>&1 | cat >out",
                   "TMPDIR=. rukun snapshot save - >out",
                   "rukun snapshot save /dev/stdout -o json >out",
                   "rukun snapshot save to-stdout >out",
                   "rukun snapshot save /dev/fd/7 7>out",
                   "rukun snapshot save >(cat >out) && wait $!",
                   "cat fifo >out & rukun snapshot save fifo && wait $!",
                   "cat fifo >out & rukun snapshot save to-fifo >fifo && wait $!"]:
        before = recorded(node)
        done = shell(f"{script} && rukund verify out && rm out")
        assert done.returncode == 0 and "not verified" not in done.stderr, (script, done.stderr)
        wait_until(lambda: last_backup(node) > before, what=f"the record of {script}")
    assert sorted(os.listdir(tmp_path)) == ["fifo", "to-fifo", "to-stdout"]
    assert stat.S_ISFIFO((tmp_path / "fifo").lstat().st_mode)
    assert (tmp_path / "to-fifo").is_symlink() and (tmp_path / "to-stdout").is_symlink()


def test_the_summary_avoids_the_stream(shell, tmp_path):
    on_stderr = json.loads(shell("rukun snapshot save - -o json >out").stderr)
    assert on_stderr["verified"] and on_stderr["bytes"] == (tmp_path / "out").stat().st_size
    assert json.loads(shell("rukun snapshot save /dev/fd/7 -o json 7>out").stdout)["verified"]
    unverified = json.loads(shell("TMPDIR=absent rukun snapshot save - -o json >out").stderr
                            .splitlines()[-1])
    assert not unverified["verified"] and "TMPDIR" in unverified["reason"]


def test_an_incomplete_stream_fails_and_is_not_recorded(node, shell, tmp_path):
    def check(script, text, **options):
        done = shell(script, **options)
        assert done.returncode != 0 and text in done.stderr, (script, done.stderr)
        assert not done.stdout and not recorded(node), script

    # This backup fits into the buffer of a pipe.
    check("rukun snapshot save - | dd bs=10 count=1 of=/dev/null status=none", "Broken pipe")
    fill(node, 2)
    check("rukun snapshot save - | head -c 10 >/dev/null", "Broken pipe")
    check("rukun snapshot save - >/dev/full", "No space left")
    check("rukun snapshot save /dev/fd/9", "Bad file descriptor")
    check("RUKUN_RUKUND=false rukun snapshot save - | cat >/dev/null", "failed verification")
    leader, follower = pty.openpty()
    check("rukun snapshot save -", "terminal", stdout=follower)
    os.close(leader)
    os.close(follower)
    check("mkfifo file.part && rukun snapshot save file", "not a regular file")
    assert os.listdir(tmp_path) == ["file.part"]

    discarded = shell("rukun snapshot save - >/dev/null")
    assert discarded.returncode == 0 and "not recorded" in discarded.stderr
    assert not recorded(node)


@pytest.mark.full
def test_a_backup_that_stays_in_a_pipe_is_not_recorded(node, shell, tmp_path):
    os.mkfifo(tmp_path / "pipe")
    reader = os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK)
    done = shell("rukun snapshot save pipe")
    os.close(reader)
    assert done.returncode == 0 and "not recorded" in done.stderr
    assert not recorded(node)


def test_a_broken_download_fails_the_stream(node, shell):
    fill(node, 40)
    with subprocess.Popen([RUKUN, "--endpoints", node.rpc, "snapshot", "save", "-"],
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as save:
        assert save.stdout.read(4) == b"RKSB"
        second = shell("rukun snapshot save -")
        assert second.returncode != 0 and "in progress" in second.stderr and not second.stdout
        node.restart()
        save.stdout.read()
    assert save.returncode != 0
    node.cluster.wait_ready()
    assert not recorded(node)


def test_a_download_that_ends_early_is_not_recorded(node):
    fill(node, 40)
    host, port = node.http.rsplit(":", 1)
    with socket.create_connection((host, int(port))) as reader:
        reader.sendall(f"GET /snapshot HTTP/1.1\r\nHost: {node.http}\r\n\r\n".encode())
        assert reader.recv(12) == b"HTTP/1.1 200"
    wait_until(lambda: "backup failed" in node.log_text())
    assert not recorded(node)


def test_commands_that_need_a_file_reject_a_stream(node, shell, tmp_path):
    assert shell("rukun snapshot save file").returncode == 0
    for script in ["cat file | rukun snapshot verify -",
                   "cat file | rukun snapshot verify /dev/stdin -o json",
                   "rukun snapshot restore <(cat file) --data data"]:
        done = shell(script)
        assert done.returncode == 2 and "copy it to a file" in done.stderr, script
    node.stop()
    for script in [f"rukund recover {node.data} --to -",
                   f"rukun migrate redis://{node.rpc} --to -"]:
        done = shell(script)
        assert done.returncode != 0 and "standard output" in done.stderr, script
    assert os.listdir(tmp_path) == ["file"]
