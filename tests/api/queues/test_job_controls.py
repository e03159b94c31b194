"""Snooze, jobs that must run alone, waiting for a job and searching, on every engine."""

import contextlib
import json
import time

import msgpack
import pytest

from harness.rukun_cluster import RpcError, wait_until
from api.protocols.test_api_calls import unique

HOUR_MS = 3_600_000


@pytest.fixture
def rpc(cluster):
    with cluster["n1"].connect() as connection:
        yield connection


def new_topic(rpc, *bodies, **settings):
    topic = unique("controls")
    rpc.call("queue.configure", topic=topic, **settings)
    ids = []
    for at in range(0, len(bodies), 1000):
        messages = [{"data": body} for body in bodies[at:at + 1000]]
        ids += rpc.call("queue.publish", topic=topic, messages=messages)["ids"]
    return topic, ids


def take(rpc, topic, **fields):
    [job] = rpc.call("queue.consume", topic=topic, max=1, wait_ms=15000, **fields)["messages"]
    return job


def test_a_snooze_postpones_a_job_without_using_an_attempt(rpc):
    topic, [message] = new_topic(rpc, "job", deliveries_max=1)
    for _ in range(3):
        assert rpc.call("queue.return", id=take(rpc, topic)["id"], delay_ms=50)["ok"]
    job = take(rpc, topic, details=True)
    assert job["deliveries"] == 1
    rpc.call("queue.return", id=job["id"], delay_ms=HOUR_MS)
    status = rpc.call("queue.job", id=message)
    assert (status["state"], status["failures"]) == ("delayed", 0)
    assert rpc.call("queue.consume", topic=topic, max=1)["messages"] == []
    with pytest.raises(RpcError, match="stale_delivery"):
        rpc.call("queue.ack", id=job["id"])


def test_a_late_snooze_still_postpones_the_job(rpc):
    topic, [message] = new_topic(rpc, "job")
    job = take(rpc, topic, visibility_ms=100)
    wait_until(lambda: rpc.call("queue.info", topic=topic)["ready"] == 1)
    rpc.call("queue.return", id=job["id"], delay_ms=HOUR_MS)
    assert rpc.call("queue.job", id=message)["state"] == "delayed"


@pytest.mark.parametrize("is_nacked", [True, False])
def test_a_delete_removes_the_dead_letter_from_a_dead_topic(rpc, is_nacked):
    failed, _ = new_topic(rpc)
    topic, [message] = new_topic(rpc, "job", deliveries_max=1, keep_ms=HOUR_MS, dead_topic=failed)
    job = take(rpc, topic, visibility_ms=HOUR_MS if is_nacked else 100)
    if is_nacked:
        rpc.call("queue.nack", id=job["id"])
    wait_until(lambda: rpc.call("queue.peek", topic=failed)["messages"])
    assert rpc.call("queue.job", id=message)["state"] == "dead"
    assert rpc.call("queue.delete", id=message)["deleted"]
    assert rpc.call("queue.job", id=message)["state"] == "removed"
    wait_until(lambda: not rpc.call("queue.peek", topic=failed)["messages"])
    with pytest.raises(RpcError, match="gone"):
        rpc.call("queue.ack", id=job["id"])


def flags(job):
    return [name for name in ("alone", "last_attempt") if job.get(name)]


def test_a_job_that_keeps_timing_out_must_run_alone(cluster, rpc):
    topic, _ = new_topic(rpc, "job", deliveries_max=10, retry_ms=0)
    assert [flags(take(rpc, topic, visibility_ms=100)) for _ in range(2)] == [[], []]
    for node in cluster:  # a return keeps the flag, and so do forwarding and a retry
        with node.connect() as other:
            request_id = {"client": unique("worker"), "seq": 1}
            job = take(other, topic, **request_id)
            assert flags(job) == flags(take(other, topic, **request_id)) == ["alone"]
            other.call("queue.return", id=job["id"])
    rpc.call("queue.nack", id=take(rpc, topic)["id"])
    assert flags(take(rpc, topic)) == []


def test_the_last_attempt_runs_alone_after_one_timeout(rpc):
    topic, _ = new_topic(rpc, "job", deliveries_max=2)
    assert flags(take(rpc, topic, visibility_ms=100)) == []
    assert flags(take(rpc, topic, visibility_ms=100)) == ["alone", "last_attempt"]
    wait_until(lambda: rpc.call("queue.info", topic=topic)["dead"] == 1)
    rpc.call("queue.redrive", topic=topic)
    assert flags(take(rpc, topic)) == []


@pytest.mark.parametrize("operation, fields, state", [
    ("queue.ack", {"value": 42}, "done"), ("queue.nack", {"dead": True}, "dead"),
    ("queue.delete", {}, "removed")])
def test_a_wait_ends_with_the_job(cluster, rpc, operation, fields, state):
    topic, [message] = new_topic(rpc, "job", keep_ms=HOUR_MS)
    job = take(rpc, topic)
    with cluster["n2"].connect() as other:
        waiting = other.send("queue.job", id=message, wait_ms=600_000)
        assert other.call("queue.job", id=message, wait_ms=50)["state"] == "in_flight"
        rpc.call(operation, id=job["id"], **fields)
        status = other.wait(waiting)
    assert (status["state"], status.get("result")) == (state, fields.get("value"))


@pytest.mark.parametrize("keep_ms", [0, HOUR_MS])
def test_an_event_ends_a_watch(cluster, rpc, keep_ms):
    """Without the event, the watch would poll after ten seconds and end after the marker."""
    _, [idle] = new_topic(rpc, "idle")
    with cluster["n2"].connect() as other:
        for verb in ("delete", "ack", "purge", "drop"):
            topic, _ = new_topic(rpc, "job", keep_ms=keep_ms)
            job = take(rpc, topic)["id"]
            watch = other.send("queue.watch", id=job, wait_ms=600_000)
            assert not other.call("queue.watch", id=job, wait_ms=20)["gone"]
            target = {"id": job} if verb in ("delete", "ack") else {"topic": topic}
            rpc.call(f"queue.{verb}", **target)
            marker = other.send("queue.watch", id=idle, wait_ms=7000)
            assert other.wait(watch)["gone"] and marker not in other.replies


def test_a_watch_outlasts_a_dead_letter_that_can_be_acked(rpc):
    topic, [message] = new_topic(rpc, "job", deliveries_max=1)
    job = take(rpc, topic, visibility_ms=100)
    assert rpc.call("queue.job", id=message, wait_ms=15000)["state"] == "dead"
    assert not rpc.call("queue.watch", id=job["id"], wait_ms=20)["gone"]


def test_watches_leave_room_for_the_ack(fresh):
    with fresh(size=1, flags=["--max-in-flight", "4"]).wait_ready()["n1"].connect() as worker:
        job = take(worker, new_topic(worker, "job")[0])["id"]
        watches = [worker.send("queue.watch", id=job, wait_ms=600_000) for _ in range(8)]
        worker.call("queue.ack", id=job)
        assert worker.wait(watches[1])["gone"]
        with pytest.raises(RpcError, match="max-in-flight"):
            worker.wait(watches[2])


@pytest.mark.full
def test_10000_waiters_do_not_delay_a_result(cluster, rpc):
    """The delay is counted in writes. With this many waiters, each polls every 20 seconds."""
    busy, ids = new_topic(rpc, *range(10_000))
    topic = unique("results")
    rpc.call("queue.configure", topic=topic, keep_ms=HOUR_MS)
    # The event can pass through any master of a Redis Cluster, so the writes use all three.
    others = [f"{{{tag}}}{busy}" for tag in "abc"]
    with contextlib.ExitStack() as stack:
        for at in range(0, len(ids), 500):
            other = stack.enter_context(cluster["n1"].connect())
            for waited in ids[at:at + 500]:
                other.send("queue.job", id=waited, wait_ms=600_000)
            other.call("queue.job", id=ids[0])
        for result in range(10):  # one result could coincide with a poll
            message = rpc.call("queue.publish", topic=topic, data="job")["id"]
            waiting = rpc.send("queue.job", id=message, wait_ms=600_000)
            rpc.call("queue.job", id=message, wait_ms=200)
            rpc.call("queue.ack", id=take(rpc, topic)["id"], value=result)
            for number in range(30):
                if waiting not in rpc.replies:
                    rpc.call("queue.publish", topic=others[number % 3], data="later")
            assert waiting in rpc.replies and rpc.wait(waiting)["result"] == result


def test_a_publish_reports_duplicates_on_request(cluster, rpc):
    topic, key = unique("duplicates"), {"data": 1, "unique": {"key": "k"}}
    request = {"topic": topic, "report_duplicates": True}
    for node in cluster:  # a retry is not a duplicate
        with node.connect() as other:
            first = other.call("queue.publish", **request, **key, client=topic, seq=1)
            assert "duplicate" not in first
            assert other.call("queue.publish", **request, **key)["duplicate"] is True
    assert rpc.call("queue.publish", topic=topic, **key).keys() == first.keys()
    once = {"data": 2, "publish_id": "p"}
    batch = rpc.call("queue.publish", **request, messages=[key, once, once, {"data": 3}])
    assert [line["duplicate"] for line in batch["results"]] == [True, False, True, False]
    assert [line["id"] for line in batch["results"]] == batch["ids"]


def test_jitter_spreads_retries(rpc):
    topic, _ = new_topic(rpc, *range(40), retry_ms=HOUR_MS, retry_max_ms=HOUR_MS,
                         retry_jitter_ms=HOUR_MS)
    ids = [job["id"] for job in rpc.call("queue.consume", topic=topic, max=40)["messages"]]
    rpc.call("queue.nack", ids=ids[1:])
    lines = rpc.call("queue.peek", topic=topic, state="delayed")["messages"]
    hours = sorted((line["due_at"] - line["published_at"]) / HOUR_MS for line in lines)
    assert 1 <= hours[0] < 1.5 < hours[-1] < 2.1
    rpc.call("queue.nack", id=ids[0], delay_ms=0)
    assert "failures" not in take(rpc, topic)


def test_a_wait_reports_the_state_when_the_time_is_up(rpc):
    _, [message] = new_topic(rpc, "job")
    for fields in ({"wait_ms": 300}, {"wait_ms": 600_000, "deadline_ms": 1200}):
        start = time.monotonic()
        assert rpc.call("queue.job", id=message, **fields)["state"] == "ready"
        assert time.monotonic() - start >= 0.29


def test_a_wait_without_job_history_names_the_setting(rpc):
    topic, [message] = new_topic(rpc, "job")
    waiting = rpc.send("queue.job", id=message, wait_ms=600_000)
    rpc.call("queue.ack", id=take(rpc, topic)["id"])
    with pytest.raises(RpcError, match="keep_ms"):
        rpc.wait(waiting)


def test_deleting_dead_letters_spares_a_redriven_job(rpc):
    topic, ids = new_topic(rpc, "redriven", "dead")
    for _ in ids:
        rpc.call("queue.nack", id=take(rpc, topic)["id"], dead=True)
    rpc.call("queue.redrive", topic=topic, ids=ids[:1])
    results = rpc.call("queue.delete", ids=ids, dead=True)["results"]
    assert [(line["deleted"], line.get("code")) for line in results] == \
        [(False, "gone"), (True, None)]
    assert take(rpc, topic)["message"] == "redriven"


def search(rpc, topic, text, **fields):
    """The pages of a whole search."""
    pages = []
    while True:
        page = rpc.call("queue.peek", topic=topic, search=text, **fields)
        pages.append([line["message"] for line in page["messages"]])
        if "after" not in page:
            return pages
        fields["after"] = page["after"]


def test_search_finds_text_as_a_user_types_it(cluster, rpc):
    bodies = [{"order": 40412}, {"name": 'José "Pepe"'}, "aaab"]
    topic, _ = new_topic(rpc, *bodies)  # as msgpack
    for body in bodies:  # as JSON with escapes
        cluster["n2"].request("POST", "/queue/publish", json.dumps({"topic": topic, "data": body}))
    for text, body in [("40412", 0), ('josé "p', 1), ("AAB", 2)]:
        assert search(rpc, topic, text) == [[bodies[body]] * 2]
    assert search(rpc, topic, "absent") == [[]]
    assert b"40412" not in msgpack.packb(bodies[0])


def test_search_finds_numbers_in_any_msgpack(rpc):
    bodies = [{"order": 77777, "pdf": b"\xff"}, [[-4242]], [31337.0], {"price": 19.95}]
    topic, _ = new_topic(rpc, *bodies)
    for text, body in [("7777", 0), ("-4242", 1), ("31337", 2), ("9.95", 3), ('"price":19', 3)]:
        assert search(rpc, topic, text) == [[bodies[body]]]


def test_search_matches_the_reason_of_dead_letters(rpc):
    topic, _ = new_topic(rpc, 1, 2, 3)
    for reason in ("SMTP timeout", "bad address", "smtp rejected"):
        rpc.call("queue.nack", id=take(rpc, topic)["id"], dead=True, reason=reason)
    assert search(rpc, topic, "smtp", dead=True) == [[1, 3]]
    assert sum(search(rpc, topic, "smtp", dead=True, limit=1), []) == [1, 3]
    with pytest.raises(RpcError, match="not_found"):
        search(rpc, unique("absent"), "smtp")


def test_search_matches_only_a_whole_id(rpc):
    topic, ids = new_topic(rpc, 1, 2)
    assert search(rpc, topic, ids[1]) == [[2]]
    assert search(rpc, topic, ids[1][:-1]) == [[]]


def test_search_limits_the_work_of_one_request(rpc):
    marked = {5: "needle 1", 7000: "needle 2", 10_400: "needle 3"}
    topic, _ = new_topic(rpc, *(marked.get(at, "hay") for at in range(10_500)))
    assert search(rpc, topic, "needle") == [["needle 1", "needle 2"], ["needle 3"]]
    assert rpc.call("queue.peek", topic=topic, search="needle")["examined"] == 10_000
    rpc.call("queue.drop", topic=topic)
