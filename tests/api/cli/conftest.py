import pytest

from harness.rukun_cluster import Cluster
from api.cli.shell import Shell


@pytest.fixture(scope="session")
def cluster():
    """One node: what it does is tested elsewhere."""
    with Cluster(size=1) as nodes:
        yield nodes.wait_ready()


@pytest.fixture
def shell(cluster):
    """Runs the tool as scripts do; what is left running after the test is killed."""
    made = Shell(",".join(node.rpc for node in cluster))
    yield made
    made.close()
