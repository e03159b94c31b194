"""Job sets: resuming by key, on_abort, repair, listing, nesting and results in a worker."""

import hashlib
import random
from typing import Any

import pytest
from harness.conformance.job_sets import ITEMS, key_of, submit, take_all
from harness.conformance.proxy import Reject
from harness.conformance.sdk import Job, Sdk

pytestmark = pytest.mark.needs("jobsets")


def interrupt(sdk: Sdk, key: dict[str, Any], items: list[Any], method: str = "jobset.seal",
              **options: Any) -> None:
    """Stops a submit at its seal, or at its second batch."""
    proxy, crash = sdk.proxy(), Reject("forbidden")
    if method == "queue.publish":
        crash.when = lambda fields: len(proxy.exchanges(method)) > 1
    proxy.script(method, crash)
    assert submit(sdk.connect(proxy), key, items, **options).error().code == "forbidden"


def hashed(canonical: str, occurrence: int = 1) -> str:
    return f"{hashlib.sha256(canonical.encode()).hexdigest()[:24]}-{occurrence}"


def test_all_languages_compute_the_same_keys(sdk: Sdk) -> None:
    proxy, key = sdk.proxy(), key_of(sdk)
    items = [{"b": [1.0, None], "a": "é<\n\u2028", "10": True, "9": 0}, 0.5, b"raw", 7, 7]
    submit(sdk.connect(proxy), key, items).result()
    keys = [hashed('j{"10":true,"9":0,"a":"é<\\n\u2028","b":[1,null]}'),
            hashed('j"\\u00003fe0000000000000"'), hashed("braw"), hashed("j7"), hashed("j7", 2)]
    assert proxy.exchanges("queue.publish")[0].request["jobset_keys"] == keys
    total = sum(int(hashlib.sha256(one.encode()).hexdigest()[:12], 16) for one in keys)
    assert sdk.admin("jobset.info", **key)["digest"] == total % 2 ** 48 + 1


@pytest.mark.parametrize("seed", [1, pytest.param(2, marks=pytest.mark.full)])
def test_interrupted_submits_of_changing_rows_run_each_key_once(sdk: Sdk, seed: int) -> None:
    """As with a query for unsent invoices, a row that has run is missing from the next list."""
    dice, key = random.Random(seed), key_of(sdk)
    rows, ran = set(range(2500)), []
    for attempt in range(4):
        items = [{"id": row, "read_at": attempt} for row in dice.sample(sorted(rows), len(rows))]
        if attempt < 3:
            method = dice.choice(["queue.publish", "jobset.seal"])
            interrupt(sdk, key, items, method, key_field="id")
        else:
            submit(sdk.connect(), key, items, key_field="id").result()
        jobs = take_all(sdk, key["topic"]) if attempt == 3 else \
            sdk.admin("queue.consume", topic=key["topic"], max=dice.randrange(1, 400))["messages"]
        for at in range(0, len(jobs), 1000):
            sdk.admin("queue.ack", ids=[job["id"] for job in jobs[at:at + 1000]])
        ran += [job["message"]["id"] for job in jobs]
        rows = rows - set(ran[::2]) | {2500 + attempt}
    assert sorted(ran) == list(range(2503))
    step = sdk.connect().take(key["topic"] + "-next")
    assert step.headers["rukun-jobset-done"] == step.headers["rukun-jobset-total"] == "2503"


def test_without_a_key_equal_items_are_separate_jobs(sdk: Sdk) -> None:
    key = key_of(sdk)
    interrupt(sdk, key, ["a", "b", "a"])
    assert submit(sdk.connect(), key, ["c", "a", "a", "a"]).result()["total"] == 5
    assert [job["message"] for job in take_all(sdk, key["topic"])] == list("abaca")


def test_without_verify_a_repeat_keeps_the_first_steps(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    interrupt(sdk, key, [1, 2], data="first", verify=False)
    assert submit(client, key, [7, 8, 9], data="second", verify=False).result()["total"] == 3
    jobs = take_all(sdk, key["topic"])
    assert [job["message"] for job in jobs] == [1, 2, 9]
    sdk.admin("queue.ack", ids=[job["id"] for job in jobs])
    assert client.take(key["topic"] + "-next").data == "first"


def test_a_set_without_keys_resumes_by_position(sdk: Sdk) -> None:
    """An older SDK has left it open."""
    client, key = sdk.connect(), key_of(sdk)
    interrupt(sdk, key, ITEMS, "queue.publish", verify=False)
    assert submit(client, key, ITEMS[::-1]).error().code == "version_mismatch"
    submit(client, key, ITEMS).result()
    assert [job["message"] for job in take_all(sdk, key["topic"])] == ITEMS


def test_on_abort_and_the_listings(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    submit(client, key, [1, 2], abort_to=sdk.name("aborted")).result()
    submit(client, key | {"name": "empty"}, []).result()
    client.take(key["topic"]).do("job.ack")
    assert client.do("jobset.pending", **key)["indexes"] == [1]
    assert client.do("jobset.list", topic=key["topic"], state="running")["names"] == ["import"]
    client.do("jobset.cancel", **key)
    assert client.take(sdk.name("aborted")).headers["rukun-jobset-event"] == "abort"


@pytest.mark.parametrize("data", [{"month": 12}, b"\xff"])
def test_a_dead_job_is_repaired(sdk: Sdk, data: Any) -> None:
    client, key = sdk.connect(), key_of(sdk)
    submit(client, key, [{"month": 13}]).result()
    (bad := client.take(key["topic"])).do("job.reject", reason="no such month")
    assert client.do("jobset.repair", **key, message_id=bad.message_id, data=data)["moved"] == 1
    (job := client.take(key["topic"])).do("job.ack")
    assert (job.message_id, job.data) == (bad.message_id, data)
    assert sdk.admin("jobset.info", **key)["done"] == 1


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_job_waits_for_a_set_without_holding_a_slot(sdk: Sdk, is_replaced: bool) -> None:
    client, key = sdk.connect(), key_of(sdk, deliveries_max=1)
    client.publish(key["topic"], "parent")
    submit(client, key, ["child"]).result()
    worker = client.start("queue.run", topic=key["topic"], concurrency=1)

    def run(data: str, **action: Any) -> None:
        job = Job(sdk.process, worker.event())
        assert (job.data, job.failures) == (data, 0)
        worker.control("resume", job=job.id, **action)

    if is_replaced:  # the child is out of the workers' reach
        parent = Job(sdk.process, worker.event())
        child = sdk.connect().take(key["topic"])
        worker.control("resume", job=parent.id, wait_for_set=key)
        sdk.wait_for_stats(key["topic"], delayed=1)
        worker.control("stop")
        worker.result()
        worker = client.start("queue.run", topic=key["topic"], concurrency=1)
        run("parent", wait_for_set=key)
        sdk.wait_for_stats(key["topic"], delayed=1)
        child.do("job.ack")
    else:
        run("parent", wait_for_set=key)
        run("child")
    run("parent", wait_for_set=key)
    sdk.wait_for_stats(key["topic"], acked=2, dead=0, delayed=0)
    worker.control("stop")
    worker.result()


def test_acks_with_results_share_requests(sdk: Sdk) -> None:
    proxy, key, count = sdk.proxy(), key_of(sdk), 1000
    client = sdk.connect(proxy)
    submit(client, key, list(range(count))).result()
    worker = client.start("queue.run", topic=key["topic"], concurrency=50, echo=True)
    assert client.do("jobset.wait", **key)["state"] == "complete"
    worker.control("stop")
    worker.result()
    assert [row["result"] for row in client.do("jobset.results", **key)["rows"]] == [*range(count)]
    assert len(proxy.exchanges("queue.ack")) < count / 2


def test_a_result_that_never_fits_makes_a_dead_letter(sdk: Sdk) -> None:
    proxy, key, full = sdk.proxy(), key_of(sdk), Reject("full", times=float("inf"))
    full.when, full.problem["field"] = lambda fields: "value" in fields, "value"
    proxy.script("queue.ack", full)
    client = sdk.connect(proxy, deadline_ms=600_000)
    submit(client, key, ["x" * 1000]).result()
    worker = client.start("queue.run", topic=key["topic"], concurrency=1, echo=True)
    assert client.do("jobset.wait", **key)["state"] == "complete"
    worker.control("stop")
    worker.result()
    assert "its result does not fit" in client.do("jobset.results", **key)["rows"][0]["reason"]
