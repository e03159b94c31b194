"""Calls that differ never share a key of memoize, and serializers return what they accept."""

import asyncio
import collections
import contextlib
import functools
import inspect
import json
import os
import pickle
import random
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import rukun
import rukun.aio

from sdk.adapters import generated_values as generated

SEED = int(os.environ.get("RUKUN_TEST_SEED", 0))
Memoize = Callable[[Any], Any]


class Lossy:
    """A custom serializer that keeps only the name of a type that JSON lacks."""

    def encode(self, value: Any) -> Any:
        return json.loads(json.dumps(value, default=lambda item: type(item).__name__))

    def decode(self, value: Any) -> Any:
        return value


class Pickled:
    def encode(self, value: Any) -> Any:
        return pickle.dumps(value).hex()

    def decode(self, value: Any) -> Any:
        return pickle.loads(bytes.fromhex(value))


def top_level(value: Any = None) -> None:
    """The module exposes this function."""


def as_argument(memoize: Memoize, value: Any) -> Any:
    return memoize(top_level).forget(value)


def as_keyword(memoize: Memoize, value: Any) -> Any:
    return memoize(lambda **named: None).forget(value=value)


def captured(memoize: Memoize, value: Any) -> Any:
    return memoize(lambda: value).forget()


def assigned_later(memoize: Memoize, value: Any) -> Any:
    function = memoize(lambda: late)
    late = value
    return function.forget()


def as_default(memoize: Memoize, value: Any) -> Any:
    return memoize(lambda given=value: given).forget()


def in_a_partial(memoize: Memoize, value: Any) -> Any:
    return memoize(functools.partial(top_level, value)).forget()


def in_a_callable_object(memoize: Memoize, value: Any) -> Any:
    return memoize(generated.Box(value)).forget()


def in_a_wrapper(memoize: Memoize, value: Any) -> Any:
    return memoize(functools.wraps(top_level)(lambda: top_level(value))).forget()


def in_a_memoized_function(memoize: Memoize, value: Any) -> Any:
    inner = memoize(lambda: value)
    return memoize(lambda: inner()).forget()


PLACES = [as_argument, as_keyword, captured, assigned_later, as_default, in_a_partial,
          in_a_callable_object, in_a_wrapper, in_a_memoized_function]


async def echo(key: str) -> str:
    return key


@pytest.fixture(params=["blocking", "asyncio"])
def key_of(request: pytest.FixtureRequest) -> Iterator[Callable[..., str | None]]:
    """Returns the key that `forget` deletes, or None if memoize rejects the value."""
    def key(client: rukun.Client, place: Any, value: Any) -> str | None:
        cache: Any = (client if request.param == "blocking" else rukun.aio.Client(client)).cache()
        cache.delete = str if request.param == "blocking" else echo
        try:
            found = place(cache.memoize(60), value)
            return str(loop.run_until_complete(found) if inspect.iscoroutine(found) else found)
        except TypeError as error:
            assert "key=" in str(error)
            return None

    with contextlib.closing(asyncio.new_event_loop()) as loop:
        yield key


@pytest.mark.parametrize("serializer", [None, generated.serializer(), Lossy()],
                         ids=["plain", "typed", "custom"])
def test_different_calls_have_different_keys(key_of: Any, serializer: Any) -> None:
    client, collisions, accepted = rukun.Client(connect=False, serializer=serializer), [], set()
    shapes = generated.shapes(generated.LEAVES + generated.EQUAL_LEAVES, SEED, 100)
    for index, shape in enumerate(shapes):
        a, b = map(shape.build, "ab")
        assert shape.read(a) != shape.read(b)
        for place in as_argument, captured, PLACES[(index + SEED) % len(PLACES)]:
            if (key := key_of(client, place, a)) is None:
                continue
            accepted.add(place)
            if key == key_of(client, place, b):
                collisions.append(f"{place.__name__}: {a!r} and {b!r}")
            assert key == key_of(client, place, shape.build("a")), f"an unstable key for {a!r}"
    assert not collisions, f"{len(collisions)} collisions, such as {collisions[:5]}"
    assert accepted | {in_a_callable_object} == set(PLACES)


def test_what_can_be_described_is_accepted(key_of: Any) -> None:
    client = rukun.Client(connect=False, serializer=generated.serializer())
    handles = [lambda each, name: each.cache(name), lambda each, name: each.queue(name),
               lambda each, name: each.queues(name), lambda each, name: each.lock(name),
               lambda each, name: each.election(name), lambda each, name: each.schedule(name),
               lambda each, name: each.limiter(name, 1),
               lambda each, name: each.queue("t").jobset(name)]
    clients = [client, rukun.aio.Client(client), rukun.Client("127.0.0.1:1", connect=False)]
    values = [*clients, *(make(it, name) for make in handles for it in clients for name in "ab"),
              json, dict, len, top_level, generated.Pair(1), generated.Number.ONE, float("inf"),
              generated.Safe("a"), generated.Masked(1), generated.Noted(1), generated.Tagged("a"),
              collections.Counter("a"), collections.OrderedDict(a=1),
              collections.defaultdict(int, a=1),
              generated.Box({1}), *(generated.Model(password=text) for text in "ab")]
    for place in as_argument, captured:
        keys = [key_of(client, place, value) for value in values]
        assert [value for value, key in zip(values, keys) if not key or keys.count(key) > 1] == []
    assert key_of(rukun.Client(connect=False, serializer=Pickled()), as_argument,
                  generated.Private(1))


@pytest.mark.parametrize("place", [as_argument, captured])
def test_the_error_names_each_remedy(place: Any) -> None:
    with pytest.raises(TypeError, match="type Private.*key=.*fill.*name="):
        place(rukun.Client(connect=False).cache().memoize(60), generated.Private(1))


def test_a_key_cannot_hide_the_defaults_of_a_loop(tmp_path: Any, monkeypatch: Any) -> None:
    (tmp_path / "tenant_loop.py").write_text(
        "import rukun\n"
        "for tenant in 'ab':\n"
        "    @rukun.Client(connect=False).cache().memoize(60, key=lambda id: str(id))\n"
        "    def invoice(id, tenant=tenant):\n"
        "        return tenant\n")
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(TypeError, match="defined again.*name="):
        __import__("tenant_loop")


def round_trip(value: Any) -> Any:
    serializer = generated.serializer()
    return serializer.decode(json.loads(json.dumps(serializer.encode(value))))


def test_an_accepted_value_comes_back_equal() -> None:
    changed, accepted = [], 0
    for shape in generated.shapes(generated.LEAVES, SEED, 1000):
        for value in map(shape.build, "ab"):
            try:
                generated.serializer().encode(value)
            except (TypeError, ValueError):
                continue
            accepted += 1
            try:
                is_same = shape.read(round_trip(value)) == shape.read(value)
            except Exception:
                is_same = False
            changed += [] if is_same else [value]
    assert not changed, f"{len(changed)} values changed, such as {changed[:5]}"
    assert accepted > 100


@pytest.mark.parametrize("value", [
    generated.Taxed(2075, []), generated.Corner.b, generated.Model(pet=generated.Dog()),
    generated.Model(event=generated.Archived()), generated.Model(anything=[1.5]),
    generated.Model(patches={"k": [generated.Patch(title="new")]})], ids=repr)
def test_ordinary_values_are_accepted(value: Any) -> None:
    assert round_trip(value) == value


def test_a_default_that_was_changed_in_place_is_stored() -> None:
    (patch := generated.Patch()).tags.append("x")
    assert round_trip(patch).model_dump(exclude_unset=True) == {"tags": ["x"]}


def test_a_task_keeps_values_and_set_fields_with_any_alias() -> None:
    choose, changed = random.Random(SEED), []
    for _ in range(150):
        kind, build = generated.typed(choose, choose.randrange(4))
        task = rukun.Task("t", kind)
        for value in build(), build():
            try:
                received = task._payloads.decode(task.encode(value).data)
            except ValueError as error:
                received = error
            if (received, generated.set_fields(received)) != (value, generated.set_fields(value)):
                changed.append((value, received))
    assert not changed, f"{len(changed)} values changed, such as {changed[:2]}"
