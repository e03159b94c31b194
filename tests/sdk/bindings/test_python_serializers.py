"""The serializer hook of a client, and TypedSerializer."""

import asyncio
import dataclasses
import enum
import json
import sys
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from uuid import UUID

import pytest
import rukun
import rukun.aio
from harness.rukun_cluster import Cluster


class Size(str, enum.Enum):
    SMALL = "s"


@dataclasses.dataclass(frozen=True)
class Line:
    price: Decimal
    size: Size = Size.SMALL


@dataclasses.dataclass
class Order:
    id: UUID
    lines: list
    attempts: int = dataclasses.field(init=False, default=0)


ORDER = Order(UUID(int=7), [Line(Decimal("1.10"))])
ORDER.attempts = 3
TYPED = rukun.TypedSerializer(Order, Line, Size)


@pytest.fixture(scope="module")
def address():
    with Cluster(size=1) as cluster:
        yield cluster.wait_ready().nodes[0].rpc


@pytest.mark.parametrize("value", [
    datetime(2030, 1, 2, 3, 4, 5, 6), datetime(2030, 1, 2, tzinfo=timezone(timedelta(hours=7))),
    date(2030, 1, 2), time(3, 4), timedelta.max, timedelta.min, -timedelta(microseconds=10),
    Decimal("NaN"), {"nested": [b"\xff", None, 1.5, True]}, ORDER,
    {"$rukun": "UUID", "value": "mine"}, {"$rukun": "dict", "value": {"$rukun": 1, "value": ORDER}},
], ids=repr)
def test_round_trip(value):
    assert repr(TYPED.decode(json.loads(json.dumps(TYPED.encode(value))))) == repr(value)


def test_stored_form():
    assert TYPED.encode([Line(Decimal(2)), timedelta(seconds=1.5), {"a": (1,)}]) == [
        {"$rukun": "Line", "value": {"price": {"$rukun": "Decimal", "value": "2"},
                                     "size": {"$rukun": "Size", "value": "s"}}},
        {"$rukun": "timedelta", "value": "PT1.500000S"}, {"a": [1]}]
    assert TYPED.decode({"$rukun": "Line", "value": {"price": 1, "newer": 2}}) == Line(1)


def test_only_registered_types_are_created():
    with pytest.raises(ValueError, match="type 'this.s': pass its class"):
        TYPED.decode({"$rukun": "this.s", "value": {}})
    assert "this" not in sys.modules
    with pytest.raises(ValueError, match="cannot deserialize 'x' as Decimal"):
        TYPED.decode({"$rukun": "Decimal", "value": "x"})
    with pytest.raises(TypeError, match="type Order: pass its class"):
        rukun.TypedSerializer().encode(ORDER)


def test_registration():
    serializer = rukun.TypedSerializer(Line)
    serializer.register(set, encode=sorted, decode=set)
    assert serializer.decode(serializer.encode({UUID(int=1)})) == {UUID(int=1)}
    with pytest.raises(ValueError, match="'Line' is taken"):
        serializer.register(Order, name="Line")
    with pytest.raises(TypeError, match="encode= and decode="):
        serializer.register(complex)
    for wrong in (rukun.TypedSerializer, json, "json"):
        with pytest.raises(TypeError, match="serializer: expected"):
            rukun.Client(connect=False, serializer=wrong)


@pytest.mark.parametrize("near", [False, True])
def test_caches(address, near):
    with rukun.Client(address, serializer=TYPED) as client:
        cache, calls = client.cache(f"typed-{near}", near=near), []
        cache.put("order", ORDER)
        cache.put("raw", b"\xff")
        assert cache.get("order") == cache.get("order") == cache.entry("order").value == ORDER
        assert cache.get_many(["order", "raw"]) == {"order": ORDER, "raw": b"\xff"}

        @cache.memoize(ttl=timedelta(minutes=1), stale=timedelta(minutes=1))
        def load(id):
            calls.append(id)
            return ORDER
        assert load(ORDER.id) == load(ORDER.id) == load(str(ORDER.id)) == ORDER
        assert calls == [ORDER.id, str(ORDER.id)]


def test_queues(address):
    with rukun.Client(address, serializer=TYPED) as client, rukun.Client(address) as plain:
        queue = client.queue("typed")
        queue.configure(keep_ms=60000)
        queue.publish(ORDER)
        queue.publish_many([ORDER])
        queue.publish_many([ORDER], ids=["a"])
        assert [line["message"] for line in queue.peek()] == [ORDER] * 3
        assert plain.queue("typed").peek()[0]["message"] == TYPED.encode(ORDER)
        jobs = queue.take(max=3, wait=10)
        assert [job.data for job in jobs] == [ORDER] * 3
        jobs[0].progress(Decimal("0.5"))
        assert queue.job(jobs[0].message_id)["progress"] == Decimal("0.5")
        jobs[0].ack(ORDER)
        assert queue.job(jobs[0].message_id)["result"] == ORDER


def test_asyncio(address):
    async def main():
        async with await rukun.aio.connect(address, serializer=TYPED) as client:
            cache, queue = client.cache("typed-aio"), client.queue("typed-aio")
            await cache.put("order", ORDER)
            assert await cache.get_many(["order"]) == {"order": await cache.get("order")}

            @cache.memoize(ttl=60)
            async def load(id):
                return await cache.get("order")
            assert await load(ORDER.id) == await load(ORDER.id) == ORDER
            await queue.configure(keep_ms=60000)
            await queue.publish(ORDER)
            (job,) = await queue.take(wait=10)
            await job.ack(job.data)
            assert (await queue.job(job.message_id))["result"] == ORDER
    asyncio.run(main())


def test_counters_bypass_a_serializer_that_wraps_everything(address):
    class Wrapper:
        def encode(self, value):
            return [value]

        def decode(self, value):
            return value[0]

    with rukun.Client(address, serializer=Wrapper()) as client:
        cache = client.cache("wrapped", near=True)
        cache.put("count", 5)
        cache.put("text", "a")
        assert (cache.add("count"), cache.get("count"), cache.get("text")) == (6, 6, "a")


@pytest.mark.parametrize("value", [
    {1: "a", "1": "b", None: "c"}, {date(2030, 1, 2): {UUID(int=1): 1}}, {(1, (2, 3)): [4]},
    {Size.SMALL: 1}, {1, "a", (2, 3)}, frozenset({Line(Decimal(1))}), set(),
], ids=lambda value: type(value).__name__)
def test_sets_and_keys_that_json_lacks(value):
    decoded = TYPED.decode(json.loads(json.dumps(TYPED.encode(value))))
    assert decoded == value and type(decoded) is type(value)
    assert set(map(type, decoded)) == set(map(type, value))


def test_order_does_not_change_a_memoize_key(address):
    with rukun.Client(address, serializer=TYPED) as client:
        first = client.cache("order").memoize(60)(lambda items: next(iter(items)))
        assert first({1: 0, 2: 0}) == first({2: 0, 1: 0}) == 1
        assert first(set([0, 8])) == first(set([8, 0]))
