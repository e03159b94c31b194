"""The rules that make a tenant a scope, on either engine."""

import pytest

from api.queues.test_consumers import flags, ok  # noqa: F401
from api.queues.topics import LONG_MS, Topic
from harness.rukun_cluster import RpcError, wait_until


@pytest.fixture
def topic(cluster):
    with cluster["n1"].connect() as rpc:
        yield Topic(rpc)


def problem_of(call, *arguments, **fields):
    with pytest.raises(RpcError) as caught:
        call(*arguments, **fields)
    return caught.value.problem


@pytest.mark.parametrize("key", [{"publish_id": "k"}, *(
    {"unique": {"key": "k", "scope": scope}} for scope in ("queued", "acked", "window"))])
def test_a_key_belongs_to_one_tenant(topic, key):
    scopes = [{}, {"tenant": "a"}, {"tenant": "b"}]
    ids = [topic.publish(1, **key, **scope)[0] for scope in scopes]
    assert len(set(ids)) == 3
    assert [topic.publish(2, **key, **scope)[0] for scope in scopes] == ids


@pytest.mark.parametrize("verb, miss", [("job", "not_found"), ("delete", "gone")])
def test_a_miss_without_a_tenant_names_that_field(topic, verb, miss):
    topic.publish(1)
    assert problem_of(topic.call, verb, unique_key="k")["code"] == miss
    topic.publish(2, tenant="a", unique={"key": "k"})
    problem = problem_of(topic.call, verb, unique_key="k")
    assert (problem["code"], problem["field"]) == ("invalid", "tenant")
    for tenant in "", "b":
        assert problem_of(topic.call, verb, unique_key="k", tenant=tenant)["code"] == miss
    [line] = topic.lines("peek", "messages", search="k")
    assert (line["unique_key"], line["tenant"]) == ("k", "a")
    topic.call(verb, unique_key="k", tenant="a")


def test_a_set_belongs_to_one_tenant(topic):
    def open_set(step=None, **fields):
        return topic.rpc.call("jobset.open", topic=topic.name, name="May", **fields,
                              on_complete={"topic": "next", "data": 1, **(step or {})})
    assert open_set(tenant="a")["tenant"] == "a"
    assert problem_of(open_set, tenant="b")["code"] == "exists"
    assert not open_set()["created"]
    assert not open_set({"tenant": "a"}, tenant="a")["created"]
    [line] = topic.rpc.call("jobset.list", topic=topic.name, search="a")["jobsets"]
    assert line["tenant"] == "a"


def test_only_the_records_of_one_tenant_are_removed(topic):
    topic.call("configure", keep_ms=LONG_MS)
    own, [other] = topic.publish(*range(5), tenant="a"), topic.publish(5, tenant="b")
    topic.drain()
    [waiting] = topic.publish(6, tenant="a")
    for wrong in {"group": "g"}, {"tenant": "a", "dead": True}, {"tenant": "a", "state": "ready"}:
        assert problem_of(topic.call, "remove", finished=True, **wrong)["code"] == "invalid"
    assert topic.total("remove", tenant="a", finished=True, limit=2) == 5
    assert {problem_of(topic.call, "job", id=job)["code"] for job in own} == {"not_found"}
    assert [(job["id"], job["tenant"]) for job in topic.lines("finished", "jobs")] == [(other, "b")]
    assert topic.call("job", id=waiting)["state"] == "ready"


def test_the_oldest_age_skips_a_tenant_at_its_limit(topic):
    topic.call("plan", tenant="a", rate_max=1, rate_period_ms=LONG_MS)
    topic.publish(1, 2, tenant="a")

    def oldest_ms():
        return topic.rpc.call("queue.table", prefix=topic.name)["topics"][0]["oldest_ms"]
    wait_until(oldest_ms)
    assert topic.drain() == [1]
    assert oldest_ms() == 0


@pytest.mark.parametrize("verb, fields", [
    ("redrive", {}), ("redrive", {"tenant": "a"}), ("peek", {"dead": True}),
    ("purge", {"dead": True}), ("remove", {"dead": True, "tenant": "a"})])
def test_a_search_for_dead_letters_names_the_dead_topic(topic, verb, fields):
    failed = Topic(topic.rpc)
    topic.call("configure", dead_topic=failed.name)
    [job] = topic.publish(1, tenant="a")
    topic.call("nack", id=topic.consume()[0]["id"], dead=True)
    problem = problem_of(topic.call, verb, **fields)
    assert problem["code"] == "invalid" and failed.name in problem["detail"]
    assert topic.call("redrive", ids=[job])["count"] == 0


def test_an_audit_entry_names_its_tenant_or_group(fresh, flags):  # noqa: F811
    node = fresh(size=1, flags=flags).wait_ready()["n1"]
    ok(node, "queue.pause", topic="t", tenant="acme")
    ok(node, "queue.pause", topic="t", group="g")

    def selectors():
        notes = ok(node, "audit.list", prefix="queue.pause")["notes"]
        return {(note.get("tenant"), note.get("group")) for note in notes}
    wait_until(lambda: selectors() == {("acme", None), (None, "g")})
