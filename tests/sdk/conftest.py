import pathlib
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import cache

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))

from rukun_cluster import Cluster, Node  # noqa: E402


@pytest.fixture(scope="module")
def node_for() -> Iterator[Callable[[str], Node]]:
    """Returns the node that the examples of a page share. It starts on first use."""
    with ExitStack() as clusters:
        yield cache(lambda page: clusters.enter_context(Cluster(1)).wait_ready().nodes[0])
