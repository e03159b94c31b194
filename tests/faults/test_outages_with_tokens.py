"""A node that cannot confirm its permissions withholds only what is in doubt."""

import time

import pytest
from api.access.tenants import Tenant
from api.access.test_rights import admin, bearer, guard
from api.access.test_role_changes import pool  # noqa: F401 (a fixture)
from faults.test_permission_age import FLAGS, PROMISE_S, lead_from_n1, post
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster, wait_until

pytestmark = pytest.mark.nightly
starts_redis = pytest.mark.embedded("the test starts its own Redis")


def start_waits(cluster, pool, tenant):  # noqa: F811
    admin(cluster, "lock.acquire", resource="r", owner="holder", lease_ms=600_000)
    time.sleep(2)  # The leader cancels the waits of a node that has not reported the last change.
    waits = [pool.submit(post, tenant.node, tenant.token, operation, wait_ms=25_000, **fields)
             for operation, fields in [("lock.acquire", {"resource": "r", "owner": "waiter"}),
                                       ("queue.consume", {"topic": "t"})]]
    wait_until(lambda: admin(cluster, "lock.info", resource="r")["waiters"] and
               admin(cluster, "queue.consumers", topic="t")["consumers"])
    return waits


def end_waits(cluster, waits):
    node = cluster["n2"]
    wait_until(lambda: post(node, cluster.root, "lock.release", resource="r",
                            owner="holder").status == 200)
    wait_until(lambda: post(node, cluster.root, "queue.publish", topic="t", data=1).status == 200)
    granted, delivered = (wait.result() for wait in waits)
    assert (granted.status, delivered.status) == (200, 200), (granted, delivered)
    assert granted["granted"] and delivered["message"] == 1


def test_waits_outlast_a_pause(fresh, pool):  # noqa: F811
    cluster = fresh(flags=FLAGS).wait_ready()
    lead_from_n1(cluster)
    tenant = Tenant(guard(cluster), "*", node="n3")
    waits = start_waits(cluster, pool, tenant)
    tenant.node.pause()
    time.sleep(PROMISE_S)
    tenant.node.resume()
    end_waits(cluster, waits)


def test_waits_and_writes_outlast_a_slow_election(fresh, pool):  # noqa: F811
    cluster = fresh(flags=[*FLAGS, "--election-timeout-ms", "6s"]).wait_ready(timeout=60)
    lead_from_n1(cluster)
    tenant = Tenant(guard(cluster), "*", node="n3")
    waits = start_waits(cluster, pool, tenant)
    cluster["n1"].pause()
    assert post(tenant.node, tenant.token, "cache.put", key="k", value=1,
                deadline_ms=25_000).status == 200
    end_waits(cluster, waits)


@pytest.fixture
def on_redis():
    with Redis(aof=True) as redis, \
            Cluster(flags=[*FLAGS, "--engine", "redis", "--redis-url", redis.url()]) as cluster:
        lead_from_n1(cluster.wait_ready())
        yield guard(cluster), redis


def publish(tenant):
    return post(tenant.node, tenant.token, "queue.publish", topic="t", data=1).status


def lose_quorum(cluster):
    time.sleep(1)  # for a heartbeat with the newest change
    for name in "n1", "n2":
        cluster[name].kill()
    time.sleep(PROMISE_S + 1)


@starts_redis
def test_redis_confirms_permissions_until_it_may_have_lost_writes(on_redis):
    cluster, redis = on_redis
    tenant = Tenant(cluster, "*", node="n3")
    expiring = Tenant(cluster, "*", node="n3", ttl_ms=4000)
    rotated = Tenant(cluster, "*", node="n3")
    admin(cluster, "token.rotate", name=rotated.name, ttl_ms=4000)
    assert wait_until(lambda: {publish(one) for one in (tenant, expiring, rotated)} == {200})
    lose_quorum(cluster)
    assert [publish(one) for one in (expiring, rotated, tenant)] == [503, 503, 200]

    redis("CLIENT", "KILL", "TYPE", "normal")
    time.sleep(PROMISE_S)
    assert publish(tenant) == 200

    redis.restart()
    time.sleep(PROMISE_S)
    assert publish(tenant) == 503
    cluster["n1"].start()
    wait_until(lambda: publish(tenant) == 200)


@starts_redis
def test_a_node_learns_from_redis_that_it_has_missed_a_change(on_redis):
    cluster, _ = on_redis
    tenant = Tenant(cluster, "*", node="n3")
    tenant.ok("queue.publish", topic="t", data=1)
    tenant.node.pause()
    admin(cluster, "token.revoke", name=tenant.name)
    for name in "n1", "n2":  # before their next heartbeat
        cluster[name].kill()
    time.sleep(PROMISE_S)
    tenant.node.resume()
    for _ in range(3):
        assert publish(tenant) in (401, 503)


@starts_redis
def test_a_revocation_needs_redis_or_every_node(on_redis):
    cluster, redis = on_redis
    first, second = (Tenant(cluster, "*") for _ in range(2))
    redis.kill()
    admin(cluster, "token.revoke", name=first.name)
    cluster["n3"].kill()
    admin(cluster, "token.create", name="new", role="app")
    unknown = post(cluster["n1"], cluster.root, "token.revoke", name=second.name)
    assert unknown["code"] == "unknown_outcome" and "was applied" in unknown["detail"]
    assert publish(first) == publish(second) == 401
    rejected = post(cluster["n1"], cluster.root, "token.rotate", name="new", ttl_ms=0)
    assert (rejected.status, rejected["outcome"]) == (503, "not_done")
    redis.start()
    secret = wait_until(lambda: post(cluster["n1"], cluster.root, "token.rotate", name="new",
                                     ttl_ms=0).data.get("token"))
    assert post(cluster["n1"], secret, "cluster.info").status == 200


@starts_redis
@pytest.mark.parametrize("operation", ["token.create", "token.rotate"])
def test_a_new_secret_waits_until_redis_has_the_change(pool, operation):  # noqa: F811
    with Redis() as redis, \
            Cluster(flags=[*FLAGS, "--engine", "redis", "--redis-url", redis.url()]) as cluster:
        lead_from_n1(cluster.wait_ready())
        node = cluster["n1"]
        fields = {"role": "admin"} if operation == "token.create" else {"ttl_ms": 0}
        headers = {} if operation == "token.create" else bearer(guard(cluster).root)
        time.sleep(1)  # for a heartbeat
        cluster["n3"].pause()
        redis.pause()
        change = pool.submit(node.post, "/" + operation.replace(".", "/"),
                             {"name": "root", **fields}, headers=headers)
        time.sleep(1)
        assert not change.done()
        redis.resume()
        assert post(node, change.result()["token"], "cluster.info").status == 200
        assert redis("HGET", "rukun:meta", "tokens") == "1"


@starts_redis
def test_a_master_that_may_have_been_deposed_confirms_nothing(on_redis):
    cluster, redis = on_redis
    tenant = Tenant(cluster, "*", node="n3")
    redis("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    with Redis() as replica:
        replica("REPLICAOF", "127.0.0.1", redis.port)
        wait_until(lambda: replica.info("master_link_status") == "up")
        time.sleep(1)
        lose_quorum(cluster)
        assert publish(tenant) == 200
        replica("REPLICAOF", "NO", "ONE")
        time.sleep(PROMISE_S)
        assert publish(tenant) == 503


@starts_redis
def test_a_node_with_optional_tokens_tells_redis_of_a_revocation():
    with Redis() as redis, Cluster(1, flags=["--engine", "redis", "--redis-url", redis.url(),
                                             "--auth-mode", "optional"]) as cluster:
        tenant = Tenant(guard(cluster.wait_ready()), "*")
        before = wait_until(lambda: redis("HGET", "rukun:meta", "permissions"))
        admin(cluster, "token.revoke", name=tenant.name)
        wait_until(lambda: redis("HGET", "rukun:meta", "permissions") != before)
