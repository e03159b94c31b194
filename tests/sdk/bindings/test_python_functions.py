"""Functions of every kind under a lock's decorator and as handlers: what is held, or done, lasts
until they end, and what cannot be so is refused."""

import asyncio
import functools

import pytest
import rukun
import rukun.aio
from fake_node import Problem, delivery

from harness.rukun_cluster import wait_until


@pytest.fixture
def grants(node):
    node.answers["lock.acquire"] = node.grant
    return node


async def nothing(_job=None):
    pass


async def nothings():
    yield None


def test_a_job_that_cannot_be_released(node):
    """It is told, as of `ack`."""
    def gone(_fields):
        raise Problem("gone", 410)
    node.answers |= {"queue.return": gone, "queue.consume": {"messages": [delivery(1)]}}

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            [job] = await client.queue("t").take()
            with pytest.raises(rukun.Gone):
                await job.release()
            assert not job.is_settled
    asyncio.run(main())


def test_a_generator_holds_its_lock_until_it_ends(grants, client):
    @client.lock("a")
    def items():
        yield from range(2)
        return "end"

    def all_of_them():
        return (yield from items())

    given = all_of_them()
    assert not grants.asked("lock.acquire")
    assert next(given) == 0
    assert len(grants.asked("lock.acquire")) == 1 and not grants.asked("lock.release")
    assert next(given) == 1
    with pytest.raises(StopIteration, match="end"):
        next(given)
    grants.wait_asked("lock.release")
    left = items()
    next(left)
    left.close()
    grants.wait_asked("lock.release", 2)


def test_what_awaits_is_refused_where_nobody_does(client):
    for function in (nothing, nothings):
        with pytest.raises(TypeError, match="requires a rukun.aio lock"):
            client.lock("a")(function)
    with pytest.raises(TypeError, match="requires a rukun.aio cache"):
        client.cache().memoize(ttl=1)(nothing)
    with pytest.raises(TypeError, match="requires a rukun.aio queue"):
        client.queue("t").run(nothing)


def test_a_coroutine_of_a_handler_is_no_work_done(node, client):
    """functools.partial and the like hide that they are async."""
    jobs = [delivery(1)]
    node.answers |= {"queue.nack": {"ok": True}, "queue.ack": {"ack": True},
                     "queue.consume": lambda _: {"messages": [jobs.pop()] if jobs else []}}

    class Stop:
        """Set as soon as the job was settled."""

        @staticmethod
        def is_set():
            return bool(node.asked("queue.nack") + node.asked("queue.ack"))

        def wait(self, _seconds):
            return wait_until(self.is_set)

    client.queue("t").run(lambda job: nothing(job), visibility=30, concurrency=1, stop=Stop())
    assert node.asked("queue.nack") and not node.asked("queue.ack")


def test_functions_of_each_kind_in_a_loop(grants):
    def held():
        return len(grants.asked("lock.acquire")) - len(grants.asked("lock.release"))

    async def coroutine():
        return held()

    async def items():
        yield held()
        yield held()

    def generator():
        yield

    async def main():
        async with await rukun.aio.connect(grants.address) as client:
            lock = client.lock("a")
            assert await lock(held)() == 1
            assert await lock(coroutine)() == 1
            assert await lock(functools.partial(coroutine))() == 1
            assert [number async for number in lock(items)()] == [1, 1]
            assert held() == 0
            with pytest.raises(TypeError, match="make it async"):
                lock(generator)
    asyncio.run(main())


def test_a_plain_handler_in_a_loop(node):
    jobs = [delivery(1), delivery(2)]
    node.answers |= {"queue.ack": {"ack": True},
                     "queue.consume": lambda _: {"messages": [jobs.pop()] if jobs else []}}
    handled = []

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            task = asyncio.ensure_future(client.queue("t").run(
                lambda job: handled.append(job.id), visibility=30, concurrency=1))
            await asyncio.to_thread(node.wait_asked, "queue.ack", 2)
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
    asyncio.run(main())
    assert sorted(handled) == ["d1", "d2"]


def test_a_plain_function_is_memoized_in_a_loop(grants):
    grants.answers |= {"cache.get": {"found": False}, "cache.put": {"ok": True, "version": 1}}

    async def main():
        async with await rukun.aio.connect(grants.address) as client:
            assert await client.cache().memoize(ttl=60)(lambda x: x + 1)(1) == 2
    asyncio.run(main())
