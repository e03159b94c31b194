"""No job stops a worker, and a job loses attempts only by its own failures."""

import pytest
from harness.conformance.drivers import Command
from harness.conformance.proxy import DropResponse, HoldRequest, HoldResponse, Proxy, Reject
from harness.conformance.sdk import LONG_MS, Job, Sdk, scaled

needs = pytest.mark.needs
#: How long a scenario watches for a job that must not start.
QUIET_SECONDS = 0.3


def publish(sdk: Sdk, topic: str, data: object, **fields: object) -> str:
    return str(sdk.admin("queue.publish", topic=topic, data=data, **fields)["id"])


def publish_suspects(sdk: Sdk, topic: str, *items: object) -> list[str]:
    ids = [publish(sdk, topic, item) for item in items]
    for _ in range(2):
        sdk.admin("queue.consume", topic=topic, max=len(ids), visibility_ms=100)
        sdk.wait_for_stats(topic, ready=len(ids))
    return ids


def run(sdk: Sdk, topic: str, proxy: Proxy | None = None, **options: object) -> Command:
    """The worker sends no extension, and its handlers ignore every cancellation."""
    return sdk.connect(proxy).start("queue.run", topic=topic, visibility_ms=LONG_MS, deaf=True,
                                    **{"concurrency": 1, **options})


def started(worker: Command) -> Job:
    return Job(worker.process, worker.event())


def finish(worker: Command, *jobs: Job) -> None:
    for job in jobs:
        worker.control("resume", job=job.id)


def stop(worker: Command, *jobs: Job) -> None:
    finish(worker, *jobs)
    worker.control("stop")
    worker.result()


def wait_for_log(sdk: Sdk, text: str) -> None:
    sdk.wait(lambda: text in sdk.process.read_log(), f"the worker logs {text!r}")


@pytest.mark.parametrize("has_expired", [False, True])
def test_an_unreceived_delivery_uses_no_attempt(sdk: Sdk, has_expired: bool) -> None:
    proxy, topic = sdk.proxy(), sdk.topic(deliveries_max=1)
    message = publish(sdk, topic, 1)
    drop, outage = DropResponse(), Reject("unavailable", times=float("inf"))
    proxy.script("queue.consume", drop, outage)
    client = sdk.connect(proxy, deadline_ms=scaled(1000))
    while not drop.reached.is_set():  # A busy machine can miss the deadline before it sends.
        client.start("queue.take", topic=topic, wait_ms=0,
                     visibility_ms=100 if has_expired else LONG_MS).error()
    sdk.wait_for_stats(topic, **{"dead" if has_expired else "in_flight": 1})
    outage.times = 0
    sdk.wait_for_stats(topic, ready=1, dead=0)
    assert sdk.admin("queue.job", id=message)["failures"] == 0


@needs("cancel")
def test_a_cancelled_take_is_undone_on_another_connection(sdk: Sdk) -> None:
    proxy, topic, hold = sdk.proxy(), sdk.topic(visibility_ms=LONG_MS), HoldResponse()
    publish(sdk, topic, 1)
    proxy.script("queue.consume", hold)
    take = sdk.connect(proxy).start("queue.take", topic=topic)
    hold.wait()
    proxy.freeze()
    take.cancel()
    proxy.disconnect()
    proxy.script("queue.consume")
    proxy.thaw()
    sdk.wait_for_stats(topic, ready=1, failed=0)


@needs("worker", "cancel_events")
def test_a_handler_learns_of_its_cancellation_without_an_extension(sdk: Sdk) -> None:
    topic = sdk.topic()
    message, worker = publish(sdk, topic, 1), run(sdk, topic)
    job = started(worker)
    sdk.admin("queue.delete", id=message)
    sdk.wait(lambda: job.is_cancelled, "the handler learns of the cancellation")
    stop(worker, job)


@needs("worker", "cancel_events")
@pytest.mark.parametrize("is_watched", [False, True])
def test_an_ack_through_another_client_is_no_cancellation(sdk: Sdk, is_watched: bool) -> None:
    proxy, topic, hold = sdk.proxy(), sdk.topic(), HoldRequest(lambda _: not is_watched)
    proxy.script("queue.watch", hold)
    publish(sdk, topic, 1)
    worker = run(sdk, topic, proxy)
    job = started(worker)
    sdk.wait(lambda: proxy.exchanges("queue.watch"), "the watch")
    sdk.admin("queue.ack", id=job.id)
    hold.release()
    sdk.wait(lambda: (proxy.exchanges("queue.watch")[-1].response or {}).get("gone"), "its end")
    assert worker.poll_event(QUIET_SECONDS) is None and not job.is_lost
    stop(worker, job)


@needs("handler_timeout")
def test_a_group_continues_beside_a_handler_that_has_timed_out(sdk: Sdk) -> None:
    topic = sdk.topic(deliveries_max=1)
    for data in range(2):
        publish(sdk, topic, data, group="a")
    worker = run(sdk, topic, concurrency=2, timeout_ms=100)
    hung, following = started(worker), started(worker)
    assert (hung.data, following.data) == (0, 1)
    stop(worker, hung, following)


@needs("worker_concurrency")
def test_a_group_waits_for_its_cancelled_handler(sdk: Sdk) -> None:
    topic = sdk.topic(deliveries_max=1)
    message, worker = publish(sdk, topic, "old", group="a"), run(sdk, topic, concurrency=2)
    old = started(worker)
    sdk.admin("queue.delete", id=message)
    publish(sdk, topic, "new", group="a")
    publish(sdk, topic, "other", group="b")
    other = started(worker)
    assert other.data == "other"
    finish(worker, old, other)
    stop(worker, started(worker))
    sdk.wait_for_stats(topic, acked=2, failed=0)


@needs("worker_concurrency")
def test_a_group_continues_once_a_running_handler_has_acked(sdk: Sdk) -> None:
    topic = sdk.topic()
    for data in range(2):
        publish(sdk, topic, data, group="a")
    worker = run(sdk, topic, concurrency=2)
    first = started(worker)
    first.do("job.ack")
    stop(worker, started(worker), first)
    sdk.wait_for_stats(topic, acked=2)


@needs("handler_timeout")
def test_abandoned_handlers_pause_only_their_topic(sdk: Sdk) -> None:
    stalled, other = (sdk.topic(name, deliveries_max=1) for name in ("stalled", "other"))
    for data in range(3):
        publish(sdk, stalled, data)
    publish(sdk, other, "other")
    worker = sdk.connect().start("queue.run", topics=[stalled, other], concurrency=1,
                                 timeout_ms=100, deaf=True)
    jobs = [started(worker) for _ in range(3)]
    assert {job.data for job in jobs} == {0, 1, "other"}
    wait_for_log(sdk, f"{stalled}: 2 handlers are still running after their timeout")
    finish(worker, *jobs)
    stop(worker, started(worker))


@needs("handler_timeout")
@pytest.mark.parametrize("can_return", [True, False])
def test_a_job_does_not_run_beside_itself(sdk: Sdk, can_return: bool) -> None:
    proxy, topic = sdk.proxy(), sdk.topic(deliveries_max=2, retry_ms=1, retry_max_ms=1)
    if not can_return:
        proxy.script("queue.return", Reject("forbidden", times=float("inf")))
    publish(sdk, topic, 1)
    worker = run(sdk, topic, proxy, concurrency=2, timeout_ms=100)
    first = started(worker)
    sdk.wait(lambda: proxy.exchanges("queue.return"), "the retry is postponed")
    wait_for_log(sdk, f"postponing job {first.message_id}: its previous handler")
    assert worker.poll_event(QUIET_SECONDS) is None
    finish(worker, first)
    second = started(worker)
    assert second.failures == 1
    stop(worker, second)


@needs("handler_timeout")
def test_a_timeout_ends_the_wait_of_its_handler(sdk: Sdk) -> None:
    topic, idle = sdk.topic(deliveries_max=1), sdk.topic("idle")
    never = {"topic": idle, "message_id": publish(sdk, idle, 1)}
    publish(sdk, topic, 1)
    worker = run(sdk, topic, timeout_ms=scaled(1000))
    job = started(worker)
    worker.control("resume", job=job.id, wait_for=never)
    assert worker.event() == {"waited": job.id, "state": "interrupted"}
    sdk.wait_for_stats(topic, dead=1)
    stop(worker)


@needs("worker")
def test_a_snooze_goes_behind_ready_jobs_but_not_behind_its_group(sdk: Sdk) -> None:
    topic = sdk.topic()
    for data, group in ("poll", "a"), ("next", "a"), ("first", "b"), ("second", "c"):
        publish(sdk, topic, data, group=group)
    worker, order = run(sdk, topic), []
    worker.control("resume", job=started(worker).id, snooze_ms=1)
    for _ in range(4):
        job = started(worker)
        order.append(job.data)
        sdk.wait_for_stats(topic, delayed=0)
        finish(worker, job)
    assert order == ["first", "second", "poll", "next"]
    stop(worker)


@needs("worker")
def test_a_harmless_run_clears_a_suspect(sdk: Sdk) -> None:
    topic = sdk.topic()
    publish_suspects(sdk, topic, "poll")
    worker = run(sdk, topic)
    job = started(worker)
    sdk.admin("queue.pause", topic=topic)
    worker.control("resume", job=job.id, snooze_ms=1)
    stop(worker)
    sdk.admin("queue.resume", topic=topic)
    sdk.wait_for_stats(topic, ready=1)
    assert not sdk.admin("queue.consume", topic=topic).get("alone")


@pytest.mark.full
@needs("worker_concurrency")
def test_long_suspects_run_one_at_a_time_beside_other_jobs(sdk: Sdk) -> None:
    topic = sdk.topic(keep_ms=LONG_MS)
    ids = publish_suspects(sdk, topic, "parent", "child")
    publish(sdk, topic, "mail")
    worker = run(sdk, topic, concurrency=3)
    parent, mail = started(worker), started(worker)
    assert (parent.data, mail.data) == ("parent", "mail")
    assert worker.poll_event(QUIET_SECONDS) is None
    wait_for_log(sdk, f"job {ids[0]} may have crashed earlier workers")
    sdk.wait_for_stats(topic, in_flight=2)  # A crash would not count against the child.

    # The exception, without which neither could end.
    worker.control("resume", job=parent.id, wait_for={"topic": topic, "message_id": ids[1]})
    finish(worker, started(worker))
    assert worker.event()["state"] == "done"
    stop(worker, mail)
    sdk.wait_for_stats(topic, acked=3, failed=4)


@pytest.mark.full
@needs("worker_concurrency")
def test_one_kill_does_not_make_a_worker_serial(sdk: Sdk) -> None:
    topic = sdk.topic(deliveries_max=2)
    for number in range(8):
        publish(sdk, topic, number)
    sdk.admin("queue.consume", topic=topic, max=8, visibility_ms=100)
    sdk.wait_for_stats(topic, ready=8)
    worker = run(sdk, topic, concurrency=8)
    finish(worker, started(worker))  # A short suspect widens nothing.
    second = started(worker)
    assert worker.poll_event(8.5) is None
    finish(worker, second)
    for _ in range(2):
        finish(worker, *[started(worker) for _ in range(3)])
    stop(worker)
    sdk.wait_for_stats(topic, acked=8, dead=0)


@pytest.mark.full
@needs("worker_concurrency")
def test_a_last_attempt_does_not_wait_for_a_long_job(sdk: Sdk) -> None:
    topic = sdk.topic(deliveries_max=3, visibility_ms=LONG_MS)
    publish_suspects(sdk, topic, "suspect")
    hidden = sdk.admin("queue.consume", topic=topic)
    publish(sdk, topic, "long")
    worker = run(sdk, topic, concurrency=2)
    long = started(worker)
    sdk.admin("queue.return", id=hidden["id"])
    stop(worker, started(worker), long)
    sdk.wait_for_stats(topic, acked=2)


@needs("worker")
def test_progress_outlasts_an_outage(sdk: Sdk) -> None:
    proxy, topic = sdk.proxy(), sdk.topic(keep_ms=LONG_MS, deliveries_max=1)
    outage = Reject("unavailable", times=float("inf"))
    proxy.script("queue.progress", outage)
    message = publish(sdk, topic, 1)
    worker = sdk.connect(proxy, deadline_ms=scaled(1000)).start(
        "queue.run", topic=topic, concurrency=1, visibility_ms=LONG_MS)
    job = started(worker)
    for percent in 10, 20, 30:
        job.do("job.progress", value=percent)
    outage.times = 0
    finish(worker, job)
    sdk.wait_for_stats(topic, acked=1)
    assert sdk.admin("queue.job", id=message)["progress"] == 30
    stop(worker)


@needs("worker", "stop_notice")
def test_a_handler_sees_the_shutdown_and_can_save_its_state(sdk: Sdk) -> None:
    topic = sdk.topic(keep_ms=LONG_MS)
    message, worker = publish(sdk, topic, 1), run(sdk, topic)
    job = started(worker)
    assert not job.do("job.state")["stopping"]
    worker.control("stop")
    sdk.wait(lambda: job.do("job.state")["stopping"], "the handler sees the shutdown")
    assert not job.is_lost
    job.do("job.progress", value=7)
    worker.control("resume", job=job.id, snooze_ms=LONG_MS)
    worker.result()
    status = sdk.admin("queue.job", id=message)
    assert (status["state"], status["failures"], status["progress"]) == ("delayed", 0, 7)


def test_a_job_knows_its_failures(sdk: Sdk) -> None:
    client, topic = sdk.connect(), sdk.topic()
    publish(sdk, topic, 1)
    client.take(topic).do("job.release")
    client.take(topic).do("job.nack", delay_ms=0)
    job = client.take(topic)
    assert (job.attempt, job.failures) == (3, 1)


@needs("duplicates")
@pytest.mark.parametrize("key", ["publish_id", "unique"])
def test_a_publish_reports_a_duplicate_but_not_its_own_retry(sdk: Sdk, key: str) -> None:
    proxy, topic = sdk.proxy(), sdk.topic()
    proxy.script("queue.publish", DropResponse())
    client = sdk.connect(proxy)
    first, second = (client.do("queue.publish", topic=topic, data=1, detailed=True, **{key: "k"})
                     for _ in range(2))
    assert (first["duplicate"], second["duplicate"]) == (False, True)
    assert first["message_id"] == second["message_id"]
