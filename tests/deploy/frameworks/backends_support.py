"""Fixtures of the backends' tests, which run in the frameworks' environment."""

import uuid

import pytest
import rukun
from harness.authority import Authority
from harness.rukun_cluster import Cluster


@pytest.fixture(scope="session")
def cluster():
    with Cluster() as nodes:
        yield nodes.wait_ready()


@pytest.fixture
def url(cluster):
    """A new namespace."""
    return ";".join(f"rukun://{node.rpc}" for node in cluster) + f"/{uuid.uuid4().hex}"


@pytest.fixture
def own_node():
    """A node that the test may stop."""
    with Cluster(1) as nodes:
        yield nodes.wait_ready().nodes[0]


@pytest.fixture
def secure(tmp_path):
    """A URL with TLS and a token that is confined to its namespace, and the CA's file."""
    authority, root = Authority(tmp_path / "ca"), "root." + "s" * 40
    (tmp_path / "token").write_text(root)
    flags = [*authority.node("n1").flags, "--admin-token-file", str(tmp_path / "token")]
    with Cluster(1, flags=flags, start=False) as nodes:
        nodes.start()
        address = nodes["n1"].rpc
        with rukun.Client(f"tls://{address}", ca=authority.ca, token=root, deadline=60) as client:
            client.call("token.create", name="admin", role="admin")
            client.call("role.set", name="shop", rules=["cache.* shop:", "lock.* shop:"])
            token = client.call("token.create", name="shop", role="shop")["token"]
        yield f"rukuns://:{token}@{address}/shop", str(authority.ca)
