"""rukun.aio, against a node that answers as told."""

import asyncio
import concurrent.futures
import inspect
import time

import pytest
import rukun
import rukun.aio
from fake_node import SILENCE, deliver, delivery
from harness.hangs import NEVER, must_return


def run(coroutine, seconds=20):
    return asyncio.run(asyncio.wait_for(coroutine, seconds))


#: These pass their options on to the blocking class.
FORWARDING = {"Client.lock", "Client.locks", "Client.semaphore"}
#: Further parameters. A blocking function cannot be cancelled.
ONLY_IN_AIO = dict.fromkeys(["memoize", "fill"],
                            [("timeout", inspect.Parameter.KEYWORD_ONLY, None)])


def parameters(function):
    return [(one.name, one.kind, one.default)
            for one in inspect.signature(function).parameters.values()
            if not one.name.startswith("_")]


@pytest.mark.parametrize("kind", sorted(set(rukun.aio.__all__) - {"connect"}))
def test_same_names_and_signatures(kind):
    plain, aio = getattr(rukun, kind), getattr(rukun.aio, kind)
    for name, member in inspect.getmembers(plain):
        if name.startswith("_") or (kind, name) == ("Client", "interrupt"):
            continue
        twin = getattr(aio, name)
        if inspect.isfunction(member) and f"{kind}.{name}" not in FORWARDING:
            assert parameters(twin) == parameters(member) + ONLY_IN_AIO.get(name, []), name


def test_lock_queue_cache(node):
    node.answers |= {"lock.acquire": node.grant, "queue.publish": {"ok": True, "id": "m1"},
                     "queue.consume": deliver([delivery(1)], [delivery(2)]),
                     "queue.ack": {"ack": True}, "queue.nack": {"ok": True},
                     "cache.put": {"ok": True, "version": 1},
                     "cache.get": {"found": True, "value": 5, "version": 1}}

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            async with client.lock("a", wait=5) as lock:
                lock.check()
                assert lock.state == "safe" and lock.fence > 0 and lock.left > 0
            assert lock.state == "released"

            @client.lock("b")
            async def locked(x):
                return x + 1
            assert await locked(1) == 2
            queue = client.queue("t")
            assert await queue.publish({"a": 1}) == "m1"
            with pytest.raises(KeyError):
                async for job in queue.consume(wait=0):
                    async with job:
                        if job.id == "d2":
                            raise KeyError("x")
            cache = client.cache()
            assert await cache.put("k", 5) == 1
            assert await cache.get("k") == 5
            assert (await client.cluster())["cluster"] == "fake"
    run(main())
    assert len(node.asked("lock.release")) == 2
    assert [fields["id"] for fields in node.asked("queue.ack")] == ["d1"]
    assert [fields["id"] for fields in node.asked("queue.nack")] == ["d2"]


def test_the_loop_runs_while_calls_wait(node):
    node.answers["lock.acquire"] = SILENCE

    async def main():
        async with await rukun.aio.connect(node.address, deadline=NEVER) as client:
            waits = [asyncio.ensure_future(client.lock(f"l{i}").acquire()) for i in range(40)]
            await asyncio.to_thread(node.wait_asked, "lock.acquire", len(waits))
            assert not any(wait.done() for wait in waits)
            for wait in waits:
                wait.cancel()
            results = await asyncio.gather(*waits, return_exceptions=True)
            assert all(isinstance(result, asyncio.CancelledError) for result in results)
    must_return(run, main())


def test_cancelling_ends_the_call_and_only_that(node):
    node.answers["lock.acquire"] = SILENCE

    async def main():
        async with await rukun.aio.connect(node.address, deadline=NEVER) as client:
            first = asyncio.ensure_future(client.lock("a").acquire())
            second = asyncio.ensure_future(client.lock("b").acquire())
            await asyncio.to_thread(node.wait_asked, "lock.acquire", 2)
            first.cancel()
            with pytest.raises(asyncio.CancelledError):
                await first
            await asyncio.to_thread(node.wait_asked, "lock.cancel")
            assert not second.done()
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(second, 0.1)
    must_return(run, main())
    node.wait_asked("lock.cancel", 2)


def test_what_comes_as_it_is_cancelled_is_given_back(node):
    """The call ends well in the same moment in which its task is cancelled."""
    node.answers |= {"queue.consume": deliver([delivery(1)]), "queue.return": {"ok": True},
                     "lock.acquire": node.grant}

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            for call, undone in ((client.queue("t").take, "queue.return"),
                                 (client.lock("a").acquire, "lock.release")):
                task = asyncio.ensure_future(call())
                await asyncio.sleep(0)  # it is on its way in a thread
                time.sleep(0.3)  # and done, of which the loop knows nothing yet
                task.cancel()
                with pytest.raises(asyncio.CancelledError):
                    await task
                assert len(node.asked(undone)) == 1, undone
    run(main())


def test_one_wait_too_many_is_refused(node):
    node.answers |= {"lock.acquire": SILENCE,
                     "cache.get": {"found": True, "value": 5, "version": 1}}

    async def main():
        async with await rukun.aio.connect(node.address, waits=2, deadline=60) as client:
            waits = [asyncio.ensure_future(client.lock(f"l{i}").acquire()) for i in range(2)]
            await asyncio.to_thread(node.wait_asked, "lock.acquire", 2)
            with pytest.raises(rukun.Busy):
                await client.lock("l2").acquire()
            assert await client.cache().get("k") == 5  # other calls go on
            for wait in waits:
                wait.cancel()
            await asyncio.gather(*waits, return_exceptions=True)
    run(main())


def test_run(node):
    batches = [[delivery(1)], [delivery(2)], [delivery(3)]]

    def consume(fields):
        return {"messages": batches.pop(0)} if batches else SILENCE
    node.answers |= {"queue.consume": consume, "queue.ack": {"ack": True},
                     "queue.nack": {"ok": True}, "queue.extend": {"ok": True},
                     "queue.return": {"ok": True}}
    begun = []

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            async def handle(job):
                begun.append(job.id)
                if job.id == "d2":
                    raise ValueError("no")
                if job.id == "d3":
                    await asyncio.sleep(30)
            task = asyncio.ensure_future(client.queue("t").run(handle, concurrency=2,
                                                               visibility=0.3))
            for operation, count in ("queue.extend", 2), ("queue.ack", 1), ("queue.nack", 1):
                await asyncio.to_thread(node.wait_asked, operation, count)
            while "d3" not in begun:
                await asyncio.sleep(0.01)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
    run(main())
    assert sorted(begun) == ["d1", "d2", "d3"]
    assert [fields["id"] for fields in node.asked("queue.ack")] == ["d1"]
    assert [fields["id"] for fields in node.asked("queue.nack")] == ["d2"]
    assert [fields["id"] for fields in node.asked("queue.return")] == ["d3"]


def test_memoize(node):
    stored = {}

    def put(fields):
        stored[fields["key"]] = fields["value"]
        return {"ok": True, "version": 1}

    def get(fields):
        if fields["key"] not in stored:
            return {"found": False}
        return {"found": True, "value": stored[fields["key"]], "version": 1}
    node.answers |= {"cache.get": get, "cache.put": put, "lock.acquire": node.grant}
    computed = []

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            @client.cache().memoize(ttl=60)
            async def square(x):
                computed.append(x)
                await asyncio.sleep(0.01)
                return x * x
            assert await square(3) == 9 and await square(3) == 9 and await square(4) == 16
    run(main())
    assert computed == [3, 4]


def test_what_came_before_its_task_went_on_is_given_back(node):
    """The loop knows of the result already, or hears of it in the turn of the cancellation."""
    node.answers |= {"queue.consume": lambda fields: {"messages": [delivery(1)]},
                     "queue.return": {"ok": True}, "lock.acquire": node.grant}

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            for call, undone in ((client.queue("t").take, "queue.return"),
                                 (client.lock("a").acquire, "lock.release")):
                for is_known in (True, False):
                    before = len(node.asked(undone))
                    task = asyncio.ensure_future(call())
                    await asyncio.sleep(0)
                    time.sleep(0.2)
                    (ended,) = client._calls._loops.values()
                    if is_known:
                        ended.take()
                        task.cancel()
                    else:
                        task.cancel()
                        ended.take()
                    with pytest.raises(asyncio.CancelledError):
                        await task
                    assert len(node.asked(undone)) == before + 1, (undone, is_known)
                    assert not ended.futures and not ended.late
    run(main())


def test_one_client_on_several_loops(node):
    node.answers["cache.get"] = {"found": True, "value": 5, "version": 1}
    client = asyncio.run(rukun.aio.connect(node.address))

    async def read():
        return await client.cache().get("k")
    assert [asyncio.run(read()) for _ in range(3)] == [5, 5, 5]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda _: asyncio.run(read()), range(20))) == [5] * 20
    asyncio.run(client.close())


def test_closing_ends_what_waits(node):
    node.answers["lock.acquire"] = SILENCE

    async def main():
        client = await rukun.aio.connect(node.address)
        waits = [asyncio.ensure_future(client.lock(f"l{i}").acquire()) for i in range(20)]
        await asyncio.to_thread(node.wait_asked, "lock.acquire", 20)
        await client.close()
        results = await asyncio.wait_for(asyncio.gather(*waits, return_exceptions=True), 5)
        assert {type(result) for result in results} == {rukun.Closed}
        with pytest.raises(rukun.Closed):
            await client.cache().get("k")
    run(main())


def test_the_holder_of_a_lost_lock_is_cancelled(node):
    node.answers |= {"lock.acquire": node.grant, "events": {"position": "1:0=5", "fence": 0}}

    def lose(lock):
        node.tell("lock.lost", resource=lock.name, owner=lock.owner, session="s1",
                  fence=lock.fence, position="1:0=9", ordinal=0)

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            told, went_on = [], []
            with pytest.raises(rukun.LockLost):
                async with client.lock("a", cancel_on_lost=True, on_lost=told.append) as lock:
                    lose(lock)
                    await asyncio.sleep(10)
                    went_on.append(1)
            assert told == [lock] and not went_on and lock.state == "released"
            await asyncio.sleep(0)  # the task itself lives, and is not cancelled

            async with client.lock("b", on_lost=told.append) as other:
                lose(other)
                while len(told) < 2:
                    await asyncio.sleep(0.01)
                await other.release()
            # A cancellation from outside stays one.
            begun = asyncio.Event()

            async def hold():
                async with client.lock("c", cancel_on_lost=True):
                    begun.set()
                    await asyncio.sleep(10)
            task = asyncio.ensure_future(hold())
            await begun.wait()
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
    run(main())


def test_memoize_with_a_key_and_without_the_cache(node):
    failed, loops = [], set()

    def told(error):
        failed.append(error)
        loops.add(asyncio.get_running_loop())

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            @client.cache().memoize(60, key=lambda thing: thing.name, on_error=told)
            async def named(thing):
                return [thing.name]
            assert await named(type("Thing", (), {"name": "x"})) == ["x"]
            assert [type(error) for error in failed] == [rukun.NotFound]
            assert loops == {asyncio.get_running_loop()}
        with pytest.raises(rukun.Closed):
            await named(type("Thing", (), {"name": "x"}))
    asyncio.run(main())


def test_the_loss_of_a_leadership_is_told_in_the_loop(node):
    node.answers["lock.acquire"] = lambda fields: node.grant(fields) | {"lease_ms": 10000}
    node.answers["events"] = {"position": "1:0=5", "fence": 100, "gap": True}

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            told = asyncio.get_running_loop().create_future()
            leader = await client.election("e").campaign("me", on_lost=told.set_result)
            while not node.asked("events"):
                await asyncio.sleep(0.01)
            node.tell("lock.lost", position="1:0=9", ordinal=0, resource=leader.name,
                      owner=leader.owner, session="s1", fence=leader.fence)
            assert await asyncio.wait_for(told, 20) is leader
    asyncio.run(main())


def test_a_client_that_connects_later_does_so_beside_the_loop(node):
    node.answers |= {"cache.add": {"value": 1}, "queue.publish": {"id": "m1"},
                     "lock.acquire": node.grant}
    calls = {"add": lambda client: client.cache().add("n"),
             "publish": lambda client: client.queue("t").publish(1),
             "acquire": lambda client: client.lock("a").acquire()}

    async def main():
        for call in calls.values():
            client = await rukun.aio.connect("127.0.0.1:1", connect=False, deadline=0.5)
            failing, turns = asyncio.ensure_future(call(client)), 0
            while not failing.done():
                await asyncio.sleep(0.001)
                turns += 1
            assert turns > 10 and isinstance(failing.exception(), rukun.CannotConnect)
            async with await rukun.aio.connect(node.address, connect=False) as client:
                await call(client)
    run(main())
