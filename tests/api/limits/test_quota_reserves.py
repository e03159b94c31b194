"""What workers may still write when their backlog has filled a quota, a node or Redis."""

import functools
import itertools

import pytest
from sdk.conformance.shortages import PARAMETERS, SHORTAGES, site_for
from harness.conformance.deployment import Certificates
from harness.rukun_cluster import wait_until
from api.limits.test_quotas import accepted, new_quota, rejection, rpc, usage  # noqa: F401


def count_accepted(rpc, operation, fields_of):  # noqa: F811
    return sum(accepted(rpc, rpc.send(operation, **fields_of(number))) for number in range(30))


@pytest.mark.parametrize("unit, limit", [("objects", 5), ("bytes", 5000)])
def test_locks_compete_only_with_locks(rpc, unit, limit):  # noqa: F811
    prefix = new_quota(rpc)
    rpc.call("queue.publish", topic=prefix + "jobs", messages=[{"data": "x" * 1000}] * 30)
    rpc.call("quota.set", prefix=prefix, **{f"{unit}_max": limit})  # far below the backlog
    backlog = usage(rpc, prefix)
    assert count_accepted(rpc, "lock.acquire",
                          lambda number: {"resource": f"{prefix}{number}", "owner": "o"}) >= 4
    objects, size = (after - before for after, before in zip(usage(rpc, prefix), backlog))
    assert {"objects": objects, "bytes": size}[unit] <= limit
    text = rejection(rpc, "lock.acquire", resource=prefix + "more", owner="o")
    assert f"{unit} are in use by locks" in text and "release locks" in text

    rpc.call("lock.release", resource=prefix + "0", owner="o")
    rpc.call("lock.acquire", resource=prefix + "9", owner="o")
    rpc.call("queue.purge", topic=prefix + "jobs")
    rejection(rpc, "queue.publish", topic=prefix + "jobs", data="x" * 1000)  # the locks count


@pytest.mark.parametrize("operation, fields_of", [
    ("queue.publish", lambda name: {"topic": name, "data": 1}),
    ("cache.put", lambda name: {"key": name, "value": 1}),
    ("cache.add", lambda name: {"key": name, "delta": 1})])
def test_use_reserve_doubles_the_limit(rpc, operation, fields_of):  # noqa: F811
    prefix = new_quota(rpc, objects_max=5)
    assert count_accepted(rpc, operation, lambda n: fields_of(f"{prefix}a{n}")) == 5
    assert count_accepted(rpc, operation,
                          lambda n: fields_of(f"{prefix}b{n}") | {"use_reserve": True}) == 5
    rejection(rpc, operation, **fields_of(prefix + "c"))


def test_job_sets_may_use_most_of_the_reserve(rpc):  # noqa: F811
    prefix = new_quota(rpc, bytes_max=55_000)
    rpc.call("queue.publish", topic=prefix + "rows", data=1)  # an empty topic would get more
    fields = {"topic": prefix + "rows", "on_complete": {"topic": prefix + "t", "data": "x" * 9000}}
    count_accepted(rpc, "jobset.open", lambda n: fields | {"name": f"a{n}"})
    assert 35_000 < usage(rpc, prefix)[1] <= 55_000
    count_accepted(rpc, "jobset.open", lambda n: fields | {"name": f"b{n}", "use_reserve": True})
    assert 70_000 < usage(rpc, prefix)[1] <= 1.75 * 55_000


full_stores = pytest.mark.parametrize(
    "shortage", [one for one in PARAMETERS if one.id in ("memory", "redis", "redis_overdrawn")])


@full_stores
def test_a_job_set_may_use_the_reserve_of_memory(shortage, tmp_path):
    with site_for(shortage, Certificates(tmp_path / "ca")) as site:
        # These load their scripts, which would otherwise use up the overdraft of a small Redis.
        site.call("queue.publish", topic="old", data=1)
        site.call("jobset.open", topic="old", name="first")
        shortage.fill(site, [])
        step = {"topic": "old", "data": "x" * (100 if shortage.is_on_redis else 100_000)}
        assert not site.accepts("jobset.open", topic="old", name="set", on_complete=step)
        for topic in "old", "new":
            assert site.accepts("jobset.open", topic=topic, name="set", on_complete=step,
                                use_reserve=True) == shortage.admits_follow_ups


@full_stores
def test_a_publish_may_use_a_limited_reserve_of_memory(shortage, tmp_path):
    with site_for(shortage, Certificates(tmp_path / "ca")) as site:
        site.call("queue.publish", topic="old", data=1)
        shortage.fill(site, [])
        assert not site.accepts("queue.publish", topic="old", data="x" * 100_000)
        for topic in "old", "new":
            assert site.accepts("queue.publish", topic=topic, data="x" * 100_000,
                                use_reserve=True) == shortage.admits_follow_ups
        assert ("'new'" in str(site.call("queue.list"))) == shortage.admits_follow_ups
        assert not site.accepts("cache.put", key="k", value="x" * 100_000, use_reserve=True)
        if shortage.is_on_redis:  # The embedded engine moves the messages to disk.
            assert not all(site.accepts("queue.publish", topic="old", data="x" * 100_000,
                                        use_reserve=True) for _ in range(30))


@pytest.mark.embedded("Redis is reached without a leader")
def test_a_forwarded_publish_keeps_its_reserve(tmp_path):
    shortage = next(one for one in SHORTAGES if one.name == "memory")
    with site_for(shortage, Certificates(tmp_path / "ca"), size=3) as site:
        shortage.fill(site, [])
        keys = (f"more/{number}" for number in itertools.count())

        def is_full_for(connection, fields):
            """Each leader judges on its own, and one that is not yet full can free its buffers."""
            if not accepted(connection, connection.send("queue.publish", **fields)):
                return True
            for key in itertools.islice(keys, 100):
                site.accepts("cache.put", cache="ballast", key=key, value="x" * 20_000)
            return False

        for node in site.deployment.nodes:
            with node.connect(token=site.deployment.admin_token) as connection:
                for number in range(3):
                    fields = {"topic": f"{node.name}-{number}", "data": "x" * 100_000,
                              "forward": True}
                    wait_until(functools.partial(is_full_for, connection, fields))
                    connection.call("queue.publish", **fields, use_reserve=True)


@pytest.mark.embedded("it starts its own Redis server")
def test_new_job_sets_leave_some_of_the_overdraft_to_their_jobs(tmp_path):
    shortage = next(one for one in SHORTAGES if one.name == "redis")
    with site_for(shortage, Certificates(tmp_path / "ca")) as site:
        site.call("jobset.open", topic="rows", name="first")
        site.call("queue.publish", topic="rows", jobset="first", data=1)
        shortage.fill(site, [])
        step = {"topic": "ends", "data": "x" * 2000}
        assert not all(site.accepts("jobset.open", topic="rows", name=str(number), on_complete=step,
                                    use_reserve=True) for number in range(1000))
        assert site.accepts("queue.publish", topic="rows", jobset="first", data=2, use_reserve=True)
