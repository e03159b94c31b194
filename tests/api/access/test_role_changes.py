"""Waiting requests and event streams while their token's role changes or its secret expires."""

import concurrent.futures
import contextlib

import pytest
from harness.engine_markers import needs_events
from harness.rukun_cluster import SPREAD, Cluster, RpcError, wait_until
from api.access.tenants import Stream, Tenant
from api.access.test_rights import admin, bearer, guard

WAIT_MS = 60_000


@pytest.fixture(scope="module")
def cluster():
    with Cluster(flags=SPREAD) as nodes:
        yield guard(nodes.wait_ready())


@pytest.fixture
def pool():
    executor = concurrent.futures.ThreadPoolExecutor(8)
    yield executor
    executor.shutdown(wait=False)


def send(tenant, pool, operation, **fields):
    """Sends a request once. Returns a function that waits for its response or its error code."""
    if tenant.rpc is None:
        future = pool.submit(tenant.node.post, "/" + operation.replace(".", "/"), fields,
                             headers=bearer(tenant.token), timeout=WAIT_MS / 1000)
        return lambda: future.result().data.get("code", future.result().data)
    number = tenant.rpc.send(operation, **fields)

    def result():
        try:
            return tenant.rpc.wait(number)
        except RpcError as error:
            return error.code
    return result


def waiters(cluster, name):
    return admin(cluster, "lock.info", resource=name)["waiters"]


class Waits:
    """A fill, a lock acquire and a consume that wait for the same name."""

    def __init__(self, cluster, tenant, pool, name):
        self.cluster, self.name = cluster, name
        self.holder = admin(cluster, "lock.acquire", resource=name, owner="holder",
                            lease_ms=WAIT_MS)
        admin(cluster, "cache.get", cache=name, key="k", fill_ms=WAIT_MS)
        self.fill = send(tenant, pool, "cache.get", cache=name, key="k", fill_ms=WAIT_MS,
                         wait_ms=WAIT_MS)
        self.lock = send(tenant, pool, "lock.acquire", resource=name, owner="waiter",
                         lease_ms=WAIT_MS, wait_ms=WAIT_MS)
        self.consume = send(tenant, pool, "queue.consume", topic=name, wait_ms=WAIT_MS)
        wait_until(lambda: waiters(cluster, name)
                   and admin(cluster, "queue.consumers", topic=name)["consumers"],
                   what="the requests wait")

    def satisfy(self):
        admin(self.cluster, "cache.put", cache=self.name, key="k", value=1)
        admin(self.cluster, "lock.release", resource=self.name, owner="holder")
        admin(self.cluster, "queue.publish", topic=self.name, data=2)


@pytest.mark.parametrize("protocol", ["rpc", "http"])
def test_a_change_ends_only_the_waits_that_it_forbids(cluster, pool, protocol):
    tenant = Tenant(cluster, f"* {protocol}-", door=protocol)
    kept, lost = (Waits(cluster, tenant, pool, f"{protocol}-{name}") for name in ("kept", "lost"))
    admin(cluster, "role.set", name=tenant.name, rules=[f"* {kept.name}", "cache.stats"])
    assert [lost.fill(), lost.lock(), lost.consume()] == ["forbidden"] * 3
    wait_until(lambda: not waiters(cluster, lost.name), what="the acquire is cancelled")
    kept.satisfy()
    lost.satisfy()
    assert kept.fill()["value"] == 1 and kept.consume()["message"] == 2
    assert kept.lock()["fence"] > kept.holder["fence"]
    assert admin(cluster, "lock.info", resource=lost.name)["holders"] == []
    taken = admin(cluster, "queue.consume", topic=lost.name, wait_ms=10_000)
    assert taken["attempt"] == 1


def test_a_wait_for_a_job_follows_the_topic_of_the_job(cluster, pool):
    tenant = Tenant(cluster, "queue.job job-own", door="rpc")
    ids = {}
    for topic in "job-own", "job-own-lost", "job-foreign":
        admin(cluster, "queue.configure", topic=topic, keep_ms=WAIT_MS)
        ids[topic] = admin(cluster, "queue.publish", topic=topic, data=1)["id"]
    own, lost, foreign = (send(tenant, pool, "queue.job", id=id, wait_ms=600_000)
                          for id in ids.values())
    assert foreign() == "forbidden"  # at once, and not when the job ends
    admin(cluster, "role.set", name=tenant.name, rules=["queue.job job-own", "cache.stats"])
    wait_until(lambda: "code" not in tenant.node.post(
        "/cache/stats", {}, headers=bearer(tenant.token)).data, what="the new rule")
    admin(cluster, "queue.delete", id=ids["job-own"])
    assert own()["state"] == "removed"
    admin(cluster, "role.set", name=tenant.name, rules=["cache.stats"])
    assert lost() == "forbidden"


def test_every_name_of_a_request_is_checked(cluster, pool):
    tenant = Tenant(cluster, "* many-", door="rpc")
    admin(cluster, "lock.acquire", resource="many-a", owner="holder", lease_ms=WAIT_MS)
    consume = send(tenant, pool, "queue.consume", topics=["many-a", "many-b"], wait_ms=WAIT_MS)
    lock = send(tenant, pool, "lock.acquire", owner="waiter", lease_ms=WAIT_MS, wait_ms=WAIT_MS,
                resources=[{"resource": "many-a"}, {"resource": "many-b"}])
    wait_until(lambda: waiters(cluster, "many-a"), what="the requests wait")
    admin(cluster, "role.set", name=tenant.name, rules=["* many-a"])
    assert [consume(), lock()] == ["forbidden"] * 2


def test_an_acquire_whose_id_changes_its_namespace_must_be_repeated(cluster, pool):
    tenant = Tenant(cluster, "* wide", door="rpc")
    waits = Waits(cluster, tenant, pool, "wide")
    admin(cluster, "role.set", name=tenant.name, rules=["*"])
    assert waits.lock() == "unavailable"
    wait_until(lambda: not waiters(cluster, "wide"), what="the acquire is cancelled")
    waits.satisfy()
    assert waits.fill()["value"] == 1 and waits.consume()["message"] == 2


@needs_events
def test_an_event_stream_goes_on_and_reports_a_gap_only_after_a_loss(cluster):
    tenant = Tenant(cluster, "cache.get events/a")
    with contextlib.closing(Stream(tenant.node, tenant.token, "cache=events")) as stream:
        stream.until("event: complete")
        admin(cluster, "role.set", name=tenant.name, rules=["cache.get events/"])
        wait_until(lambda: tenant.status("cache.get", cache="events", key="b") == 200)
        admin(cluster, "cache.put", cache="events", key="b", value=1)
        assert "event: gap" not in stream.until('"key":"b"')
        admin(cluster, "role.set", name=tenant.name, rules=["cache.get events/a"])
        stream.until("event: gap")
        for key in "ca":
            admin(cluster, "cache.put", cache="events", key=key, value=1)
        assert '"key":"c"' not in stream.until('"key":"a"')


@needs_events
def test_an_rpc_subscription_reports_a_gap_after_a_loss(cluster):
    tenant = Tenant(cluster, "cache.get near/", door="rpc")
    tenant.rpc.call("events", caches=["near"], stream=1)
    admin(cluster, "role.set", name=tenant.name, rules=["cache.get near/a"])
    assert "gap" in str(tenant.rpc.receive())
    assert not tenant.rpc.call("cache.get", cache="near", key="a")["found"]


@pytest.mark.parametrize("protocol", ["rpc", "http"])
def test_a_wait_ends_when_its_secret_expires(cluster, pool, protocol):
    """An SDK reads its token again after `unauthorized` or a closed connection."""
    name = f"rotated-{protocol}"
    tenant = Tenant(cluster, f"* {name}", door=protocol)
    waits = Waits(cluster, tenant, pool, name)
    token = admin(cluster, "token.rotate", name=tenant.name, ttl_ms=300)["token"]
    if protocol == "http":
        assert [waits.fill(), waits.lock(), waits.consume()] == ["unauthorized"] * 3
    else:
        with pytest.raises(ConnectionError):
            waits.consume()
    with pytest.raises(RpcError, match="unauthorized"):
        tenant.node.connect(token=tenant.token)
    with tenant.node.connect(token=token) as rpc:
        assert rpc.call("queue.consume", topic=name)["message"] is None


@pytest.mark.parametrize("operation", ["queue.watch", "queue.job"])
def test_a_narrowed_prefix_ends_the_waits_for_other_jobs(cluster, pool, operation):
    prefix = operation.replace(".", "-")
    tenant = Tenant(cluster, f"queue.* {prefix}-", door="rpc")
    ids = [admin(cluster, "queue.publish", topic=f"{prefix}-{name}", data=1)["id"]
           for name in ("kept", "lost")]
    kept, lost = (send(tenant, pool, operation, id=id, wait_ms=600_000) for id in ids)
    for id in ids:  # these reads follow those of the waits
        tenant.ok("queue.job", id=id)
    admin(cluster, "role.set", name=tenant.name, rules=[f"queue.* {prefix}-kept"])
    assert lost() == "forbidden"
    admin(cluster, "queue.delete", id=ids[0])
    assert "removed" in kept().values()
