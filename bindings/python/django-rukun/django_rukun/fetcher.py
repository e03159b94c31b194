"""Takes single tasks from several queues in turn.

It sends one request per queue, so it works with any number of queues and nodes of any version."""

from __future__ import annotations

import asyncio
import collections
import contextlib
from typing import Any

import rukun
import rukun.aio

_POLL_SECONDS = 20
#: A queue that takes longer to respond gets a long poll, so that it does not hold up the others.
_SLOW_QUEUE_SECONDS = 2


class Fetcher:
    """An empty queue has a long poll. If that delivers a task while no `take` waits, the task is
    requeued for idle workers."""

    def __init__(self, queues: list[rukun.aio.Queue], visibility: float):
        self._queues = collections.deque(queues)
        self._visibility = visibility
        self._polls: dict[str, asyncio.Task[None]] = {}
        self._wanted: set[str] = set()  # the topics for which `take` waits
        self._arrived: list[rukun.aio.Job[Any]] = []

    async def take(self, skipped: set[str], wait: float) -> list[rukun.aio.Job[Any]]:
        """Returns at most one job. It can return none before the wait is over."""
        for topic in [topic for topic, poll in self._polls.items() if poll.done()]:
            poll = self._polls.pop(topic)
            if poll.exception() is not None:  # its next response may be just as slow
                self._start_poll(next(queue for queue in self._queues if queue.topic == topic))
            poll.result()
        for _ in range(len(self._queues)):
            queue = self._queues[0]
            self._queues.rotate(-1)
            if queue.topic in skipped or queue.topic in self._polls:
                continue
            with contextlib.suppress(asyncio.TimeoutError):
                if jobs := await asyncio.wait_for(
                        queue.take(visibility=self._visibility, keepalive=True),
                        _SLOW_QUEUE_SECONDS if wait > 0 and len(self._queues) > 1 else None):
                    return jobs
            if wait > 0:
                self._start_poll(queue)
        if wait > 0:
            self._wanted = self._polls.keys() - skipped
            try:
                await asyncio.wait(self._polls.values(), timeout=min(wait, _POLL_SECONDS),
                                   return_when=asyncio.FIRST_COMPLETED)
            except asyncio.CancelledError:
                await self.close()
                raise
        jobs, self._arrived, self._wanted = self._arrived, [], set()
        return jobs

    def _start_poll(self, queue: rukun.aio.Queue) -> None:
        self._polls[queue.topic] = asyncio.create_task(self._poll(queue))

    async def _poll(self, queue: rukun.aio.Queue) -> None:
        jobs: list[rukun.aio.Job[Any]] = []
        while not jobs:
            jobs = await queue.take(visibility=self._visibility, wait=_POLL_SECONDS, keepalive=True)
        if queue.topic in self._wanted and not self._arrived:
            self._arrived = jobs
        else:
            await jobs[0].release()

    async def close(self) -> None:
        polls, jobs, self._polls, self._arrived = self._polls.values(), self._arrived, {}, []
        for poll in polls:
            poll.cancel()
        await asyncio.gather(*polls, *(job.release() for job in jobs), return_exceptions=True)
