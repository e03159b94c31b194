"""Job sets through the plain operations, on every engine."""

from collections.abc import Iterator
from typing import Any

import pytest

from harness.rukun_cluster import Cluster, Rpc, RpcError, wait_until
from api.protocols.test_api_calls import unique

WAIT_MS = 15_000
Fields = dict[str, Any]


class JobSet:
    """A set named "s" in a new topic. Both of its next steps go to the topic `next`."""

    def __init__(self, rpc: Rpc, count: int = 0, prefix: str = "parts", **options: int) -> None:
        self.rpc, self.topic, self.next = rpc, unique(prefix), unique("next")
        self.steps = {"on_complete": {"topic": self.next, "data": "complete"},
                      "on_success": {"topic": self.next, "data": "success"}}
        self.opened = self.call("open", **self.steps, **options)
        self.ids = [one for at in range(0, count, 1000)
                    for one in self.add(*range(at, min(count, at + 1000)), jobset_offset=at)]

    def call(self, verb: str, **fields: Any) -> Fields:
        return self.rpc.call(f"jobset.{verb}", **{"topic": self.topic, "name": "s", **fields})

    def queue(self, verb: str, **fields: Any) -> Fields:
        return self.rpc.call(f"queue.{verb}", **{"topic": self.topic, **fields})

    def add(self, *bodies: Any, **fields: Any) -> list[str]:
        messages = [{"data": body} for body in bodies]
        return self.queue("publish", jobset="s", messages=messages, **fields)["ids"]

    def take(self, **fields: Any) -> str:
        return self.queue("consume", wait_ms=WAIT_MS, **fields)["id"]

    def child(self, **fields: Any) -> Fields:
        return {"topic": self.topic, "data": "child", "jobset": "s", **fields}

    def counts(self, **fields: int) -> tuple[Any, ...]:
        """The state, and pending, done, dead and removed."""
        info = self.call("info", **fields)
        counts = [info[name] for name in ("pending", "done", "dead", "removed")]
        assert sum(counts) == info["total"]
        return info["state"], *counts

    def results(self, **fields: Any) -> list[Fields]:
        page = self.call("results", **fields)
        rest = self.results(**fields | {"after": page["after"]}) if "after" in page else []
        return page["results"] + rest

    def fired(self) -> list[str]:
        """Every next step that was published so far."""
        wait_until(lambda: not self.queue("info").get("outbox"), what="the relay")
        self.queue("configure", topic=self.next)
        return [line["message"] for line in self.queue("peek", topic=self.next)["messages"]]

    def dead_letters(self, has_dead_topic: bool) -> str:
        """Allows one delivery, and returns the topic of the dead letters."""
        topic = unique("failed") if has_dead_topic else f"{self.topic}/dead"
        self.queue("configure", topic=topic)
        self.queue("configure", deliveries_max=1, **{"dead_topic": topic} if has_dead_topic else {})
        return topic


@pytest.fixture
def rpc(cluster: Cluster) -> Iterator[Rpc]:
    with cluster["n1"].connect() as connection:
        yield connection


def error(call: Any, *arguments: Any, **fields: Any) -> tuple[str, str]:
    with pytest.raises(RpcError) as caught:
        call(*arguments, **fields)
    assert caught.value.problem["outcome"] == "not_done"
    return caught.value.code, caught.value.problem.get("field")


both_dead_letter_queues = pytest.mark.parametrize("has_dead_topic", [False, True])


def test_the_next_steps_wait_for_the_seal_and_the_last_job(cluster: Cluster, rpc: Rpc) -> None:
    jobs = JobSet(rpc, 1)
    jobs.queue("ack", id=jobs.take())
    assert (jobs.counts(), jobs.fired()) == (("open", 0, 1, 0, 0), [])
    jobs.queue("publish", jobset="s", data=1, headers={"own": "1"})
    jobs.queue("publish", data="no member")
    assert jobs.call("seal")["state"] == "running"
    assert (jobs.counts(wait_ms=50), jobs.fired()) == (("running", 1, 1, 0, 0), [])

    member, other = jobs.queue("consume", max=2)["messages"]
    assert (member["jobset"], member["headers"], other.get("jobset")) == ("s", {"own": "1"}, None)
    with cluster["n2"].connect() as waiter:
        wait = waiter.send("jobset.info", topic=jobs.topic, name="s", wait_ms=60_000)
        jobs.queue("ack", ids=[other["id"], member["id"], member["id"]])
        assert waiter.wait(wait)["state"] == "complete"
    assert jobs.call("seal")["state"] == jobs.call("cancel")["state"] == "complete"
    assert jobs.fired() == ["complete", "success"]
    assert jobs.queue("consume", topic=jobs.next)["headers"] == {
        "rukun-jobset": "s", "rukun-jobset-topic": jobs.topic, "rukun-jobset-event": "complete",
        "rukun-jobset-total": "2", "rukun-jobset-done": "2", "rukun-jobset-dead": "0",
        "rukun-jobset-removed": "0"}


def test_an_empty_set_completes(rpc: Rpc) -> None:
    jobs = JobSet(rpc)
    assert jobs.call("seal")["state"] == "complete"
    assert jobs.fired() == ["complete", "success"]


def test_a_job_that_runs_again_counts_once(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 1)
    jobs.call("seal")
    stale = jobs.take(visibility_ms=100)
    jobs.queue("nack", id=jobs.take(), delay_ms=0)
    jobs.queue("return", id=jobs.take(), delay_ms=1, snooze=True)
    assert error(jobs.queue, "ack", id=stale)[0] == "stale_delivery"
    assert jobs.counts() == ("running", 1, 0, 0, 0)
    jobs.queue("ack", id=jobs.take())
    assert (jobs.counts(), jobs.fired()) == (("complete", 0, 1, 0, 0), ["complete", "success"])


def test_cancelled_expired_and_purged_jobs_end(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 5000)
    jobs.queue("publish", jobset="s", data=1, ttl_ms=1)
    jobs.call("seal")
    jobs.queue("delete", id=jobs.ids[7])
    wait_until(lambda: jobs.counts() == ("running", 4999, 0, 0, 2))
    jobs.take()
    jobs.queue("purge")
    assert jobs.counts(wait_ms=WAIT_MS) == ("complete", 0, 0, 0, 5001)
    assert jobs.fired() == ["complete"]


def test_a_creator_resumes_where_it_stopped(rpc: Rpc) -> None:
    jobs = JobSet(rpc)
    twins = [{"data": 0, "unique": {"key": "k"}}] * 2
    jobs.queue("publish", jobset="s", messages=twins, jobset_offset=0, jobset_checksum=77)
    again = jobs.call("open", **jobs.steps)
    assert (jobs.opened["created"], again["created"]) == (True, False)
    assert (again["total"], again["added"], again["checksum"]) == (1, 2, 77)
    for offset in (0, 1, 3):
        assert error(jobs.add, 0, 1, jobset_offset=offset) == ("version_mismatch", "jobset_offset")
    jobs.add(2, jobset_offset=2, jobset_incarnation=again["incarnation"])
    jobs.add("extra")
    assert error(jobs.call, "seal", added=2) == ("version_mismatch", "added")
    assert jobs.call("seal", added=3)["total"] == jobs.queue("purge")["count"] == 3
    jobs.counts(wait_ms=WAIT_MS)
    assert [line["index"] for line in jobs.results()] == [0, 2, -1]


def test_a_rejected_request_stores_nothing(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 1)
    for verb in ("info", "seal", "cancel", "results"):
        assert error(jobs.call, verb, name="other") == ("not_found", "name")
    with pytest.raises(RpcError, match=f'not_found: job set "other" .* topic "{jobs.topic}"'):
        jobs.queue("publish", jobset="other", data=1)
    assert error(jobs.add, 1, jobset_incarnation=jobs.opened["incarnation"] + 1)[0] == "not_found"
    assert error(jobs.call, "open", on_complete=jobs.steps["on_complete"]) == ("exists", "name")
    assert error(jobs.call, "open", topic=f"{jobs.topic}/dead") == ("invalid", "topic")
    assert error(jobs.call, "results", after="x") == ("invalid", "after")
    assert error(jobs.queue, "publish", data=1, jobset_offset=0) == ("invalid", "jobset")
    step = {"topic": "t", "data": 1, "headers": {"rukun-jobset": "x"}}
    assert error(jobs.call, "open", name="n", on_success=step) == ("invalid", "on_success.headers")
    step = {"topic": "t", "data": "x" * (256 << 10)}
    assert error(jobs.call, "open", name="n", on_success=step) == ("too_large", "on_success.data")

    jobs.queue("subscribe", to=unique("copy"))
    assert error(jobs.add, 1) == error(jobs.call, "open", name="n") == ("invalid", "topic")
    jobs.call("seal")
    assert error(jobs.add, 1) == ("invalid", "jobset")
    assert jobs.queue("stats")["published"] == 1
    assert [line["total"] for line in rpc.call("jobset.list", topic=jobs.topic)["jobsets"]] == [1]


def test_after_the_seal_only_a_member_adds_jobs(rpc: Rpc) -> None:
    jobs = JobSet(rpc)
    for _ in range(2):
        jobs.queue("publish", data="no member")
    jobs.queue("ack", id=jobs.take(), publish=[jobs.child()])
    jobs.call("seal")
    other, member = jobs.take(), jobs.take()
    assert error(jobs.queue, "ack", id=other, publish=[jobs.child()]) == ("invalid", "jobset")
    assert error(jobs.queue, "ack", id=member, publish=[jobs.child(topic="t")])[1] == "publish"
    children = [jobs.child(), jobs.child(jobset="other")]
    assert error(jobs.queue, "ack", id=member, publish=children) == ("not_found", "jobset")
    jobs.queue("ack", id=member, publish=[jobs.child(publish_id="once")] * 2)
    assert (jobs.counts(), jobs.fired()) == (("running", 1, 1, 0, 0), [])
    jobs.queue("ack", ids=[other, jobs.take()])
    assert (jobs.counts(), jobs.fired()) == (("complete", 0, 2, 0, 0), ["complete", "success"])


def test_results_come_in_pages(cluster: Cluster, rpc: Rpc) -> None:
    values = [7, "x" * 100, b"\xff" * 600_000, b"\xfe" * 600_000, {"rows": [1, 2]}]
    jobs = JobSet(rpc, 600)
    for value in values:
        jobs.queue("ack", id=jobs.take(), value=value)
    rest = [line["id"] for line in jobs.queue("consume", max=594)["messages"]]
    jobs.queue("ack", ids=rest[:-1])
    jobs.queue("nack", id=rest[-1], dead=True, reason="bad row")
    assert len(jobs.call("results")["results"]) == 3
    for node in cluster:
        with node.connect() as jobs.rpc:
            results = jobs.results(limit=250)
            assert [(line["index"], line["id"]) for line in results] == [*enumerate(jobs.ids[:599])]
            assert [line["result"] for line in results if "result" in line] == values
            assert jobs.results(state="dead") == [
                {"id": jobs.ids[598], "index": 598, "state": "dead", "reason": "bad row"}]


@both_dead_letter_queues
def test_a_redrive_leads_to_success(rpc: Rpc, has_dead_topic: bool) -> None:
    jobs = JobSet(rpc, 1)
    failed = jobs.dead_letters(has_dead_topic)
    jobs.call("seal")
    for _ in range(2):
        jobs.queue("nack", id=jobs.take())
        assert (jobs.counts(), jobs.fired()) == (("complete", 0, 0, 1, 0), ["complete"])
        assert jobs.queue("redrive", topic=failed, ids=[jobs.results()[0]["id"]])["count"] == 1
        wait_until(lambda: jobs.counts() == ("running", 1, 0, 0, 0))
        assert jobs.results() == [] and "expires_at" not in jobs.call("info")
    jobs.queue("ack", id=jobs.take(), value=1)
    assert jobs.results() == [{"id": jobs.ids[0], "index": 0, "state": "done", "result": 1}]
    assert jobs.fired() == ["complete", "success"]


@both_dead_letter_queues
def test_a_late_ack_leads_to_success(rpc: Rpc, has_dead_topic: bool) -> None:
    jobs = JobSet(rpc, 1)
    jobs.dead_letters(has_dead_topic)
    jobs.call("seal")
    late = jobs.take(visibility_ms=100)
    assert jobs.counts(wait_ms=WAIT_MS) == ("complete", 0, 0, 1, 0)
    assert jobs.results()[0]["reason"] == "visibility timeout expired"
    jobs.queue("ack", id=late, publish=[jobs.child()])
    assert (jobs.counts(), jobs.fired()) == (("running", 1, 1, 0, 0), ["complete"])
    jobs.queue("ack", id=jobs.take())
    assert jobs.fired() == ["complete", "success"]


@both_dead_letter_queues
def test_handling_a_dead_letter_is_no_success(rpc: Rpc, has_dead_topic: bool) -> None:
    jobs = JobSet(rpc, 1)
    failed = jobs.dead_letters(has_dead_topic)
    jobs.call("seal")
    jobs.queue("nack", id=jobs.take())
    jobs.queue("ack", topic=failed, id=jobs.take(topic=failed))
    assert (jobs.fired(), jobs.counts()) == (["complete"], ("complete", 0, 0, 1, 0))


def test_a_cancel_removes_only_the_pending_members(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 5000)
    jobs.queue("publish", data="no member")
    jobs.queue("nack", id=jobs.take(), dead=True)
    watch = rpc.send("queue.watch", id=jobs.take(), wait_ms=WAIT_MS)
    assert jobs.call("cancel")["state"] == "cancelled"
    assert rpc.wait(watch)["gone"]
    wait_until(lambda: jobs.counts() == ("cancelled", 0, 0, 1, 4999))
    assert error(jobs.add, 1)[0] == error(jobs.call, "seal")[0] == "gone"
    jobs.queue("redrive")
    for _ in range(2):
        jobs.queue("ack", id=jobs.take(), publish=[jobs.child()])
    assert (jobs.counts(), jobs.fired()) == (("cancelled", 0, 0, 1, 4999), [])
    assert jobs.queue("info")["ready"] == 0


def test_an_unsealed_set_expires(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 2, ttl_ms=5000)
    assert jobs.counts(wait_ms=WAIT_MS) == ("expired", 0, 0, 0, 2)
    assert (jobs.fired(), jobs.queue("info")["ready"]) == ([], 0)


def test_a_dead_letter_does_not_count_in_a_later_set_of_that_name(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 1)
    jobs.queue("nack", id=jobs.take(), dead=True)
    jobs.call("cancel", keep_ms=100)
    wait_until(lambda: jobs.call("open")["created"])
    jobs.add(0)
    jobs.queue("nack", id=jobs.take(), dead=True)
    assert jobs.queue("redrive", ids=jobs.ids)["count"] == 1
    jobs.queue("ack", id=jobs.take())
    assert jobs.counts() == ("open", 0, 0, 1, 0)


def test_a_drop_deletes_the_sets_of_a_topic(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 3)
    jobs.call("seal")
    wait = rpc.send("jobset.info", topic=jobs.topic, name="s", wait_ms=60_000)
    jobs.queue("drop")
    assert error(rpc.wait, wait)[0] == "not_found"
    assert jobs.call("open")["created"]
    assert (jobs.counts(), jobs.fired()) == (("open", 0, 0, 0, 0), [])


def test_the_list_covers_all_groups(rpc: Rpc) -> None:
    prefix = unique("listed") + "/"
    sets = sorted((f"{prefix}{topic}", name) for topic in range(12) for name in ("a", "ab", "b"))
    for topic, name in sets:
        rpc.call("jobset.open", topic=topic, name=name)

    def listed(**fields: str) -> list[tuple[str, str]]:
        page = rpc.call("jobset.list", limit=5, **fields)
        assert len(page["jobsets"]) <= 5
        rest = listed(**fields | {"after": page["after"]}) if "after" in page else []
        return [(line["topic"], line["name"]) for line in page["jobsets"]] + rest

    assert listed(prefix=prefix) == sets
    assert listed(topic=f"{prefix}1", prefix="a") == [(f"{prefix}1", "a"), (f"{prefix}1", "ab")]


def test_the_error_of_a_follow_up_names_its_set(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 1)
    with pytest.raises(RpcError) as caught:
        rpc.call("queue.ack", id=jobs.take(), publish=[jobs.child(jobset="other")])
    assert f'"other" does not exist in topic "{jobs.topic}"' in caught.value.problem["detail"]


def test_results_count_against_a_quota(rpc: Rpc) -> None:
    prefix = unique("team") + "/"
    rpc.call("quota.set", prefix=prefix, bytes_max=100_000)
    jobs = JobSet(rpc, 2, prefix)
    first = jobs.take()
    jobs.queue("ack", id=first, value="x" * 150_000)
    wait_until(lambda: rpc.call("quota.list", prefix=prefix)["quotas"][0]["bytes"] > 150_000)
    last = jobs.take()
    assert error(jobs.queue, "ack", id=last, value="x" * 150_000) == ("full", "value")
    assert error(jobs.queue, "ack", ids=[first, last], value="x" * 150_000)[0] == "full"
    assert error(jobs.add, 1)[0] == error(jobs.call, "open", name="other")[0] == "full"
    assert not jobs.call("open", **jobs.steps)["created"]
    jobs.queue("ack", id=last, value="small")
    jobs.call("seal")
    assert jobs.fired() == ["complete", "success"]
    assert 150_000 < jobs.call("info")["bytes"] < 160_000
    assert jobs.call("cancel", keep_ms=100)["state"] == "complete"
    wait_until(lambda: rpc.call("quota.list", prefix=prefix)["quotas"][0]["bytes"] < 10_000)
    assert error(jobs.call, "info")[0] == "not_found"
    jobs.queue("drop")
    wait_until(lambda: rpc.call("quota.list", prefix=prefix)["quotas"][0]["bytes"] == 0)
    rpc.call("quota.delete", prefix=prefix)
