"""A lock can expire while its grant waits for a blocked event loop."""

import asyncio

import pytest
import rukun
import rukun.aio


def test_a_lock_that_expired_before_its_task_resumed(cluster):
    async def main(other):
        async with await rukun.aio.connect(cluster["n1"].rpc) as client:
            first = other.lock("a").acquire()
            waiter = asyncio.create_task(client.lock("a", max_hold=2).acquire())
            while not (await client.call("lock.info", resource="a"))["waiters"]:
                assert not waiter.done()
            first.release()
            with other.lock("a"), pytest.raises(rukun.LockLost, match="max_hold"):
                await waiter

    with rukun.Client(cluster["n1"].rpc) as other:
        asyncio.run(main(other))
