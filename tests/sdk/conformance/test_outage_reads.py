"""Without a quorum, the read barrier of a lock applies only while the client holds one."""

from collections.abc import Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.sdk import LONG_MS, Sdk, scaled
from test_cache_order import follower_of

pytestmark = [pytest.mark.nightly, pytest.mark.embedded("a read from Redis needs no quorum")]


@pytest.fixture
def deployment(certificates: Certificates) -> Iterator[Deployment]:
    with Deployment(certificates, flags=["--leader-placement", "together"]) as nodes:
        yield nodes


@pytest.mark.needs("rpc")
def test_only_a_holder_needs_a_quorum_to_read(sdk: Sdk) -> None:
    entry, deployment = {"cache": sdk.name("prices"), "key": "k"}, sdk.deployment
    survivor = sdk.together(lambda: follower_of(deployment) and deployment.lock_leader())
    clients = [sdk.connect(endpoints=sdk.endpoints([survivor]), deadline_ms=scaled(6000),
                           stale_reads=True) for _ in range(4)]
    released, released_raw, holder, raw_holder = clients
    for client in clients:
        client.do("cache.put", **entry, value=8)
        client.do("cache.get", **entry)
    released.lock(sdk.name("released")).release()
    holder.lock(sdk.name("held"), lease_ms=LONG_MS)
    raw = {"resource": sdk.name("raw"), "owner": "o"}
    released_raw.call("lock.acquire", **raw)
    released_raw.call("lock.release", **raw)
    raw_holder.call("lock.acquire", **raw, lease_ms=LONG_MS)

    sdk.together(lambda: [deployment.kill(node) for node in deployment.nodes if node != survivor])
    for client in released, released_raw:
        assert client.do("cache.get", **entry)["value"] == 8
    for client in holder, raw_holder:
        assert client.fails("cache.get", **entry) == "unavailable"
    sdk.together(deployment.heal)
