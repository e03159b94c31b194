"""A real HAProxy in front of the RPC and HTTP ports of a cluster."""

from __future__ import annotations

import pathlib
import shutil
import socket
import subprocess
from collections.abc import Sequence

from harness.rukun_cluster import Node, free_ports, wait_until

_CONFIGURATION = """
global
    maxconn 400
    nbthread 1
defaults
    mode tcp
    timeout connect 5s
    timeout client 10m
    timeout server 10m
    timeout check 60s
listen http
    bind {http}
    option httpchk GET /readyz
    default-server check inter 250ms fall 2 rise 1 {tls}
{http_servers}
listen rpc
    bind {rpc}
{rpc_servers}
"""


class Balancer:
    """Sends new connections to the first node that is ready, and leaves open ones alone."""

    def __init__(self, directory: pathlib.Path, is_tls: bool):
        self.rpc, self.http = (f"127.0.0.1:{port}" for port in free_ports(2))
        self._directory = directory
        self._is_tls = is_tls
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, nodes: Sequence[Node]) -> None:
        program = shutil.which("haproxy") or shutil.which("haproxy", path="/usr/sbin")
        assert program is not None, "haproxy is missing; install the package haproxy"
        ranks = {node: "backup" if node is not nodes[0] else "" for node in nodes}
        file, log = self._directory / "haproxy.cfg", self._directory / "haproxy.log"
        file.write_text(_CONFIGURATION.format(
            http=self.http, rpc=self.rpc, tls="check-ssl verify none" if self._is_tls else "",
            http_servers="\n".join(f"    server {node.name} {node.http} {rank}"
                                   for node, rank in ranks.items()),
            rpc_servers="\n".join(f"    server {node.name} {node.rpc} track http/{node.name} {rank}"
                                  for node, rank in ranks.items())))
        with log.open("ab") as output:
            process = self._process = subprocess.Popen([program, "-db", "-f", file],
                                                       stdout=output, stderr=output)

        def is_listening() -> bool:
            assert process.poll() is None, f"haproxy has exited:\n{log.read_text()}"
            host, port = self.rpc.split(":")
            with socket.socket() as probe:
                return probe.connect_ex((host, int(port))) == 0
        wait_until(is_listening, what="haproxy listens")

    def stop(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None
