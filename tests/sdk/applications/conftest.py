"""A node, and the optional libraries of typed jobs and tracing."""

import uuid

import pytest
import rukun
from harness.conformance.deployment import Certificates, Deployment
from harness.rukun_cluster import Cluster
from rukun.worker import Worker

from sdk.adapters import libraries

libraries.add_to_path()  # The test modules import the libraries, so a fixture would be too late.


@pytest.fixture(scope="session")
def deployment(tmp_path_factory):
    with Deployment(Certificates(tmp_path_factory.mktemp("certificates") / "ca"), size=1) as node:
        yield node


@pytest.fixture
def connect(deployment):
    """Returns new clients. With RUKUN_TEST_SECURE=1, they use TLS and the role `app`."""
    secure = {"ca": deployment.certificates.ca, "token": deployment.token} \
        if deployment.is_secure else {}
    clients = []

    def connect(**options):
        clients.append(rukun.Client(deployment.nodes[0].rpc, **secure, **options))
        return clients[-1]
    yield connect
    for each in clients:
        each.close()


@pytest.fixture
def client(connect):
    return connect()


@pytest.fixture
def app(client):
    return Worker(client)


@pytest.fixture
def topic():
    return uuid.uuid4().hex


@pytest.fixture
def endpoint():
    """An empty node for one test, without TLS."""
    with Cluster(1) as cluster:
        yield cluster.wait_ready()["n1"].rpc
