"""The real libraries that the adapters plug into, a node, and a Redis server to compare with."""

import uuid
from collections.abc import Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.redis_server import Redis

from sdk.adapters import libraries

libraries.add_to_path()  # The test modules import the libraries, so a fixture would be too late.


@pytest.fixture(scope="session", autouse=True)
def django_settings() -> None:
    from django.conf import settings
    settings.configure(SECRET_KEY="x")


@pytest.fixture(autouse=True)
def forget_warnings(monkeypatch: pytest.MonkeyPatch) -> None:
    from rukun._base import notices
    monkeypatch.setattr(notices, "_logged", {})


@pytest.fixture(scope="session")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    with Deployment(Certificates(tmp_path_factory.mktemp("certificates") / "ca"), size=1) as node:
        yield node


@pytest.fixture
def url(deployment: Deployment, monkeypatch: pytest.MonkeyPatch) -> str:
    """A new namespace. With RUKUN_TEST_SECURE=1, it needs TLS and a token of the role `app`."""
    path = f"{deployment.nodes[0].rpc}/{uuid.uuid4().hex}"
    if not deployment.is_secure:
        return f"rukun://{path}"
    monkeypatch.setenv("RUKUN_CA", deployment.certificates.ca)
    return f"rukuns://:{deployment.token}@{path}"


@pytest.fixture(scope="session")
def redis_server() -> Iterator[Redis]:
    with Redis() as server:
        yield server


@pytest.fixture
def redis_url(redis_server: Redis) -> str:
    redis_server("FLUSHALL")
    return f"redis://127.0.0.1:{redis_server.port}"
