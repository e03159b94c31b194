"""What a client does with its waits, its nodes and its cluster when connections fail."""

import threading
import time
from collections.abc import Iterator

import pytest
from harness.conformance.deployment import Certificates, Deployment
from harness.conformance.drivers import Command, SdkError
from harness.conformance.proxy import Proxy, Reject
from harness.conformance.sdk import LONG_MS, Client, Lock, Sdk, scaled
from harness.rukun_cluster import Node

needs = pytest.mark.needs
DEADLINE_MAX_MS = 600_000
WAITS = ("lock.acquire", "queue.consume")
CONNECTING = threading.Lock()


def start_waits(sdk: Sdk, client: Client, **options: int) -> tuple[Lock, Command, Command]:
    """Returns a lock of another client, a wait for that lock, and a wait for a job."""
    name = sdk.name("name")
    held = sdk.connect().lock(name, lease_ms=LONG_MS)
    return (held, client.start("lock.acquire", name=name, **options),
            client.start("queue.take", topic=name, **options))


def interrupt_waits(sdk: Sdk, proxy: Proxy, fault: str, duration_ms: int) -> None:
    """Disconnects the waits after this time, or keeps them from the cluster for this time."""
    outage = [Reject("unavailable", times=float("inf")) for _ in WAITS]
    if fault == "outage":
        for method, step in zip(WAITS, outage):
            proxy.script(method, step)
        proxy.disconnect()
    time.sleep(duration_ms / 1000)  # The scenarios are about the time that has passed.
    if fault == "disconnect":
        proxy.disconnect()
    for step in outage:
        step.times = 0


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["disconnect", "outage"])
def test_an_interrupted_wait_times_out_normally(sdk: Sdk, fault: str) -> None:
    """A wait that started again in full would outlast the deadline."""
    proxy = sdk.proxy()
    client = sdk.connect(proxy, deadline_ms=scaled(2000))
    _, lock, take = start_waits(sdk, client, wait_ms=scaled(5000))
    sdk.wait(lambda: all(map(proxy.exchanges, WAITS)), "both requests")
    interrupt_waits(sdk, proxy, fault, scaled(3000))
    error = lock.error()
    assert (error.code, error.outcome) == ("wait_timeout", "not_done")
    assert client.jobs(take) == []


def test_a_wait_that_the_cluster_cancels_starts_again(sdk: Sdk) -> None:
    """A leader cancels the waits of a node that stalls for 2 s. That node reports it afterwards."""
    proxy, cancellation = sdk.proxy(), Reject("cancelled")
    proxy.script("lock.acquire", cancellation)
    assert sdk.connect(proxy).lock(sdk.name("lock"), wait_ms=LONG_MS).is_held
    assert cancellation.reached.is_set()


def test_an_http_client_keeps_reconnecting_to_an_unavailable_endpoint(sdk: Sdk) -> None:
    """A load balancer may pick the same node again before its health check fails."""
    if sdk.has("rpc"):
        pytest.skip("such a client reconnects when the node's own state shows no quorum")
    proxy, outage = sdk.proxy(), Reject("unavailable", times=float("inf"))
    proxy.script("lock.acquire", outage)
    client = sdk.connect(endpoints=sdk.endpoints(sdk.deployment.nodes[:1], proxy),
                         deadline_ms=DEADLINE_MAX_MS)  # which the wait adds to
    command = client.start("lock.acquire", name=sdk.name("lock"))
    sdk.wait(lambda: proxy.connections() >= 3, "a third connection")
    outage.times = 0
    assert Lock(command).is_held


@needs("rpc")
def test_an_endless_wait_is_resent_with_the_remaining_time(sdk: Sdk) -> None:
    """It consists of requests that each take minutes, and have their own deadlines."""
    proxy = sdk.proxy()
    client = sdk.connect(proxy)
    held, lock, take = start_waits(sdk, client)
    sdk.wait(lambda: all(map(proxy.exchanges, WAITS)), "both requests")
    interrupt_waits(sdk, proxy, "disconnect", 300)

    def fits_its_deadline(method: str) -> bool:
        """An SDK either shortens the wait, or gives the request no deadline of its own."""
        requests = [exchange.request for exchange in proxy.exchanges(method)]
        first, last = requests[0], requests[-1]
        return len(requests) > 1 and bool(
            last["wait_ms"] <= first["wait_ms"] - 250 or
            last.get("deadline_ms") == first.get("deadline_ms") == DEADLINE_MAX_MS)
    sdk.wait(lambda: all(map(fits_its_deadline, WAITS)), "both requests are sent again")
    held.release()
    client.publish(sdk.name("name"), "job")
    assert Lock(lock).fence > held.fence
    assert [job.data for job in client.jobs(take)] == ["job"]


@needs("frozen_detection")
@pytest.mark.slow
@pytest.mark.parametrize("wait_ms", [0, 20])
def test_calls_with_short_deadlines_leave_a_frozen_node(sdk: Sdk, wait_ms: int) -> None:
    """Each call ends before the silence is long enough for a ping."""
    proxy, leader = sdk.proxy(), sdk.deployment.lock_leader()

    def connect() -> Client | None:
        try:
            return sdk.connect(endpoints=sdk.endpoints([leader], proxy), deadline_ms=300)
        except SdkError:
            return None
    with CONNECTING:  # Concurrent TLS handshakes in the proxies would miss the deadline.
        client = sdk.wait(connect, "a connection within the deadline")
    sdk.together(lambda: None)

    def succeeds() -> bool:
        try:
            return "fence" in client.call("lock.acquire", resource=sdk.name("lock"), owner="me",
                                          lease_ms=LONG_MS, wait_ms=wait_ms)
        except SdkError:
            return False
    sdk.wait(succeeds, "a response from the leader")
    proxy.freeze(leader)
    sdk.wait(succeeds, "a response through another node")


@pytest.fixture(scope="module")
def other(certificates: Certificates) -> Iterator[Deployment]:
    """Another cluster. A restore also creates a cluster with a new ID."""
    with Deployment(certificates, is_secure=False) as nodes:
        yield nodes


def leader_and_follower(deployment: Deployment) -> tuple[Node, Node]:
    leader = deployment.lock_leader()
    return leader, next(node for node in deployment.nodes if node is not leader)


def locks_in(cluster: Deployment, client: Client, name: str) -> bool:
    """Acquires a lock, and returns whether this cluster has granted it."""
    client.lock(name, lease_ms=LONG_MS)
    return bool(cluster.call("lock.info", resource=name)["holders"])


@needs("rpc")
@pytest.mark.parametrize("was_used", [False, True], ids=["from_the_start", "reassigned"])
def test_an_advertised_address_leads_to_another_cluster(sdk: Sdk, other: Deployment,
                                                        was_used: bool) -> None:
    proxy = sdk.proxy()
    leader, follower = leader_and_follower(sdk.deployment)
    if not was_used:
        proxy.redirect({leader: other.lock_leader()})
    client = sdk.connect(endpoints=sdk.endpoints([follower], proxy))
    assert locks_in(sdk.deployment, client, sdk.name("first"))
    proxy.redirect({leader: other.lock_leader()})
    assert locks_in(sdk.deployment, client, sdk.name("second"))


@needs("rpc")
@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["rpc", "http"])
@pytest.mark.parametrize("restored", ["all_nodes", "only_the_endpoint", "all_but_the_endpoint"])
def test_a_client_follows_a_restored_cluster(sdk: Sdk, other: Deployment, protocol: str,
                                             restored: str) -> None:
    proxy, nodes = sdk.proxy(), sdk.deployment.nodes
    _, endpoint = leader_and_follower(sdk.deployment)
    client = sdk.connect(endpoints=sdk.endpoint(proxy.address(endpoint, protocol), protocol))
    assert locks_in(sdk.deployment, client, sdk.name("before"))
    if restored == "only_the_endpoint":
        proxy.close(*(node for node in nodes if node is not endpoint))
        proxy.redirect({endpoint: other.lock_leader()})
    else:
        if restored == "all_but_the_endpoint":
            proxy.close(endpoint)
        proxy.redirect(dict(zip(nodes, other.nodes)))
    assert locks_in(other, client, sdk.name("after"))
