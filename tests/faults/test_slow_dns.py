"""Nodes that know each other or Redis by host names, with a slow name server."""

import os
import subprocess
import sys

import pytest
from harness.pods import holder, post, within
from harness.redis_server import need_redis
from harness.rukun_cluster import Cluster, wait_until

pytestmark = [pytest.mark.nightly,
              pytest.mark.skipif(os.getuid() != 0, reason="namespaces need root"),
              pytest.mark.embedded("the namespace cannot reach the harness's Redis")]

# Every name has the address 127.0.0.1, and no IPv6 address.
NAME_SERVER = r"""
import socket, struct, sys, threading
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("127.0.0.1", 53))
print("listening", flush=True)
while True:
    query, client = server.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    is_ipv4 = question.endswith(struct.pack("!HH", 1, 1))
    response = query[:2] + struct.pack("!5H", 0x8180, 1, is_ipv4, 0, 0) + question
    if is_ipv4:
        response += struct.pack("!HHHIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton("127.0.0.1")
    threading.Timer(int(sys.argv[1]), server.sendto, (response, client)).start()
"""


@pytest.fixture(params=[3, 20], ids=lambda seconds: f"{seconds}s")
def machine(request):
    network = holder()
    try:
        subprocess.run(within(network, "ip", "link", "set", "lo", "up"), check=True)
        with subprocess.Popen(within(network, sys.executable, "-c", NAME_SERVER,
                                     str(request.param)),
                              stdout=subprocess.PIPE) as server:
            server.stdout.readline()
            yield network
            server.kill()
    finally:
        network.kill()
        network.wait()


@pytest.fixture
def prefix(machine, tmp_path):
    resolver = tmp_path / "resolv.conf"
    resolver.write_text("nameserver 127.0.0.1\noptions timeout:30\n")
    return within(machine, "unshare", "--mount", "sh", "-c",
                  'mount --bind "$0" /etc/resolv.conf && exec "$@"', str(resolver))


def test_nodes_wait_for_a_slow_name_server(prefix):
    with Cluster(size=2, start=False) as cluster:
        names = {node.name: node.peer.replace("127.0.0.1", f"{node.name}.test") for node in cluster}
        for node in cluster:
            node.peers = ",".join(f"{name}={address}" for name, address in names.items())
            node.extra = ["--advertise-peer", names[node.name]]
            node.prefix = prefix
        cluster.start()
        for node in cluster:
            wait_until(lambda node=node: "joined cluster" in node.log_text(), 120, "the bootstrap")


def test_a_node_reaches_redis_through_a_slow_name_server(machine, prefix, tmp_path):
    need_redis()
    with subprocess.Popen(within(machine, "redis-server", "--bind", "127.0.0.1", "--save", ""),
                          cwd=tmp_path, stdout=subprocess.DEVNULL) as redis:
        try:
            flags = ["--engine", "redis", "--redis-url", "redis://store.test?timeout-ms=1000"]
            with Cluster(size=1, start=False, flags=flags) as cluster:
                (node,) = cluster
                node.prefix = prefix
                cluster.start()
                wait_until(lambda: post(machine, node, "cache/put", cache="c", key="k", value=1),
                           90, "a write to Redis")
        finally:
            redis.kill()
