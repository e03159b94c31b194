"""Seeded values for the oracles of memoize and TypedSerializer.

Each builder takes one of two inputs, "a" or "b", and hides it somewhere in a value. Its reader
finds the input again, as an application's function would."""

import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import random
import types
import typing
import uuid
import zoneinfo
from collections.abc import Callable
from typing import Any, Literal, NamedTuple

import pydantic
import rukun
from werkzeug.datastructures import MultiDict


class Shape(NamedTuple):
    build: Callable[[Any], Any]
    read: Callable[[Any], Any]


class Pair(NamedTuple):
    first: Any


class OtherPair(NamedTuple):
    first: Any


class Private:
    def __init__(self, item: Any):
        self._item = item

    def get(self) -> Any:
        return self._item


class Tagged(str):
    tag: Any


class Safe(str):
    __slots__ = ()

    def __repr__(self) -> str:
        return "safe"


class Masked(int):
    """It hides its value from `int()`."""

    def __int__(self) -> int:
        return 0


class Noted(float):
    __slots__ = ("note",)


class Number(enum.IntEnum):
    ONE = 1


class Corner(enum.Enum):
    a = (0, 0)
    b = (0, 1)


@dataclasses.dataclass
class Box:
    item: Any

    def __call__(self) -> Any:
        return self.item


@dataclasses.dataclass
class Taxed:
    cents: int
    notes: list[Any]

    def __post_init__(self) -> None:
        self.cents = self.cents * 12 // 10
        self.notes.append("taxed")


@dataclasses.dataclass
class WithSecret:
    secret: dataclasses.InitVar[Any] = None

    def __post_init__(self, secret: Any) -> None:
        self.hidden = secret


class Created(pydantic.BaseModel):
    id: int = 7


class Deleted(pydantic.BaseModel):
    id: int = 7


class Archived(pydantic.BaseModel):
    id: int = 7
    is_archived: bool = True


class Cat(pydantic.BaseModel):
    kind: Literal["cat"] = "cat"


class Dog(pydantic.BaseModel):
    kind: Literal["dog"] = "dog"


class Patch(pydantic.BaseModel):
    title: str | None = None
    tags: list[str] = pydantic.Field(default_factory=list)


class Model(pydantic.BaseModel):
    anything: Any = None
    event: Created | Deleted | Archived | None = None
    pet: Cat | Dog = pydantic.Field(Cat(), discriminator="kind")
    patches: dict[str, list[Patch]] = {}
    password: pydantic.SecretStr | None = None
    excluded: str = pydantic.Field("", exclude=True)
    _private: Any = None


class Doubled(pydantic.BaseModel):
    text: str

    @pydantic.field_validator("text")
    @classmethod
    def double(cls, text: str) -> str:
        return text * 2


def serializer() -> rukun.TypedSerializer:
    return rukun.TypedSerializer(Corner, Box, Taxed, WithSecret, Model, Doubled, Patch)


def _with(thing: Any, **attributes: Any) -> Any:
    for name, value in attributes.items():
        setattr(thing, name, value)
    return thing


def _choice(a: Any, b: Any, read: Callable[[Any], Any] = repr) -> Shape:
    return Shape(lambda text: {"a": a, "b": b}[text], read)


def _at(zone: str) -> datetime.datetime:
    return datetime.datetime(2030, 1, 2, tzinfo=zoneinfo.ZoneInfo(zone))


def _closure(item: Any) -> Callable[[], Any]:
    return lambda: item


def _same(item: Any) -> Any:
    return item


#: A serializer may lose what these hide, because the two values are equal.
EQUAL_LEAVES = [
    _choice(1, True), _choice(1, 1.0), _choice(1, Number.ONE), _choice(Pair(1), OtherPair(1)),
    _choice(_at("Europe/Berlin"), _at("Europe/Paris"), lambda moment: str(moment.tzinfo)),
    _choice(collections.OrderedDict(x=1, y=2), collections.OrderedDict(y=2, x=1), list),
    Shape(lambda text: _with(Tagged("x"), tag=text), lambda value: value.tag),
    _choice("x", Safe("x"), type), Shape(Safe, str.upper), _choice(Masked(1), Masked(2), hex),
    Shape(lambda text: _with(Noted(1), note=text), lambda value: value.note),
    _choice(collections.Counter("xy"), collections.Counter("yx"), list),
    _choice(collections.defaultdict(int), collections.defaultdict(list)),
    Shape(lambda text: _with(collections.OrderedDict(), tag=text), lambda value: value.tag),
    Shape(WithSecret, lambda value: value.hidden)]
LEAVES = [
    Shape(str, str), Shape(str.encode, bytes), _choice(None, "null"), _choice(0.0, -0.0),
    _choice({1: 0}, {"1": 0}), _choice(decimal.Decimal("1.0"), decimal.Decimal("1.00")),
    _choice(uuid.UUID(int=1), str(uuid.UUID(int=1))), _choice(int, float), _choice(random, enum),
    _choice({1, 2}, frozenset({1, 2})), Shape(Corner.__getitem__, repr),
    _choice(datetime.date(2030, 1, 2), "2030-01-02"),
    Shape(lambda text: MultiDict([("size", "S"), ("size", text)]),
          lambda value: value["size"] if type(value) is dict else value.getlist("size")),
    Shape(lambda text: type("Local", (), {"tag": text}), lambda kind: kind.tag),
    Shape(lambda text: text.upper, lambda method: method()),
    Shape(lambda text: Taxed(2075, [text]), repr),
    Shape(lambda text: Doubled(text=text), repr),
    _choice(Model(event=Created()), Model(event=Deleted())),
    _choice(Model(event=Created()), Model(event=Archived()), lambda model: type(model.event)),
    _choice(Model(pet=Cat()), Model(pet=Dog())),
    _choice(*(Model(patches={"k": [patch]}) for patch in (Patch(), Patch(title=None, tags=[]))),
            read=lambda model: model.model_dump(exclude_unset=True)),
    Shape(lambda text: Model(password=text), lambda model: model.password.get_secret_value()),
    Shape(lambda text: Model(excluded=text), lambda model: model.excluded),
    Shape(lambda text: _with(Model(), _private=text), lambda model: model._private)]
CONTAINERS = [
    Shape(lambda item: [item], lambda value: value[0]),
    Shape(Pair, lambda value: value[0]),
    Shape(lambda item: {"k": item}, lambda value: value["k"]),
    Shape(lambda item: {(1, 2): item}, lambda value: value[1, 2]),
    Shape(Box, lambda value: value.item),
    Shape(lambda item: Model(anything=item), lambda value: value.anything),
    Shape(Private, Private.get),
    Shape(lambda item: Private(item).get, lambda method: method()),
    Shape(lambda item: types.SimpleNamespace(item=item), lambda value: value.item),
    Shape(_closure, lambda function: function()),
    Shape(lambda item: functools.partial(_same, item), lambda function: function())]


def _nested(outer: Shape, inner: Shape) -> Shape:
    return Shape(lambda text: outer.build(inner.build(text)),
                 lambda value: inner.read(outer.read(value)))


def shapes(leaves: list[Shape], seed: int, count: int) -> list[Shape]:
    """Each leaf by itself and in each container, and `count` deeper ones."""
    choose = random.Random(seed).choice
    pairs = [_nested(outer, leaf) for leaf in leaves for outer in CONTAINERS]
    return [*leaves, *pairs, *(_nested(choose(CONTAINERS), _nested(choose(CONTAINERS),
                                                                   choose(pairs)))
                               for _ in range(count))]


class Aliased(pydantic.BaseModel, extra="forbid"):
    both: int = pydantic.Field(0, alias="Both")
    written: int = pydantic.Field(0, serialization_alias="Written")
    read: int = pydantic.Field(0, validation_alias="Read")
    differs: int = pydantic.Field(0, validation_alias="in", serialization_alias="out")
    id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)
    pet: Cat | Dog = pydantic.Field(Cat(), discriminator="kind")


class Frozen(pydantic.BaseModel, frozen=True):
    id: int
    note: str = ""


@dataclasses.dataclass
class Annotated:
    id: typing.Annotated[int, pydantic.Field(serialization_alias="Id")]


def typed(choose: random.Random, depth: int) -> tuple[Any, Callable[[], Any]]:
    """A type for `Task`, and a builder of its values. Their models have random fields set."""
    def some(kind: Any, **given: Any) -> Any:
        return kind(**{name: item for name, item in given.items() if choose.random() < 0.5})

    if depth == 0:
        return choose.choice([
            (Patch, lambda: some(Patch, title=None, tags=[])), (Annotated, lambda: Annotated(1)),
            (Aliased, lambda: some(Aliased, Both=1, written=2, Read=3, pet=Dog(), **{"in": 4})),
            (frozenset[Frozen], lambda: frozenset(
                choose.choice([Frozen(id=id), Frozen(id=id, note="")]) for id in range(9)))])
    kind, build = typed(choose, depth - 1)
    model = pydantic.create_model("Outer", other=(int, 0), item=(kind, pydantic.Field(
        **choose.choice([{}, {"serialization_alias": "Item"}]))))
    box, root = dataclasses.make_dataclass("Box", [("item", kind)]), pydantic.RootModel[kind]
    return choose.choice([
        (list[kind], lambda: [build(), build()]), (tuple[int, kind], lambda: (1, build())),
        (dict[int, kind], lambda: {2: build(), 1: build()}), (kind | None, build),
        (model, lambda: model(item=build())), (box, lambda: box(build())),
        (root, lambda: root(build()))])


def set_fields(value: Any) -> Any:
    """Which fields each model within the value has set."""
    if isinstance(value, pydantic.BaseModel):
        return sorted(value.model_fields_set), set_fields(vars(value))
    if isinstance(value, frozenset):
        return set_fields(sorted(value, key=repr))
    if isinstance(value, dict) or dataclasses.is_dataclass(value):
        return set_fields(list(getattr(value, "__dict__", value).values()))
    return list(map(set_fields, value)) if isinstance(value, (list, tuple)) else None
