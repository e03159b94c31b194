"""The cluster that scenarios run against, with an administrator's view and node faults."""

from __future__ import annotations

import os
import pathlib
import secrets
import ssl
import time
from collections.abc import Sequence
from typing import Any

from harness.authority import Authority
from harness.rukun_cluster import SLOW, SPREAD, Cluster, Node, Rpc, RpcError, wait_until

from .drivers import PATIENCE, Fields
from .peer_links import PeerLinks

IS_SECURE = os.environ.get("RUKUN_TEST_SECURE") == "1"
_TRANSIENT = ("unavailable", "unknown_outcome", "dropped", "not_leader", "busy")


class Certificates:
    """One CA for the whole run, and the certificate of its proxies."""

    def __init__(self, directory: pathlib.Path):
        self.authority = Authority(directory)
        self.ca = str(self.authority.ca)
        self.client_context = ssl.create_default_context(cafile=self.ca)
        proxy = self.authority.node("proxy")
        self.server_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.server_context.load_cert_chain(proxy.cert, proxy.key)
        # Proxies skip verification to save CPU. The SDKs verify the proxy's certificate.
        self.upstream_context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.upstream_context.check_hostname = False
        self.upstream_context.verify_mode = ssl.CERT_NONE
        administrator = self.authority.client("administrator")
        self.client_context.load_cert_chain(administrator.cert, administrator.key)


class Deployment:
    """Running nodes. If they are secure, SDKs use TLS and a token with the role `app`."""

    def __init__(self, certificates: Certificates, *, size: int = 3, is_secure: bool = IS_SECURE,
                 flags: Sequence[str] = (), can_partition: bool = False):
        self.certificates = certificates
        self.is_secure = is_secure
        self.cluster = Cluster(size, [*SPREAD, "--groups", "3", *flags], start=False)
        self.nodes: list[Node] = self.cluster.nodes
        self.admin_token = f"root.{secrets.token_hex(32)}" if is_secure else None
        self.headers = {"Authorization": f"Bearer {self.admin_token}"} if is_secure else {}
        self.token: str | None = None
        self._links = PeerLinks(self.cluster) if can_partition else None
        self._faulty: set[Node] = set()
        self._idle: dict[Node, list[Rpc]] = {node: [] for node in self.nodes}

    def __enter__(self) -> Deployment:
        try:
            if self.admin_token is not None:
                self._secure(self.admin_token)
            self.cluster.start()
            self.cluster.wait_ready()
            self._wait_for_features()
            if self.is_secure:
                self.call("token.create", name="first", role="admin")  # must precede others
                self.token = self.call("token.create", name="app", role="app")["token"]
                self.wait_for_token(self.token)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._disconnect()
        if self._links is not None:
            self._links.close()
        self.cluster.close()

    def _secure(self, admin_token: str) -> None:
        file = self.cluster.folder / "admin.token"
        file.touch(0o600)
        file.write_text(admin_token)
        for node in self.nodes:
            node.extra += [*self.certificates.authority.node(node.name).flags,
                           "--admin-token-file", str(file)]
            node.context = self.certificates.client_context

    def _wait_for_features(self) -> None:
        """A new cluster enables its newest state machine version shortly after it is ready."""
        def has_newest(node: Node) -> bool:
            members = node.request("GET", "/cluster", headers=self.headers)["nodes"]
            newest = max(member.get("knows_version", 0) for member in members)
            groups = node.request("GET", "/raft/state", headers=self.headers)["groups"]
            return all(group["machine_version"] == newest for group in groups)
        wait_until(lambda: all(map(has_newest, self.nodes)), PATIENCE, "the newest version")

    def wait_for_token(self, token: str | None) -> None:
        def is_known() -> bool:
            try:
                for node in self.nodes:
                    node.connect(token=token).close()
            except RpcError:
                return False
            return True
        wait_until(is_known, PATIENCE, "every node knows the token")

    def call(self, method: str, /, **fields: Any) -> Fields:
        """Sends an operation as an administrator, independently of any SDK."""
        end = time.monotonic() + PATIENCE * SLOW
        fields = {"client": secrets.token_hex(8), "seq": 1, "deadline_ms": 2000, **fields}
        while True:
            node = next(node for node in self.nodes if node not in self._faulty)
            try:
                rpc = self._idle[node].pop()
            except IndexError:
                rpc = node.connect(token=self.admin_token)
            try:
                return dict(rpc.call(method, **fields))
            except RpcError as error:
                if error.code not in _TRANSIENT or time.monotonic() > end:
                    raise
                time.sleep(0.05)
            finally:
                self._idle[node].append(rpc)

    def _disconnect(self) -> None:
        for connections in self._idle.values():
            while connections:
                connections.pop().close()

    def lock_leader(self) -> Node:
        def find() -> Node | None:
            name = self.call("cluster.info")["groups"][0]["leader"]
            return next((node for node in self.nodes
                         if node.name == name and node not in self._faulty), None)
        return wait_until(find, PATIENCE, "a leader of the lock group")

    def kill(self, node: Node) -> None:
        self._faulty.add(node)
        node.kill()

    def freeze(self, node: Node) -> None:
        self._faulty.add(node)
        node.pause()

    def partition(self, node: Node, direction: str = "both") -> None:
        """Cuts the node off from its peers, see `PeerLinks.isolate`. Clients can still reach it."""
        assert self._links is not None, "pass can_partition=True"
        self._faulty.add(node)
        self._links.isolate(node, direction)

    def revive(self, node: Node) -> None:
        """Starts a killed node. The administrator avoids it until `heal`."""
        node.start()
        while self._idle[node]:
            self._idle[node].pop().close()

    def heal(self) -> None:
        if not self._faulty:
            return
        if self._links is not None:
            self._links.heal()
        for node in self._faulty:
            if node.is_running:
                node.resume()
            else:
                self.revive(node)
        self.cluster.wait_ready(timeout=PATIENCE)
        self._faulty.clear()
