"""Serializers: how a client converts Python objects to JSON values and back."""

from __future__ import annotations

import base64
import dataclasses
import datetime
import decimal
import enum
import inspect
import re
import uuid
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple, Protocol, TypeVar

from . import _rukun, values

T = TypeVar("T")

_TAG = "$rukun"
_TAGGED_KEYS = {_TAG, "value"}
_ESCAPED = "dict"
_MAP = "map"
_MICROSECOND = datetime.timedelta(microseconds=1)
_DURATION = re.compile(r"(-?)PT(\d+)(?:\.(\d{1,6}))?S")


class Serializer(Protocol):
    """The `serializer` of a client. It converts messages, cache values, job results and memoized
    results. A value that is `bytes` or an `int` bypasses it, so counters keep working."""

    def encode(self, value: Any, /) -> Any:
        """Returns `value` as dicts, lists, strings, numbers, booleans and None."""

    def decode(self, value: Any, /) -> Any:
        """Reverses `encode`. Also receives the JSON values that other clients wrote."""


class Codec:
    """Converts user values to their wire form with a client's serializer, if it has one."""

    def __init__(self, serializer: Serializer | None):
        if serializer is not None and (isinstance(serializer, (type, str)) or not all(
                callable(getattr(serializer, name, None)) for name in ("encode", "decode"))):
            raise TypeError("serializer: expected an object with encode() and decode(), such as "
                            f"rukun.TypedSerializer(), got {serializer!r}")
        self.serializer = serializer

    def to_json(self, value: Any) -> Any:
        """Returns the value for a JSON field of a request."""
        if self.serializer is None or type(value) is int:
            return value
        return self.serializer.encode(value)

    def to_key(self, value: Any) -> Any:
        """Returns a JSON value that identifies an argument of a memoized function."""
        if isinstance(self.serializer, TypedSerializer):
            return _identity(self.to_json(value), value)
        return self.to_json(value)

    def from_json(self, value: Any) -> Any:
        """Returns the object for a JSON field of a response."""
        if self.serializer is None or type(value) in (int, bytes):
            return value
        return self.serializer.decode(value)

    def encode(self, value: Any) -> tuple[bytes, int]:
        """Returns the bytes to store and their encoding."""
        is_raw = isinstance(value, (bytes, bytearray, memoryview))
        return values.encode(value if is_raw else self.to_json(value))

    def decode(self, data: bytes, encoding: int) -> Any:
        return data if encoding == _rukun.RAW else self.from_json(values.decode(data, encoding))


class _Type(NamedTuple):
    name: str
    encode: Callable[[Any], Any]
    decode: Callable[[Any], Any]


class TypedSerializer:
    """Preserves datetime, date, time, timedelta, UUID, Decimal, sets, nested bytes and dictionary
    keys, and the dataclasses, Pydantic models and enums that are passed to it:

        client = rukun.Client(serializer=rukun.TypedSerializer(Order, Customer))

    Such a value is stored as {"$rukun": "UUID", "value": "..."}. Decoding creates only these
    types and never imports anything. A datetime keeps its UTC offset, but not its zone name."""

    def __init__(self, *classes: type):
        self._by_class = dict(_STANDARD)
        self._by_name = {known.name: known for known in (*_STANDARD.values(), _MAP_TYPE)}
        for cls in classes:
            self.register(cls)

    def register(self, cls: type[T], *, name: str | None = None,
                 encode: Callable[[T], Any] | None = None,
                 decode: Callable[[Any], T] | None = None) -> type[T]:
        """Adds a class and returns it, so this method also works as a class decorator.

        name: identifies the class in stored values. Default: its name, without the module.
        encode, decode: convert an instance to a supported value and back. Required unless the
            class is a dataclass, a Pydantic model or an enum."""
        if not isinstance(cls, type):
            raise TypeError(f"cannot register {cls!r}: pass a class")
        if encode is None or decode is None:
            if encode is not None or decode is not None:
                raise TypeError(f"cannot register {cls.__name__}: pass both encode and decode")
            encode, decode = _converters(cls)
        known = _Type(name or cls.__name__, encode, decode)
        taken = self._by_name.get(known.name)
        if known.name == _ESCAPED or (taken is not None and taken is not self._by_class.get(cls)):
            raise ValueError(f"cannot register {cls.__module__}.{cls.__qualname__}: the name "
                             f"{known.name!r} is taken; pass another one with name=")
        self._by_class[cls] = self._by_name[known.name] = known
        return cls

    def encode(self, value: Any) -> Any:
        try:
            return self._encode(value)
        except RecursionError:
            raise ValueError(f"cannot serialize a {type(value).__name__} that contains itself "
                             "or is nested too deeply") from None

    def _encode(self, value: Any) -> Any:
        known = self._by_class.get(type(value))
        if known is None:
            if value is None or isinstance(value, (str, int, float)):
                return value
            if isinstance(value, (list, tuple)):
                return [self._encode(item) for item in value]
            if isinstance(value, dict) and all(map(self._is_text, value)):
                items = {key: self._encode(item) for key, item in value.items()}
                return {_TAG: _ESCAPED, "value": items} if items.keys() == _TAGGED_KEYS else items
            known = _MAP_TYPE if isinstance(value, dict) else _standard_type(value)
        return {_TAG: known.name, "value": self._encode(known.encode(value))}

    def _is_text(self, key: Any) -> bool:
        return isinstance(key, str) and type(key) not in self._by_class

    def decode(self, value: Any) -> Any:
        if isinstance(value, list):
            return [self.decode(item) for item in value]
        if not isinstance(value, dict):
            return value
        if value.keys() != _TAGGED_KEYS or not isinstance(value[_TAG], str):
            return {key: self.decode(item) for key, item in value.items()}
        name, content = value[_TAG], value["value"]
        if name == _ESCAPED and isinstance(content, dict):
            return {key: self.decode(item) for key, item in content.items()}
        if name not in self._by_name:
            raise ValueError(f"cannot deserialize a value of type {name!r}: pass its class to "
                             "rukun.TypedSerializer()")
        content = self.decode(content)
        try:
            return self._by_name[name].decode(content)
        except (ArithmeticError, AttributeError, LookupError, TypeError, ValueError) as error:
            raise ValueError(f"cannot deserialize {content!r:.200} as {name}: {error}") from error


def _identity(encoded: Any, value: Any) -> Any:
    """The stored form is no key: it has an arbitrary order, and it masks secrets."""
    hidden = sorted(_hidden_fields(value))
    return {_TAG: "hidden", "value": [_sorted(encoded), hidden]} if hidden else _sorted(encoded)


def _sorted(encoded: Any) -> Any:
    if isinstance(encoded, list):
        return [_sorted(item) for item in encoded]
    if not isinstance(encoded, dict):
        return encoded
    items = {key: _sorted(encoded[key]) for key in sorted(encoded, key=str)}
    if items.keys() == _TAGGED_KEYS and items[_TAG] in (_MAP, "set", "frozenset") and \
            isinstance(items["value"], list):
        items["value"].sort(key=repr)
    return items


def _hidden_fields(value: Any, path: str = "") -> Iterator[list[str]]:
    """Yields the path and text of each Pydantic secret and excluded field within the value."""
    children: Iterable[tuple[Any, Any]] = ()
    if hasattr(type(value), "get_secret_value"):
        yield [path, repr(value.get_secret_value())]
    elif hasattr(type(value), "model_validate_json"):
        excluded = {name for name, field in type(value).model_fields.items() if field.exclude}
        yield from ([f"{path}/{name}", repr(item)] for name, item in value if name in excluded)
        children = value
    elif dataclasses.is_dataclass(type(value)):
        children = ((field.name, getattr(value, field.name, None))
                    for field in dataclasses.fields(value))
    elif isinstance(value, dict):
        children = value.items()
    elif isinstance(value, (list, tuple, set, frozenset)):
        children = enumerate(value)
    for name, child in children:
        yield from _hidden_fields(child, f"{path}/{name}")


def _hashable(item: Any) -> Any:
    """A tuple is stored as a list, which cannot be a key or a member of a set."""
    return tuple(map(_hashable, item)) if isinstance(item, list) else item


def _standard_type(value: Any) -> _Type:
    """Finds the type for an instance of a subclass, such as a datetime of a test clock."""
    for cls, known in _STANDARD.items():
        if isinstance(value, cls):
            return known
    raise TypeError(f"cannot serialize a value of type {type(value).__name__}: pass its class to "
                    "rukun.TypedSerializer() or to its register() method")


def _converters(cls: Any) -> tuple[Callable[[Any], Any], Callable[[Any], Any]]:
    if issubclass(cls, enum.Enum):
        return lambda member: member.value, cls
    if hasattr(cls, "model_validate_json"):
        return _model_converters(cls)
    if dataclasses.is_dataclass(cls):
        return _dataclass_converters(cls)
    raise TypeError(f"cannot register {cls.__name__}: it is not a dataclass, a Pydantic 2 model "
                    "or an enum; call register() with encode= and decode=")


def _model_converters(cls: Any) -> tuple[Callable[[Any], Any], Callable[[Any], Any]]:
    # A field's aliases for reading and writing can differ, so field names are safer. Pydantic
    # can read by field name from version 2.11.
    by_name = "by_name" in inspect.signature(cls.model_validate_json).parameters
    options = {"by_name": True, "by_alias": False} if by_name else {}
    return (lambda model: model.model_dump(mode="json", round_trip=True, by_alias=not by_name),
            lambda fields: cls.model_validate_json(values.to_json(fields), **options))


def _dataclass_converters(cls: Any) -> tuple[Callable[[Any], Any], Callable[[Any], Any]]:
    fields = dataclasses.fields(cls)

    def decode(stored: dict[str, Any]) -> Any:
        # Ignores unknown fields, which a newer version of the program may have written.
        present = [field for field in fields if field.name in stored.keys()]
        instance = cls(**{field.name: stored[field.name] for field in present if field.init})
        for field in present:
            if not field.init:
                object.__setattr__(instance, field.name, stored[field.name])
        return instance

    return lambda instance: {field.name: getattr(instance, field.name) for field in fields}, decode


def _format_duration(duration: datetime.timedelta) -> str:
    seconds, microseconds = divmod(abs(duration // _MICROSECOND), 10**6)
    fraction = f".{microseconds:06}" if microseconds else ""
    return f"{'-' if duration.days < 0 else ''}PT{seconds}{fraction}S"


def _parse_duration(text: str) -> datetime.timedelta:
    match = _DURATION.fullmatch(text)
    if match is None:
        raise ValueError("expected an ISO 8601 duration in seconds, such as PT1.5S")
    sign, seconds, fraction = match.groups("")
    return int(sign + seconds + fraction.ljust(6, "0")) * _MICROSECOND


def _iso_type(cls: Any) -> _Type:
    # Other languages write UTC as "Z", which Python reads only from version 3.11.
    return _Type(cls.__name__, cls.isoformat,
                 lambda text: cls.fromisoformat(text.replace("Z", "+00:00")))


#: A dictionary with keys that are not strings.
_MAP_TYPE = _Type(_MAP, lambda mapping: list(mapping.items()),
                  lambda pairs: {_hashable(key): item for key, item in pairs})
#: datetime comes before date, which is its base class.
_STANDARD: dict[type, _Type] = {
    datetime.datetime: _iso_type(datetime.datetime),
    datetime.date: _iso_type(datetime.date),
    datetime.time: _iso_type(datetime.time),
    datetime.timedelta: _Type("timedelta", _format_duration, _parse_duration),
    uuid.UUID: _Type("UUID", str, uuid.UUID),
    decimal.Decimal: _Type("Decimal", str, decimal.Decimal),
    set: _Type("set", list, lambda items: set(_hashable(items))),
    frozenset: _Type("frozenset", list, lambda items: frozenset(_hashable(items))),
    bytes: _Type("bytes", lambda data: base64.b64encode(data).decode(),
                 lambda text: base64.b64decode(text, validate=True)),
}
