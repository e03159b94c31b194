"""SIGHUP, SIGUSR1 and SIGUSR2 do not end a node, and SIGHUP reloads its files."""

import os
import pathlib
import re
import signal
import ssl
import subprocess

import pytest
from harness.authority import Authority
from harness.rukun_cluster import ROOT, Cluster, wait_until

SIGNALS = [signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2]
TOKEN = "an-admin-token-of-sufficient-length"


def test_a_node_logs_the_signals_and_keeps_serving():
    with Cluster(size=1) as cluster:
        node = cluster.wait_ready()["n1"]
        for number in SIGNALS:
            node.process.send_signal(number)
            wait_until(lambda name=number.name: f"signal={name}" in node.log_text())
            assert node.post("/cache/put", {"k": number.name, "v": 1}).status == 200
        assert node.stop() == 0


def test_the_reload_command_of_the_systemd_unit():
    unit = (ROOT / "debian/rukun-server.rukund.service").read_text()
    (command,) = re.findall(r"^ExecReload=(.*)", unit, re.MULTILINE)
    with Cluster(size=1) as cluster:
        node = cluster.wait_ready()["n1"]
        subprocess.run(command.replace("$$", "$"), shell=True, check=True,
                       env={"MAINPID": str(node.process.pid)})
        wait_until(lambda: "reloading files" in node.log_text())


def test_a_node_leaves_no_zombies():
    """The kernel reaps the children of a process that ignores SIGCHLD."""
    with Cluster(size=1) as cluster:
        node = cluster.wait_ready()["n1"]
        status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        assert int(re.search(r"SigIgn:\s*(\w+)", status)[1], 16) & (1 << signal.SIGCHLD - 1)


def test_signals_during_the_start_are_handled_after_it(tmp_path):
    """The node opens its admin token file after its data, and blocks until that is written."""
    os.mkfifo(tmp_path / "token")
    with Cluster(size=1, flags=["--admin-token-file", str(tmp_path / "token")]) as cluster:
        node = cluster["n1"]
        wait_until(lambda: "starting" in node.log_text())
        for number in SIGNALS:
            node.process.send_signal(number)
        subprocess.run(["tee", tmp_path / "token"], input=TOKEN, text=True, timeout=20, check=True)
        wait_until(lambda: all(f"signal={one.name}" in node.log_text() for one in SIGNALS))


@pytest.fixture
def secured(tmp_path):
    authority = Authority(tmp_path / "ca")
    shown = authority.node("n1")
    (tmp_path / "token").write_text(TOKEN)
    flags = [*shown.flags, "--admin-token-file", str(tmp_path / "token")]
    with Cluster(size=1, flags=flags, start=False) as cluster:
        node = cluster["n1"]
        node.context = ssl.create_default_context(cafile=str(authority.ca))
        node.start()
        wait_until(node.is_ready)
        yield node, shown


def test_sighup_reads_files_that_look_unchanged(secured):
    node, _ = secured
    assert "reloaded" not in node.log_text()
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: "TLS certificates reloaded" in node.log_text())
    wait_until(lambda: "reloaded the admin token file" in node.log_text())
    assert node.post("/cache/put", {"k": "k", "v": 1},
                     headers={"Authorization": f"Bearer {TOKEN}"}).status == 200


def test_sighup_keeps_the_certificate_if_its_file_is_corrupt(secured):
    node, shown = secured
    before = os.stat(shown.cert)
    with open(shown.cert, "r+b") as file:
        file.write(b"x" * before.st_size)
    os.utime(shown.cert, ns=(before.st_atime_ns, before.st_mtime_ns))
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: "keeping the previous certificates" in node.log_text())
    assert node.is_ready()
