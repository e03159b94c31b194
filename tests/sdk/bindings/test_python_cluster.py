"""What only real nodes can show of the Python layer."""

import asyncio
import multiprocessing
import threading
import time
import uuid

import pytest
import rukun
import rukun.aio
from harness.hangs import HANG, NEVER, must_return
from harness.rukun_cluster import ENGINE, wait_until

# Seconds, for what a client must keep alive. It cannot do that during a failover of Redis.
LEASE = 15 if ENGINE == "redis-sentinel" else 3


@pytest.fixture
def endpoints(cluster):
    return [node.rpc for node in cluster]


@pytest.fixture
def client(endpoints):
    with rukun.Client(endpoints, deadline=60, session_ttl=60) as made:
        yield made


@pytest.fixture
def name():
    return "test/" + uuid.uuid4().hex


def test_threads_exclude_each_other(client, name):
    inside = []
    fences = []

    def work():
        for _ in range(5):
            with client.lock(name) as lock:
                inside.append(1)
                assert len(inside) == 1
                fences.append(lock.fence)
                time.sleep(0.002)
                inside.pop()
    threads = [threading.Thread(target=work) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(fences) == 20 and fences == sorted(set(fences))


def test_deadlock_is_found(client, name):
    first, second = client.lock(name + "/1", owner="a"), client.lock(name + "/2", owner="b")
    first.acquire()
    second.acquire()
    ended = []

    def cross():
        try:
            client.lock(name + "/2", owner="a", wait=NEVER).acquire().release()
        except rukun.Deadlock as error:
            ended.append(error)
        first.release()
    thread = threading.Thread(target=cross)
    thread.start()
    try:
        must_return(client.lock(name + "/1", owner="b", wait=NEVER).acquire).release()
    except rukun.Deadlock as error:
        ended.append(error)
    second.release()
    thread.join()
    assert len(ended) == 1
    assert name in str(ended[0])


@pytest.fixture
def raised(cluster):
    """All groups do what is newer than 0.1.0, as a moment after the nodes' start."""
    wait_until(lambda: all(group["machine_version"] >= 4 for node in cluster
                           for group in node.raft()["groups"]), 20, "the version")


def test_threads_that_lock_crosswise(raised, client, name):
    both, ended = threading.Barrier(2, timeout=20), []

    def cross(first, second):
        with client.lock(name + first, wait=20):
            both.wait()
            try:
                with client.lock(name + second, wait=20):
                    ended.append("both")
            except rukun.Deadlock:
                ended.append("deadlock")
    threads = [threading.Thread(target=cross, args=names) for names in (("/1", "/2"), ("/2", "/1"))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(ended) == ["both", "deadlock"]


def test_tasks_that_lock_crosswise(raised, endpoints, name):
    async def cross(made, first, second, met):
        async with made.lock(first, wait=20):
            await met.wait()
            try:
                async with made.lock(second, wait=20):
                    return "both"
            except rukun.Deadlock:
                return "deadlock"

    async def main():
        async with await rukun.aio.connect(endpoints) as made:
            met = asyncio.Event()
            tasks = [asyncio.ensure_future(cross(made, name + one, name + other, met))
                     for one, other in (("/1", "/2"), ("/2", "/1"))]
            while len((await made.call("lock.list", prefix=name))["locks"]) < 2:
                await asyncio.sleep(0.01)
            met.set()
            return sorted(await asyncio.gather(*tasks))
    assert asyncio.run(asyncio.wait_for(main(), HANG)) == ["both", "deadlock"]


def test_tasks_exclude_each_other(endpoints, name):
    """Also under a lock that was held before, which each call takes anew."""
    inside = []

    async def main():
        async with await rukun.aio.connect(endpoints) as made:
            lock = made.lock(name)
            async with lock:
                pass

            @lock
            async def alone():
                inside.append(1)
                await asyncio.sleep(0.01)
                assert len(inside) == 1
                inside.pop()
            await asyncio.gather(*(alone() for _ in range(5)))
    asyncio.run(asyncio.wait_for(main(), HANG))


def test_a_dead_process_leaves_its_lock(endpoints, client, name):
    context = multiprocessing.get_context("spawn")
    ready = context.Event()
    process = context.Process(target=hold, args=(endpoints, name, ready))
    process.start()
    assert ready.wait(20)
    with pytest.raises(rukun.LockHeld):
        client.lock(name, wait=0).acquire()
    (holder,) = client.call("lock.info", resource=name)["holders"]
    assert client.call("session.keepalive", session=holder["session"])["ttl_ms"] == LEASE * 1000
    process.kill()
    process.join()
    with client.lock(name, wait=HANG) as lock:
        assert lock.fence > holder["fence"]


def hold(endpoints, name, ready):
    client = rukun.Client(endpoints, session_ttl=LEASE)
    lock = client.lock(name).acquire()
    ready.set()
    time.sleep(60)
    lock.release()


def test_publish_consume_many(client, name):
    queue = client.queue(name)
    ids = []
    for start in range(0, 300, 100):
        ids += queue.publish_many([{"n": n} for n in range(start, start + 100)])
    assert len(set(ids)) == 300
    seen = []
    for job in queue.consume(max=64, wait=0.5, visibility=30):
        with job:
            seen.append(job.data["n"])
    assert sorted(seen) == list(range(300))
    assert seen == sorted(seen)
    stats = queue.stats()
    assert stats["ready"] == stats["in_flight"] == 0 and stats["acked"] == 300


def test_publish_ids(client, name):
    queue = client.queue(name)
    first = queue.publish_many(["a", "b"], ids=["1", "2"])
    assert queue.publish_many(["a", "b"], ids=["1", "2"]) == first
    assert [job.data for job in queue.take(max=10)] == ["a", "b"]


def test_one_publish_id_for_many(client, name):
    queue = client.queue(name)
    first = queue.publish_many(["a", b"b", "c"], id="order-7")
    assert len(set(first)) == 3
    assert queue.publish_many(["a", b"b", "c"], id="order-7") == first
    assert queue.publish("a", id="order-7") == first[0]  # one of many is as one alone
    queue.publish("d", id="order-7/1")
    assert [job.data for job in queue.take(max=10)] == ["a", b"b", "c", "d"]
    with pytest.raises(rukun.OutOfBounds, match="publish_id"):
        queue.publish_many(["a", "b"], id="x" * 510)
    queue.publish_many(["e"], id="x" * 510)
    for wrong in ({"ids": "ab"}, {"id": "a", "ids": ["b", "c"]}):
        with pytest.raises(TypeError, match="ids"):
            queue.publish_many([1, 2], **wrong)
    with pytest.raises(rukun.Error, match="publish_id"):
        client.call("queue.publish", topic=name, messages=[{"data": 1}], publish_id="p")


def test_failed_job_comes_back(client, name):
    queue = client.queue(name)
    queue.configure(retry_ms=50)
    queue.publish("x")
    attempts = []
    while len(attempts) < 3:
        try:
            for job in queue.consume(wait=5):
                with job:
                    attempts.append(job.attempt)
                    if len(attempts) < 3:
                        raise ValueError
                break
        except ValueError:
            pass
    assert attempts == [1, 2, 3]
    assert queue.take(wait=0.2) == []


def test_dead_letters_and_redrive(client, name):
    queue = client.queue(name)
    queue.configure(deliveries_max=2, retry_ms=1)
    queue.publish("x")
    for _ in range(2):
        (job,) = queue.take(wait=5)
        job.nack(0)
    assert queue.take(wait=0.3) == []
    assert queue.info()["dead"] == 1
    assert queue.redrive() == 1
    assert [job.data for job in queue.take(wait=5)] == ["x"]


def test_run(client, name):
    queue = client.queue(name)
    queue.configure(retry_ms=10)
    queue.publish_many(list(range(50)))
    stop = threading.Event()
    done = []

    def handle(job):
        if job.data % 10 == 0 and job.attempt == 1:
            raise ValueError("first attempt")
        if job.data == 7:
            time.sleep(LEASE + 0.5)  # longer than its visibility
        done.append(job.data)
        if len(done) == 50:
            stop.set()
    queue.run(handle, concurrency=4, visibility=LEASE, stop=stop)
    assert sorted(done) == list(range(50))


@pytest.mark.parametrize("how", ["run", "consume", "nested"])
def test_cancelled_workers_cost_nothing(endpoints, name, how):
    """Of all tasks that are cancelled together none takes what another one gives back."""
    async def main():
        async with await rukun.aio.connect(endpoints) as client:
            queue = client.queue(name)
            await queue.configure(deliveries_max=5, retry_ms=1)
            await queue.publish("job")
            attempts = []
            begun = asyncio.Event()

            async def handle(job):
                attempts.append(job.attempt)
                begun.set()
                await asyncio.sleep(60)

            async def consume():
                async for job in queue.consume():
                    async with job:
                        await asyncio.wait_for(handle(job), 50)
            for _ in range(3):
                begun.clear()
                if how == "run":
                    work = queue.run(handle, concurrency=8)
                else:
                    work = asyncio.gather(*(consume() for _ in range(8)))
                task = asyncio.ensure_future(asyncio.wait_for(work, 50) if how == "nested"
                                             else work)
                await asyncio.wait_for(begun.wait(), 40)
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)
                await asyncio.sleep(0.3)
                while (await queue.stats())["in_flight"]:
                    await asyncio.sleep(0.05)
            stats = await queue.stats()
            assert attempts == [1, 2, 3] and stats["failed"] == 0 and stats["ready"] == 1
    asyncio.run(asyncio.wait_for(main(), HANG))


def test_memoize_over_processes(endpoints, client, name):
    context = multiprocessing.get_context("spawn")
    with context.Pool(3) as pool:
        results = pool.starmap(compute, [(endpoints, name)] * 6, chunksize=1)
    assert len(set(results)) == 1
    assert client.cache().get(name + "/computed") == 1


@pytest.mark.parametrize("stale", [0, 60])
@pytest.mark.parametrize("how", ["forget", "invalidate", "prefix"])
def test_what_changes_while_it_computes_is_computed_again(endpoints, client, name, how, stale):
    cache, source, seen = client.cache(name), {"value": 0}, []

    def load(_):
        value = source["value"]
        seen.append(value)
        if len(seen) == 1 + bool(stale):  # the writer is another process
            source["value"] += 1
            with rukun.Client(endpoints) as writer:
                if how == "forget":
                    read.forget("a")
                else:
                    writer.cache(name).invalidate(*["re"] * (how == "prefix"))
        return value
    read = cache.memoize(ttl=NEVER, stale=stale, name="read")(load)
    if stale:
        assert cache.memoize(ttl=0.2, stale=stale, name="read")(load)("a") == 0
        time.sleep(0.3)
    assert read("a") == 1
    assert seen[-2:] == [0, 1]
    assert read("a") == 1 and len(seen) == 2 + bool(stale)


def test_data_that_never_stand_still_are_not_kept(client, name):
    cache, count = client.cache(name), []

    @cache.memoize(ttl=60)
    def read():
        count.append(1)
        read.forget()
        return len(count)
    assert [read(), read()] == [4, 8]


def test_who_fails_lets_the_next_one_compute(endpoints, client, name):
    begun, calls = threading.Event(), []

    def read(cache, wait):
        @cache.memoize(ttl=60, name="read", wait=wait)
        def function():
            calls.append(1)
            if len(calls) == 1:
                begun.set()
                time.sleep(0.5)
                raise KeyError("no")
            return b"value"
        return function()
    results = []
    with rukun.Client(endpoints) as other:
        def wait():
            begun.wait(HANG)
            results.append(read(other.cache(name), 30))
        threads = [threading.Thread(target=wait) for _ in range(3)]
        for thread in threads:
            thread.start()
        with pytest.raises(KeyError):
            read(client.cache(name), 60)  # Its fill token outlasts the waits of the others.
        for thread in threads:
            thread.join()
    assert results == [b"value"] * 3 and len(calls) == 2


def test_aio_memoize_computes_again_and_ends_with_its_task(endpoints, name):
    async def main():
        async with await rukun.aio.connect(endpoints) as client:
            begun = []

            @client.cache(name).memoize(ttl=60, wait=60)  # also the TTL of a fill token
            async def read():
                begun.append(1)
                if len(begun) == 1:
                    await asyncio.sleep(60)
                if len(begun) == 2:
                    await read.forget()
                return len(begun)
            first = asyncio.ensure_future(read())
            await asyncio.to_thread(wait_until, lambda: begun)
            first.cancel()
            with pytest.raises(asyncio.CancelledError):
                await first
            assert await asyncio.wait_for(read(), 30) == 3 and await read() == 3
    asyncio.run(main())


def compute(endpoints, name):
    with rukun.Client(endpoints) as client:
        cache = client.cache()

        @cache.memoize(ttl=60, name=name)
        def answer(question):
            time.sleep(0.2)
            return cache.add(name + "/computed")
        return answer("?")


def test_stale_values(client, name):
    cache = client.cache()
    cache.put(name, 1, ttl=2 * NEVER, soft_ttl=NEVER)
    assert not cache.entry(name).is_stale
    cache.put(name, 1, ttl=NEVER, soft_ttl=0.2)
    wait_until(lambda: cache.entry(name).is_stale, what="the entry is stale")
    assert cache.get(name) == 1


def test_fences_protect(client, name):
    cache = client.cache()
    with client.lock(name) as lock:
        old = lock.fence
    with client.lock(name) as lock:
        cache.put(name, "new", fence=lock.fence)
    with pytest.raises(rukun.StaleFence):
        cache.put(name, "old", fence=old)
    assert cache.get(name) == "new"


def test_values_of_all_forms(client, name):
    cache = client.cache("forms")
    for value in (None, 1 << 53, -1.5, "grüße", b"\0\xff", [1, {"a": []}], {}):
        cache.put(name, value)
        assert cache.get(name) == value
    assert cache.get_many([name, name + "/none"]) == {name: {}}
    assert cache.delete_many([name, name + "/none"]) == 1


def test_aio(endpoints, name):
    async def main():
        async with await rukun.aio.connect(endpoints) as client:
            inside = 0

            async def work():
                nonlocal inside
                async with client.lock(name):
                    inside += 1
                    assert inside == 1
                    await asyncio.sleep(0.005)
                    inside -= 1
            await asyncio.gather(*(work() for _ in range(20)))
            queue = client.queue(name)
            await asyncio.gather(*(queue.publish(n) for n in range(20)))
            seen = []
            async for job in queue.consume(wait=0.3):
                async with job:
                    seen.append(job.data)
            assert sorted(seen) == list(range(20))
            # Cancelled while it waits: the next in line is not kept waiting by it.
            async with client.lock(name):
                waiting = asyncio.ensure_future(client.lock(name).acquire())
                await asyncio.sleep(0.2)
                waiting.cancel()
                with pytest.raises(asyncio.CancelledError):
                    await waiting
            async with client.lock(name, wait=30):
                pass
    asyncio.run(asyncio.wait_for(main(), 60))


def test_a_lost_lock_is_known_while_no_node_answers(name):
    from harness.rukun_cluster import Cluster
    with Cluster() as nodes:
        nodes.wait_ready()
        with rukun.Client([node.rpc for node in nodes], session_ttl=LEASE,
                          deadline=60) as client:
            lock = client.lock(name).acquire()
            fence = lock.fence
            for node in nodes:
                node.pause()
            seen = []
            end = time.monotonic() + LEASE
            while time.monotonic() < end:
                seen.append(lock.state)
                time.sleep(0.01)
            assert "jeopardy" in seen and lock.state == "lost" and lock.left == 0
            with pytest.raises(rukun.LockLost):
                lock.check()
            for node in nodes:
                node.resume()
            with client.lock(name, wait=HANG) as again:
                assert again.fence > fence
            with pytest.raises(rukun.Error):
                lock.release()
