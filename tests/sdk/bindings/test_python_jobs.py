"""The typed functions of the job system, each through the blocking and the asyncio client."""

import asyncio
import datetime
import decimal
import inspect
import time
import uuid
import zoneinfo

import pytest
import rukun
import rukun.aio
from rukun._connection import paging
from harness.rukun_cluster import Cluster, wait_until

PRICE = decimal.Decimal("9.90")


class Blocking:
    """Lets a test call an object of rukun.aio without await."""

    def __init__(self, inner, loop):
        self._inner, self._loop = inner, loop

    def _wrap(self, value):
        if inspect.iscoroutine(value):
            value = self._loop.run_until_complete(value)
        if isinstance(value, list):
            return [self._wrap(item) for item in value]
        is_async = type(value).__module__.endswith(("rukun.aio", "_async"))
        return Blocking(value, self._loop) if is_async else value

    def __getattr__(self, name):
        member = getattr(self._inner, name)
        return (lambda *args, **named: self._wrap(member(*args, **named))) if callable(member) \
            else member


@pytest.fixture(scope="module")
def server():
    with Cluster(1) as cluster:
        yield cluster.wait_ready()["n1"]


@pytest.fixture(params=["blocking", "asyncio"])
def client(request, server):
    made = rukun.Client(server.rpc, name="tester", deadline=60, serializer=rukun.TypedSerializer())
    loop = asyncio.new_event_loop()
    if request.param == "asyncio":
        made = Blocking(rukun.aio.Client(made), loop)
    yield made
    made.close()
    loop.close()


@pytest.fixture
def name():
    return uuid.uuid4().hex


def size(queue):
    try:
        return len(queue.peek())
    except rukun.NotFound:
        return 0


def test_subscriptions(client, name, monkeypatch):
    monkeypatch.setattr(paging, "_PAGE_MAX", 1)
    source, every, some = (client.queue(name + end) for end in ("", "-all", "-eu"))
    source.subscribe(every.topic)
    source.subscribe(some.topic, filter={"region": {"eu", "uk"}})
    assert [(line["to"], line.get("filter")) for line in source.subscriptions()] == \
        [(every.topic, None), (some.topic, {"region": ["eu", "uk"]})]
    assert [line for line in client.subscriptions() if line["topic"] == name] == \
        source.subscriptions()
    source.publish("us", headers={"region": "us"})
    source.publish(PRICE, headers={"region": "eu"})
    assert [job.data for job in some.take(wait=60, max=5)] == [PRICE]
    wait_until(lambda: size(every) == 2)
    with pytest.raises(rukun.Error, match="cycle"):
        every.subscribe(name)
    assert [source.unsubscribe(some.topic) for _ in range(2)] == [True, False]


def test_the_outbox_shows_what_waits_for_a_full_topic(client, name):
    source, full = client.queue(name), client.queue(f"{name}-full")
    full.configure(messages_max=1)
    full.publish(0)
    source.subscribe(full.topic)
    source.publish_many([1, 2])
    assert [(line["to"], line["count"]) for line in source.outbox()] == [(full.topic, 2)]


def test_tenants_and_flow_control(client, name):
    queue = client.queue(name)
    limits = dict(in_flight_max=9, rate_max=900, tenant_in_flight_max=1, tenant_rate_max=800)
    queue.configure(**limits)
    assert limits.items() <= queue.info().items()
    queue.publish_many(range(2), tenant="big")
    queue.publish_many([2], ids=["a"], tenant="big")
    queue.publish("x", tenant="small")
    assert [(line["tenant"], line["ready"]) for line in queue.tenants()] == \
        [("big", 3), ("small", 1)]
    assert len(queue.tenants(limit=1)) == 1
    assert sorted((job.tenant, job.topic) for job in queue.take(max=9)) == \
        [("big", name), ("small", name)]
    queue.configure(tenant_in_flight_max=0)
    assert len(queue.take(max=9)) == 2


def test_peek_by_state(client, name):
    queue = client.queue(name)
    queue.publish_many(["in_flight", "ready"])
    # On Redis, published_at is exact only at up to one message per millisecond.
    time.sleep(0.01)
    queue.publish("delayed", delay=3600)
    assert queue.take()[0].tenant is None
    for state in "ready", "in_flight", "delayed":
        [line] = queue.peek(state=state)
        assert line["message"] == state and abs(line["published_at"] / 1000 - time.time()) < 600
    assert 3_600_000 <= line["due_at"] - line["published_at"] < 3_660_000


def test_a_dead_topic_and_redrive(client, name):
    queue, failed, other = (client.queue(name + end) for end in ("", "-failed", "-other"))
    queue.configure(dead_topic=failed.topic)
    queue.publish_many(range(3))
    for job in queue.take(max=3):
        job.reject("no")
    wait_until(lambda: size(failed) == 3)
    assert failed.redrive(to=other.topic, limit=1) == 1
    assert failed.redrive() == 2
    wait_until(lambda: (size(other), size(queue)) == (1, 2))


def test_ack_and_publish(client, name):
    queue, following = client.queue(name), client.queue(f"{name}-next")
    queue.configure(keep_ms=600_000)
    message_id = queue.publish(1)
    [stale] = queue.take()
    stale.nack(0)
    [job] = queue.take(wait=60)
    with pytest.raises(rukun.StaleDelivery):
        stale.ack(publish=rukun.Message(following.topic, "stale"))
    with pytest.raises(TypeError, match="rukun.Message"):
        job.ack(publish=[{"topic": following.topic}])
    job.ack(PRICE, publish=[rukun.Message(following.topic, PRICE, headers={"a": "b"}, priority=1),
                            rukun.Message(following.topic, b"\xff")])
    wait_until(lambda: size(following) == 2)
    assert [(job.data, job.headers) for job in following.take(max=9)] == \
        [(PRICE, {"a": "b"}), (b"\xff", {})]
    assert job.is_settled and queue.job(message_id)["result"] == PRICE


def test_several_topics(client, name):
    topics = [f"{name}-{n}" for n in range(2)]
    for topic in reversed(topics):
        client.queue(topic).publish_many(range(4))
    strict = client.queues(*topics, consumer="me")
    assert [job.topic for job in strict.take(max=2, keepalive=True)] == topics[:1] * 2
    assert [line["consumer"] for line in wait_until(client.queue(topics[0]).consumers)] == ["me"]
    turns = client.queues(*topics, order="round_robin")
    assert sorted(job.topic for job in turns.take(max=2)) == turns.topics == topics
    for wrong in dict(), dict(order="random"):
        with pytest.raises(ValueError):
            client.queues(*topics[:len(wrong)], **wrong)


def test_schedules(client, name):
    schedule, zone = client.schedule(name), zoneinfo.ZoneInfo("Asia/Kolkata")
    first = schedule.set(name, PRICE, cron="30 3 1 1 *", timezone=zone, overlap="skip",
                         missed="all", headers={"a": "b"}, tenant="t", group="g", priority=2,
                         ttl=datetime.timedelta(hours=1))
    assert first.astimezone(zone).timetuple()[1:5] == (1, 1, 3, 30)
    assert dict(data=PRICE, timezone="Asia/Kolkata", overlap="skip", missed="all", group="g",
                priority=2, ttl_ms=3_600_000).items() <= schedule.info().items()
    schedule.run()
    [job] = client.queue(name).take(wait=60)
    assert (job.data, job.tenant, job.headers["a"]) == (PRICE, "t", "b")
    schedule.pause()
    assert [line["paused"] for line in client.schedules(name)] == [True]
    schedule.resume()
    assert not schedule.info()["paused"]
    schedule.set(name, every=3600)
    assert schedule.info()["every_ms"] == 3_600_000
    with pytest.raises(rukun.NotFound):
        client.schedule(name[:-1]).info()
    with pytest.raises(TypeError, match="bytes"):
        schedule.set(name, b"raw", every=1)
    assert [schedule.delete() for _ in range(2)] == [True, False]


def test_the_rate_limiter(client, name):
    limiter = client.limiter(name, 1, per=datetime.timedelta(hours=1), burst=3)
    assert limiter.take(2) == (True, 1, 0)
    denial = limiter.take(2)
    assert not denial and 3000 < denial.retry_after <= 3600
    with pytest.raises(rukun.RateLimited) as caught:
        limiter.acquire(2, wait=600)
    assert caught.value.retry_after > 3000
    with pytest.raises(rukun.Error, match="cost"):
        limiter.acquire(4)
    fast, began = client.limiter(f"{name}-fast", 20, burst=1), time.monotonic()
    assert all(fast.acquire() for _ in range(3))
    assert time.monotonic() - began > 0.09


def test_quotas(client, name):
    client.set_quota(name, bytes_max=10**6, objects_max=50)
    [quota] = client.quotas(name)
    assert (quota["prefix"], quota["bytes_max"], quota["objects_max"]) == (name, 10**6, 50)
    assert [client.delete_quota(name) for _ in range(2)] == [True, False]


def test_holders(client, name):
    assert client.holders(name) == []
    lock = client.lock(name)
    lock.acquire()
    [holder] = client.holders(name)
    assert holder["session_name"].startswith("tester (")
    assert abs(holder["granted_at"] / 1000 - time.time()) < 600


def test_rotating_topics_fill_a_batch_each(client, name):
    topics = [f"{name}-{each}" for each in "ab"]
    for each in topics:
        client.queue(each).publish_many(range(6))
    both = client.queues(*topics, order="rotate")
    batches = [[job.topic for job in both.take(max=3)] for _ in topics]
    assert sorted(batches) == [[each] * 3 for each in topics]
