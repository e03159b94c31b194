"""Lock objects that threads, tasks, generators and pool jobs share or abandon."""

import asyncio
import contextlib
import contextvars
import functools
import gc
import subprocess
import sys
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor

import pytest
import rukun
import rukun.aio
from harness.rukun_cluster import Cluster, wait_until
from test_lua_layer import ENVIRONMENT as LUA_ENVIRONMENT

KINDS = {
    "plain": lambda client, name: client.lock(name, wait=20),
    "reentrant": lambda client, name: client.lock(name, wait=20, reentrant=True),
    "owner": lambda client, name: client.lock(name, wait=20, owner="me"),
    "lease": lambda client, name: client.lock(name, wait=20, lease=60),
    "semaphore": lambda client, name: client.semaphore(name, 1, wait=20),
    "several": lambda client, name: client.locks(name, name + "/2", wait=20),
}


@pytest.fixture(scope="module")
def address():
    with Cluster(size=1) as cluster:
        node = cluster.wait_ready().nodes[0]
        wait_until(lambda: all(group["machine_version"] >= 4 for group in node.raft()["groups"]),
                   20, "the machine version")
        yield node.rpc


@pytest.fixture
def client(address):
    with rukun.Client(address) as made:
        yield made


@pytest.fixture
def name(request):
    return request.node.name


def count(client, name, field="holders"):
    return len(client.call("lock.info", resource=name)[field])


def in_thread(function, *arguments):
    """The context is empty, also where threads inherit it, as in free-threaded Python."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(contextvars.Context().run, function, *arguments).result()


def with_aio_client(address, test):
    async def main():
        async with await rukun.aio.connect(address) as client:
            await asyncio.wait_for(test(client), 60)
    asyncio.run(main())


@pytest.mark.parametrize("kind", [*KINDS, "election"])
def test_threads_exclude_each_other(client, name, kind):
    lock = KINDS[kind](client, name) if kind in KINDS else client.election(name).campaign("a")
    events = []

    def work():
        events.append(lock.fence)
        time.sleep(0.01)
        events.append(lock.fence)

    def block():
        with lock:
            work()
    with ThreadPoolExecutor(4) as pool:
        for future in [pool.submit(function) for function in [block, lock(work)] * 3]:
            future.result()
    assert events == sorted(events) and len(set(events)) == 6


def test_the_next_caller_of_one_owner_waits_for_the_release(client, name, monkeypatch):
    lock = client.lock(name, owner="me")
    release = rukun._rukun.lock_release

    def release_after_another_attempt(handle):
        with ThreadPoolExecutor(1) as pool, pytest.raises(rukun.LockHeld):
            pool.submit(lock.acquire, 0).result()
        release(handle)
    with monkeypatch.context() as patch, lock:
        patch.setattr(rukun._rukun, "lock_release", release_after_another_attempt)
    lock.acquire(0).release()


@pytest.mark.parametrize("kind", [*KINDS, "election"])
def test_tasks_exclude_each_other(address, name, kind):
    events = []

    async def test(client):
        lock = KINDS[kind](client, name) if kind in KINDS else \
            await client.election(name).campaign("a")

        async def work():
            events.append(lock.fence)
            await asyncio.sleep(0.01)
            events.append(lock.fence)

        async def block():
            async with lock:
                await work()
        await asyncio.gather(*(function() for function in [block, lock(work)] * 3))
    with_aio_client(address, test)
    assert events == sorted(events) and len(set(events)) == 6


def test_greenlets_exclude_each_other(address, name):
    subprocess.run([sys.executable, "-B", "-c", """if True:
        import gevent.monkey; gevent.monkey.patch_all()
        import rukun, sys
        lock, events = rukun.Client(sys.argv[1]).lock(sys.argv[2], reentrant=True, wait=20), []
        def work():
            with lock, lock:
                events.append(lock.fence)
                gevent.sleep(0.01)
                events.append(lock.fence)
        gevent.joinall([gevent.spawn(work) for _ in range(4)], raise_error=True)
        assert events == sorted(events) and len(set(events)) == 4, events
        """, address, name], check=True, timeout=60, cwd=rukun.__path__[0] + "/..")


def test_an_explicit_owner_honours_the_wait(client, name):
    with client.lock(name, owner="me") as lock:
        with pytest.raises(rukun.LockHeld):
            in_thread(lock.acquire, 0)
        with pytest.raises(rukun.LockTimeout):
            in_thread(lock.acquire, 0.02)
    in_thread(lock.acquire, 0)


@pytest.mark.parametrize("kind", KINDS)
def test_a_late_holder_leaves_its_successor_alone(client, name, kind):
    lock = KINDS[kind](client, name)
    with pytest.raises(rukun.LockLost), lock:
        fence = lock.fence
        client.call("lock.break", resource=name)
        wait_until(lambda: lock.state == "lost", 20, "the loss")
        assert in_thread(lambda: lock.acquire().fence) > fence == lock.fence
        pytest.raises(rukun.LockLost, lock.check)
    pytest.raises(rukun.NotOwner, lock.release)
    assert count(client, name) == 1


def test_a_late_task_leaves_its_successor_alone(address, name):
    async def test(client):
        lock, entered, done = client.lock(name, cancel_on_lost=True), *(
            asyncio.Event() for _ in range(2))

        async def successor():
            async with lock:
                entered.set()
                await done.wait()
                lock.check()
        with pytest.raises(rukun.LockLost):
            async with lock:
                task = asyncio.ensure_future(successor())
                await client.call("lock.break", resource=name)
                await done.wait()
        await entered.wait()
        with pytest.raises(rukun.NotOwner):
            await lock.release()
        done.set()
        await task
    with_aio_client(address, test)


def test_a_failed_acquire_gives_nothing_to_release(client, name):
    def careless():
        try:
            lock.acquire(0)
        finally:
            lock.release()
    with client.lock(name) as lock:
        with pytest.raises(rukun.Invalid, match="has not been acquired"):
            in_thread(careless)
        assert count(client, name) == 1


def test_a_lock_can_be_handed_to_another_thread(client, name):
    lock = client.lock(name, wait=0).acquire()
    assert in_thread(lambda: lock.fence) == lock.fence
    in_thread(lock.release)
    in_thread(lock.acquire)
    lock.release()
    assert count(client, name) == 0


def test_helper_tasks_act_for_the_holder(address, name):
    async def test(client):
        lock = client.lock(name, wait=0)
        for _ in range(2):
            await asyncio.ensure_future(lock.acquire())
            await asyncio.to_thread(lock.check)
            await lock.release()
            await lock.acquire()
            await asyncio.shield(lock.release())
    with_aio_client(address, test)


def test_a_block_can_release_and_acquire_again(client, name):
    with client.lock(name) as lock:
        lock.release()
        lock.acquire()
    assert count(client, name) == 0


def test_on_lost_sees_the_lost_grant_and_can_replace_it(client, name):
    seen = []

    def replace(lock):
        seen.extend([lock.state, lock.acquire().state])
    with client.lock(name, on_lost=replace) as lock:
        client.call("lock.break", resource=name)
        wait_until(lambda: seen, 20, "the callback")
        lock.check()
    assert seen == ["lost", "safe"] and count(client, name) == 0


def dependency(lock):
    with lock:
        yield lock.fence
        yield lock.fence


def in_new_context(function, *arguments):
    """How AnyIO runs a function in a worker thread."""
    return contextvars.Context().run(function, *arguments)


def test_a_generator_takes_its_permit_to_another_thread(client, name):
    semaphore = client.semaphore(name, 2, wait=0)
    first, second = dependency(semaphore), dependency(semaphore)
    fences = [in_new_context(next, generator) for generator in (first, second)]
    assert in_thread(list, second) == fences[1:]
    assert [holder["fence"] for holder in client.call("lock.info", resource=name)["holders"]] \
        == fences[:1]
    first.close()


@pytest.mark.parametrize("options", [{}, {"lease": 60}, {"reentrant": True}], ids=str)
@pytest.mark.parametrize("run", [in_new_context, lambda *call: call[0](*call[1:])],
                         ids=["contexts", "jobs"])
def test_pool_threads_cause_no_false_deadlock(client, name, options, run):
    names = [name + "/a", name + "/b"]
    with ThreadPoolExecutor(1) as one, ThreadPoolExecutor(1) as two:
        def start(*pools):
            requests = [dependency(client.lock(name, wait=20, **options)) for name in names]
            return requests, [pool.submit(run, next, request)
                              for pool, request in zip(pools, requests)]
        holding, futures = start(one, two)
        assert all(future.result() for future in futures)
        waiting, futures = start(two, one)
        wait_until(lambda: all(count(client, name, "waiters") for name in names), 10, "waiters")
        for request in holding:
            request.close()
        assert all(future.result() for future in futures)


def test_pool_jobs_that_really_deadlock_are_detected(client, name):
    both = threading.Barrier(2, timeout=20)

    @contextlib.contextmanager
    def holding(suffix):
        with client.lock(name + suffix, wait=20):
            yield

    def attempt(suffixes):
        with holding(suffixes[0]), contextlib.suppress(rukun.Deadlock):
            both.wait()
            with holding(suffixes[1]):
                return "granted"
        return "deadlock"
    with ThreadPoolExecutor(2) as pool:
        assert sorted(pool.map(attempt, ["ab", "ba"])) == ["deadlock", "granted"]


def test_jobs_that_carry_a_context_stay_reentrant(client, name):
    lock, context = client.lock(name, reentrant=True, wait=0), contextvars.Context()
    with ThreadPoolExecutor(1) as pool:
        for _ in range(2):
            pool.submit(context.run, lock.acquire).result()
            context = context.copy()
        pytest.raises(rukun.LockHeld, pool.submit(lock.acquire).result)


def test_a_blocking_lock_rejects_a_second_task(client, name):
    async def hold():
        with client.lock(name, reentrant=True, wait=0):
            await asyncio.sleep(0)

    async def main():
        return await asyncio.gather(hold(), hold(), return_exceptions=True)
    with client.lock(name, reentrant=True):
        first, second = asyncio.run(main())
    assert first is None and "use a rukun.aio lock" in str(second)


def test_decorated_functions_whose_body_runs_later(client, name):
    def wrapped(function):
        return functools.wraps(function)(lambda: function())

    async def coroutine():
        pass

    def items():
        yield count(client, name)
    lock = client.lock(name)
    assert list(lock(wrapped(items))()) == [1]
    pytest.raises(TypeError, lock(wrapped(coroutine))).match("rukun.aio")
    pytest.raises(TypeError, lock(contextlib.contextmanager(items))).match("below")
    assert count(client, name) == 0


def test_an_async_generator_runs_entirely_under_the_lock(address, name):
    async def test(client):
        lock, states = client.lock(name), []

        @lock
        async def echo():
            try:
                yield (yield)
            except KeyError:
                yield "caught"
            finally:
                states.append(lock.state)
        items = echo()
        await items.asend(None)
        assert (await items.asend(7), await items.athrow(KeyError())) == (7, "caught")
        await asyncio.ensure_future(items.aclose())
        assert states == ["safe"] and lock.state == "released"
    with_aio_client(address, test)


def test_garbage_collection_keeps_a_held_lock_and_its_client(address, client, name):
    lock = weakref.ref(rukun.Client(address).lock(name).acquire())
    owner = weakref.ref(lock()._client)
    gc.collect()
    pytest.raises(rukun.LockTimeout, client.lock(name, wait=0.05).acquire)
    lock().release()
    gc.collect()
    assert lock() is None and owner() is None


def test_locks_that_are_no_longer_held_are_collected(address, name):
    with rukun.Client(address) as client:
        broken = weakref.ref(client.lock(name).acquire())
        client.call("lock.break", resource=name)
        wait_until(lambda: broken().state == "lost", 20, "the loss")
        others = []
        while broken() is not None:
            assert len(others) < 1000
            others.append(weakref.ref(client.lock(f"{name}/{len(others)}").acquire()))
    assert not any(other() for other in others)


def test_lua_keeps_held_locks_and_separates_tasks(address, name):
    subprocess.run(["lua5.4", "-", address, name], env=LUA_ENVIRONMENT, check=True, timeout=60,
                   text=True, input="""
        local rukun, address, name = require "rukun", ...
        assert(rukun.connect({ endpoints = address }):lock(name))
        collectgarbage(); collectgarbage()
        local client = rukun.connect({ endpoints = address })
        assert(select(3, client:lock(name, { wait = 0.1 })) == "wait_timeout")

        local loop, granted = require("rukun.async").loop(), 0
        for _ = 1, 2 do
            loop:spawn(function()
                for _ = 1, 2 do
                    if not client:lock(name .. "/r", { reentrant = true, wait = 0 }) then return end
                    granted = granted + 1
                end
            end)
        end
        loop:run()
        assert(granted == 2, granted)
        """)


def test_a_shared_object_forgets_leases_that_nobody_releases(client, name):
    lock = client.semaphore(name, 1000, lease=0.1)
    for _ in range(300):
        # The lease can expire before the response comes, by either clock.
        with contextlib.suppress(rukun.NotOwner, rukun.LockLost):
            in_new_context(lock.acquire)
        if len(lock._grants.all()) % 50 == 0:
            wait_until(lambda: not any(grant.is_held for grant in lock._grants.all()), 20, "expiry")
    assert len(lock._grants.all()) < 200


@pytest.mark.slow
def test_an_async_on_lost_callback_is_awaited_or_rejected(address, client, name):
    async def main():
        fences = asyncio.Queue()

        async def lost(lock):
            await asyncio.sleep(0)
            fences.put_nowait(lock.fence)

        with pytest.raises(TypeError, match="on_lost.*rukun.aio"):
            client.lock(name, on_lost=lost)
        async with await rukun.aio.connect(address) as other:
            lock = await other.lock(name, lease=1, on_lost=lost).acquire()
            assert await asyncio.wait_for(fences.get(), 30) == lock.fence
    asyncio.run(main())


@pytest.mark.parametrize("is_semaphore", [False, True])
def test_a_decorated_function_can_enter_its_shared_lock_again(client, name, is_semaphore):
    lock = client.semaphore(name, 2) if is_semaphore else client.lock(name, shared=True)

    @lock
    def read():
        outer = lock.fence
        with lock:
            assert len(client.call("lock.info", resource=name)["holders"]) == 2
        assert (lock.state, lock.fence) == ("safe", outer)

    read()
    assert client.call("lock.info", resource=name)["holders"] == []


@pytest.mark.parametrize("place", ["thread", "task", "pool job"])
def test_a_thread_that_inherits_a_context_does_not_acquire_for_its_starter(client, name, place):
    """Free-threaded Python runs each new thread in a copy of its starter's context."""
    lock = client.lock(name, wait=0)
    lock.acquire().release()

    async def acquire():
        lock.acquire()

    with ThreadPoolExecutor(1) as pool:
        run = contextvars.copy_context().run
        if place == "pool job":
            pool.submit(run, lock.acquire).result()
        else:
            thread = threading.Thread(target=run, args=[
                lock.acquire if place == "thread" else lambda: asyncio.run(acquire())])
            thread.start()
            thread.join()
        with contextlib.suppress(rukun.Error):
            lock.release()
    assert len(client.holders(name)) == 1


@pytest.mark.parametrize("delegate", [lambda call: asyncio.to_thread(call),
                                      lambda call: asyncio.ensure_future(as_task(call))])
def test_a_task_releases_what_it_has_had_acquired(client, name, delegate):
    async def main():
        lock = client.lock(name, wait=0)
        lock.acquire().release()
        await delegate(lock.acquire)
        lock.release()

    asyncio.run(main())
    assert client.holders(name) == []


async def as_task(call):
    call()
