"""A load of whole jobs on many topics, from the producers and workers of `rukun.aio`."""

import asyncio
import contextlib
import time
from collections.abc import Callable, Iterator
from typing import Any

import rukun.aio
from harness.rukun_cluster import Cluster

#: Of each topic: its producers, and the slots of its worker.
CONCURRENCY = 4
DATA = "v" * 126


async def run_topic(queue: Any, until: float) -> int:
    """Returns the number of jobs, once all have run."""
    async def handle(_: object) -> None:
        finished.release()

    async def produce() -> int:
        count = 0
        while time.monotonic() < until:
            await queue.publish(DATA)
            count += 1
        return count

    finished, stop = asyncio.Semaphore(0), asyncio.Event()
    worker = asyncio.create_task(queue.run(handle, concurrency=CONCURRENCY, stop=stop))
    count = sum(await asyncio.gather(*(produce() for _ in range(CONCURRENCY))))
    for _ in range(count):
        await asyncio.wait_for(finished.acquire(), 60)
    stop.set()
    await worker
    return count


@contextlib.contextmanager
def sdk_load(nodes: Cluster, seconds: float, topics: int) -> Iterator[Callable[[], int]]:
    """Yields a function that runs the load, and returns its number of jobs."""
    async def run() -> int:
        until = time.monotonic() + seconds
        return sum(await asyncio.gather(
            *(run_topic(client.queue(f"sdk-{number}"), until) for number in range(topics))))

    with contextlib.closing(asyncio.new_event_loop()) as loop:
        client = loop.run_until_complete(rukun.aio.connect(",".join(node.rpc for node in nodes)))
        try:
            yield lambda: loop.run_until_complete(run())
        finally:
            loop.run_until_complete(client.close())
