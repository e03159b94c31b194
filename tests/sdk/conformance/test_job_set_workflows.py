"""Job sets: resuming by key, on_abort, repair, listing, nesting and results in a worker."""

import hashlib
import random
from typing import Any

import pytest
from harness.conformance.job_sets import ITEMS, key_of, submit, take_all
from harness.conformance.proxy import HoldRequest, Reject
from harness.conformance.sdk import Job, Sdk

needs = pytest.mark.needs
pytestmark = needs("jobsets")


def interrupt(sdk: Sdk, key: dict[str, Any], items: list[Any], method: str = "jobset.seal",
              **options: Any) -> None:
    """Stops a submit at its seal, or at its second batch."""
    proxy, crash = sdk.proxy(), Reject("forbidden", times=float("inf"))
    if method == "queue.publish":
        crash.when = lambda fields: len(proxy.exchanges(method)) > 1
    proxy.script(method, crash)
    assert submit(sdk.connect(proxy), key, items, **options).error().code == "forbidden"


def hashed(canonical: str, occurrence: int = 1) -> str:
    return f"{hashlib.sha256(canonical.encode()).hexdigest()[:24]}-{occurrence}"


def test_all_languages_compute_the_same_keys(sdk: Sdk) -> None:
    proxy, key = sdk.proxy(), key_of(sdk)
    items = [{"b": [1.0, None], "a": "é<\n\u2028", "10": True, "9": 0}, 0.5, b"raw", 7, 7]
    submit(sdk.connect(proxy), key, items, key_by_data=True).result()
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


def test_with_keys_by_data_equal_items_are_separate_jobs(sdk: Sdk) -> None:
    key = key_of(sdk)
    interrupt(sdk, key, ["a", "b", "a"], key_by_data=True)
    assert submit(sdk.connect(), key, list("caaa"), key_by_data=True).result()["total"] == 5
    assert [job["message"] for job in take_all(sdk, key["topic"])] == list("abaca")


def test_a_set_that_was_sealed_with_keys_accepts_only_the_same_jobs(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    for items in [1, 2, 3], [3, 1, 2]:
        assert submit(client, key, items, key_by_data=True).result()["total"] == 3
    assert submit(client, key, [1, 2, 3]).result()["total"] == 3
    for items, code in ([0, 2, 3], "version_mismatch"), ([1], "version_mismatch"), \
            ([1, 2, 3, 4], "invalid"):
        assert submit(client, key, items, key_by_data=True).error().code == code
    assert [job["message"] for job in take_all(sdk, key["topic"])] == [1, 2, 3]


@pytest.mark.parametrize("first", [{}, {"key_field": "id"}], ids=["keyless", "keyed"])
def test_without_keys_changed_data_adds_no_job_twice(sdk: Sdk, first: dict[str, str]) -> None:
    """A program for 0.4.0 meets this error, and then resumes by position."""
    client, key = sdk.connect(), key_of(sdk)
    earlier, later = ([{"id": row, "read_at": run} for row in range(3)] for run in (1, 2))
    interrupt(sdk, key, earlier[:2], **first)
    assert submit(client, key, later).error().code == "version_mismatch"
    submit(client, key, later, verify=False).result()
    assert [job["message"]["id"] for job in take_all(sdk, key["topic"])] == [0, 1, 2]


def test_without_verify_a_repeat_keeps_the_first_steps(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    interrupt(sdk, key, [1, 2], data="first", verify=False)
    assert submit(client, key, [7, 8, 9], data="second", verify=False).result()["total"] == 3
    jobs = take_all(sdk, key["topic"])
    assert [job["message"] for job in jobs] == [1, 2, 9]
    sdk.admin("queue.ack", ids=[job["id"] for job in jobs])
    assert client.take(key["topic"] + "-next").data == "first"


def test_a_set_without_keys_resumes_by_position(sdk: Sdk) -> None:
    client, key = sdk.connect(), key_of(sdk)
    interrupt(sdk, key, ITEMS, "queue.publish")
    assert submit(client, key, ITEMS[::-1], key_by_data=True).error().code == "version_mismatch"
    submit(client, key, ITEMS, key_by_data=True).result()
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


@pytest.mark.parametrize("is_restarted", [False, True])
@needs("wait_for")
def test_a_job_waits_for_a_set_without_holding_a_slot(sdk: Sdk, is_restarted: bool) -> None:
    client, key = sdk.connect(), key_of(sdk, deliveries_max=1)
    client.publish(key["topic"], "parent")
    submit(client, key, ["child"]).result()
    worker = client.start("queue.run", topic=key["topic"], concurrency=1)

    def run(data: str, **action: Any) -> None:
        job = Job(sdk.process, worker.event())
        assert (job.data, job.failures) == (data, 0)
        worker.control("resume", job=job.id, **action)

    if is_restarted:  # the child is out of the workers' reach
        parent = Job(sdk.process, worker.event())
        child = sdk.connect().take(key["topic"])
        worker.control("resume", job=parent.id, wait_for_set=key)
        sdk.wait_for_stats(key["topic"], delayed=1)
        worker.control("stop")
        worker.result()
        worker = sdk.connect().start("queue.run", topic=key["topic"], concurrency=1)
        child.do("job.ack")
    else:
        run("parent", wait_for_set=key)
        run("child")
    run("parent", wait_for_set=key)
    sdk.wait_for_stats(key["topic"], acked=2, dead=0, delayed=0)
    worker.control("stop")
    worker.result()


@pytest.mark.parametrize("child_group, error", [
    (None, "its own job set"), ("a", 'behind this one in group "a"'), ("b", None)])
@needs("wait_for")
def test_a_wait_that_cannot_end_fails(sdk: Sdk, child_group: str | None, error: str | None) -> None:
    key = key_of(sdk, deliveries_max=1)
    topic, member = key["topic"], {"jobset": key["name"]}
    sdk.admin("jobset.open", **key)
    sdk.admin("queue.publish", topic=topic, data="done", **member)
    sdk.admin("queue.ack", id=take_all(sdk, topic)[0]["id"])
    if child_group is None:
        sdk.admin("queue.publish", topic=topic, data="parent", **member)
    else:
        sdk.admin("queue.publish", topic=topic, data="parent", group="a")
        sdk.admin("queue.publish", topic=topic, data="child", group=child_group, delay_ms=600_000,
                  **member)
    worker = sdk.connect().start("queue.run", topic=topic, concurrency=1)
    worker.control("resume", job=Job(sdk.process, worker.event()).id, wait_for_set=key)
    if error:
        sdk.wait_for_stats(topic, dead=1)
        letter, = sdk.admin("queue.peek", topic=topic, dead=True)["messages"]
        assert error in letter["headers"]["rukun-reason"]
    else:
        sdk.wait_for_stats(topic, delayed=2, dead=0)
    worker.control("stop")
    worker.result()


@needs("wait_for")
def test_a_waiting_job_retains_the_sets_that_it_has_submitted(sdk: Sdk) -> None:
    proxy, slow, parents = sdk.proxy(), key_of(sdk), sdk.name("parents")
    proxy.script("jobset.retain", Reject("forbidden"))
    client = sdk.connect(proxy, sdk.spawn())  # A process warns only once.
    submit(sdk.connect(), slow, ["child"]).result()
    submit(client, slow | {"name": "of no handler"}, []).result()
    client.publish(parents, "parent")
    worker = client.start("queue.run", topic=parents, concurrency=1)
    parent = Job(client.process, worker.event())
    worker.control("resume", job=parent.id, wait_for_set=slow | {
        "submit": [{"name": "fast", "count": 0}]})
    sdk.wait_for_stats(parents, delayed=1, failed=0)
    assert [(it.request["name"], it.request["owner"]) for it in proxy.exchanges("jobset.retain")] \
        == [("of no handler", "*")]
    assert proxy.exchanges("queue.wait_for")[0].request["other_jobsets"] == ["fast"]
    sdk.wait(lambda: "permission jobset.retain" in client.process.read_log(), "the warning")
    worker.control("stop")
    worker.result()


@needs("wait_for")
def test_the_newest_sets_of_no_handler_are_retained_after_an_error(sdk: Sdk) -> None:
    proxy, slow, parents = sdk.proxy(), key_of(sdk), sdk.name("parents")
    reject = Reject("full")
    reject.when = lambda fields: fields["owner"] == "*"
    proxy.script("jobset.retain", reject)
    client, names = sdk.connect(proxy), [f"set {number}" for number in range(257)]
    sdk.admin("jobset.open", **slow)
    for name in names:
        submit(client, slow | {"name": name}, []).result()
    client.publish(parents, "parent")
    worker = client.start("queue.run", topic=parents, concurrency=1)
    for _ in range(2):
        worker.control("resume", job=worker.event()["id"], wait_for_set=slow)
    sdk.wait_for_stats(parents, delayed=1, failed=1)
    assert reject.times == 0
    assert sorted(it.request["name"] for it in proxy.exchanges("jobset.retain")
                  if it.request["owner"] == "*" and it.response) == sorted(names[1:])
    worker.control("stop")
    worker.result()


@needs("wait_for")
@pytest.mark.parametrize("verb", ["ack", "cancel"])
def test_a_rerun_accepts_a_shorter_list_or_a_cancelled_set(sdk: Sdk, verb: str) -> None:
    topic, parents = sdk.topic(), sdk.topic("parents", deliveries_max=1)
    name = sdk.admin("queue.publish", topic=parents, data="parent")["id"] + "/first"
    worker = sdk.connect().start("queue.run", topic=parents, concurrency=1)

    def run(count: int) -> None:
        worker.control("resume", job=worker.event()["id"], wait_for_set={
            "topic": topic, "name": name, "submit": [{"name": name, "count": count}]})

    run(2)
    sdk.wait_for_stats(parents, delayed=1)
    if verb == "ack":
        sdk.admin("queue.ack", ids=[job["id"] for job in take_all(sdk, topic)])
    else:
        sdk.admin("jobset.cancel", topic=topic, name=name)
    run(1 if verb == "ack" else 3)
    sdk.wait_for_stats(parents, acked=1, dead=0)
    sdk.wait_for_stats(topic, published=2)
    worker.control("stop")
    worker.result()


@pytest.mark.parametrize("concurrency", [1, 4])
@needs("wait_for")
def test_an_acked_job_releases_the_set_that_it_has_waited_for(sdk: Sdk, concurrency: int) -> None:
    proxy, key, parents = sdk.proxy(), key_of(sdk), sdk.name("parents")
    client = sdk.connect(proxy)
    submit(client, key, []).result()
    client.publish(parents, "parent")
    worker = client.start("queue.run", topic=parents, concurrency=concurrency)
    parent = Job(sdk.process, worker.event())
    worker.control("resume", job=parent.id, wait_for_set=key)
    sdk.wait(lambda: any(it.response for it in proxy.exchanges("jobset.retain")), "the release")
    sdk.wait_for_stats(parents, acked=1)
    release, = proxy.exchanges("jobset.retain")
    assert [release.request[field] for field in ("name", "owner", "ttl_ms")] == \
        ["import", parent.message_id, 100]
    assert (release.response or {}).get("ok")
    worker.control("stop")
    worker.result()


@pytest.mark.full
@needs("wait_for")
def test_a_stalled_release_delays_a_worker_only_briefly(sdk: Sdk) -> None:
    proxy, key, parents, hold = sdk.proxy(), key_of(sdk), sdk.name("parents"), HoldRequest()
    proxy.script("jobset.retain", hold)
    client = sdk.connect(proxy, deadline_ms=600_000)
    submit(client, key, []).result()
    client.publish(parents, "parent")
    worker = client.start("queue.run", topic=parents, concurrency=1)
    worker.control("resume", job=Job(sdk.process, worker.event()).id, wait_for_set=key)
    hold.wait()
    client.publish(parents, "next")
    worker.control("resume", job=Job(sdk.process, worker.event()).id)
    sdk.wait_for_stats(parents, acked=2, failed=0)
    worker.control("stop")
    worker.result()


@needs("worker_concurrency", "worker_slots")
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
