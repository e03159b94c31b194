"""Endpoints, discovery, the generic call and closing."""

import contextlib
import socket
import subprocess
import time
from collections.abc import Iterator

import pytest
from harness.conformance.deployment import IS_SECURE, Certificates, Deployment
from harness.conformance.sdk import LONG_MS, Client, Sdk, SdkError
from harness.ports import free_ports
from harness.rukun_cluster import RUKUND

needs = pytest.mark.needs


def use_every_group(sdk: Sdk, client: Client) -> None:
    client.lock(sdk.name("lock")).release()
    for number in range(6):
        name = sdk.name(str(number))
        client.do("cache.put", cache=name, key=name, value=number)
        assert client.do("cache.get", cache=name, key=name)["value"] == number
        client.publish(name, number)
        client.take(name).do("job.ack")
        assert client.do("limit.take", name=name, rate=100, per_ms=1000)["allowed"]


@pytest.fixture(scope="module")
def closed_port() -> str:
    return f"127.0.0.1:{free_ports(1)[0]}"


def test_any_single_node_is_enough(sdk: Sdk) -> None:
    for node in sdk.deployment.nodes:
        client = sdk.connect(endpoints=sdk.endpoints([node]))
        client.lock(sdk.name("lock")).release()


@needs("rpc")
def test_either_port_of_a_node_is_enough(sdk: Sdk) -> None:
    node = sdk.deployment.nodes[1]
    for endpoint in (node.rpc, node.http, sdk.endpoint(node.http, "http"),
                     sdk.endpoint(node.rpc, "http")):
        sdk.connect(endpoints=endpoint).lock(sdk.name("lock")).release()


def test_a_dead_endpoint_is_skipped(sdk: Sdk, closed_port: str) -> None:
    endpoints = f"{sdk.endpoint(closed_port)}, {sdk.endpoints(sdk.deployment.nodes[:1])}"
    use_every_group(sdk, sdk.connect(endpoints=endpoints))


@needs("rpc")
def test_a_client_outlives_its_only_endpoint(sdk: Sdk) -> None:
    proxy, seed = sdk.proxy(), sdk.deployment.nodes[0]
    client = sdk.connect(endpoints=sdk.endpoints([seed], proxy))
    proxy.close(seed)
    use_every_group(sdk, client)


def test_one_reachable_node_forwards_for_the_others(sdk: Sdk) -> None:
    proxy, (*unreachable, seed) = sdk.proxy(), sdk.deployment.nodes
    proxy.close(*unreachable)
    use_every_group(sdk, sdk.connect(endpoints=sdk.endpoints([seed], proxy)))


def test_no_reachable_node(sdk: Sdk, closed_port: str) -> None:
    command = sdk.start_connect(endpoints=sdk.endpoint(closed_port), deadline_ms=300)
    if not sdk.has("eager_connect"):
        command.result()
        command = Client(sdk.process, client=command.id).start("queue.publish", topic="t", data=1)
    error = command.error()
    assert (error.code, error.outcome, error.retryable) == ("connect", "not_done", True)
    assert closed_port in error.message


def test_a_malformed_endpoint_is_rejected(sdk: Sdk) -> None:
    error = sdk.start_connect(endpoints="ftp://127.0.0.1:1", deadline_ms=LONG_MS).error()
    assert error.code == "invalid"


@needs("environment")
def test_settings_come_from_the_environment(sdk: Sdk) -> None:
    deployment = sdk.deployment
    secure = {"RUKUN_TOKEN": deployment.token, "RUKUN_CA": deployment.certificates.ca} \
        if deployment.token else {}
    process = sdk.spawn(RUKUN_ENDPOINTS=deployment.nodes[2].rpc, **secure)
    lock = sdk.connect(process=process, endpoints=None, token=None, ca=None).lock(sdk.name("lock"))
    assert sdk.holders(sdk.name("lock")) == [lock.fence]


def test_the_generic_call(sdk: Sdk) -> None:
    client, name = sdk.connect(), sdk.name("lock")
    fence = client.call("lock.acquire", resource=name, owner="me")["fence"]
    (holder,) = client.call("lock.info", resource=name)["holders"]
    assert (holder["owner"], holder["fence"]) == ("me", fence)
    assert client.fails("call", method="lock.info", fields="{}") == "invalid"
    assert client.fails("call", method="no.such", fields="{}") in ("not_found", "invalid")


def test_concurrent_calls_get_their_own_responses(sdk: Sdk) -> None:
    client, cache = sdk.connect(), sdk.name("cache")
    commands = [client.start("cache.add", cache=cache, key=f"k{n % 4}", delta=n % 4 + 1)
                for n in range(32)]
    values = [command.result()["value"] for command in commands]
    for key in range(4):
        assert sorted(values[key::4]) == [(key + 1) * n for n in range(1, 9)]


@needs("sessions")
def test_closing_releases_locks_and_ends_calls(sdk: Sdk) -> None:
    proxy, held, wanted = sdk.proxy(), sdk.name("held"), sdk.name("wanted")
    client = sdk.connect(proxy, session_ttl_ms=LONG_MS)
    lock = client.lock(held)
    sdk.connect().lock(wanted)
    waits = [client.start("lock.acquire", name=wanted), client.start("queue.take", topic=wanted)]
    sdk.wait_for_waiters(wanted, 1)
    sdk.wait(lambda: proxy.exchanges("queue.consume"), "the long poll")
    client.do("close")
    assert not lock.is_held
    assert [command.error().code for command in waits] == ["closed", "closed"]
    sdk.wait(lambda: sdk.holders(held) == [], "the lock is free")
    sdk.wait_for_waiters(wanted, 0)
    assert client.fails("cache.get", cache=held, key="k") == "closed"
    assert client.fails("lock.acquire", name=held) == "closed"


class TestWithoutForwarding:
    @pytest.fixture(scope="class")
    def deployment(self, certificates: Certificates) -> Iterator[Deployment]:
        with Deployment(certificates, flags=["--forward", "off"]) as nodes:
            yield nodes

    def test_requests_reach_the_leaders(self, sdk: Sdk) -> None:
        use_every_group(sdk, sdk.connect(endpoints=sdk.endpoints(sdk.deployment.nodes[1:2])))


@pytest.fixture(scope="module")
def empty_node(certificates: Certificates) -> Iterator[Deployment]:
    """A cluster of its own, which needs no token."""
    deployment = Deployment(certificates, size=1, is_secure=False)
    (node,) = deployment.nodes
    if IS_SECURE:
        node.extra += certificates.authority.node(node.name).flags
        node.context = certificates.client_context
    with deployment:
        yield deployment


def test_a_new_client_passes_over_an_empty_node(sdk: Sdk, empty_node: Deployment) -> None:
    """The empty node is listed first, and a proxy delays the members. With TLS, a proxy could
    delay them beyond the 0.5 s for which a client waits."""
    proxy, name = None if IS_SECURE else sdk.proxy(), sdk.name("lock")
    members = sdk.endpoints(sdk.deployment.nodes[1:], proxy)
    client = sdk.connect(proxy, endpoints=f"{sdk.endpoints(empty_node.nodes)},{members}")
    assert sdk.holders(name) == [] and [client.lock(name).fence] == sdk.holders(name)


@pytest.mark.parametrize("accepts", [
    pytest.param(True, marks=[pytest.mark.full, needs("sessions")]),
    pytest.param(False, marks=pytest.mark.slow)])
def test_a_new_client_waits_for_silent_endpoints(
        sdk: Sdk, empty_node: Deployment, accepts: bool) -> None:
    """They may be stale, so the client uses the remaining node in the end."""
    with contextlib.ExitStack() as stack:
        endpoints = [sdk.endpoints(empty_node.nodes)]
        for _ in range(2):
            address = stack.enter_context(
                socket.create_server(("127.0.0.1", 0), backlog=100 * accepts)).getsockname()
            stack.enter_context(socket.create_connection(address))  # fills a backlog of 0
            endpoints.append(sdk.endpoint(f"127.0.0.1:{address[1]}"))
        start = time.monotonic()
        sdk.connect(endpoints=",".join(endpoints)).lock(sdk.name("lock"))
        assert time.monotonic() - start >= 4.9


def test_a_cluster_id_selects_even_the_smaller_cluster(sdk: Sdk, empty_node: Deployment) -> None:
    name, endpoints = sdk.name("lock"), f"{sdk.endpoints()},{sdk.endpoints(empty_node.nodes)}"
    sdk.connect(endpoints=endpoints, cluster=empty_node.call("cluster.info")["cluster"]).lock(name)
    assert sdk.holders(name) == [] and empty_node.call("lock.info", resource=name)["holders"]


@needs("environment")
def test_a_cluster_id_rules_out_the_source_of_a_restore(sdk: Sdk) -> None:
    process = sdk.spawn(RUKUN_CLUSTER=sdk.admin("cluster.info")["cluster"][:16] + "0" * 16)
    with pytest.raises(SdkError) as raised:
        command = sdk.start_connect(process=process, deadline_ms=500)
        command.result()
        Client(process, client=command.id).do("cache.get", cache="c", key="k")
    assert raised.value.code in ("connect", "unavailable")


@pytest.fixture(scope="module")
def id_before_restore(empty_node: Deployment) -> str:
    """Restores the empty node from its own backup."""
    (node,) = empty_node.nodes
    before, backup = node.map()["cluster"], empty_node.cluster.folder / "backup"
    backup.write_bytes(node.get("/snapshot").body)
    empty_node.kill(node)
    node.wipe()
    subprocess.run([RUKUND, "restore", backup, "--data", node.data], check=True,
                   capture_output=True)
    empty_node.heal()
    assert node.map()["cluster"] != before
    return before


@pytest.mark.embedded("Redis is backed up by its own tools")
def test_a_cluster_id_allows_a_restore(
        sdk: Sdk, empty_node: Deployment, id_before_restore: str) -> None:
    client = sdk.connect(endpoints=sdk.endpoints(empty_node.nodes), cluster=id_before_restore)
    assert client.lock(sdk.name("lock")).fence > 0
