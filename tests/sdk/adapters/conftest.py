"""The real libraries that the adapters plug into, a node, and a Redis server to compare with."""

import uuid
from collections.abc import Iterator

import pytest
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster

from sdk.adapters import libraries

libraries.add_to_path()  # The test modules import the libraries, so a fixture would be too late.


@pytest.fixture(scope="session", autouse=True)
def django_settings() -> None:
    from django.conf import settings
    settings.configure(SECRET_KEY="x")


@pytest.fixture(autouse=True)
def forget_warnings(monkeypatch: pytest.MonkeyPatch) -> None:
    from rukun import notices
    monkeypatch.setattr(notices, "_logged", {})


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    with Cluster(1) as nodes:
        yield nodes.wait_ready()


@pytest.fixture
def url(cluster: Cluster) -> str:
    """A new namespace."""
    return f"rukun://{cluster.nodes[0].rpc}/{uuid.uuid4().hex}"


@pytest.fixture(scope="session")
def redis_server() -> Iterator[Redis]:
    with Redis() as server:
        yield server


@pytest.fixture
def redis_url(redis_server: Redis) -> str:
    redis_server("FLUSHALL")
    return f"redis://127.0.0.1:{redis_server.port}"
