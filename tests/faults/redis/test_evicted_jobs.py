"""On both engines, the record of a job in a dead_topic gives way first, and its ID still works."""
import contextlib

import pytest
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster, RpcError, wait_until

COUNT = 400


def code_of(rpc, method, **fields):
    with pytest.raises(RpcError) as raised:
        rpc.call(method, **fields)
    return raised.value.code


@pytest.fixture(scope="module", params=["embedded", "redis"])
def evicted(request):
    """Yields the node, a connection, and the jobs as queue.job showed them with their records."""
    with contextlib.ExitStack() as stack:
        flags, redis = ["--memory-bytes", "68000000"], None
        if request.param == "redis":
            redis = stack.enter_context(Redis())
            flags = ["--engine", "redis", "--redis-url", redis.url()]
        node = stack.enter_context(Cluster(size=1, flags=flags)).wait_ready()["n1"]
        root = wait_until(lambda: node.post("/token/create", {"name": "root", "role": "admin"})
                          .data.get("token"))
        rpc = stack.enter_context(node.connect(token=root))
        admin = {"Authorization": f"Bearer {root}"}
        rpc.call("queue.configure", topic="t", dead_topic="failed", deliveries_max=1)
        rpc.call("queue.publish", topic="t", data=0)
        late = rpc.call("queue.consume", topic="t", visibility_ms=100)
        wait_until(lambda: rpc.call("queue.job", id=late["id"])["state"] == "dead")
        ids = rpc.call("queue.publish", topic="t", messages=[{"data": 1}] * COUNT)["ids"]
        taken = rpc.call("queue.consume", topic="t", max=COUNT, visibility_ms=600_000)["messages"]
        rpc.call("queue.nack", ids=[job["id"] for job in taken], dead=True, reason="declined")
        wait_until(lambda: "outbox" not in rpc.call("queue.info", topic="t"))
        jobs = [(id, job["id"], rpc.call("queue.job", id=id)) for id, job in zip(ids[:10], taken)]

        def is_evicted():
            """Only a record knows that the timed-out delivery is stale."""
            return code_of(rpc, "queue.extend", id=late["id"], visibility_ms=1000) == "gone"

        assert not is_evicted()
        if redis:
            redis("SETRANGE", "ballast", 32 << 20, "x")
            redis("CONFIG", "SET", "maxmemory", int(int(redis.info("used_memory")) / 0.8))
            wait_until(lambda: rpc.call("queue.info", topic="t") and is_evicted(), 60)
        else:
            for number in range(2000):
                if rpc.call("cache.stats")["evicted"]:
                    break
                node.post("/cache/put", {"key": f"k{number}", "value": "v" * 120_000},
                          headers=admin)
            assert is_evicted()
        node.late_id = late["id"]
        yield node, rpc, jobs


@pytest.mark.full
def test_its_status_stays_the_same(evicted):
    _, rpc, jobs = evicted
    id, _, before = jobs[0]
    for fields in {}, {"topic": "t"}, {"wait_ms": 20_000}:
        after = rpc.call("queue.job", id=id, **fields)
        assert {**after, "position": None} == {**before, "position": None}
    assert code_of(rpc, "queue.job", id=id, topic="failed") == "not_found"


def test_it_can_be_deleted(evicted):
    _, rpc, jobs = evicted
    first, second, third = (id for id, _, _ in jobs[1:4])
    letters = rpc.call("queue.info", topic="failed")["ready"]
    assert rpc.call("queue.delete", id=first)["deleted"]
    assert code_of(rpc, "queue.delete", id=first) == "gone"
    assert code_of(rpc, "queue.job", id=first) == "not_found"
    results = rpc.call("queue.delete", ids=[second, first, third])["results"]
    assert [result["deleted"] for result in results] == [True, False, True]
    assert rpc.call("queue.info", topic="failed")["ready"] == letters - 3


def test_a_late_ack_removes_its_dead_letter(evicted):
    node, rpc, jobs = evicted
    late, nacked = node.late_id, jobs[9][1]
    letters = rpc.call("queue.info", topic="failed")["ready"]
    rpc.call("role.set", name="elsewhere", rules=["queue.* failed"])
    token = rpc.call("token.create", name="elsewhere", role="elsewhere")["token"]
    with node.connect(token=token) as other:
        assert code_of(other, "queue.ack", id=late) in ("forbidden", "gone")
    assert code_of(rpc, "queue.ack", id=late, if_in_flight=True) == "gone"
    assert code_of(rpc, "queue.ack", id=nacked) == "gone"
    results = rpc.call("queue.ack", ids=[nacked, late])["results"]
    assert [result["ack"] for result in results] == [False, True]
    assert code_of(rpc, "queue.ack", id=late) == "gone"
    assert rpc.call("queue.info", topic="failed")["ready"] == letters - 1


def test_it_needs_permission_for_its_own_topic(evicted):
    node, rpc, jobs = evicted
    id = jobs[6][0]
    tokens = {}
    for topic in "t", "failed":
        rpc.call("role.set", name=f"on-{topic}", rules=[f"queue.* {topic}"])
        tokens[topic] = rpc.call("token.create", name=f"on-{topic}", role=f"on-{topic}")["token"]
    with node.connect(token=tokens["failed"]) as other:
        assert code_of(other, "queue.job", id=id) in ("forbidden", "not_found")
        assert code_of(other, "queue.delete", id=id) == "gone"
    with node.connect(token=tokens["t"]) as owner:
        assert owner.call("queue.job", id=id)["state"] == "dead"
        assert owner.call("queue.delete", id=id)["deleted"]


def test_it_keeps_its_id_through_a_redrive(evicted):
    _, rpc, jobs = evicted
    id, old_delivery, before = jobs[4]
    assert rpc.call("queue.redrive", topic="failed", ids=[id])["count"] == 1
    job = rpc.call("queue.consume", topic="t", wait_ms=20_000)
    assert (job["message_id"], job["attempt"]) == (id, 1)
    assert code_of(rpc, "queue.ack", id=old_delivery) == "stale_delivery"
    assert rpc.call("queue.job", id=id)["published_at"] == before["published_at"]
    rpc.call("queue.ack", id=job["id"])
    assert code_of(rpc, "queue.job", id=id) == "not_found"


def test_it_outlasts_the_setting_but_not_a_drop(evicted):
    _, rpc, jobs = evicted
    id = jobs[5][0]
    rpc.call("queue.configure", topic="t", dead_topic="")
    assert rpc.call("queue.job", id=id)["state"] == "dead"
    rpc.call("queue.drop", topic="t")
    assert code_of(rpc, "queue.job", id=id) == "not_found"
