"""rukun.aio with thousands of calls under way on one loop."""

import asyncio
import pathlib
import re

import uuid

import pytest
import rukun.aio

WAITS = 10000
LOCKS = 100


def memory_mb():
    text = pathlib.Path("/proc/self/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+) kB", text).group(1)) / 1024


def threads():
    return len(list(pathlib.Path("/proc/self/task").iterdir()))


@pytest.mark.full
def test_many_waits(cluster):
    """None that is not cancelled is lost or delayed by those that are."""
    endpoints, name = [node.rpc for node in cluster], "test/" + uuid.uuid4().hex

    async def main():
        async with await rukun.aio.connect(endpoints, session_ttl=60, deadline=60) as client:
            held = [await client.lock(f"{name}/{i}").acquire() for i in range(LOCKS)]
            before, threads_before = memory_mb(), threads()
            order = [[] for _ in range(LOCKS)]

            async def work(number):
                async with client.lock(f"{name}/{number % LOCKS}") as lock:
                    order[number % LOCKS].append(lock.fence)
            tasks = [asyncio.ensure_future(work(i)) for i in range(WAITS)]
            last = f"{name}/{LOCKS - 1}"
            while len((await client.call("lock.info", resource=last))["waiters"]) < \
                    WAITS // LOCKS:
                await asyncio.sleep(0.05)
            assert memory_mb() - before < 150 and threads() <= threads_before
            cancelled = tasks[::10]
            for task in cancelled:
                task.cancel()
            results = await asyncio.gather(*cancelled, return_exceptions=True)
            assert {type(result) for result in results} == {asyncio.CancelledError}
            assert not any(order)
            for lock in held:
                await lock.release()
            await asyncio.gather(*(task for task in tasks if task not in set(cancelled)))
            assert sum(map(len, order)) == WAITS - len(cancelled)
            assert all(fences == sorted(fences) for fences in order)
    asyncio.run(asyncio.wait_for(main(), 240))
