"""Nodes and clients with IPv6 addresses."""

import json
import os
import socket
import subprocess

import pytest
from harness.rukun_cluster import BUILD, Cluster, wait_until


def has_ipv6_loopback():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


pytestmark = pytest.mark.skipif(not has_ipv6_loopback(), reason="no address ::1")


def on_ipv6(address):
    return address.replace("127.0.0.1", "[::1]")


def test_a_cluster_on_ipv6_addresses():
    with Cluster(start=False) as cluster:
        cluster.peers = on_ipv6(cluster.peers)
        for node in cluster:
            node.http, node.rpc, node.peer = map(on_ipv6, (node.http, node.rpc, node.peer))
        cluster.start()

        def cli(*words):
            return subprocess.run([BUILD / "clients/cli/rukun", *words], text=True,
                                  capture_output=True,
                                  env=os.environ | {"RUKUN_ENDPOINTS": cluster["n2"].rpc})
        wait_until(lambda: cli("cache", "put", "k", "7").returncode == 0)
        assert cli("cache", "get", "k").stdout.strip() == "7"
        nodes = json.loads(cli("cluster", "info", "-o", "json").stdout)["nodes"]
        assert [node["http"] for node in nodes] == [node.http for node in cluster]
        wait_until(lambda: cli("doctor").returncode == 0, what="a clean report of doctor")
        if cluster.redis is None:
            saved = cli("snapshot", "save", cluster.folder / "backup")
            assert saved.returncode == 0, saved.stderr


@pytest.mark.skipif(os.getuid() != 0, reason="namespaces need root")
@pytest.mark.parametrize("host", ["[::]", "*", ""])
def test_every_address_includes_both_families(host):
    """In a network namespace where IPv6 sockets exclude IPv4 by default."""
    setup = 'ip link set lo up && echo 1 >/proc/sys/net/ipv6/bindv6only && exec "$@"'
    with Cluster(size=1, flags=["--engine", "embedded"], start=False) as cluster:
        node = cluster["n1"]
        node.prefix = ["unshare", "--net", "sh", "-c", setup, "sh"]
        node.extra = ["--insecure", "--http", f"{host}:7400"]
        node.start()
        wait_until(lambda: "for=http" in node.log_text())
        for address in ("127.0.0.1", "[::1]"):
            subprocess.run(["nsenter", f"--net=/proc/{node.process.pid}/ns/net", "curl", "-gsSf",
                            "--noproxy", "*", "-m", "20", f"http://{address}:7400/livez"],
                           check=True)
