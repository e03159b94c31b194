"""The Python producers and workers of tests/bench/jobs, which describes the last two arguments.
The first one names a function of SYSTEMS. URL names the server."""

import asyncio
import contextlib
import importlib
import json
import os
import sys
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

Data = dict[str, Any]
SYSTEM, ROLE, ARGUMENT = sys.argv[1:]
URL = os.environ["URL"]
#: Each library is imported only where it is installed.
load = importlib.import_module


def requested() -> Iterator[Data]:
    for count in map(int, sys.stdin):
        for number in range(1, count + 1):
            yield {"text": ARGUMENT, "mark": number in (1, count)}
        os.write(1, b"\n")


async def produce(publish: Callable[[Data], Awaitable[object]]) -> None:
    for data in requested():
        await publish(data)


def handle(data: Data) -> None:
    if data["mark"]:
        os.write(1, b"\n")


async def handle_data(data: Data) -> None:
    handle(data)


async def handle_job(job: Any, *_: object) -> None:
    handle(job.data)


def threads(handler: Callable[[Any], object] = lambda job: handle(job.data)) -> None:
    client = load("rukun").Client(URL)
    if ROLE == "work":
        worker = load("rukun.worker").Worker(client, concurrency=int(ARGUMENT))
        worker.handler("jobs")(handler)
        worker.run()
    queue = client.queue("jobs")
    for data in requested():
        queue.publish(data)


async def aio() -> None:
    queue = (await load("rukun.aio").connect(URL)).queue("jobs")
    if ROLE == "work":
        await queue.run(handle_job, concurrency=int(ARGUMENT))
    await produce(queue.publish)


async def nats() -> None:
    """The worker fetches as many jobs as it has slots, and awaits their acks."""
    async def run(message: Any) -> None:
        handle(json.loads(message.data))
        await message.ack_sync(30)

    stream = (await load("nats").connect(URL)).jetstream(timeout=30)
    if ROLE == "produce":
        return await produce(lambda data: stream.publish("q.jobs", json.dumps(data).encode()))
    consumer = await stream.pull_subscribe_bind("C", "S")
    while True:
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.gather(*map(run, await consumer.fetch(int(ARGUMENT), 20)))


async def taskiq() -> None:
    broker = load("taskiq_redis").RedisStreamBroker(URL)
    broker.is_worker_process = ROLE == "work"
    task = broker.register_task(handle_data, "job")
    await broker.startup()
    if ROLE == "work":
        await load("taskiq.receiver").Receiver(
            broker, max_async_tasks=int(ARGUMENT), run_startup=False).listen(asyncio.Event())
    await produce(task.kiq)


async def bullmq() -> None:
    if ROLE == "work":
        await load("bullmq").Worker("jobs", handle_job, {
            "connection": URL, "concurrency": int(ARGUMENT), "autorun": False}).run()
    queue = load("bullmq").Queue("jobs", {"connection": URL})
    await produce(lambda data: queue.add("job", data, {"removeOnComplete": True}))


SYSTEMS: dict[str, Callable[[], object]] = {
    "threads": threads, "async-handler": lambda: threads(handle_job),
    "aio": lambda: asyncio.run(aio()), "nats": lambda: asyncio.run(nats()),
    "taskiq": lambda: asyncio.run(taskiq()), "bullmq": lambda: asyncio.run(bullmq())}

if __name__ == "__main__":
    SYSTEMS[SYSTEM]()
