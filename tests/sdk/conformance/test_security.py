"""Tokens and TLS. These nodes are secure whatever RUKUN_TEST_SECURE says."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from harness import token_files
from harness.authority import Authority
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.drivers import SdkError
from harness.conformance.sdk import LONG_MS, Client, Sdk

needs = pytest.mark.needs


@pytest.fixture(scope="module")
def deployment(certificates: Certificates) -> Iterator[Deployment]:
    with Deployment(certificates, size=1, is_secure=True) as node:
        yield node


@pytest.fixture(scope="module")
def other_ca(tmp_path_factory: pytest.TempPathFactory) -> str:
    return str(Authority(tmp_path_factory.mktemp("other") / "ca", "another CA").ca)


def rejection(sdk: Sdk, **options: Any) -> SdkError:
    """An SDK that connects eagerly must report the error without waiting for its deadline."""
    if sdk.has("eager_connect"):
        error = sdk.start_connect(deadline_ms=LONG_MS, **options).error()
    else:
        error = sdk.connect(deadline_ms=500, **options).start(
            "cache.get", cache=sdk.name("cache"), key="k").error()
    assert error.outcome == "not_done" or not sdk.has("eager_connect"), error
    return error


def client_with_role(sdk: Sdk, role: str) -> tuple[Client, str]:
    """Also returns the name of its token."""
    name = sdk.name(role).replace("/", "-")
    token = sdk.admin("token.create", name=name, role=role)["token"]
    return sdk.connect(token=token), name


@pytest.mark.parametrize("token", [None, "app." + "wrong" * 10], ids=["missing", "wrong"])
def test_a_bad_token_is_rejected(sdk: Sdk, token: str | None) -> None:
    error = rejection(sdk, token=token)
    assert error.code == "unauthorized" and "wrongwrong" not in error.message


@pytest.mark.parametrize("secret", [
    "abcdefghij234" * 4, "0123456789abcdef" * 2, "q3Zk+8vN/x1LmT0aYw7RbPe5HcUo9dJs2Fg4iK6n+A=="],
    ids=["generated", "hex", "base64"])
def test_a_token_in_place_of_its_file_is_not_shown(sdk: Sdk, secret: str) -> None:
    error = sdk.start_connect(token=None, token_file=f"app.{secret}").error()
    assert "token file" in error.message and secret[:20] not in error.message


def test_a_token_file_has_one_token_or_is_rejected(sdk: Sdk) -> None:
    name = sdk.name("app").replace("/", "-")
    token = sdk.admin("token.create", name=name, role="app")["token"]
    for form, (_, _, cause) in token_files.FORMS.items():
        file = sdk.deployment.cluster.folder / f"{name}-{form}.token"
        file.write_bytes(token_files.content(form, token))
        if cause is None:
            client = sdk.connect(token=None, token_file=str(file))
            client.do("cache.put", cache=sdk.name("cache"), key="k", value=1)
        else:
            error = sdk.start_connect(token=None, token_file=str(file)).error()
            assert error.code == "invalid", form
            token_files.assert_names_the_cause(error.message, form, file.name, token)


def test_a_role_limits_the_operations(sdk: Sdk) -> None:
    (client, _), name = client_with_role(sdk, "observer"), sdk.name("name")
    assert client.fails("cache.put", cache=name, key="k", value=1) == "forbidden"
    assert client.fails("lock.acquire", name=name) == "forbidden"
    assert not client.do("cache.get", cache=name, key="k")["found"]


def test_a_revoked_token_stops_working(sdk: Sdk) -> None:
    (client, token_name), name = client_with_role(sdk, "app"), sdk.name("cache")
    client.do("cache.put", cache=name, key="k", value=1)
    sdk.admin("token.revoke", name=token_name)
    assert client.fails("cache.get", cache=name, key="k") == "unauthorized"


@needs("sessions")
def test_a_release_outlasts_a_late_token(sdk: Sdk) -> None:
    name = sdk.name("lock")
    token_name = name.replace("/", "-")
    file = sdk.deployment.cluster.folder / token_name
    file.write_text(sdk.admin("token.create", name=token_name, role="app")["token"])
    client = sdk.connect(token=None, token_file=str(file), session_ttl_ms=LONG_MS)
    lock = client.lock(name)
    token = sdk.admin("token.rotate", name=token_name, ttl_ms=0)["token"]
    assert client.fails("cache.get", cache=name, key="k") == "unauthorized"
    assert lock.start("lock.release").error().code == "unauthorized"
    file.write_text(token)
    sdk.wait(lambda: not sdk.holders(name), "the lock is free")


def test_a_certificate_of_another_ca_is_rejected(sdk: Sdk, other_ca: str) -> None:
    process = None if sdk.has("environment") else sdk.spawn(CONFORMANCE_CA=other_ca)
    error = rejection(sdk, process=process, ca=other_ca)
    assert error.code == "connect" and "certificate" in error.message


@needs("environment")
def test_a_ca_file_is_loaded_completely_or_rejected(sdk: Sdk, other_ca: str) -> None:
    own, other = (Path(ca).read_text() for ca in (sdk.deployment.certificates.ca, other_ca))
    file = sdk.deployment.cluster.folder / sdk.name("ca").replace("/", "-")
    file.write_bytes(f"\ufeff{other}\ufeff{own}\n".replace("\n", "\r\n").encode())
    sdk.connect(ca=str(file)).do("cache.put", cache=sdk.name("cache"), key="k", value=1)
    for content, cause in (((own + other[:200]).encode(), "truncated"),
                           ((own + other.replace("\nMII", "\nAII", 1)).encode(), "corrupt"),
                           ((own + other[1:]).encode(), "corrupt"),
                           (own.encode("utf-16"), "is UTF-16")):
        file.write_bytes(content)
        message = sdk.start_connect(ca=str(file)).error().message
        assert file.name in message and cause in message


@needs("eager_connect")
def test_plaintext_to_a_tls_port(sdk: Sdk) -> None:
    error = rejection(sdk, endpoints=sdk.endpoint(sdk.deployment.nodes[0].rpc, is_tls=False))
    assert error.code == "connect" and "the port requires TLS" in error.message


class TestPlaintextNode:
    @pytest.fixture(scope="class")
    def deployment(self, certificates: Certificates) -> Iterator[Deployment]:
        with Deployment(certificates, size=1, is_secure=False) as node:
            yield node

    @needs("eager_connect")
    def test_tls_does_not_fall_back_to_plaintext(self, sdk: Sdk) -> None:
        error = rejection(sdk, endpoints=sdk.deployment.nodes[0].rpc,
                          ca=sdk.deployment.certificates.ca)
        assert error.code == "connect" and "the port does not use TLS" in error.message


class TestWrongHost:
    @pytest.fixture(scope="class")
    def deployment(self, certificates: Certificates) -> Iterator[Deployment]:
        flags = certificates.authority.sign("n1", "DNS:n1").flags
        node = Deployment(certificates, size=1, is_secure=False, flags=[*flags, "--tls", "prefer"])
        with node:
            yield node

    def test_a_certificate_for_another_host_is_rejected(self, sdk: Sdk) -> None:
        address = getattr(sdk.deployment.nodes[0], sdk.driver.protocol)
        error = rejection(sdk, endpoints=sdk.endpoint(address, is_tls=True),
                          ca=sdk.deployment.certificates.ca)
        assert error.code == "connect" and "certificate" in error.message


class TestMutualTls:
    @pytest.fixture(scope="class")
    def deployment(self, certificates: Certificates) -> Iterator[Deployment]:
        flags = ["--tls-client-auth", "required"]
        with Deployment(certificates, size=1, is_secure=True, flags=flags) as node:
            yield node

    @needs("client_certificates")
    def test_a_client_certificate_is_required(self, sdk: Sdk) -> None:
        error = rejection(sdk)
        assert error.code == "connect" and "client certificate" in error.message
        own = sdk.together(lambda: sdk.deployment.certificates.authority.client("application"))
        assert sdk.connect(cert=str(own.cert), key=str(own.key)).lock(sdk.name("lock")).is_held
