"""A cluster, one Redis beside it, and an environment with the frameworks and their sources."""

import fcntl
import os
import pathlib
import subprocess
import tarfile

import pytest
from places import BUILD, HERE, ROOT, VERSIONS
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster

PACKAGES = ["pytest", "pytest-rerunfailures", "pytest-subtests", "pytest-timeout", "pydantic",
            "redis", "gevent", "eventlet", "msgpack", "django-tasks==0.12.0", "opentelemetry-sdk",
            "flask==3.1.3", "fastapi==0.172.0", "httpx==0.28.1", "flask-caching", "flask-limiter",
            "flask-session", "slowapi", "gunicorn",
            *(f"{name}=={version}" for name, version in VERSIONS.items())]


@pytest.fixture(scope="session")
def cluster():
    with Cluster() as nodes:
        yield nodes.wait_ready()


@pytest.fixture(scope="session")
def redis():
    """What else the frameworks' own tests run on."""
    with Redis() as server:
        yield server.port


@pytest.fixture(scope="session")
def results():
    """Where Celery keeps results, with Rukun as its broker."""
    with Redis() as server:
        yield server.port


def install(folder):
    """Creates the virtual environment, and unpacks the frameworks' sources beside it."""
    if not (folder / "environment").exists():
        subprocess.run(["/usr/bin/python3", "-m", "venv", folder / "environment"], check=True)
    pip = folder / "environment/bin/pip"
    subprocess.run([pip, "-q", "install", *PACKAGES], check=True)
    for name, version in VERSIONS.items():
        subprocess.run([pip, "-q", "download", "--no-deps", "--no-binary", name,
                        "-d", folder, f"{name}=={version}"], check=True)
        with tarfile.open(folder / f"{name}-{version}.tar.gz") as sources:
            sources.extractall(folder)


@pytest.fixture(scope="session")
def folder(tmp_path_factory):
    """The directory with the virtual environment and the sources.

    Set RUKUN_FRAMEWORKS_DIR to keep it between runs."""
    kept = os.environ.get("RUKUN_FRAMEWORKS_DIR")
    folder = pathlib.Path(kept).resolve() if kept else tmp_path_factory.mktemp("frameworks")
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "installed", "a+") as installed:
        fcntl.flock(installed, fcntl.LOCK_EX)
        installed.seek(0)
        if not set(PACKAGES) <= set(installed.read().split()):
            install(folder)
            print(*PACKAGES, file=installed)
    return folder


@pytest.fixture
def environment(cluster, tmp_path):
    paths = [BUILD / "bindings/python", *(ROOT / "bindings/python").glob("*-rukun"), HERE]
    return os.environ | {"RUKUN_ENDPOINTS": cluster.nodes[0].rpc, "NOTES": f"{tmp_path}/notes",
                         "PYTHONPATH": os.pathsep.join(map(str, paths))}
