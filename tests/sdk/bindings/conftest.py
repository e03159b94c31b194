import pytest

from fake_node import FakeNode


@pytest.fixture
def node():
    with FakeNode() as fake:
        yield fake


@pytest.fixture
def client(node):
    import rukun
    with rukun.Client(node.address, deadline=5) as made:
        yield made


@pytest.fixture(scope="module")
def cluster():
    """Three real nodes, for the tests of one file."""
    from harness.rukun_cluster import SPREAD, Cluster
    with Cluster(flags=SPREAD) as nodes:
        yield nodes.wait_ready()
