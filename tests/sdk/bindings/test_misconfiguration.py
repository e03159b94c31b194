"""A wrong CA, scheme or token fails at once and names the variable to set."""

import secrets
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest
import rukun
from harness.authority import Authority
from harness.hangs import NEVER, must_return
from harness.rukun_cluster import Cluster, free_ports

TOKEN = f"root.{secrets.token_hex(32)}"


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority") / "ca")


@pytest.fixture(scope="module")
def other_ca(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("other") / "ca", "another CA")


def tls_cluster(authority, *flags):
    cluster = Cluster(1, flags=[*authority.node("n1").flags, *flags], start=False)
    cluster["n1"].context = ssl.create_default_context(cafile=authority.ca)
    return cluster


@pytest.fixture(scope="module")
def secure(authority, tmp_path_factory):
    token = tmp_path_factory.mktemp("token") / "token"
    token.write_text(TOKEN)
    token.chmod(0o600)
    with tls_cluster(authority, "--admin-token-file", str(token),
                     "--auth-mode", "required") as cluster:
        cluster.start()
        cluster.wait_ready()
        yield cluster["n1"]


@pytest.fixture(scope="module")
def plain():
    with Cluster(1) as cluster:
        cluster.wait_ready()
        yield cluster["n1"]


def failure(endpoints, kind=rukun.CannotConnect, **options):
    with pytest.raises(kind) as caught:
        must_return(rukun.Client, endpoints, deadline=NEVER, **options)
    return str(caught.value)


@pytest.mark.parametrize("port", ["rpc", "http"])
@pytest.mark.parametrize("scheme", ["tls", "https"])
def test_with_tls(secure, plain, authority, other_ca, scheme, port):
    endpoint = f"{scheme}://{getattr(secure, port)}"
    for ca in None, other_ca.ca:
        assert failure(endpoint, ca=ca).endswith("set RUKUN_CA to the cluster's CA certificate")
    text = failure(f"{scheme}://{getattr(plain, port)}", ca=authority.ca)
    assert text.endswith("does not use TLS; use tcp:// or http:// in RUKUN_ENDPOINTS")


@pytest.mark.parametrize("port", ["rpc", "http"])
@pytest.mark.parametrize("scheme", ["", "http://"])
def test_plaintext_at_a_tls_port(secure, scheme, port):
    text = failure(scheme + getattr(secure, port))
    assert text.endswith("use tls:// or https:// in RUKUN_ENDPOINTS and set RUKUN_CA")


def test_credentials(secure, authority, other_ca, tmp_path):
    unknown = other_ca.client("ada")
    for endpoint in f"tls://{secure.rpc}", f"https://{secure.http}":
        for token in "", "root.wrong":
            text = failure(endpoint, rukun.Unauthorized, ca=authority.ca, token=token)
            assert "RUKUN_TOKEN" in text
        text = failure(endpoint, ca=authority.ca, cert=unknown.cert, key=unknown.key)
        assert text.endswith("set RUKUN_CERT and RUKUN_KEY")
    assert failure(endpoint, rukun.Invalid, ca=tmp_path / "missing").endswith("check RUKUN_CA")


def test_every_endpoint_is_wrong(secure, plain, other_ca):
    localhost = secure.rpc.replace("127.0.0.1", "localhost")
    assert "RUKUN_" in failure([localhost, plain.rpc, f"https://{secure.http}"], ca=other_ca.ca)


def test_one_matching_endpoint_is_enough(secure, plain, authority):
    for endpoints in [plain.rpc, secure.rpc], [secure.rpc, plain.rpc]:
        rukun.Client(endpoints, ca=authority.ca, token=TOKEN).close()
        rukun.Client(endpoints).close()


def test_an_unreachable_endpoint_does_not_hide_the_cause(plain, authority):
    endpoints = [plain.rpc, f"127.0.0.1:{free_ports(1)[0]}"]
    with pytest.raises(rukun.CannotConnect, match=r"within 700 ms: .* does not use TLS"):
        rukun.Client(endpoints, ca=authority.ca, deadline=0.7)


def test_a_node_that_is_restarting_with_tls_is_waited_for(plain, authority):
    with tls_cluster(authority) as cluster, ThreadPoolExecutor() as pool:
        opening = pool.submit(rukun.Client, [plain.rpc, cluster["n1"].rpc], ca=authority.ca,
                              deadline=NEVER)
        failure(plain.rpc, ca=authority.ca)  # Long enough to give up on the plaintext node.
        cluster.start()
        opening.result().close()
