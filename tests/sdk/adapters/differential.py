"""Sends the same seeded calls to a library's Redis backend and to Rukun's.

After each call, the result, and the value and TTL of each of its keys, must agree. A rule of
differences.py can change what is expected of Rukun."""

import copy
import dataclasses
import datetime
import decimal
import random
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import redis
import rukun

DAY = 86400
MAX_VALUE_BYTES = 1_500_000
#: The key space is small, so that calls meet each other's entries.
KEYS = ["a", "b", "user:1", "user:é", "", " \n", "a\0b", "{tag}*", "user:" + "x" * 600]
INVALID_KEY = "\ud800"
JSON_VALUES = [0, 7, -3, (1 << 63) - 1, 1 << 70, 1.5, True, None, "", "7", "tëxt", [1, {"a": 2}]]
OTHER_VALUES = [b"", b"7", b"\xff", (1, 2), {1}, decimal.Decimal(2), datetime.date(2020, 1, 2)]
LARGE, CHUNKED, TOO_LARGE = "l" * 100_000, "c" * 1_100_000, "t" * MAX_VALUE_BYTES
UNSERIALIZABLE = type("Unnamed", (), {})


@dataclasses.dataclass(frozen=True)
class Raised:
    kind: str


REDIS_ERROR, RUKUN_ERROR = Raised("redis.RedisError"), Raised("rukun.Error")


@dataclasses.dataclass(eq=False)
class About:
    """Seconds that the two servers measure at different moments."""

    seconds: float

    def __eq__(self, other: object) -> bool:
        return isinstance(other, About) and abs(self.seconds - other.seconds) < 300


@dataclasses.dataclass
class Stored:
    value: Any
    ttl: About | None


@dataclasses.dataclass
class Call:
    method: str
    arguments: tuple[Any, ...] = ()
    named: dict[str, Any] = dataclasses.field(default_factory=dict)
    #: The keys that the call may change, each with its version in Django.
    keys: list[tuple[Any, int | None]] = dataclasses.field(default_factory=list)
    #: The values that it writes, in the same order.
    values: list[Any] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Outcome:
    result: Any
    #: For each key of the call. None: it has no entry.
    before: list[Stored | None]
    after: list[Stored | None]


#: Changes the outcome on Redis into the one that is documented for Rukun.
Rule = Callable[[Call, Outcome], None]


@dataclasses.dataclass
class Side:
    """A backend, and access to one of its entries."""

    backend: Any
    stored: Callable[[Any, int | None], Stored | None] = lambda *_: None
    delete: Callable[[Any, int | None], object] = lambda *_: None

    def inspect(self, call: Call) -> list[Stored | None]:
        return [self.stored(*key) for key in call.keys]

    def run(self, call: Call) -> Any:
        try:
            result = getattr(self.backend, call.method)(*call.arguments, **call.named)
            if call.method in ("keys", "iter_keys"):
                return sorted(result)
        except redis.exceptions.LockError as error:
            return Raised(type(error).__name__)
        except redis.RedisError:
            return REDIS_ERROR
        except rukun.Error:
            return RUKUN_ERROR
        except Exception as error:
            return Raised(type(error).__name__)
        if call.method in ("ttl", "pttl") and type(result) is int and result > 0:
            return About(result / (1000 if call.method == "pttl" else 1))
        return result


def is_same(one: Any, other: Any) -> bool:
    """Unlike ==, it distinguishes 1 from True and 1.0."""
    if type(one) is not type(other):
        return False
    if isinstance(one, (Outcome, Stored)):
        return is_same(vars(one), vars(other))
    if isinstance(one, dict):
        return one.keys() == other.keys() and all(is_same(one[key], other[key]) for key in one)
    if isinstance(one, (list, tuple)):
        return len(one) == len(other) and all(map(is_same, one, other))
    return bool(one == other)


def brief(subject: object) -> str:
    text = repr(subject)
    for letter in "lctx":
        while letter * 20 in text:
            text = text.replace(letter * 20, letter)
    return text


def compare(calls: Iterable[Call], reference: Side, adapter: Side,
            rules: Mapping[str, Rule]) -> set[str]:
    """Returns the names of the rules that were needed."""
    needed = set()
    for number, call in enumerate(calls):
        before = reference.inspect(call)
        seen = Outcome(reference.run(call), before, reference.inspect(call))
        actual = Outcome(adapter.run(call), before, adapter.inspect(call))
        expected = copy.deepcopy(seen)
        for name, rule in rules.items():
            unchanged = copy.deepcopy(expected)
            rule(call, expected)
            if not is_same(expected, unchanged):
                needed.add(name)
        if not is_same(actual, expected):
            raise AssertionError(f"call {number}: {brief(call)}\non Redis: {brief(seen)}\n"
                                 f"expected: {brief(expected)}\non Rukun: {brief(actual)}")
        for key, one, other in zip(call.keys, seen.after, actual.after):
            if not is_same(one, other):
                reference.delete(*key)
                adapter.delete(*key)
    return needed


def pick_value(chance: random.Random, is_json: bool) -> Any:
    if chance.random() < 0.08:
        return chance.choice([LARGE, CHUNKED, TOO_LARGE, UNSERIALIZABLE])
    return chance.choice(JSON_VALUES if is_json else JSON_VALUES + OTHER_VALUES)


def pick_values(chance: random.Random, keys: list[Any], is_json: bool) -> list[Any]:
    """What a batch stores before a value fails to serialize is not defined."""
    values = [pick_value(chance, is_json) for _ in keys]
    return [0 if value is UNSERIALIZABLE else value for value in values]


DJANGO_METHODS = ("get set set set add touch delete has_key incr decr get_many set_many set_many "
                  "delete_many get_or_set incr_version").split()
DJANGO_REDIS_METHODS = DJANGO_METHODS + (
    "ttl pttl persist expire pexpire expire_at pexpire_at keys iter_keys delete_pattern").split()
PATTERNS = ["*", "user:*", "user:?", "[ab]", "[^a]", "a*", "*\\*", "", "*x", "none"]


def django_calls(chance: random.Random, methods: list[str], now: int,
                 is_json: bool) -> Iterator[Call]:
    while True:
        method = "clear" if chance.random() < 0.004 else chance.choice(methods)
        version = chance.choice([None] * 5 + [2])
        key, value = chance.choice([*KEYS, 7]), pick_value(chance, is_json)
        some = chance.sample(KEYS, chance.randrange(4))
        timeout = chance.choice([{}, {}, *({"timeout": one} for one in (
            None, None, 0, -1, 7200, 7200.5, DAY, 400 * DAY))])
        seconds = chance.choice([0, -1, 7200, DAY, 400 * DAY])
        call = Call(method, (key,), {"version": version}, [(key, version)])
        if method in ("set", "add", "get_or_set"):
            value = 0 if method == "get_or_set" and callable(value) else value
            call.arguments, call.values = (key, value), [value]
            call.named |= timeout
            if method == "set" and "ttl" in methods and chance.random() < 0.3:
                call.named[chance.choice(["nx", "nx", "nx", "xx"])] = True
        elif method == "get":
            call.arguments = (key, "default")
        elif method == "has_key" and chance.random() < 0.2:
            call.arguments, call.keys = (INVALID_KEY,), []
        elif method == "touch":
            call.named |= timeout
        elif method in ("incr", "decr"):
            call.arguments = (key, chance.choice([1, 0, -5]))
        elif method == "incr_version":
            call.named, call.keys = {}, [(key, None), (key, 2)]
        elif method in ("expire", "pexpire"):
            call.arguments = (key, chance.choice([datetime.timedelta(seconds=seconds),
                                                  seconds * (1000 if method == "pexpire" else 1)]))
        elif method in ("expire_at", "pexpire_at"):
            when = now + (seconds if seconds > 0 else -DAY)
            call.arguments = (key, chance.choice([datetime.datetime.fromtimestamp(when),
                                                  when * (1000 if method == "pexpire_at" else 1)]))
        elif method.endswith("_many"):
            call.arguments, call.keys = (some,), [(one, version) for one in some]
            if method == "set_many":
                call.values = pick_values(chance, some, is_json)
                call.arguments = (dict(zip(some, call.values)),)
                call.named |= timeout
        elif method in ("keys", "iter_keys", "delete_pattern", "clear"):
            call.arguments = (chance.choice(PATTERNS),)
            call.keys = [(one, version) for one in KEYS]
            if method == "clear":
                call.arguments, call.named = (), {}
        yield call


CACHELIB_METHODS = ("get set set set add delete has inc dec get_many get_dict set_many set_many "
                    "delete_many unlink").split()


def cachelib_calls(chance: random.Random, is_json: bool) -> Iterator[Call]:
    while True:
        method = "clear" if chance.random() < 0.01 else chance.choice(CACHELIB_METHODS)
        key, value = chance.choice([*KEYS, 7]), pick_value(chance, is_json)
        some = chance.sample(KEYS, chance.randrange(4))
        timeout = chance.choice([None, None, 0, -1, -2, 7200, 7200.5, 400 * DAY,
                                 datetime.timedelta(days=1), "60"])
        if method in ("set", "add"):
            yield Call(method, (key, value), {"timeout": timeout}, [(key, None)], [value])
        elif method in ("inc", "dec"):
            yield Call(method, (key, chance.choice([1, 0, -5])), {}, [(key, None)])
        elif method == "set_many":
            values = pick_values(chance, some, is_json)
            yield Call(method, (dict(zip(some, values)),), {"timeout": timeout},
                       [(one, None) for one in some], values)
        elif method == "clear":
            yield from [Call(method, keys=[(one, None) for one in KEYS])] * 2
        elif method == "has" and chance.random() < 0.2:
            yield Call(method, (INVALID_KEY,))
        elif method in ("get", "has", "delete"):
            yield Call(method, (key,), {}, [(key, None)])
        else:
            yield Call(method, tuple(some + some[:1]), {}, [(one, None) for one in some])
