"""A worker on many topics, while one of the three masters of a Redis Cluster is frozen."""

from collections.abc import Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.sdk import Sdk
from harness.redis_server import Cluster

pytestmark = [pytest.mark.nightly, pytest.mark.needs("worker")]
TOPIC_COUNT, JOB_COUNT = 40, 12


@pytest.fixture(scope="module")
def redis() -> Iterator[Cluster]:
    with Cluster(replicas=0, layout=Cluster.even_layout(3), node_timeout_ms=600_000) as servers:
        yield servers


@pytest.fixture(scope="module")
def deployment(certificates: Certificates, redis: Cluster) -> Iterator[Deployment]:
    with Deployment(certificates, size=1,
                    flags=["--engine", "redis", "--redis-url", redis.url()]) as node:
        yield node


@pytest.mark.parametrize("options", [
    {}, pytest.param({"deliveries_max": 7}, marks=pytest.mark.needs("declarations"))],
    ids=["plain", "declaring"])
def test_the_topics_of_the_other_masters_are_served(sdk: Sdk, redis: Cluster, options) -> None:
    frozen = redis.servers[0]
    sdk.together(frozen.resume)
    topics = [sdk.topic(str(number)) for number in range(TOPIC_COUNT)]
    keys = " ".join(frozen("KEYS", "*"))
    healthy = [topic for topic in topics if f"{{{topic}}}" not in keys]
    assert JOB_COUNT <= len(healthy) < TOPIC_COUNT
    sdk.together(frozen.pause)
    sdk.cleanup.callback(frozen.resume)
    worker = sdk.connect().start("queue.run", topics=topics, concurrency=1, quick=True, **options)
    for topic in healthy[-JOB_COUNT:]:
        sdk.admin("queue.publish", topic=topic, data=1)
        sdk.wait_for_stats(topic, acked=1)
    sdk.together(frozen.resume)
    for topic in set(topics) - set(healthy):
        sdk.admin("queue.publish", topic=topic, data=1)
        sdk.wait_for_stats(topic, acked=1)
    worker.control("stop")
