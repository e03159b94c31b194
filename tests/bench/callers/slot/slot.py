"""The Python workers of tests/bench/commits. The argument is `threads` or `asyncio`."""

import asyncio
import os
import sys
import time
from typing import Any

import rukun
import rukun.aio

TOPICS = os.environ["TOPICS"].split(",")
ORDER: Any = os.environ["ORDER"]
SECONDS = int(os.environ["HANDLER_MS"]) / 1000


def handle(_: object) -> None:
    if SECONDS:
        time.sleep(SECONDS)
    os.write(1, b"mark\n")


async def handle_async(_: object) -> None:
    if SECONDS:
        await asyncio.sleep(SECONDS)
    os.write(1, b"mark\n")


async def work_async() -> None:
    client = await rukun.aio.connect()
    source = client.queues(*TOPICS, order=ORDER) if TOPICS[1:] else client.queue(TOPICS[0])
    await source.run(handle_async, concurrency=1)


def work() -> None:
    client = rukun.Client()
    source = client.queues(*TOPICS, order=ORDER) if TOPICS[1:] else client.queue(TOPICS[0])
    source.run(handle, concurrency=1)


if __name__ == "__main__":
    if sys.argv[1] == "asyncio":
        asyncio.run(work_async())
    else:
        work()
