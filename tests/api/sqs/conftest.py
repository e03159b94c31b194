"""Fixtures of the SQS and SNS tests. All tests share one cluster, so use `name` for queues."""

import contextlib
import os
import uuid

import pytest

from harness.rukun_cluster import SPREAD
from harness.secure_cluster import SecureCluster
from harness.signing import secure_flags, start
from harness.sqs_client import Client, SqsCluster


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """Three nodes, by default without authentication. `node.sqs` is a node's SQS address."""
    is_secure = os.environ.get("RUKUN_TEST_SECURE") == "1"
    with (SecureCluster(tmp_path_factory.mktemp("secure"), SPREAD) if is_secure
          else SqsCluster(flags=SPREAD)) as nodes:
        yield nodes.wait_ready()


@pytest.fixture(scope="session")
def secured(tmp_path_factory):
    """Three nodes that require signatures. signing.py has a client for them."""
    with SqsCluster(flags=[*SPREAD, *secure_flags(tmp_path_factory.mktemp("keys"))]) as nodes:
        yield start(nodes)


@pytest.fixture
def fresh():
    """Starts clusters for one test: fresh(size=1, flags=[...]).wait_ready()."""
    with contextlib.ExitStack() as made:
        yield lambda **options: made.enter_context(SqsCluster(**options))


@pytest.fixture(params=["json", "query"])
def protocol(request):
    return request.param


@pytest.fixture
def sqs(cluster, protocol):
    """A client of the first node, once per protocol. `sqs.at(node)` uses another node."""
    with Client(cluster["n1"].sqs, protocol) as client:
        yield client


@pytest.fixture
def sns(cluster):
    with Client(cluster["n1"].sqs, "query", service="sns") as client:
        yield client


@pytest.fixture
def name():
    """A unique name for a queue or a topic."""
    return "q" + uuid.uuid4().hex[:12]
