"""How job sets resume, abort, are repaired, listed and kept, on every engine."""

import time

import pytest
from api.sets import test_job_sets
from harness.rukun_cluster import Rpc, wait_until
from api.protocols.test_api_calls import unique
from api.sets.test_job_sets import WAIT_MS, JobSet, both_dead_letter_queues, error

rpc = test_job_sets.rpc


def with_abort(rpc: Rpc, count: int, **options: int) -> JobSet:
    jobs = JobSet(rpc)
    jobs.topic = unique("parts")
    jobs.call("open", **jobs.steps, on_abort={"topic": jobs.next, "data": "abort"}, **options)
    for at in range(0, count, 1000):
        jobs.add(*range(at, min(count, at + 1000)))
    return jobs


def outlives_its_keep(jobs: JobSet) -> bool:
    """A set that has the same `keep_ms` and ends later serves as the clock."""
    jobs.call("open", name="clock", keep_ms=100)
    jobs.call("seal", name="clock")
    wait_until(lambda: not jobs.rpc.call("jobset.list", topic=jobs.topic, prefix="c")["jobsets"])
    return exists(jobs)


def exists(jobs: JobSet) -> bool:
    return bool(jobs.rpc.call("jobset.list", topic=jobs.topic, prefix="s")["jobsets"])


def test_a_key_adds_its_job_once(rpc: Rpc) -> None:
    jobs = JobSet(rpc)
    assert jobs.opened["keyed"]
    first = jobs.add("a", "b", jobset_keys=["a", "b"], jobset_offset=0)
    jobs.queue("ack", id=jobs.take())
    again = jobs.queue("publish", jobset="s", jobset_keys=list("cbac"), jobset_offset=0,
                       messages=[{"data": "other"}] * 4, report_duplicates=True)
    assert [line.get("duplicate", False) for line in again["results"]] == [False, True, True, True]
    assert (again["added"], again["ids"][1:]) == (3, [first[1], first[0], again["ids"][0]])
    assert error(jobs.add, 1, jobset_keys=["d"], jobset_offset=4)[0] == "version_mismatch"
    assert error(jobs.add, 1, 2, jobset_keys=["d"]) == ("invalid", "jobset_keys")
    sealed = jobs.call("seal", added=3, digest=77)
    assert (sealed["total"], sealed["digest"], sealed.get("keyed")) == (3, 77, None)
    assert jobs.call("seal", digest=78)["digest"] == 77
    assert error(jobs.add, 1, jobset_keys=["d"])[0] == "invalid"


def test_the_seal_frees_the_keys(rpc: Rpc) -> None:
    plain, keyed = JobSet(rpc, 3000), JobSet(rpc)
    for at in range(0, 3000, 1000):
        keyed.add(*range(1000), jobset_keys=[str(at + n) for n in range(1000)])
    assert keyed.call("info")["bytes"] > plain.call("info")["bytes"] + 3000 * 16
    keyed.call("seal")
    wait_until(lambda: keyed.call("info")["bytes"] == plain.call("info")["bytes"])


def test_a_set_that_was_filled_by_position_takes_no_keys(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 1)
    assert jobs.opened["keyed"] and not jobs.call("info").get("keyed")
    assert error(jobs.add, 1, jobset_keys=["a"])[1] == "jobset_keys"


def test_a_cancel_publishes_on_abort_once(rpc: Rpc) -> None:
    jobs = with_abort(rpc, 5000)
    assert [jobs.call("info")[name] for name in ("on_abort", "on_abort_topic")] == [
        "waiting", jobs.next]
    jobs.queue("ack", id=jobs.take())
    for _ in range(2):
        jobs.call("cancel")
    headers = jobs.queue("consume", topic=jobs.next, wait_ms=WAIT_MS)["headers"]
    assert [headers[f"rukun-jobset-{name}"] for name in ("event", "done", "removed")] == [
        "abort", "1", "4999"]
    assert jobs.fired() == ["abort"]
    assert [jobs.call("info")[name] for name in ("on_success", "on_abort")] == [
        "skipped", "published"]


def test_an_abandoned_set_publishes_on_abort(rpc: Rpc) -> None:
    jobs = with_abort(rpc, 0, ttl_ms=100)
    assert (jobs.counts(wait_ms=WAIT_MS)[0], jobs.fired()) == ("expired", ["abort"])


def test_a_successful_set_never_aborts(rpc: Rpc) -> None:
    jobs = with_abort(rpc, 0)
    jobs.call("seal")
    jobs.call("cancel")
    assert (jobs.fired(), jobs.call("info")["on_abort"]) == (["complete", "success"], "skipped")


def test_no_member_is_delivered_after_a_cancel(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 30_000)
    jobs.queue("publish", data="no member")
    # The consume waits for their removal, which is seconds of CPU time in Redis.
    rpc.sock.settimeout(120)
    requests = [rpc.send("jobset.cancel", topic=jobs.topic, name="s"),
                rpc.send("queue.consume", topic=jobs.topic, wait_ms=WAIT_MS, deadline_ms=120_000)]
    cancelled, delivered = map(rpc.wait, requests)
    assert cancelled["pending"] > 0 and delivered["message"] == "no member"


@both_dead_letter_queues
def test_a_repaired_job_keeps_its_id_and_its_set(rpc: Rpc, has_dead_topic: bool) -> None:
    jobs = JobSet(rpc, 2)
    failed = jobs.dead_letters(has_dead_topic)
    jobs.call("seal")
    assert jobs.queue("redrive", ids=jobs.ids[:1], data="not dead")["count"] == 1
    jobs.queue("nack", id=jobs.take())
    jobs.queue("ack", id=jobs.take())
    assert jobs.fired() == ["complete"]
    for fields in {}, {"ids": jobs.ids}:
        assert error(jobs.queue, "redrive", topic=failed, data=1, **fields)[0] == "invalid"
    assert jobs.queue("redrive", topic=failed, ids=jobs.ids[:1], data=b"\xff" * 5000)["count"] == 1
    job = jobs.queue("consume", wait_ms=WAIT_MS)
    assert (job["message_id"], job["jobset"], job["message"]) == (jobs.ids[0], "s", b"\xff" * 5000)
    jobs.queue("ack", id=job["id"])
    assert jobs.fired() == ["complete", "success"]
    assert jobs.queue("info")["bytes"] == jobs.queue("info", topic=failed)["bytes"] == 0


@pytest.mark.parametrize("delay_ms", [0, 600_000])
def test_a_job_that_waits_for_a_retry_is_repaired_in_its_place(rpc: Rpc, delay_ms: int) -> None:
    jobs = JobSet(rpc)
    jobs.queue("configure", deliveries_max=5, bytes_max=4000)
    first, _ = (jobs.queue("publish", jobset="s", group="g", data="x" * size,
                           unique={"key": str(size), "scope": "acked"})["id"] for size in (1, 2000))
    jobs.call("seal")
    jobs.queue("nack", id=(failed := jobs.take()), delay_ms=delay_ms)
    assert jobs.queue("redrive", ids=[first], data="x" * 2000)["count"] == 0
    assert jobs.queue("redrive", ids=[first], data="right")["count"] == 1
    assert jobs.queue("publish", data=1, unique={"key": "1"})["id"] == first
    assert error(jobs.queue, "ack", id=failed)[0] == "stale_delivery"
    job, = jobs.queue("consume", max=2, report_failures=True)["messages"]
    assert (job["message_id"], job["message"], job["failures"]) == (first, "right", 1)
    assert jobs.queue("redrive", ids=[first], data="in flight")["count"] == 0
    jobs.queue("ack", id=job["id"])
    jobs.queue("ack", id=jobs.take())
    assert jobs.fired() == ["complete", "success"] and jobs.queue("info")["bytes"] == 0


@pytest.mark.parametrize("limit, has_dead_topic, uses_job_id", [
    ("bytes_max", False, True), ("bytes_max", True, True), ("bytes_max", True, False),
    ("quota", False, True), ("quota", True, True), ("quota", True, False)])
def test_a_repair_that_does_not_fit_blocks_no_redrive(rpc: Rpc, limit: str, has_dead_topic: bool,
                                                      uses_job_id: bool) -> None:
    topic = unique("limited")
    failed = unique("failed") if has_dead_topic else topic
    rpc.call("queue.configure", topic=topic, **({"dead_topic": failed} if has_dead_topic else {}))
    id = rpc.call("queue.publish", topic=topic, data=1)["id"]
    rpc.call("queue.nack", id=rpc.call("queue.consume", topic=topic)["id"], dead=True)
    wait_until(lambda: not rpc.call("queue.stats", topic=topic).get("outbox"))
    if not uses_job_id:
        id = rpc.call("queue.peek", topic=failed)["messages"][0]["message_id"]
    if limit == "quota":
        rpc.call("quota.set", prefix=topic, bytes_max=20_000)
    else:
        rpc.call("queue.configure", topic=topic, bytes_max=20_000)
    code = error(rpc.call, "queue.redrive", topic=failed, ids=[id], data="x" * 50_000)[0]
    assert code == ("full" if limit == "quota" else "too_large")
    assert rpc.call("queue.redrive", topic=failed, ids=[id], data="small")["count"] == 1
    assert rpc.call("queue.consume", topic=topic, wait_ms=WAIT_MS)["message"] == "small"
    rpc.call("quota.delete", prefix=topic)


def test_a_retained_set_outlasts_its_keep(rpc: Rpc) -> None:
    jobs = JobSet(rpc)
    jobs.topic = unique("parts")
    parent = jobs.queue("publish", topic=jobs.next, data=1)["id"]
    incarnation = jobs.call("open", keep_ms=100)["incarnation"]
    jobs.call("retain", owner=parent)
    jobs.call("seal")
    assert outlives_its_keep(jobs)
    assert jobs.call("open")["incarnation"] == incarnation
    jobs.call("retain", owner=parent, ttl_ms=100)
    wait_until(lambda: not exists(jobs))


def test_the_owner_any_does_not_extend_a_keep(rpc: Rpc) -> None:
    jobs = JobSet(rpc)
    jobs.topic = unique("parts")
    jobs.call("open", keep_ms=100)
    jobs.call("retain", owner="*")
    jobs.call("seal")
    wait_until(lambda: not exists(jobs))


@both_dead_letter_queues
@pytest.mark.parametrize("verb", ["redrive", "purge"])
def test_a_set_outlives_its_dead_letters(rpc: Rpc, has_dead_topic: bool, verb: str) -> None:
    jobs = JobSet(rpc, 1, keep_ms=100)
    failed = jobs.dead_letters(has_dead_topic)
    jobs.call("seal")
    jobs.queue("nack", id=jobs.take())
    jobs.queue("ack", topic=jobs.next, id=jobs.take(topic=jobs.next))
    assert outlives_its_keep(jobs)
    jobs.queue(verb, topic=failed)
    if verb == "redrive":
        jobs.queue("ack", id=jobs.take())
        assert jobs.fired() == ["success"]
        jobs.queue("ack", topic=jobs.next, id=jobs.take(topic=jobs.next))
    wait_until(lambda: not exists(jobs))


@pytest.mark.parametrize("verb", ["ack", "purge"])
def test_a_set_outlives_its_unacked_steps(rpc: Rpc, verb: str) -> None:
    jobs = JobSet(rpc, 1, keep_ms=100)
    jobs.call("seal")
    jobs.queue("ack", id=jobs.take(), value=7)
    jobs.queue("ack", topic=jobs.next, id=jobs.take(topic=jobs.next))
    wait_until(lambda: jobs.call("info")["on_complete"] == "finished")
    step = jobs.take(topic=jobs.next)
    assert outlives_its_keep(jobs) and jobs.results()[0]["result"] == 7
    jobs.queue(verb, topic=jobs.next, **{"id": step} if verb == "ack" else {})
    wait_until(lambda: not exists(jobs))


@pytest.mark.parametrize("verb", ["ack", "nack"])
def test_a_name_is_free_after_its_keep(rpc: Rpc, verb: str) -> None:
    """The set is retained by its unacked steps, and after a nack by its dead letter too."""
    jobs = JobSet(rpc, 1, keep_ms=100)
    jobs.dead_letters(False)
    jobs.call("seal")
    jobs.queue(verb, id=jobs.take())
    assert outlives_its_keep(jobs)
    again = jobs.call("open", **jobs.steps)
    assert again["created"] and again["incarnation"] != jobs.opened["incarnation"]
    jobs.add(1, 2, jobset_offset=0)
    jobs.queue("redrive")
    assert jobs.counts() == ("open", 2, 0, 0, 0)
    assert not jobs.call("open", **jobs.steps).get("created")


def test_one_ack_stores_several_results(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 3)
    ids = [line["id"] for line in jobs.queue("consume", max=3)["messages"]]
    for values in ["1"], ["1", "2", "{"], ["1", "2", '"' + "x" * 300 + '"']:
        assert error(jobs.queue, "ack", ids=ids, json_values=values)[1].startswith("json_values")
    jobs.queue("ack", ids=ids, json_values=["1", '{"rows":[2]}', '"three"'])
    assert [line["result"] for line in jobs.results()] == [1, {"rows": [2]}, "three"]


def test_sets_are_listed_by_state_and_name(rpc: Rpc) -> None:
    jobs = JobSet(rpc)
    for name in "failed", "running", "cancelled", "complete":
        jobs.call("open", name=name)
        if name != "complete":
            jobs.queue("publish", jobset=name, data=1)
        jobs.call("cancel" if name == "cancelled" else "seal", name=name)
    jobs.queue("nack", id=jobs.take(), dead=True)

    def listed(**fields: str) -> list[str]:
        page = rpc.call("jobset.list", prefix=jobs.topic, limit=1, **fields)
        rest = listed(**fields | {"after": page["after"]}) if "after" in page else []
        return [line["name"] for line in page["jobsets"]] + rest

    for state in "failed", "running", "cancelled":
        assert listed(state=state) == [state]
    assert (listed(state="open"), listed(state="expired")) == (["s"], [])
    assert listed(state="complete") == ["complete", "failed"]
    assert listed(search="led") == ["cancelled", "failed"]
    assert listed(search="led", state="complete") == ["failed"]
    jobs.queue("redrive")
    assert (listed(state="failed"), listed(state="running")) == ([], ["failed", "running"])


def test_pending_jobs_are_listed(rpc: Rpc) -> None:
    jobs = JobSet(rpc, 600)
    jobs.queue("ack", ids=[line["id"] for line in jobs.queue("consume", max=300)["messages"]][1:])
    assert jobs.results(state="pending", limit=250) == [
        {"id": jobs.ids[at], "index": at, "state": "pending"} for at in (0, *range(300, 600))]


def test_an_open_set_reports_its_idle_time(rpc: Rpc) -> None:
    jobs = JobSet(rpc)
    wait_until(lambda: jobs.call("info").get("idle_ms", 0) > 500)
    began = time.monotonic()
    jobs.add(1)
    assert jobs.call("info").get("idle_ms", 0) <= (time.monotonic() - began) * 1000 + 200


@pytest.mark.full
def test_successful_sets_give_way_under_a_quota(rpc: Rpc) -> None:
    prefix = unique("team") + "/"
    rpc.call("quota.set", prefix=prefix, bytes_max=100_000)
    failed, unacked, jobs = (JobSet(rpc, count, prefix) for count in (1, 1, 0))
    for kept in failed, unacked:
        kept.call("seal")
    failed.queue("nack", id=failed.take(), dead=True)
    unacked.queue("ack", id=unacked.take(), value=7)

    def run(number: int) -> None:
        jobs.call("open", name=f"{number:04}")
        jobs.queue("publish", jobset=f"{number:04}", data=1)
        jobs.call("seal", name=f"{number:04}")
        jobs.queue("ack", id=jobs.take(), value="x" * 2000)

    for number in range(60):
        run(number)
    oldest = wait_until(lambda: (info := jobs.call("info", name="0000")).get("shrunk") and info)
    assert (oldest["state"], oldest["total"], oldest["done"]) == ("complete", 1, 1)
    assert error(jobs.call, "results", name="0000")[0] == "gone"
    assert not jobs.call("open", name="0000")["created"]
    for number in range(60, 500):
        run(number)
    rpc.call("queue.publish", topic=f"{prefix}mail", data="x" * 10_000)
    assert error(jobs.call, "info", name="0000")[0] == "not_found"
    assert len(jobs.results(name="0499")) == len(failed.results()) == len(unacked.results()) == 1
    rpc.call("quota.delete", prefix=prefix)
