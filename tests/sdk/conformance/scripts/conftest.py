"""The scripts use one node, so that a client's requests share a connection and keep their order."""

from collections.abc import Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment


@pytest.fixture(scope="session")
def deployment(certificates: Certificates) -> Iterator[Deployment]:
    with Deployment(certificates, size=1) as node:
        yield node
