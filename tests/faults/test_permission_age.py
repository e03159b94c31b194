"""Five seconds after a permission is taken away, no node acts on it, however the node fails."""

import contextlib
import functools
import time

import pytest
import rukun
from harness import faults
from harness.engine_markers import OWN_REDIS, needs_events
from harness.rukun_cluster import Cluster, RpcError, wait_until
from harness.slow_disk import HANGS_MS, SlowDisks
from api.access.tenants import Stream, Tenant
from api.access.test_rights import admin, bearer, guard
from api.access.test_role_changes import WAIT_MS, pool, send  # noqa: F401 (a fixture)

PROMISE_S = 5
FLAGS = ["--groups", "2"]
pytestmark = pytest.mark.full
own_redis = pytest.mark.engines("embedded", *OWN_REDIS, reason="namespaces need their own Redis")
REQUESTS = [("cache.get", {"key": "k"}),
            ("cache.put", {"key": "k", "value": "changed"}),
            ("queue.consume", {"topic": "orders"}),
            ("queue.peek", {"topic": "orders"}),
            ("lock.acquire", {"resource": "r", "owner": "o"})]


def post(node, token, operation, /, **fields):
    return node.post("/" + operation.replace(".", "/"), fields, headers=bearer(token))


def statuses(node, token):
    return {post(node, token, operation, **fields).status for operation, fields in REQUESTS}


def write_news(cluster):
    admin(cluster, "cache.put", key="k", value="new")
    admin(cluster, "queue.publish", topic="orders", data="new")


def check_untouched(cluster):
    assert admin(cluster, "cache.get", key="k")["value"] == "new"
    assert admin(cluster, "queue.consume", topic="orders")["attempt"] == 1


def lead_from_n1(cluster, token=None):
    for group in range(3):
        wait_until(lambda: post(cluster["n1"], token, "cluster.transfer", group=group,
                                to="n1").status == 200)


@pytest.fixture
def net():
    faults.need_network()
    with faults.NetCluster(flags=FLAGS) as cluster:
        lead_from_n1(cluster.wait_ready())
        yield cluster


def isolate(cluster):
    for name in "n1", "n2":
        cluster.cut(cluster["n3"], cluster[name])
    return cluster["n3"]


@contextlib.contextmanager
def slow_disks(flags=()):
    with Cluster(flags=[*FLAGS, *flags], start=False) as cluster:
        disks = SlowDisks(cluster)
        yield cluster, functools.partial(hang, cluster, disks)


def hang(cluster, disks):
    """Stops n3 from applying group 0. Roles are in that group with both engines."""
    lead_from_n1(cluster, getattr(cluster, "root", None))
    disks.delay(cluster["n3"], HANGS_MS)
    for number in range(600):
        post(cluster["n1"], getattr(cluster, "root", None), "quota.set", prefix="unused/",
             bytes_max=10**6 + number)
    wait_until(lambda: not cluster["n3"].is_ready(), what="n3 is set aside")


@own_redis
def test_a_partitioned_node_rejects_old_permissions(net, pool):  # noqa: F811
    guard(net)
    admin(net, "cache.put", key="k", value="old")
    revoked, rotated, narrowed = (Tenant(net, "*", node="n3") for _ in range(3))
    connected = Tenant(net, "*", node="n3", door="rpc")
    assert revoked.ok("cache.get", key="k")["value"] == "old"
    waits = [send(tenant, pool, "queue.consume", topic="orders", wait_ms=WAIT_MS)
             for tenant in (revoked, connected)]
    wait_until(lambda: admin(net, "queue.consumers", topic="orders")["consumers"])
    node = isolate(net)
    for tenant in revoked, connected:
        admin(net, "token.revoke", name=tenant.name)
    admin(net, "token.rotate", name=rotated.name, ttl_ms=0)
    admin(net, "role.set", name=narrowed.name, rules=["cache.stats"])
    time.sleep(PROMISE_S)
    write_news(net)
    assert {wait() for wait in waits} == {"unknown_outcome"}
    for tenant in revoked, rotated, narrowed:
        assert statuses(node, tenant.token) == {503}
    with pytest.raises(RpcError, match="unavailable"):
        connected.rpc.call("cache.put", key="k", value="changed")
    assert node.request("GET", "/snapshot", headers=bearer(revoked.token)).status != 200

    for path in "/metrics", "/cluster", "/diagnosis":
        assert node.request("GET", path, headers=bearer(net.root)).status == 200
    assert node.request("GET", "/health", headers=bearer(net.root))["node"] == "n3"
    stale = post(node, revoked.token, "cache.get", key="k", consistency="local")
    assert stale.status == 503 if net.redis else stale["value"] == "old"

    net.heal()
    wait_until(lambda: statuses(node, revoked.token) == {401})
    assert statuses(node, narrowed.token) == {403}
    assert post(node, net.root, "cache.get", key="k")["value"] == "new"


@own_redis
def test_a_partitioned_node_stops_serving_without_a_token(net):
    node = isolate(net)
    time.sleep(PROMISE_S)
    assert post(node, None, "cache.put", key="k", value=1).status == (200 if net.redis else 503)
    guard(net)
    time.sleep(PROMISE_S)
    write_news(net)
    assert statuses(node, None) == {503}
    check_untouched(net)


@pytest.mark.embedded("with Redis, a write does not wait for the other nodes")
@pytest.mark.parametrize("creates_token", [True, False])
def test_a_write_that_outlasts_a_partition_may_need_a_token(pool, creates_token):  # noqa: F811
    """A node keeps a write for three election timeouts, here longer than the promise."""
    faults.need_network()
    with faults.NetCluster(flags=[*FLAGS, "--election-timeout-ms", "4s"]) as net:
        lead_from_n1(net.wait_ready())
        node = isolate(net)
        writes = [pool.submit(post, node, None, "queue.publish", topic=f"t{number}", data="late",
                              deadline_ms=19_000) for number in range(4)]
        net.root = None
        if creates_token:
            guard(net)
        time.sleep(PROMISE_S)
        net.heal()
        assert {write.result().status == 200 for write in writes} == {not creates_token}
        assert len(admin(net, "queue.list")["topics"]) == (0 if creates_token else len(writes))


@own_redis
@needs_events
def test_a_partitioned_node_sends_no_events(net):
    tenant = Tenant(guard(net), "*", node="n3")
    revoked, valid = (Stream(net["n3"], token, "cache=c") for token in (tenant.token, net.root))
    isolate(net)
    admin(net, "token.revoke", name=tenant.name)
    time.sleep(PROMISE_S)
    admin(net, "cache.put", cache="c", key="secret", value=1)
    admin(net, "cache.delete", cache="c", key="secret")
    net.heal()
    valid.until('"secret"')
    with pytest.raises(ConnectionError):
        revoked.until('"secret"')


def test_a_node_with_a_hung_disk_serves_until_it_misses_a_change():
    with slow_disks() as (cluster, hang_n3):
        cluster.start()
        tenant = Tenant(guard(cluster.wait_ready()), "*", node="n3")
        tenant.ok("cache.put", key="k", value="old")
        hang_n3()
        time.sleep(PROMISE_S)
        assert tenant.ok("cache.get", key="k")["value"] == "old"

        admin(cluster, "token.revoke", name=tenant.name)
        write_news(cluster)
        time.sleep(PROMISE_S)
        assert statuses(tenant.node, tenant.token) == {503}
        stale = post(tenant.node, tenant.token, "cache.get", key="k", consistency="local")
        assert stale.status == 503 and "lags behind" in stale["detail"]
        check_untouched(cluster)
        with rukun.Client(f"{tenant.node.rpc},{cluster['n2'].rpc}", token=cluster.root) as client:
            assert client.cache().get("k") == "new"


def test_a_node_with_a_hung_disk_stops_serving_without_a_token():
    with slow_disks() as (cluster, hang_n3):
        cluster.start()
        cluster.wait_ready()
        hang_n3()
        time.sleep(PROMISE_S)
        wait_until(lambda: post(cluster["n3"], None, "cache.put", key="k", value=1).status == 200)
        guard(cluster)
        time.sleep(PROMISE_S)
        write_news(cluster)
        assert statuses(cluster["n3"], None) == {503}
        check_untouched(cluster)


@pytest.mark.parametrize("has_tokens", [True, False])
def test_a_frozen_node_delivers_nothing_when_it_resumes(pool, has_tokens):  # noqa: F811
    with Cluster(flags=FLAGS) as cluster:
        lead_from_n1(cluster.wait_ready())
        node = cluster["n3"]
        tenant = Tenant(guard(cluster), "*", node="n3") if has_tokens else None
        token = tenant and tenant.token
        waiting = pool.submit(post, node, token, "queue.consume", topic="orders", wait_ms=20_000)
        wait_until(lambda: post(node, token, "queue.consumers", topic="orders")["consumers"])
        node.pause()
        if tenant:
            admin(cluster, "token.revoke", name=tenant.name)
        else:
            guard(cluster)
        time.sleep(PROMISE_S)
        write_news(cluster)
        late = [pool.submit(post, node, token, "cache.put", key="k", value="changed"),
                pool.submit(post, node, token, "cache.get", key="k")]
        node.resume()
        assert waiting.result().status in (401, 504)
        assert {request.result().status for request in late} <= {401, 503}
        assert admin(cluster, "cache.get", key="k")["value"] == "new"


def test_requests_wait_for_a_confirmation():
    with Cluster(flags=[*FLAGS, "--election-timeout-ms", "4000"]) as cluster:
        lead_from_n1(cluster.wait_ready(timeout=60))
        rpc = guard(cluster)["n3"].connect(token=cluster.root)
        for name in "n1", "n2":
            cluster[name].pause()
        time.sleep(PROMISE_S)
        numbers = [rpc.send("cache.add", key="k", delta=1) for _ in range(200)]
        search = rpc.send("cache.list", contains="absent")
        for name in "n1", "n2":
            cluster[name].resume()
        assert {rpc.wait(number)["value"] for number in numbers} == set(range(1, 201))
        assert "default" not in str(rpc.wait(search))
