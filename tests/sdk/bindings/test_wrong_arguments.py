"""What is wrong with an argument is said at once, by its name; a zero that somebody computed is not
taken for nothing at all. The same in rukun.aio."""

import asyncio
import copy
import pickle
import time

import pytest
import rukun
import rukun.aio
import rukun.worker

WRONG = {
    "limit: .* got 0": (ValueError, lambda c: c.semaphore("s", 0)),
    "limit: expected int": (TypeError, lambda c: c.semaphore("s", 1.5)),
    "on_lost: expected a function": (TypeError, lambda c: c.lock("a", on_lost=5)),
    "fence: .*-2": (ValueError, lambda c: c.cache().put("k", 1, fence=-2)),
    "fence: .*-1": (ValueError, lambda c: c.queue("t").publish(1, fence=-1)),
    "if_version: .*-1": (ValueError, lambda c: c.cache().delete("k", if_version=-1)),
    "if_version: expected int": (TypeError, lambda c: c.cache().put("k", 1, if_version="1")),
    "unique_until: .* 'never'": (ValueError, lambda c: c.queue("t").publish(
        1, unique="u", unique_until="never")),
    "delta: expected int, got float": (TypeError, lambda c: c.cache().add("n", 1.5)),
    "delta: .* signed 64-bit": (ValueError, lambda c: c.cache().add("n", 2**63)),
    "initial: expected int, got str": (TypeError, lambda c: c.cache().add("n", initial="1")),
    "ttl: expected seconds or a timedelta, got function": (
        TypeError, lambda c: c.cache().memoize(lambda: 1)),
    "ttl: .* got 0": (ValueError, lambda c: c.cache().memoize(ttl=0)),
    "data: expected a list, got str": (TypeError, lambda c: c.queue("t").publish_many("ab")),
    "data: expected a list, got dict": (TypeError, lambda c: c.queue("t").publish_many({"a": 1})),
    ".*unexpected keyword argument 'unique'": (
        TypeError, lambda c: c.queue("t").publish_many([1, 2], unique="u")),
    "key: with stale_if_error, the limit is 489": (
        ValueError, lambda c: c.cache().fill("k" * 490, int, 60, stale_if_error=60)),
    "function: expected a function, got int": (TypeError, lambda c: c.cache().fill("k", 5, 60)),
    "keys: expected a list, got str": (TypeError, lambda c: c.cache().get_many("ab")),
    "keys: expected a list, got bytes": (TypeError, lambda c: c.cache().delete_many(b"ab")),
    "deliver_at: .* in milliseconds": (ValueError, lambda c: c.queue("t").publish(
        1, deliver_at=time.time() * 1000)),
    "deliver_at: expected a datetime or a Unix time, got str": (
        TypeError, lambda c: c.queue("t").publish(1, deliver_at="2030-01-01")),
    "wait: expected seconds or a timedelta, got str": (
        TypeError, lambda c: c.queue("t").take(wait="5")),
    "endpoints: expected str, got tuple": (TypeError, lambda c: rukun.Client([("h", 1)])),
    "endpoints: expected str or a list of str, got int": (TypeError, lambda c: rukun.Client(5)),
    "memoize: cannot build .* key=": (TypeError, lambda c: c.cache().memoize(ttl=1)(id)(object())),
    "key: .* returns str, got int": (TypeError, lambda c: c.cache().memoize(
        ttl=1, key=len)(len)("a")),
    "unknown operation .* mean lock.info": (
        rukun.NotFound, lambda c: c.call("lock.inof", resource="a")),
    "near: expected bool or rukun.Near, got int": (TypeError, lambda c: c.cache(near=5)),
    "handle: expected a function, got str": (TypeError, lambda c: c.queue("t").run("handle")),
    r"topics: expected str, got list; .* queues\(\*topics\)": (
        TypeError, lambda c: c.queues(["a", "b"])),
    "order: .* got 'round-robin'": (ValueError, lambda c: c.queues("a", order="round-robin")),
    "concurrency: .* got 0": (ValueError, lambda c: c.queue("t").run(print, concurrency=0)),
}


@pytest.mark.parametrize("text", WRONG)
def test_wrong_arguments(client, text):
    kind, call = WRONG[text]
    with pytest.raises(kind, match="^" + text):
        call(client)


@pytest.mark.parametrize("text", WRONG)
def test_wrong_arguments_in_a_loop(node, text):
    kind, call = WRONG[text]

    async def main():
        async with await rukun.aio.connect(node.address) as client:
            with pytest.raises(kind, match="^" + text):
                await call(client)
    asyncio.run(main())


@pytest.mark.parametrize("name, value", [
    ("order", "round-robin"), ("concurrency", 0), ("visibility", 0), ("shutdown_timeout", "5"),
    ("hung_handlers_max", 0)])
def test_a_worker_checks_its_options_when_it_is_created(client, name, value):
    with pytest.raises((TypeError, ValueError), match=f"^{name}: "):
        rukun.worker.Worker(client, **{name: value})


def test_a_client_is_no_value(client):
    for thing in (client, client.cache(), client.queue("t"), client.lock("a")):
        for copied in (pickle.dumps, copy.deepcopy):
            with pytest.raises(TypeError, match="each process"):
                copied(thing)


def test_how_things_show_themselves(node):
    async def main():
        client = await rukun.aio.connect(node.address, name="me")
        things = [client, client.cache("c"), client.queue("t"), client.lock("a"),
                  client.election("e")]
        assert [repr(thing) for thing in things] == [
            "<rukun.aio.Client 'me' open>", "<rukun.aio.Cache 'c'>", "<rukun.aio.Queue 't'>",
            "<rukun.aio.Lock 'a' released>", "<rukun.aio.Election 'e'>"]
        await client.close()
        assert repr(client) == "<rukun.aio.Client 'me' closed>"
    asyncio.run(main())
    assert repr(rukun.Client(connect=False)) == "<rukun.Client not connected>"
