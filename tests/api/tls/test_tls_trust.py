"""Which certificates are trusted: session resumption, and intermediate CAs as trust anchors."""

import os
import socket
import ssl
import subprocess

import msgpack
import pytest
import rukun
from harness.authority import Authority
from harness.rukun_cluster import BUILD, SLOW, Cluster, wait_until

TOOL = BUILD / "clients" / "cli" / "rukun"
VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
REQUESTS = {
    "http": b"GET /livez HTTP/1.1\r\nHost: n1\r\n\r\n",
    "rpc": msgpack.packb([0, 1, "hello", [{"protocol": 1}]]),
    "peer": bytes(8),  # an empty frame, to which a node responds with an error
}


class Caller:
    """Connects to one port, and offers the session of its previous connection."""

    def __init__(self, node, port, version, ca, certificate):
        self.address, self.port, self.session = getattr(node, port).split(":"), port, None
        self.context = ssl.create_default_context(cafile=ca)
        self.context.maximum_version = version
        self.context.load_cert_chain(certificate.cert, certificate.key)

    def call(self):
        try:
            with socket.create_connection(self.address, timeout=10 * SLOW) as plain:
                with self.context.wrap_socket(plain, server_hostname="n1",
                                              session=self.session) as stream:
                    stream.sendall(REQUESTS[self.port])
                    if not stream.recv(1000):
                        return "rejected"
                    self.session = stream.session
                    return "resumed" if stream.session_reused else "accepted"
        except OSError:
            return "rejected"


def start(cluster, root, ca):
    node = cluster["n1"]
    node.extra = [*root.node("n1").flags[:4], "--tls-ca", str(ca)]
    node.context = ssl.create_default_context(cafile=root.ca)
    cluster.start()
    cluster.wait_ready()
    return node


def callers(node, root, certificate, ports=tuple(REQUESTS)):
    return [Caller(node, port, version, root.ca, certificate)
            for port in ports for version in VERSIONS]


@pytest.mark.full
def test_sessions_end_with_their_certificates(fresh, tmp_path):
    root = Authority(tmp_path / "root")
    node = start(fresh(size=1, start=False), root, root.ca)
    valid = callers(node, root, root.node("n2"), ("http", "rpc"))
    life = 6 * SLOW
    issuer = root.intermediate(tmp_path / "issuer", "issuer", end=life)
    expiring = (callers(node, root, issuer.node("n2").with_issuer())
                + callers(node, root, root.node("n2", end=life)))
    assert {caller.call() for caller in expiring + valid} == {"accepted"}
    for caller in expiring:
        wait_until(lambda: caller.call() == "rejected", what=caller.port, pause=0.2)
    for _ in range(2):  # with TLS 1.3, the second ticket comes from a resumed session
        assert {caller.call() for caller in valid} == {"resumed"}


def test_sessions_end_with_their_ca(fresh, tmp_path):
    root, other = Authority(tmp_path / "root"), Authority(tmp_path / "other", "other")
    bundle = tmp_path / "bundle.pem"
    bundle.write_text(root.ca.read_text() + other.ca.read_text())
    node = start(fresh(size=1, start=False), root, bundle)
    removed = callers(node, root, other.node("n2"))
    assert {caller.call() for caller in removed} == {"accepted"}
    bundle.write_text(root.ca.read_text())
    wait_until(lambda: "certificates reloaded" in node.log_text(), what="a reload")
    assert {caller.call() for caller in removed} == {"rejected"}


@pytest.mark.full
def test_an_intermediate_ca_is_a_trust_anchor(tmp_path):
    root = Authority(tmp_path / "root")
    issuer = root.intermediate(tmp_path / "issuer", "issuer")
    sibling = root.intermediate(tmp_path / "sibling", "sibling")
    issuer.list_revoked()
    ada, bob = issuer.client("ada"), issuer.client("bob")
    issuer.revoke(bob)
    with Cluster(2, flags=["--tls-crl", str(issuer.crl)], start=False) as cluster:
        cluster["n1"].extra = issuer.node("n1").with_issuer().flags
        cluster["n2"].extra = issuer.node("n2").flags
        cluster.start()
        endpoint = f"https://{cluster['n1'].http}"

        def put(certificate, ca=issuer.ca, deadline=20 * SLOW):
            with rukun.Client(endpoint, ca=ca, cert=certificate.cert, key=certificate.key,
                              deadline=deadline) as client:
                client.cache().put("key", 1)

        put(ada)
        env = os.environ | {"RUKUN_ENDPOINTS": endpoint, "RUKUN_CA": str(issuer.ca)}
        verbs = [["doctor"]] + ([] if cluster.redis else [["snapshot", "save", tmp_path / "b"]])
        for words in verbs:
            wait_until(lambda: subprocess.run([TOOL, *words], env=env).returncode == 0, what=words)
        # The anchor's root vouches for nobody.
        for certificate in (bob, root.client("eve"), sibling.client("eve").with_issuer()):
            caller = Caller(cluster["n1"], "http", VERSIONS[1], root.ca, certificate)
            assert caller.call() == "rejected", certificate.cert
        with pytest.raises(rukun.CannotConnect, match="certificate is not accepted"):
            put(ada, ca=sibling.ca, deadline=SLOW)
