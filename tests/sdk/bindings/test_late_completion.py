"""A lock can expire while its grant waits for a blocked event loop."""

import asyncio

import pytest
import rukun
import rukun.aio
from rukun._connection.arrivals import Arrival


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


def test_a_lock_that_was_lost_just_before_its_arrival_was_recorded(cluster):
    client = rukun.Client(cluster["n1"].rpc)
    lock = client.lock("b").acquire()
    handle, arrival = lock._held(), Arrival({})
    client.close()
    arrival.record(handle)
    assert arrival.loss(handle) is not None
