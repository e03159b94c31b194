"""The real libraries that the adapters plug into, a node, and a Redis server to compare with."""

import fcntl
import hashlib
import os
import subprocess
import sys
import uuid
from collections.abc import Iterator

import pytest
from harness.paths import BUILD, ROOT, TESTS
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster

PACKAGES = ["django", "django-redis", "redis", "cachelib", "flask-caching", "limits"]
PINS = TESTS / "support/pins/pip.txt"


def install() -> str:
    """Installs the libraries into the build directory, once for each set of pins."""
    digest = hashlib.sha256(PINS.read_bytes() + repr(PACKAGES).encode()).hexdigest()[:12]
    target = BUILD / f"tests/sdk/adapter-libraries-{digest}"
    target.mkdir(parents=True, exist_ok=True)
    with open(target / "installed", "a") as installed:
        fcntl.flock(installed, fcntl.LOCK_EX)
        if os.fstat(installed.fileno()).st_size == 0:
            subprocess.run([sys.executable, "-m", "pip", "-q", "install", "--no-compile",
                            "--upgrade", "--target", target, *PACKAGES], check=True,
                           env=os.environ | {"PIP_CONSTRAINT": PINS.as_uri()})
            print(*PACKAGES, file=installed)
    return str(target)


# The test modules import the libraries, so a fixture would be too late.
sys.path[:0] = [install(), str(ROOT / "bindings/python/django-rukun")]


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
