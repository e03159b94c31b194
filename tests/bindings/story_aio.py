"""The same story as story.py, line for line, in asyncio."""

import asyncio
import sys

import rukun
import rukun.aio

endpoints, suffix = sys.argv[1:]


def until(what):
    print("now", what, flush=True)
    sys.stdin.readline()


async def locks(client):
    # A semaphore: two have it together, a third when one of them gives it back.
    permit = await client.semaphore("permits/" + suffix, 2, wait=5).acquire()
    other = await client.semaphore("permits/" + suffix, 2, wait=5).acquire()
    try:
        await client.semaphore("permits/" + suffix, 2, wait=0).acquire()
    except rukun.Error as error:
        print("third permit:", error.code)
    await permit.release()
    permit = await client.semaphore("permits/" + suffix, 2, wait=5).acquire()
    print("after a release:", permit.state)
    await other.release()

    # Several locks at once, one of them shared, under one fence.
    both = await client.locks("b/" + suffix, "a/" + suffix, shared=["c/" + suffix],
                              wait=5).acquire()
    try:
        await client.lock("a/" + suffix, wait=0).acquire()
    except rukun.Error as error:
        print("one of them:", error.code)
    reader = await client.lock("c/" + suffix, wait=0, shared=True).acquire()
    print("the shared one:", reader.state)
    await both.release()
    print("all are free:", (await client.lock("a/" + suffix, wait=0).acquire()).state)

    # A task takes again what it holds.
    outer = await client.lock("again/" + suffix, wait=5, reentrant=True).acquire()
    inner = await client.lock("again/" + suffix, wait=5, reentrant=True).acquire()
    await outer.release()
    try:
        await client.lock("again/" + suffix, wait=0).acquire()
    except rukun.Error as error:
        print("released once:", error.code)
    await inner.release()
    print("released twice:", (await client.lock("again/" + suffix, wait=0).acquire()).state)

    # A lease of its own is longer when that is asked for.
    leased = await client.lock("leased/" + suffix, wait=5, lease=2).acquire()
    await leased.extend(60)
    print("extended:", "yes" if leased.left > 30 else "no")


async def losses(client):
    # The holder hears that its lock was taken away.
    heard = asyncio.Event()
    lock = await client.lock("broken/" + suffix, wait=5,
                             on_lost=lambda lost: heard.set()).acquire()
    await client.call("lock.break", resource="broken/" + suffix)
    print("lost:", "told" if await asyncio.wait_for(heard.wait(), 10) else "not told", lock.state)

    # A shared lock becomes exclusive when the other reader is gone; of two who want it so one
    # fails.
    first = await client.lock("up/" + suffix, wait=5, shared=True).acquire()
    second = await client.lock("up/" + suffix, wait=5, shared=True).acquire()
    before = first.fence
    try:
        await first.upgrade(wait=0.1)
    except rukun.Error as error:
        print("two readers:", error.code, first.state)
    await second.release()
    await first.upgrade(wait=5)
    print("alone:", "a new fence" if first.fence > before else "the old fence")
    await first.release()
    return before


async def queues(client, before):
    # A message with headers, a unique key and a fence; it is released, and rejected with a reason.
    queue = client.queue("jobs/" + suffix)
    first_id = await queue.publish(1, headers={"trace": "ab"}, unique="one", fence=before)
    print("unique:", "same" if await queue.publish(2, unique="one") == first_id else "other")
    try:
        await queue.publish(3, fence=before - 1)
    except rukun.Error as error:
        print("old fence:", error.code)
    (job,) = await queue.take(wait=5)
    await job.release()
    (job,) = await queue.take(wait=5)
    print("headers:", job.headers["trace"])
    await job.reject("no such address")
    print("delivered:", (await client.call("queue.stats", topic="jobs/" + suffix))["dead"], "dead")


async def elections(client):
    # An election, and a hand-over to one who came late.
    election = client.election("boss/" + suffix)
    lead = await election.campaign("one", wait=5)
    print("leader:", (await election.leader())[0])
    try:
        await lead.resign("nobody")
    except rukun.Error as error:
        print("no heir:", error.code, lead.state)
    await lead.resign()
    print("resigned:", lead.state)


async def failures(client):
    # The leader stands still: the others go on without it.
    until("freeze the leader")
    print("while it stands still:", (await client.lock("else/" + suffix, wait=5).acquire()).state)
    until("let it go on")

    # The leader is killed: who holds a lock keeps it, under the same fence.
    lock = await client.lock("kept/" + suffix, wait=5).acquire()
    until("kill the leader")
    try:
        await client.lock("kept/" + suffix, wait=0).acquire()
    except rukun.Error as error:
        print("after the leader's end:", error.code, lock.state)
    await lock.release()
    print("released:", lock.state)


async def main():
    async with await rukun.aio.connect(endpoints, name="story", session_ttl=20) as client:
        await locks(client)
        await queues(client, await losses(client))
        await elections(client)
        await failures(client)


asyncio.run(main())
