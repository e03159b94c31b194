"""A node reports to systemd that it is ready, and only once it listens."""

import os
import select
import socket
import subprocess

import pytest
from harness.rukun_cluster import Cluster, wait_until

TOKEN = "an-admin-token-of-sufficient-length"


@pytest.mark.parametrize("is_abstract", [False, True])
def test_a_node_is_ready_once_it_listens(is_abstract, tmp_path, monkeypatch):
    """The node blocks during its start until its admin token file is written."""
    name = f"rukun-test-{os.getpid()}"
    os.mkfifo(tmp_path / "token")
    monkeypatch.setenv("NOTIFY_SOCKET", f"@{name}" if is_abstract else str(tmp_path / "s"))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{name}" if is_abstract else str(tmp_path / "s"))
        manager.settimeout(60)
        with Cluster(size=1, flags=["--admin-token-file", str(tmp_path / "token")]) as cluster:
            node = cluster["n1"]
            wait_until(lambda: "starting" in node.log_text())
            assert not select.select([manager], [], [], 0.2)[0]
            subprocess.run(["tee", tmp_path / "token"], input=TOKEN, text=True, timeout=20,
                           check=True)
            assert manager.recv(100) == b"READY=1"
            node.connect(token=TOKEN).close()


def test_a_missing_service_manager_is_logged(tmp_path, monkeypatch):
    monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "missing"))
    with Cluster(size=1) as cluster:
        node = cluster.wait_ready()["n1"]
        wait_until(lambda: "cannot report readiness" in node.log_text())
