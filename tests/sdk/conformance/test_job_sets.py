"""Job sets: a submit that can be repeated, and the methods of a set."""

import pytest
from harness.conformance.drivers import encode
from harness.conformance.job_sets import ITEMS, key_of, submit, take_all
from harness.conformance.proxy import DropResponse, HoldRequest, Reject
from harness.conformance.sdk import Job, Sdk, scaled

needs = pytest.mark.needs


def test_the_plain_operations(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    client.call("jobset.open", **key, on_success={"topic": sdk.name("next"), "data": 7})
    client.publish(key["topic"], 1, jobset="import")
    assert client.call("jobset.seal", **key)["pending"] == 1
    assert client.fails("queue.publish", topic=key["topic"], data=2, jobset="import") == "invalid"
    client.take(key["topic"]).do("job.ack")
    assert client.take(sdk.name("next")).headers["rukun-jobset"] == "import"


@needs("jobsets")
@pytest.mark.parametrize("has_dead_topic", [False, True])
def test_results_and_a_redrive(sdk: Sdk, has_dead_topic: bool) -> None:
    client = sdk.connect()
    key = key_of(sdk, **({"dead_topic": sdk.topic("failed")} if has_dead_topic else {}))
    client.publish(key["topic"], "no member")
    client.take(key["topic"]).do("job.reject", reason="other")
    assert submit(client, key, [b"\xff", None]).result() == {
        "state": "running", "total": 2, "created": True}
    assert client.do("jobset.wait", **key, wait_ms=10)["state"] == "running"
    waiting = client.start("jobset.wait", **key)
    good, bad = client.take(key["topic"]), client.take(key["topic"])
    assert (good.data, bad.data) == (b"\xff", None)
    sdk.admin("queue.ack", id=good.id, value={"rows": 5})
    bad.do("job.reject", reason="no paper")
    assert waiting.result()["state"] == "complete"
    assert client.take(key["topic"] + "-next").data == {"a": [2], "b": 1}
    assert client.do("jobset.results", **key)["rows"] == [
        {"index": 0, "state": "done", "result": {"rows": 5}, "reason": ""},
        {"index": 1, "state": "dead", "result": None, "reason": "no paper"}]
    if has_dead_topic:
        sdk.wait_for_stats(sdk.name("failed"), ready=2)
    assert client.do("jobset.redrive", **key)["moved"] == 1
    client.take(key["topic"]).do("job.ack")
    assert sdk.admin("jobset.info", **key)["done"] == 2


@needs("jobsets")
def test_a_repeated_submit_adds_no_job_twice(sdk: Sdk) -> None:
    proxy, key, crash = sdk.proxy(), key_of(sdk), Reject("forbidden", times=float("inf"))
    crash.when = lambda fields: fields["jobset_offset"] > 0
    proxy.script("queue.publish", DropResponse(), crash)
    client = sdk.connect(proxy)
    assert submit(client, key, ITEMS).error().outcome == "unknown"
    proxy.script("queue.publish")
    early = take_all(sdk, key["topic"])
    sdk.admin("queue.ack", ids=[job["id"] for job in early])
    for other in ITEMS[::-1], ITEMS[:5]:
        error = submit(client, key, other).error()
        assert (error.code, error.outcome) == ("version_mismatch", "not_done")
    for _ in range(2):
        assert submit(client, key, ITEMS).result() == {
            "state": "running", "total": len(ITEMS), "created": False}
    late = take_all(sdk, key["topic"])
    assert [job["message"] for job in early + late] == ITEMS
    sdk.admin("queue.ack", ids=[job["id"] for job in late])
    assert [row["index"] for row in client.do("jobset.results", **key)["rows"]] == ITEMS


@needs("jobsets")
@pytest.mark.parametrize("is_same", [True, False])
@pytest.mark.parametrize("key_by_data", [False, True])
def test_two_creators_at_once(sdk: Sdk, is_same: bool, key_by_data: bool) -> None:
    proxy, key, hold = sdk.proxy(), key_of(sdk), HoldRequest()
    proxy.script("queue.publish", hold)
    slow = submit(sdk.connect(proxy), key, [1, 23] if is_same else [12, 3],
                  key_by_data=key_by_data)
    hold.wait()
    submit(sdk.connect(), key, [1, 23], key_by_data=key_by_data).result()
    hold.release()
    assert slow.result()["total"] == 2 if is_same else slow.error().code == "version_mismatch"
    assert [job["message"] for job in take_all(sdk, key["topic"])] == [1, 23]


@needs("jobsets")
def test_a_submit_that_differs(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    submit(client, key, [1, 2]).result()
    assert submit(client, key, [3, 4], verify=False).result()["total"] == 2
    assert submit(client, key, [1, 2, 3]).error().code == "invalid"
    assert submit(client, key, [1, 2], data="other").error().code == "exists"
    assert submit(client, key | {"name": "empty"}, []).result()["state"] == "complete"
    assert client.do("jobset.list", topic=key["topic"])["names"] == ["empty", "import"]
    assert client.fails("jobset.wait", **key | {"name": "unknown"}) == "not_found"
    client.do("jobset.cancel", **key, ttl_ms=100)
    sdk.wait(lambda: client.do("jobset.list", topic=key["topic"])["names"] == ["empty"], "deletion")


@needs("jobsets")
def test_a_cancel_reaches_the_running_handler(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    submit(client, key, [1, 2]).result()
    worker = client.start("queue.run", topic=key["topic"], concurrency=1, visibility_ms=600_000,
                          deaf=True)
    job = Job(sdk.process, worker.event())
    assert client.do("jobset.cancel", **key)["state"] == "cancelled"
    sdk.wait(lambda: job.is_cancelled, "the handler learns of the cancellation")
    assert submit(client, key, [1, 2]).error().code == "gone"
    worker.control("resume", job=job.id)
    worker.control("stop")
    worker.result()


@needs("jobsets")
def test_a_member_adds_a_job_to_its_sealed_set(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    submit(client, key, [1]).result()
    client.take(key["topic"]).do("job.ack", publish=[
        {"topic": key["topic"], "data": encode(2), "jobset": "import"}])
    client.take(key["topic"]).do("job.ack")
    assert [row["index"] for row in client.do("jobset.results", **key)["rows"]] == [0, -1]


@needs("jobsets")
def test_a_handler_can_drop_a_result_that_never_fits(sdk: Sdk) -> None:
    proxy, key, full = sdk.proxy(), key_of(sdk), Reject("full", times=float("inf"))
    full.when, full.problem["field"] = lambda fields: "value" in fields, "value"
    proxy.script("queue.ack", full)
    client = sdk.connect(proxy, deadline_ms=600_000)
    submit(client, key, [1]).result()
    worker = client.start("queue.run", topic=key["topic"], concurrency=1)
    job = Job(sdk.process, worker.event())
    assert job.fails("job.ack", value="large") == "full"
    job.do("job.ack")
    worker.control("resume", job=job.id)
    worker.control("stop")
    worker.result()
    assert sdk.admin("jobset.info", **key)["done"] == 1


@needs("jobsets")
def test_a_submit_stops_if_the_set_has_lost_jobs(sdk: Sdk) -> None:
    """As after a Redis failover that loses an acknowledged batch."""
    proxy, key, mismatch = sdk.proxy(), key_of(sdk), Reject("version_mismatch")
    mismatch.when = lambda fields: fields["jobset_offset"] > 0
    proxy.script("queue.publish", mismatch)
    proxy.script("jobset.open", hold := HoldRequest(lambda _: mismatch.reached.is_set()))
    client = sdk.connect(proxy)
    first = submit(client, key, ITEMS)
    hold.wait()
    sdk.admin("queue.drop", topic=key["topic"])
    hold.release()
    assert first.error().code == "version_mismatch"
    assert submit(client, key, ITEMS).result()["total"] == len(ITEMS)


@needs("jobsets")
def test_a_set_can_be_larger_than_the_limit_of_its_topic(sdk: Sdk) -> None:
    key = key_of(sdk, messages_max=20)
    worker = sdk.connect().start("queue.run", topic=key["topic"], concurrency=8, quick=True)
    client = sdk.connect(deadline_ms=scaled(3000))
    for _ in range(2):
        assert submit(client, key, ITEMS[:50]).result()["total"] == 50
    worker.control("stop")
    worker.result()
