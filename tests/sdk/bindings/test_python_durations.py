"""Every duration of the Python API accepts a timedelta."""

import asyncio
import inspect
import threading
from datetime import timedelta

import pytest
import rukun
import rukun.aio
from fake_node import deliver, delivery

MINUTE = timedelta(minutes=1)


def public_functions():
    for module in (rukun, rukun.aio):
        for name in module.__all__:
            item = getattr(module, name)
            if inspect.isfunction(item):
                yield item
            elif inspect.isclass(item):
                yield from (function for method, function in inspect.getmembers(
                    item, inspect.isfunction) if not method.startswith("_"))
    yield from (rukun.Client.__init__, rukun.Near.__init__)


def test_no_public_parameter_takes_only_seconds():
    annotations = {
        f"{function.__module__}.{function.__qualname__}({name})": str(parameter.annotation)
        for function in public_functions()
        for name, parameter in inspect.signature(function).parameters.items()}
    assert sum("Duration" in text for text in annotations.values()) > 50
    assert [place for place, text in annotations.items()
            if "float" in text and "datetime.datetime" not in text] == []


@pytest.fixture
def answers(node):
    node.answers |= {
        "lock.acquire": lambda fields: node.grant(fields) | {"lease_ms": 60000},
        "queue.publish": {"id": "m1"}, "queue.extend": {}, "queue.nack": {}, "queue.ack": {},
        "queue.consume": deliver([delivery(1), delivery(2)]),
        "cache.put": {"version": 1}, "cache.touch": {"touched": True}}
    return node


def check_requests(node):
    assert node.asked("lock.acquire")[0].items() >= {"lease_ms": 60000, "min_hold_ms": 1}.items()
    assert node.asked("queue.publish")[0].items() >= {"delay_ms": 60000, "ttl_ms": 120000}.items()
    assert node.asked("queue.consume")[0]["visibility_ms"] == 60000
    assert [fields["delay_ms"] for fields in node.asked("queue.nack")] == [60000, 60000]
    assert node.asked("cache.put")[0].items() >= {"ttl_ms": 120000, "soft_ttl_ms": 60000}.items()
    assert node.asked("cache.touch")[0]["ttl_ms"] == 60000


def test_sync_requests(answers):
    with rukun.Client(answers.address, session_ttl=MINUTE, deadline=MINUTE) as client, \
            rukun.deadline(MINUTE):
        with client.lock("a", wait=timedelta.max, lease=MINUTE, min_hold=timedelta.resolution):
            client.queue("q").publish(1, delay=MINUTE, ttl=2 * MINUTE)
        for job in client.queue("q").consume(visibility=MINUTE, max=2, wait=timedelta(0)):
            job.nack(MINUTE)
        client.cache().put("k", 1, ttl=2 * MINUTE, soft_ttl=MINUTE)
        client.cache().touch("k", MINUTE)
    check_requests(answers)


def test_asyncio_requests(answers):
    async def main():
        async with await rukun.aio.connect(answers.address, deadline=MINUTE) as client:
            async with client.lock("a", wait=MINUTE, lease=MINUTE, min_hold=timedelta.resolution):
                await client.queue("q").publish(1, delay=MINUTE, ttl=2 * MINUTE)
            async for job in client.queue("q").consume(visibility=MINUTE, max=2, wait=timedelta(0)):
                await job.nack(MINUTE)
            await client.cache().put("k", 1, ttl=2 * MINUTE, soft_ttl=MINUTE)
            await client.cache().touch("k", MINUTE)
    asyncio.run(main())
    check_requests(answers)


def test_a_worker_takes_a_timedelta(answers, client):
    stop = threading.Event()
    client.queue("q").run(lambda job: stop.set(), concurrency=1, visibility=MINUTE, stop=stop)
    assert answers.asked("queue.consume")[0]["visibility_ms"] == 60000


def test_invalid_durations(client):
    with pytest.raises(ValueError, match="wait: -60.0 is not a valid duration"):
        client.lock("a", wait=-MINUTE)
    with pytest.raises(TypeError, match="deliver_at: .* got timedelta; use delay"):
        client.queue("q").publish(1, deliver_at=MINUTE)
