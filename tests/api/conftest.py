import contextlib

import pytest

from harness.rukun_cluster import SPREAD, Cluster


@pytest.fixture(scope="module")
def cluster():
    """Three nodes with a quorum, shared by the tests of a file. Their leaders are spread, so
    that requests cross nodes. `fresh` uses the default placement."""
    with Cluster(flags=SPREAD) as nodes:
        yield nodes.wait_ready()


@pytest.fixture
def fresh():
    """Makes clusters of a test's own: fresh(size=3, flags=[...])."""
    with contextlib.ExitStack() as made:
        yield lambda **options: made.enter_context(Cluster(**options))
