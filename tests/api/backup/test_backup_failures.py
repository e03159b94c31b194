"""A snapshot or backup that cannot be made is an error, a metric and an alert."""

import http.client
import json
import shutil
import socket
import ssl
import subprocess
import threading

from harness import mounts
import pytest

from harness.authority import Authority
from harness.rukun_cluster import ROOT, SLOW, wait_until
from api.backup.test_backup import ok, rukun

pytestmark = pytest.mark.embedded("Redis is backed up by its own tools")

FLAGS = ["--groups", "1"]


def test_a_snapshot_that_cannot_be_written(fresh, tmp_path):
    cluster = fresh(size=1, flags=FLAGS).wait_ready()
    node = cluster["n1"]
    (node.data / "snap").rmdir()
    (node.data / "snap").touch()
    said = rukun("snapshot", "save", tmp_path / "backup", cluster=cluster, code=1)
    assert "group 0: snapshot failed" in said and list(tmp_path.iterdir()) == []
    assert node.metric("rukun_snapshot_failures_total") == 1
    assert node.metric("rukun_backup_failures_total") == 1
    assert node.metric("rukun_backups_total") == 0


def test_a_full_disk(fresh, tmp_path):
    mounts.need_mounts()
    cluster = fresh(size=1, flags=FLAGS, start=False)
    node = cluster["n1"]
    disk = mounts.Mount(node.data / "snap", "tmpfs", 1)
    try:
        cluster.start()
        cluster.wait_ready()
        for number in range(3):
            ok(node, "/cache/put", k=f"k{number}", v="x" * 600_000)
        rukun("snapshot", "save", tmp_path / "backup", cluster=cluster, code=69)
        assert "group 1: snapshot failed" in node.log_text()
        assert node.metric("rukun_backup_failures_total") == 1
        assert list(tmp_path.iterdir()) == []
    finally:
        node.kill()
        disk.remove()


def break_snapshot(node, how):
    """Of group 1, so that the response has begun by then."""
    ok(node, "/cache/put", k="k", v="x" * 600_000)
    wait_until(lambda: all(group["machine_version"] > 1 for group in node.raft()["groups"]))
    assert node.get("/snapshot").status == 200
    file = max(node.data.glob("snap/00001-*.snap"))
    whole = file.read_bytes()
    if how == "missing":
        file.unlink()
    else:
        file.write_bytes({"empty": b"", "no last block": whole[:-48],
                          "flipped": whole[:-5000] + b"y" + whole[-4999:]}[how])


@pytest.mark.parametrize("how", ["missing", "empty", "no last block", "flipped"])
def test_a_snapshot_that_cannot_be_read_back(fresh, how):
    node = fresh(size=1, flags=FLAGS).wait_ready()["n1"]
    break_snapshot(node, how)
    if how in ("no last block", "flipped"):  # noticed after a part of the file was sent
        with pytest.raises(http.client.IncompleteRead):
            node.get("/snapshot")
        assert node.metric("rukun_backup_failures_total") == 1
    assert node.get("/snapshot").status == 200
    assert "rewrote the corrupt snapshot" in node.log_text()
    assert node.metric("rukun_data_damaged") == 0


@pytest.mark.parametrize("has_tls", [False, True])
def test_a_failure_is_visible_without_chunks(fresh, tmp_path, has_tls):
    """Proxies often speak HTTP/1.0, where a plain close would mean the end of the body."""
    cluster = fresh(size=1, flags=FLAGS, start=False)
    node = cluster["n1"]
    if has_tls:
        authority = Authority(tmp_path / "ca")
        node.extra = [*authority.node("n1").flags]
        node.context = ssl.create_default_context(cafile=authority.ca)
    cluster.start()
    cluster.wait_ready()
    break_snapshot(node, "flipped")
    host, port = node.http.rsplit(":", 1)
    reader = socket.create_connection((host, int(port)), timeout=20 * SLOW)
    if has_tls:
        reader = node.context.wrap_socket(reader, server_hostname=host, suppress_ragged_eofs=False)
    with reader, pytest.raises((ConnectionResetError, ssl.SSLError)):
        reader.sendall(b"GET /snapshot HTTP/1.0\r\n\r\n")
        while reader.recv(1 << 20):
            pass


def test_a_response_without_a_length_is_not_saved(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as server:
        def serve():
            with server.accept()[0] as connection:
                connection.recv(1000)
                connection.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
        thread = threading.Thread(target=serve)
        thread.start()
        rukun("snapshot", "save", tmp_path / "backup", "--http",
              f"127.0.0.1:{server.getsockname()[1]}", code=1)
        thread.join()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.skipif(shutil.which("promtool") is None, reason="promtool is not installed")
@pytest.mark.parametrize("what", ["Snapshot", "Backup"])
@pytest.mark.full
def test_one_failure_fires_an_alert(tmp_path, what):
    firing = [{"labels": f'{{alertname="Rukun{what}Failed"}}', "value": 1}]
    query = 'count by (alertname) (ALERTS{alertstate="firing"})'
    (tmp_path / "test.yml").write_text(json.dumps({
        "rule_files": [str(ROOT / "docs/monitoring/alerts.yml")],
        "tests": [{"interval": "1m",
                   "input_series": [{"series": f"rukun_{what.lower()}_failures_total",
                                     "values": "0x4 1x10"}],
                   "promql_expr_test": [
                       {"expr": query, "eval_time": "4m", "exp_samples": []},
                       {"expr": query, "eval_time": "7m", "exp_samples": firing}]}]}))
    subprocess.run(["promtool", "test", "rules", tmp_path / "test.yml"], check=True)
