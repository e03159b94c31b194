"""The rukun.aio side of tests/bench/sdks."""

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Callable

import rukun.aio

VALUE = "x" * 128
Operation = Callable[[], Awaitable[None]]


async def operation_for(client: rukun.aio.Client, workload: str, name: str) -> Operation:
    queue, cache = client.queue(name), client.cache()

    async def lock() -> None:
        async with client.lock(name):
            pass

    async def cycle() -> None:
        await queue.publish(VALUE)
        (job,) = await queue.take(wait=5)
        await job.ack()

    async def get() -> None:
        assert await cache.get(name) == VALUE

    if workload == "get":
        await cache.put(name, VALUE)
    return {"lock": lock, "queue": cycle, "get": get}[workload]


async def repeat(operation: Operation, end: float) -> int:
    count = 0
    while time.monotonic() < end:
        await operation()
        count += 1
    return count


async def measure(operations: list[Operation], seconds: float) -> dict[str, float]:
    began, cpu = time.monotonic(), time.process_time()
    counts = await asyncio.gather(*(repeat(each, began + seconds) for each in operations))
    return {"operations": sum(counts), "seconds": time.monotonic() - began,
            "cpu_seconds": time.process_time() - cpu}


async def main(workload: str, callers: str, warm_up: str, seconds: str) -> None:
    client = await rukun.aio.connect()
    operations = [await operation_for(client, workload, f"{workload}-{number}")
                  for number in range(int(callers))]
    await measure(operations, float(warm_up))
    print(json.dumps(await measure(operations, float(seconds))))
    await client.close()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
