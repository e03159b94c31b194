"""The keys of memoize, put_many, and asyncio without thread pools, on a real node."""

import asyncio
import contextvars
import datetime
import functools
import hashlib
import os
import subprocess
import sys
import threading
import typing
import uuid

import pytest
import rukun
import rukun.aio
from harness.paths import BUILD
from harness.rukun_cluster import Cluster


@pytest.fixture(scope="module")
def endpoint():
    with Cluster(1) as nodes:
        yield nodes.wait_ready().nodes[0].rpc


@pytest.fixture
def name():
    return uuid.uuid4().hex


@pytest.fixture
def cache(endpoint, name):
    with rukun.Client(endpoint, deadline=60) as client:
        yield client.cache(name)


def in_loop(endpoint, test, **options):
    """Runs test(client) on a loop that has no executor."""
    async def main():
        asyncio.get_running_loop().run_in_executor = None
        async with await rukun.aio.connect(endpoint, deadline=60, **options) as client:
            await asyncio.wait_for(test(client), 100)
    asyncio.run(main())


# --- keys

def test_every_spelling_of_a_call_has_one_key(cache):
    calls, unset = [], object()

    @cache.memoize(60)
    def report(user, days=7, session=unset, *, full=False, **filters):
        calls.append(user)
        return len(calls)

    assert {report(1), report(user=1), report(1, 7), report(days=7, user=1, full=False),
            report(1, 7, unset)} == {1}
    assert report(1, a=1, b=2) == report(b=2, a=1, user=1) == 2
    assert report.forget(days=7, user=1) and not report.forget(1)
    assert report(1) == 3
    with pytest.raises(TypeError, match="missing 1 required positional argument"):
        report()


def test_different_values_have_different_keys(cache):
    describe = cache.memoize(60)(lambda value=1: repr(value))
    for value in (1, "1", True, 1.0, None, "null", [1], [[1]], {1: 0}, {"1": 0}, "\ud800",
                  ["dict", [["int", "1", 0]]], ["dict", [["int", "1", 0]], None]):
        assert describe(value) == repr(value)


def test_a_changed_default_changes_the_key(cache):
    assert [cache.memoize(60, name="f")(lambda day=day: day)() for day in "ab"] == ["a", "b"]


def test_serialized_arguments_keep_their_type(endpoint, name):
    with rukun.Client(endpoint, serializer=rukun.TypedSerializer()) as client:
        kind = client.cache(name).memoize(60)(lambda value: type(value).__name__)
        day = datetime.date(2026, 1, 2)
        assert [kind(day), kind(day.isoformat()), kind(value=day)] == ["date", "str", "date"]


class Tenant(typing.NamedTuple):
    title: str

    def __call__(self):
        return self.title


def namesakes():
    def closure(value, read):
        def load():
            return read(value)
        return load

    def pick(value):
        return value

    return [lambda: "a", lambda: "b", closure("c", str), closure("d", str),
            closure("e", lambda text: text), closure("e", lambda text: text.upper()),
            *(closure({"x": text}, lambda found: found["x"]) for text in "fg"),
            *(closure(Tenant(text), Tenant.__call__) for text in "hi"),
            *(closure({text}, min) for text in "jk"),
            Tenant("l").__call__, Tenant("m").__call__, Tenant("n"), Tenant("o"),
            functools.partial(pick, "p"), functools.partial(pick, "q")]


def test_functions_with_equal_names_do_not_collide(cache):
    assert "".join(cache.memoize(60)(function)() for function in namesakes()) == \
        "abcdeEfghijklmnopq"
    assert all(cache.memoize(60)(function).forget() for function in namesakes())


def test_functions_follow_their_captured_variables(cache):
    @cache.memoize(60)
    def countdown(number):
        nonlocal runs
        runs += 1
        return tenant if number == 0 else countdown(number - 1)

    runs, found = 0, []
    for tenant in "aba":
        found.append(countdown(1))
    assert found == list("aba") and runs == 4


def test_a_decorated_top_level_function_keeps_its_name(cache):
    assert cache.memoize(60)(decorated)() == cache.get(
        f"{__name__}.decorated/{hashlib.sha256(b'[[], {}]').hexdigest()}") == 1


def locked(function, lock=threading.Lock()):
    return functools.wraps(function)(lambda: lock and function())


@locked
def decorated():
    return 1


def test_fill(cache, endpoint, name):
    answers = iter([(1,), ZeroDivisionError, b"\xff"])

    def load():
        return 1 / 0 if (answer := next(answers)) is ZeroDivisionError else answer

    assert cache.fill("acme/7", load, ttl=60) == cache.fill("acme/7", load, ttl=60) == [1]
    assert cache.get("acme/7") == [1] and cache.delete("acme/7")
    with pytest.raises(ZeroDivisionError):
        cache.fill("acme/7", load, ttl=60)
    assert cache.fill("acme/7", load, ttl=60, wait=None) == b"\xff"

    async def test(client):
        runs = []

        async def once():
            runs.append(1)
            return await client.cache(name).get("acme/7")

        assert await asyncio.gather(*(client.cache(name).fill("bolt/7", once, ttl=60)
                                      for _ in range(5))) == [b"\xff"] * 5
        assert runs == [1]
    in_loop(endpoint, test)


def test_a_key_function_accepts_every_spelling(cache):
    @cache.memoize(60, key=lambda who, span: f"{who}/{span}")
    def report(user, days=7):
        return uuid.uuid4().hex

    assert report(1) == report(1, 7) == report(days=7, user=1) != report(1, 8)
    assert report.forget(user=1) and not report.forget(1, 7)


def test_long_names_do_not_collide(cache):
    assert [cache.memoize(60, name="é" * 400 + end)(lambda: end)() for end in "ab"] == ["a", "b"]


SCRIPT = """
import os, rukun
@rukun.Client().cache(os.environ["CACHE"]).memoize(60)
def load(day):
    return [%r, os.environ["PYTHONHASHSEED"]]
def make(choices):
    return rukun.Client().cache(os.environ["CACHE"]).memoize(60)(
        lambda: day in {"x", "y", "z"} and len(choices) and os.environ["PYTHONHASHSEED"])
day = "x"
print(*load("monday"), make({"a", "b", "c"})())
"""


def test_scripts_are_identified_by_their_contents(endpoint, name, tmp_path):
    def run(seed, *arguments):
        return subprocess.check_output([sys.executable, "-B", *arguments], text=True, env=(
            os.environ | {"RUKUN_ENDPOINTS": endpoint, "CACHE": name, "PYTHONHASHSEED": str(seed),
                          "PYTHONPATH": str(BUILD / "bindings/python")})).split()

    for seed, (text, wanted) in enumerate([("orders", "0"), ("salaries", "1"), ("orders", "0")]):
        script = tmp_path / str(seed) / "main.py"
        script.parent.mkdir()
        script.write_text(SCRIPT % text)
        assert run(seed, script) == [text, wanted, wanted]
    assert [run(5, "-c", SCRIPT % text)[0] for text in "ab"] == ["a", "b"]


def profile(user, full=False):
    return "new"


# --- put_many

def test_put_many(cache):
    entries = {f"k{number}": number for number in range(300)} | {"raw": b"\xff", "é": [None]}
    versions = cache.put_many(entries, ttl=datetime.timedelta(hours=1))
    assert list(versions) == list(entries) and versions["é"] == cache.entry("é").version
    assert cache.get_many(entries) == entries and cache.put_many({}) == {}
    assert 0 < cache._call("cache.get", key="raw")["ttl_ms"] <= 3600000
    with pytest.raises(TypeError):
        cache.put_many({"first": 1, "second": object()})
    assert cache.entry("first") is None
    for bad, outcome in ({}, "not_done"), ({"small": 1}, "unknown"):
        with pytest.raises(rukun.TooLarge) as caught:
            cache.put_many({"large": bytes(2 << 20)} | bad)
        assert caught.value.outcome == outcome
    near = cache._client.cache(cache.name, near=True)
    assert near.get("k1") == 1 and near.put_many({"k1": 2}) and near.get("k1") == 2


def test_put_many_in_a_loop(endpoint, name):
    async def test(client):
        cache, entries = client.cache(name), {f"k{number}": [number] for number in range(300)}
        assert list(await cache.put_many(entries, ttl=60)) == list(entries)
        assert await cache.get_many(entries) == entries
        with pytest.raises(rukun.TooLarge) as caught:
            await cache.put_many({"large": bytes(2 << 20), "small": 1})
        assert caught.value.outcome == "unknown" and await cache.get("small") == 1
    in_loop(endpoint, test)


# --- asyncio

@pytest.mark.parametrize("count", [300, pytest.param(5000, marks=pytest.mark.slow)])
def test_nested_functions_run_in_their_callers_tasks(endpoint, name, count):
    tenant = contextvars.ContextVar("tenant")

    async def test(client):
        cache, entered, everyone = client.cache(name), [], asyncio.Event()
        threads, shared_runs = threading.active_count(), []

        @cache.memoize(60, wait=None)
        async def shared():
            shared_runs.append(1)
            return "!"

        @cache.memoize(60, name="page", key=lambda task: tenant.get(), wait=None)
        async def page(task):
            assert asyncio.current_task() is task and threading.active_count() <= threads
            entered.append(1)
            if len(entered) == count:
                everyone.set()
            await everyone.wait()
            return tenant.get() + await shared()

        async def request(number):
            tenant.set(str(number))
            return await page(asyncio.current_task())

        assert await asyncio.gather(*map(request, range(count))) == \
            [f"{number}!" for number in range(count)]
        assert shared_runs == [1]
    in_loop(endpoint, test, waits=1)


def test_a_cancelled_caller_passes_the_fill_on(endpoint, name):
    """With wait=None a lost token would block the next caller for 60 s."""
    async def test(client):
        is_slow = contextvars.ContextVar("is_slow", default=False)
        started = asyncio.Event()

        @client.cache(name).memoize(60, name="read", wait=None)
        async def read(number):
            if is_slow.get():
                started.set()
                await asyncio.Event().wait()
            return number

        async def slow(number):
            is_slow.set(True)
            await read(number)

        async def cancel_after(polls):
            started.clear()
            task = asyncio.ensure_future(slow(polls))
            for _ in range(polls):
                if not started.is_set():
                    await client.cache(name).get("pause")
            task.cancel()
            await asyncio.wait([task])
            assert task.cancelled() and await asyncio.wait_for(read(polls), 30) == polls

        for polls in (*range(8), 1000):
            await cancel_after(polls)
    in_loop(endpoint, test)


@pytest.mark.parametrize("lease", [None, 60])
def test_many_upgrades_wait_at_once(endpoint, name, lease):
    async def test(client):
        async def readers():
            return await asyncio.gather(*(client.lock(
                f"{name}/{number}", shared=True, lease=lease).acquire() for number in range(50)))

        first, second = await readers(), await readers()
        fence, threads = first[-1].fence, threading.active_count()
        with pytest.raises(rukun.LockHeld):
            await first[0].upgrade(0)
        upgrades = [asyncio.ensure_future(lock.upgrade()) for lock in first]
        for lock in first:
            while not (await client.call("lock.info", resource=lock.name))["waiters"]:
                await asyncio.sleep(0.01)
        assert threading.active_count() <= threads
        upgrades[0].cancel()
        await asyncio.wait(upgrades[:1])
        await asyncio.gather(*(lock.release() for lock in second), *upgrades[1:])
        assert first[-1].fence > fence and upgrades[0].cancelled()
        assert (await client.call("lock.info", resource=first[-1].name))["mode"] == "exclusive"
        if lease:
            await first[-1].extend(600)
            assert first[-1].left > 60
        await asyncio.gather(*(lock.release() for lock in first))
        async with client.lock(first[0].name, wait=30):
            pass
    in_loop(endpoint, test)


def test_elections_and_jobs_need_no_executor(endpoint, name):
    async def test(client):
        election, queue = client.election(name), client.queue(name)
        assert await election.leader() is None
        leadership = await election.campaign("a=b")
        assert await election.leader() == rukun.Leader("a=b", leadership.fence)
        await leadership.resign()
        assert await election.leader() is None
        await queue.publish(1)
        await (await queue.take(wait=30))[0].release()
        await (await queue.take(wait=30))[0].reject("no")
        assert len(await queue.peek(dead=True)) == 1
    in_loop(endpoint, test, connect=False)


def test_a_ttl_of_zero_is_rejected(cache):
    with pytest.raises(ValueError, match="ttl: must be greater than 0, got 0"):
        cache.memoize(0)(lambda: 1)
