"""Killed, frozen and partitioned nodes. All SDKs go through each fault together."""

from collections.abc import Callable, Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.sdk import LONG_MS, Lock, Sdk, scaled
from harness.rukun_cluster import Node

needs = pytest.mark.needs
NAMES = 6  # enough to have some in each data group


def survive(sdk: Sdk, fault: Callable[[Node], None]) -> None:
    """The lock leader fails while the client holds a lock, a job and waits for another of each."""
    deployment, names = sdk.deployment, [sdk.name(str(number)) for number in range(NAMES)]
    leader = sdk.together(deployment.lock_leader)
    # An SDK that discovers the cluster gets only the address of the node that will fail.
    client = sdk.connect(endpoints=sdk.endpoints([leader] if sdk.has("rpc") else ()))
    kept = client.lock(sdk.name("kept"), **({} if sdk.has("sessions") else {"lease_ms": LONG_MS}))
    waiter = client.start("lock.acquire", name=sdk.name("kept"))
    sdk.wait_for_waiters(sdk.name("kept"), 1)
    for name in names:
        client.publish(name, "before")
        client.do("cache.add", cache=name, key=name, delta=1)
    jobs = [client.take(name, visibility_ms=LONG_MS) for name in names]
    polls = [client.start("queue.take", topic=name, visibility_ms=LONG_MS) for name in names]

    sdk.together(lambda: fault(leader))
    writes = [client.start("cache.add", cache=name, key=name, delta=1) for name in names]
    assert client.lock(sdk.name("new")).fence > kept.fence
    assert [write.result()["value"] for write in writes] == [2] * NAMES
    for name, job, poll in zip(names, jobs, polls):
        assert client.do("cache.get", cache=name, key=name)["value"] == 2
        job.do("job.ack")
        client.publish(name, "after")
        assert [job.data for job in client.jobs(poll)] == ["after"]
    assert kept.is_held and sdk.holders(sdk.name("kept")) == [kept.fence]
    kept.release()
    successor = Lock(waiter)

    sdk.together(deployment.heal)
    assert successor.is_held and sdk.holders(sdk.name("kept")) == [successor.fence]
    successor.release()
    for name in names:
        sdk.wait_for_stats(name, published=2, acked=1, in_flight=1)


def test_the_leader_is_killed(sdk: Sdk) -> None:
    survive(sdk, sdk.deployment.kill)


@needs("frozen_detection")
def test_the_leader_freezes(sdk: Sdk) -> None:
    survive(sdk, sdk.deployment.freeze)


@needs("frozen_detection")
def test_a_node_is_unreachable_for_one_client(sdk: Sdk) -> None:
    """It is still the leader, so the client must go through the other nodes."""
    proxy, name = sdk.proxy(), sdk.name("lock")
    client = sdk.connect(proxy)
    lock = client.lock(name)
    proxy.freeze(sdk.deployment.lock_leader())
    lock.release()
    assert sdk.holders(name) == [] and client.lock(name).is_held


@needs("frozen_detection")
@pytest.mark.slow
def test_a_long_poll_stays_on_a_healthy_node(sdk: Sdk) -> None:
    proxy, topic = sdk.proxy(), sdk.name("topic")
    client = sdk.connect(proxy)
    assert client.jobs(client.start("queue.take", topic=topic, wait_ms=5000)) == []
    assert all(exchange.response is not None for exchange in proxy.exchanges("queue.consume"))


@pytest.mark.slow
def test_all_nodes_restart(sdk: Sdk) -> None:
    deployment, client, name = sdk.deployment, sdk.connect(), sdk.name("name")
    client.do("cache.add", cache=name, key="k", delta=1)
    lock = client.lock(name, **({} if sdk.has("sessions") else {"lease_ms": LONG_MS}))
    sdk.together(lambda: [deployment.kill(node) for node in deployment.nodes])
    write = client.start("cache.add", cache=name, key="k", delta=1)
    sdk.together(deployment.heal)
    assert write.result()["value"] == 2
    assert lock.is_held and sdk.holders(name) == [lock.fence]


@pytest.mark.slow
@pytest.mark.embedded("a single node can still write to Redis")
def test_a_minority_acknowledges_no_write(sdk: Sdk) -> None:
    deployment, topic = sdk.deployment, sdk.name("topic")
    client = sdk.connect(deadline_ms=scaled(2000))
    sdk.together(lambda: [deployment.kill(node) for node in deployment.nodes[1:]])
    error = client.start("queue.publish", topic=topic, data=1, publish_id="once").error()
    sdk.together(deployment.heal)
    assert error.retryable
    sdk.connect().publish(topic, 2, publish_id="once")
    assert sdk.connect().take(topic).data == 2 or error.outcome == "unknown"
    sdk.wait_for_stats(topic, published=1)


class TestPartition:
    @pytest.fixture(scope="class")
    def deployment(self, certificates: Certificates) -> Iterator[Deployment]:
        with Deployment(certificates, can_partition=True) as nodes:
            yield nodes

    def test_the_leader_is_cut_off_from_its_peers(self, sdk: Sdk) -> None:
        survive(sdk, sdk.deployment.partition)

    @needs("rpc")
    def test_a_client_leaves_the_only_node_that_it_has_used(self, sdk: Sdk) -> None:
        """That node still responds, but knows no leader."""
        deployment = sdk.deployment
        leader = sdk.together(deployment.lock_leader)
        client = sdk.connect(endpoints=sdk.endpoints([leader]))
        kept = client.lock(sdk.name("kept"))
        sdk.together(lambda: deployment.partition(leader))
        sdk.wait(lambda: deployment.lock_leader() is not leader, "a new leader")
        assert client.lock(sdk.name("new")).fence > kept.fence
        kept.release()
        sdk.together(deployment.heal)
