"""`rukun.testing.drain`. Every delay here is far longer than a test may take."""

import asyncio
import threading
import time

import pytest
import rukun
from rukun.testing import drain
from rukun.worker import Worker

DAY = 86_400


def test_without_jobs_it_returns(app, topic):
    app.handler(topic)(print)
    drain(app)


def test_delayed_jobs_and_retries_run_in_the_order_in_which_they_are_due(app, topic):
    runs = []

    @app.handler(topic, retries=2, backoff=3600)
    def handle(job):
        runs.append(job.data)
        if job.data == "failing":
            raise ValueError

    queue = app.client.queue(topic)
    for data, delay in ("day", DAY), ("90 min", 5400), ("failing", 0), ("30 min", 1800):
        queue.publish(data, delay=delay)
    drain(app)
    assert runs == ["failing", "30 min", "failing", "90 min", "failing", "day"]
    assert queue.info()["dead"] == 1


def test_follow_ups_copies_next_steps_and_dead_letters_all_run(app, topic):
    runs, queue = [], app.client.queue

    @app.handler(f"{topic}/first")
    def first(job):
        return rukun.Message(f"{topic}/events", None, delay=DAY)

    @app.handler(f"{topic}/copy")
    def copy(job):
        parts = queue(f"{topic}/part").jobset(job.message_id)
        parts.submit([1, 2], delay=DAY, on_complete=rukun.Message(f"{topic}/last", "complete"))
        runs.append(f"{job.wait_for(parts).done} done")

    @app.handler(f"{topic}/part", dead_topic=f"{topic}/last")
    async def part(job):
        if job.data == 2:
            await job.reject()

    app.handler(f"{topic}/last")(lambda job: runs.append(str(job.data)))
    queue(f"{topic}/events").subscribe(f"{topic}/copy")
    queue(f"{topic}/first").publish(None)
    drain(app)
    assert sorted(runs) == ["1 done", "2", "complete"]


def test_a_job_behind_a_delayed_one_of_its_group_runs(app, topic):
    runs = []
    app.handler(topic, limit=app.client.limiter(topic, 1, per=DAY))(
        lambda job: runs.append(job.data))
    app.client.queue(topic).publish(1, group="g", delay=DAY)
    app.client.queue(topic).publish(2, group="g")
    drain(app)
    assert runs == [1, 2]


def test_a_job_that_polls_does_not_starve_a_later_one(app, topic):
    done = []

    @app.handler(topic)
    def handle(job):
        if job.data == "poller" and not done:
            raise rukun.Snooze(60)
        done.append(job.data)

    app.client.queue(topic).publish("poller")
    app.client.queue(topic).publish("late", delay=7 * DAY)
    drain(app)
    assert done == ["late", "poller"]


def test_the_jobs_of_a_paused_or_omitted_topic_stay(app, topic):
    names = [f"{topic}/{name}" for name in ("paused", "omitted")]
    for name in names:
        app.handler(name)(print)
        app.client.queue(name).publish(1)
    app.client.queue(names[0]).pause()
    drain(app, topics=names[:1])
    assert [app.client.queue(name).info()["ready"] for name in names] == [1, 1]


def test_the_jobs_of_a_paused_tenant_stay_and_a_rate_limit_is_awaited(app, topic):
    runs, queue = [], app.client.queue(topic)
    app.handler(topic)(lambda job: runs.append(job.data))
    queue.configure(rate_max=20)
    queue.publish("paused", tenant="acme", group="g")
    queue.publish("behind it", tenant="globex", group="g")
    queue.publish_many(range(22), tenant="globex")
    app.client.call("queue.pause", topic=topic, tenant="acme")
    drain(app)
    assert sorted(runs) == list(range(22))


def test_a_job_that_never_ends_raises(endpoint, topic):
    """Each round asks about every topic of the node, so this test has its own."""
    app, runs = Worker(rukun.Client(endpoint)), []

    @app.handler(topic)
    def handle(job):
        runs.append(job.attempt)
        raise rukun.Snooze(DAY)

    app.client.queue(topic).publish(None)
    with app.client, pytest.raises(RuntimeError, match="has not ended after 1000 deliveries"):
        drain(app, timeout=600)
    assert len(runs) == 1000


@pytest.mark.parametrize("kind", ["chain", "hung"])
def test_endless_work_raises_at_the_timeout(app, topic, kind):
    ended = threading.Event()
    app.concurrency = 1
    app.handler(topic)(lambda job: rukun.Message(topic, None, delay=DAY) if kind == "chain"
                       else ended.wait())
    app.client.queue(topic).publish(None)
    with pytest.raises(TimeoutError, match="jobs are left"):
        drain(app, timeout=0.2)
    ended.set()


@pytest.mark.parametrize("ending, error, text", [
    (lambda job: {}["key"], KeyError, "key"),
    (lambda job: job.reject("no paper"), rukun.JobFailed, "is dead: no paper")])
def test_it_can_raise_the_error_of_a_dead_letter(app, topic, ending, error, text):
    app.handler(topic, retries=1)(lambda job: ending(job) if job.data else None)
    app.client.queue(topic).publish(False)
    assert drain(app, raise_errors=True) == {"done": 1}
    app.client.queue(topic).publish(True)
    with pytest.raises(error, match=text):
        drain(app, raise_errors=True)


@pytest.fixture(params=[1e9, 3e9], ids=["past", "future"])
def freeze(request, monkeypatch):
    """Stops the clocks as freezegun does."""
    def freeze():
        for name in "time", "monotonic":
            monkeypatch.setattr(time, name, lambda: request.param)
    return freeze


def test_a_frozen_clock_changes_neither_the_order_nor_the_timeouts(app, topic, freeze):
    runs = []

    @app.handler(topic)
    async def handle(job):
        await asyncio.wait([asyncio.Future()], timeout=0.001)  # The loop's timers still expire.
        runs.append(job.data)
        delays = {"welcome": {"tips": DAY, "survey": 14 * DAY - 1800}}.get(job.data, {})
        return [rukun.Message(topic, name, delay=delay) for name, delay in delays.items()]

    @app.handler(f"{topic}/hangs", timeout=0.6, retries=0)
    async def hang(job):
        await asyncio.Event().wait()

    app.client.queue(topic).publish("welcome", delay=3600)
    app.client.queue(topic).publish("end", delay=14 * DAY)
    app.client.queue(f"{topic}/hangs").publish(None)
    freeze()
    assert drain(app) == {"done": 4, "dead": 1}
    assert runs == ["welcome", "tips", "end", "survey"]


def test_a_pipeline_of_parents_and_their_sets_ends(app, topic):
    queue, ended = app.client.queue, []

    def split(job, into):
        parts = queue(f"{topic}/{into}").jobset(job.message_id)
        parts.submit(range(3))
        ended.append((job.topic, job.wait_for(parts).done))

    app.handler(topic)(lambda job: split(job, "pages"))
    app.handler(f"{topic}/pages")(lambda job: split(job, "lines"))
    app.handler(f"{topic}/lines")(lambda job: None)
    for number in range(1, 6):
        queue(topic).publish(number)
        drain(app)
        assert ended[4 * number - 4:] == [(f"{topic}/pages", 3)] * 3 + [(topic, 3)]
