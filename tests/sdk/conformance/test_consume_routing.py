"""Which node gets a consume whose topics are in several groups."""

import pytest
from harness.conformance.sdk import LONG_MS, Sdk


@pytest.mark.embedded("with Redis, each node serves its own consumers")
@pytest.mark.needs("sessions")
def test_it_goes_to_the_leader_of_its_first_topic(sdk: Sdk) -> None:
    """A follower would have to forward each probe, and delays the jobs if it freezes."""
    for node in sdk.deployment.nodes:
        proxy = sdk.proxy()
        topics = [sdk.name(f"{node.name}-{number}") for number in range(16)]
        client = sdk.connect(endpoints=sdk.endpoints([node], proxy))
        client.publish(topics[0], "before")
        assert client.do("queue.take", topics=topics, visibility_ms=LONG_MS)["jobs"]
        client.publish(topics[0], "after")
        leaders = {exchange.node for exchange in proxy.exchanges("queue.publish")
                   if "id" in (exchange.response or {})}
        assert proxy.exchanges("queue.consume")[0].node in leaders
