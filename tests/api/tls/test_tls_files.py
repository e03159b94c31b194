"""A node tries new TLS files before it uses them, and reports those that are unusable."""

import os
import socket
import ssl
import subprocess
import time

import pytest
from harness.authority import Authority, Certificate
from harness.rukun_cluster import BUILD, Cluster, wait_until

TOOL = BUILD / "clients" / "cli" / "rukun"


class Secured:
    """Nodes that each have their own copy of the revocation lists."""

    def __init__(self, cluster, authority):
        self.cluster, self.authority = cluster, authority
        authority.list_revoked()
        for node in cluster:
            node.shown = authority.node(node.name)
            node.crl = cluster.folder / f"{node.name}.crl"
            node.extra = [*node.shown.flags, "--tls-crl", str(node.crl)]
            node.context = ssl.create_default_context(cafile=str(authority.ca))
            self.install_lists(node)

    def install_lists(self, node, *others):
        fresh = node.crl.with_suffix(".new")
        fresh.write_text("".join(one.crl.read_text() for one in (self.authority, *others)))
        fresh.rename(node.crl)

    def cli(self, *words):
        endpoints = ",".join(f"tls://{node.rpc}" for node in self.cluster)
        done = subprocess.run([TOOL, *words], capture_output=True, text=True, check=False,
                              env=os.environ | {"RUKUN_ENDPOINTS": endpoints,
                                                "RUKUN_CA": str(self.authority.ca)})
        return done.returncode, " ".join((done.stdout + done.stderr).split())

    def accepts(self, node, certificate):
        context = ssl.create_default_context(cafile=str(self.authority.ca))
        context.load_cert_chain(certificate.cert, certificate.key)
        try:
            with connect(node, context) as stream:
                stream.sendall(b"GET /livez HTTP/1.0\r\n\r\n")
                return stream.recv(100).startswith(b"HTTP")
        except OSError:
            return False


def connect(node, context):
    return context.wrap_socket(socket.create_connection(node.http.split(":"), timeout=10),
                               server_hostname="localhost")


def served(node):
    with connect(node, node.context) as stream:
        return stream.getpeercert(binary_form=True)


def contents(certificate):
    return ssl.PEM_cert_to_DER_cert(certificate.cert.read_text())


def problem(node):
    return node.get("/health").data.get("tls_problem", "")


def await_problem(node, text):
    wait_until(lambda: text in problem(node) if text else not problem(node),
               what=f"the problem {text!r}")


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    with Cluster(3, start=False) as cluster:
        made = Secured(cluster, Authority(tmp_path_factory.mktemp("authority") / "ca"))
        cluster.start()
        cluster.wait_ready()
        yield made


@pytest.fixture
def alone(tmp_path):
    with Cluster(1, start=False) as cluster:
        yield Secured(cluster, Authority(tmp_path / "ca"))


@pytest.mark.parametrize("options, cause", [
    ({"usage": "serverAuth"}, "must allow serverAuth and clientAuth"),
    pytest.param({"usage": "clientAuth"}, "must allow serverAuth", marks=pytest.mark.full),
    pytest.param({"name": "n2"}, "does not contain the node name n1", marks=pytest.mark.full),
    pytest.param({"end": -60}, "has expired", marks=pytest.mark.full),
    pytest.param({"begin": 3600}, "not yet valid", marks=pytest.mark.full),
    pytest.param({"foreign": True}, "local issuer", marks=pytest.mark.full),
])
def test_an_unusable_certificate_is_reported_and_not_loaded(secured, tmp_path, options, cause):
    n1, n2 = secured.cluster["n1"], secured.cluster["n2"]
    before, options = served(n1), {"name": "n1", **options}
    issuer = Authority(tmp_path / "ca", "other") if options.pop("foreign", 0) else secured.authority
    n1.shown.replace_by(issuer.node(**options))
    await_problem(n1, cause)
    assert served(n1) == before
    assert cause in n1.log_text() and n1.metric("rukun_tls_files_unusable") == 1
    wait_until(lambda: not n2.map()["nodes"][0]["can_stop"], what="n2 knows")
    code, said = secured.cli("doctor")
    assert code != 0 and cause in said
    code, said = secured.cli("cluster", "can-stop", "n1")
    assert code != 0 and "unusable TLS files" in said
    n1.shown.replace_by(secured.authority.node("n1"))
    await_problem(n1, "")
    assert served(n1) == contents(n1.shown) and n1.metric("rukun_tls_files_unusable") == 0
    wait_until(lambda: secured.cli("cluster", "can-stop", "n1")[0] == 0, what="n1 may stop")


@pytest.mark.full
def test_a_list_that_is_not_valid_yet_is_loaded_when_it_is(secured):
    laptop = secured.authority.client("laptop")
    secured.authority.revoke(laptop)
    losses = [node.metric("rukun_peer_link_losses_total") for node in secured.cluster]
    for ahead in 3600, 4:
        secured.authority.list_revoked(begin=ahead)
        valid_at = time.time() + ahead
        for node in secured.cluster:
            secured.install_lists(node)
        for node in secured.cluster if ahead == 3600 else ():
            await_problem(node, "not valid yet")
            assert secured.accepts(node, laptop)
    for node in secured.cluster:
        wait_until(lambda: not secured.accepts(node, laptop), what="the revocation")
        assert time.time() > valid_at - 2
        await_problem(node, "")
    assert [node.metric("rukun_peer_link_losses_total") for node in secured.cluster] == losses


@pytest.mark.full
def test_a_revocation_does_not_wait_for_a_broken_certificate(secured):
    n3, phone = secured.cluster["n3"], secured.authority.client("phone")
    before = served(n3)
    n3.shown.replace_by(secured.authority.node("n3", usage="serverAuth"))
    await_problem(n3, "clientAuth")
    assert secured.accepts(n3, phone)
    secured.authority.revoke(phone)
    secured.install_lists(n3)
    wait_until(lambda: not secured.accepts(n3, phone), what="the revocation")
    assert served(n3) == before and "clientAuth" in problem(n3)
    n3.shown.replace_by(secured.authority.node("n3"))
    await_problem(n3, "")


@pytest.mark.full
def test_a_list_that_revokes_every_node_still_applies_to_clients(secured):
    tablet = secured.authority.client("tablet")
    for certificate in tablet, *(node.shown for node in secured.cluster):
        secured.authority.revoke(certificate)
    for node in secured.cluster:
        secured.install_lists(node)
    for node in secured.cluster:
        wait_until(lambda: not secured.accepts(node, tablet), what="the revocation")
        assert problem(node).startswith("tls-cert") and "revoked" in problem(node)
    assert secured.cli("queue", "publish", "jobs", "1")[0] == 0
    for node in secured.cluster:
        node.shown.replace_by(secured.authority.node(node.name))
    for node in secured.cluster:
        await_problem(node, "")
    secured.cluster.wait_ready()


@pytest.mark.full
def test_lists_that_would_lock_out_another_ca_are_not_loaded(alone, tmp_path):
    node, other = alone.cluster["n1"], Authority(tmp_path / "other", "the clients' CA")
    both = tmp_path / "both.pem"
    both.write_text(alone.authority.ca.read_text() + other.ca.read_text())
    node.extra[node.extra.index("--tls-ca") + 1] = str(both)
    other.list_revoked()
    alone.install_lists(node, other)
    alone.cluster.start()
    alone.cluster.wait_ready()
    alone.install_lists(node)
    await_problem(node, "missing or has expired")
    assert alone.accepts(node, other.client("ada"))


@pytest.mark.full
def test_a_revoked_intermediate_ca_is_rejected(alone, tmp_path):
    node, team = alone.cluster["n1"], alone.authority.intermediate(tmp_path / "team", "a team")
    team.list_revoked()
    alone.install_lists(node, team)
    alone.cluster.start()
    alone.cluster.wait_ready()
    member = team.client("ada").with_issuer()
    assert alone.accepts(node, member)
    alone.authority.revoke(Certificate(alone.authority, "a team", team.ca, None))
    alone.install_lists(node, team)
    wait_until(lambda: not alone.accepts(node, member), what="the revocation")
    assert alone.accepts(node, alone.authority.client("bob"))


@pytest.mark.full
@pytest.mark.parametrize("has_expired_list", [False, True])
def test_a_root_needs_no_list(tmp_path, has_expired_list):
    root = Authority(tmp_path / "root", "a root")
    team = root.intermediate(tmp_path / "team", "a team")
    with Cluster(1, start=False) as cluster:
        node, secured = cluster["n1"], Secured(cluster, team)
        node.shown.with_issuer()
        root.list_revoked(end=-60)
        secured.install_lists(node, *[root] * has_expired_list)
        node.extra[node.extra.index("--tls-ca") + 1] = str(root.ca)
        node.context.load_verify_locations(cafile=str(root.ca))
        cluster.start()
        cluster.wait_ready()
        secured.authority = root
        assert secured.accepts(node, team.client("ada").with_issuer()) and problem(node) == ""


def test_a_single_node_needs_only_a_server_certificate_from_any_ca(alone, tmp_path):
    node, public = alone.cluster["n1"], Authority(tmp_path / "public", "a public CA")
    node.context.load_verify_locations(cafile=str(public.ca))
    alone.cluster.start()
    alone.cluster.wait_ready()
    node.shown.replace_by(public.sign("www", "DNS:localhost,IP:127.0.0.1", usage="serverAuth"))
    wait_until(lambda: served(node) == contents(node.shown), what="the new certificate")
    assert problem(node) == ""
    node.shown.replace_by(public.sign("www", "DNS:localhost", end=-60))
    await_problem(node, "has expired")


@pytest.mark.full
def test_a_node_that_starts_with_unusable_files_says_so_and_recovers(secured):
    n2 = secured.cluster["n2"]
    n2.stop()
    n2.shown.replace_by(secured.authority.node("n2", usage="serverAuth"))
    n2.start()
    wait_until(lambda: "the TLS files in use fail verification" in n2.log_text(), what="the log")
    n2.shown.replace_by(secured.authority.node("n2"))
    secured.cluster.wait_ready()
    await_problem(n2, "")
