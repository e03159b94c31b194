from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import cache

import pytest

from harness.rukun_cluster import Cluster, Node


@pytest.fixture(scope="module")
def node_for() -> Iterator[Callable[[str], Node]]:
    """Returns the node that the examples of a page share. It starts on first use."""
    with ExitStack() as clusters:
        yield cache(lambda page: clusters.enter_context(Cluster(1)).wait_ready().nodes[0])
