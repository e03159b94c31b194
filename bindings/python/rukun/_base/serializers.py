"""Serializers: how a client converts Python objects to JSON values and back."""

from __future__ import annotations

import base64
import contextlib
import copy
import dataclasses
import datetime
import decimal
import enum
import functools
import inspect
import json
import re
import uuid
from collections.abc import Callable
from typing import Any, Literal, NamedTuple, Protocol, TypeVar, get_origin

from .. import _rukun
from . import equality, unset, values

T = TypeVar("T")

_TAG = "$rukun"
_TAGGED_KEYS = {_TAG, "value"}
_ESCAPED = "dict"
_MAP = "map"
_SCALARS = frozenset((type(None), bool, int, float, str))
_PLAIN = _SCALARS | {list, tuple, dict}
_EMPTY_FACTORIES = (list, tuple, set, frozenset, dict)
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
        self.is_custom = serializer is not None and type(serializer) is not TypedSerializer

    def to_json(self, value: Any) -> Any:
        """Returns the value for a JSON field of a request."""
        if type(value) is values.Json:
            return json.loads(value.data)
        if self.serializer is None or type(value) is int:
            return value
        return self.serializer.encode(value)

    def to_key(self, value: Any) -> Any:
        """Returns a JSON value that identifies an argument of a memoized function."""
        if isinstance(self.serializer, TypedSerializer):
            return _sorted(self.to_json(value))  # the stored form has an arbitrary order
        return self.to_json(value)

    def is_lossless(self, value: Any) -> bool:
        """Whether the serializer's form of the value has all of it."""
        if self.serializer is None:
            return False
        try:
            stored = json.dumps(self.to_json(value), allow_nan=False)
            return equality.is_identical(value, self.from_json(json.loads(stored)))
        except Exception:  # a custom serializer can raise anything
            return False

    def has_fields_of(self, kind: type) -> bool:
        """Whether it is a dataclass or model that is registered with a `TypedSerializer`."""
        return isinstance(self.serializer, TypedSerializer) and \
            kind in self.serializer._by_class and equality.has_fields(kind)

    def from_json(self, value: Any) -> Any:
        """Returns the object for a JSON field of a response."""
        if self.serializer is None or type(value) in (int, bytes):
            return value
        return self.serializer.decode(value)

    def encode(self, value: Any) -> tuple[bytes, int]:
        """Returns the bytes to store and their encoding."""
        if type(value) is values.Json:
            return value.data, _rukun.JSON
        is_raw = isinstance(value, (bytes, bytearray, memoryview))
        return values.encode(value if is_raw else self.to_json(value))

    @staticmethod
    def value_fields(data: bytes, encoding: int) -> dict[str, Any]:
        """The result of `encode` as a field of `cache.put`."""
        if encoding == _rukun.JSON:
            return {"value": values.decode(data, encoding)}
        return {"value_base64": base64.b64encode(data).decode()}

    def decode(self, data: bytes, encoding: int) -> Any:
        return data if encoding == _rukun.RAW else self.from_json(values.decode(data, encoding))

    def decode_job(self, data: bytes, encoding: int) -> Any:
        """For a job's data or result, which a `Task` may have written."""
        if encoding == _rukun.RAW or not unset.may_be_in(data):
            return self.decode(data, encoding)
        return self.from_json(unset.stripped(values.decode(data, encoding)))


class _Type(NamedTuple):
    name: str
    encode: Callable[[Any], Any]
    decode: Callable[[Any], Any]


class TypedSerializer:
    """Preserves datetime, date, time, timedelta, UUID, Decimal, sets, nested bytes and dictionary
    keys, and the dataclasses, Pydantic models and enums that are passed to it:

        client = rukun.Client(serializer=rukun.TypedSerializer(Order, Customer))

    Such a value is stored as {"$rukun": "UUID", "value": "..."}. Decoding creates only these
    types and never imports anything. A datetime keeps its UTC offset, but not its zone name.

    A value that would not come back equal raises ValueError when it is written."""

    def __init__(self, *classes: type):
        self._by_class = dict(_STANDARD)
        self._by_name = {known.name: known for known in (*_STANDARD.values(), _MAP_TYPE)}
        self._scalars = _SCALARS  # the types that are stored as they are
        self._custom: set[type] = set()  # the application answers for their converters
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
        is_custom = encode is not None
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
        self._scalars -= {cls}
        (self._custom.add if is_custom else self._custom.discard)(cls)
        return cls

    def encode(self, value: Any) -> Any:
        try:
            kinds: set[type] = set()
            encoded = self._encode(value, kinds, True)
            if kinds.issubset(_PLAIN.union(_STANDARD, self._custom)):
                return encoded
            if (loss := self._loss(value, encoded)) and any(map(equality.is_model, kinds)):
                # Pydantic can need the defaults to choose the member of a union.
                encoded = self._encode(value, kinds, False)
                loss = self._loss(value, encoded)
        except RecursionError:
            raise ValueError(f"cannot serialize a {type(value).__name__} that contains itself "
                             "or is nested too deeply") from None
        if loss:
            raise ValueError(
                f"cannot serialize this {type(value).__name__}: {loss}; look for a union without a "
                "discriminator, a subclass, a validator that changes its input again, or a secret, "
                "excluded or private field, or call register() with encode= and decode=")
        return encoded

    def _loss(self, value: Any, encoded: Any) -> str | None:
        """The text quotes no data, which may be secret."""
        try:
            received = self.decode(json.loads(json.dumps(encoded)))
        except RecursionError:
            raise
        except Exception as error:  # a constructor or validator can raise anything
            return f"reading it would raise {type(error.__cause__ or error).__name__}"
        if equality.is_equal(value, received, self._custom):
            return None
        return "a reader would get a different value"

    def _encode(self, value: Any, kinds: set[type], omits_defaults: bool) -> Any:
        """Adds the types that it meets to `kinds`."""
        kinds.add(kind := type(value))
        known = self._by_class.get(kind)
        if known is None:
            scalars = self._scalars
            if value is None or isinstance(value, (str, int, float)):
                return value
            if isinstance(value, (list, tuple)):
                return [item if type(item) in scalars else
                        self._encode(item, kinds, omits_defaults) for item in value]
            if isinstance(value, dict) and self._has_text_keys(value):
                items = {key: item if type(item) in scalars else
                         self._encode(item, kinds, omits_defaults) for key, item in value.items()}
                return {_TAG: _ESCAPED, "value": items} if items.keys() == _TAGGED_KEYS else items
            known = _MAP_TYPE if isinstance(value, dict) else _standard_type(value)
        if omits_defaults and equality.is_model(kind) and kind not in self._custom:
            content = _dump_model(value, _unset_defaults(value))
        else:
            content = known.encode(value)
        return {_TAG: known.name, "value": self._encode(content, kinds, omits_defaults)}

    def _has_text_keys(self, mapping: dict[Any, Any]) -> bool:
        for kind in set(map(type, mapping)):
            if not issubclass(kind, str) or kind in self._by_class:
                return False
        return True

    def decode(self, value: Any) -> Any:
        if isinstance(value, list):
            return [item if type(item) in _SCALARS else self.decode(item) for item in value]
        if not isinstance(value, dict):
            return value
        if value.keys() != _TAGGED_KEYS or not isinstance(value[_TAG], str):
            return {key: item if type(item) in _SCALARS else self.decode(item)
                    for key, item in value.items()}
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
        return lambda member: member.value, functools.partial(_enum_member, cls)
    if equality.is_model(cls):
        return _dump_model, functools.partial(_load_model, cls)
    if dataclasses.is_dataclass(cls):
        return _dataclass_converters(cls)
    raise TypeError(f"cannot register {cls.__name__}: it is not a dataclass, a Pydantic 2 model "
                    "or an enum; call register() with encode= and decode=")


def _enum_member(cls: Any, stored: Any) -> Any:
    with contextlib.suppress(ValueError):
        return cls(stored)
    return cls(_hashable(stored))


@functools.cache
def _reads_by_name(cls: Any) -> bool:
    """A field's aliases for reading and writing can differ, so field names are safer. Pydantic
    can read by field name from version 2.11."""
    return "by_name" in inspect.signature(cls.model_validate_json).parameters


def _dump_model(model: Any, exclude: dict[Any, Any] | None = None) -> Any:
    cls: Any = type(model)
    return model.model_dump(mode="json", round_trip=True, exclude=exclude or None,
                            by_alias=not _reads_by_name(cls))


def _load_model(cls: Any, fields: Any) -> Any:
    options = {"by_name": True, "by_alias": False} if _reads_by_name(cls) else {}
    return cls.model_validate_json(values.to_json(fields), **options)


def _unset_defaults(value: Any) -> dict[Any, Any]:
    """The fields to omit, so that they are unset for the reader too, as Pydantic's `exclude`."""
    if getattr(type(value), "__pydantic_root_model__", False):
        return _unset_defaults(value.root)
    if equality.is_model(type(value)):
        found = {name: _is_unset_default(value, name) or _unset_defaults(vars(value).get(name))
                 for name in type(value).model_fields}
    elif isinstance(value, (list, tuple, dict)):
        found = {key: _unset_defaults(item) for key, item in (
            value.items() if isinstance(value, dict) else enumerate(value))}
    else:
        return {}
    return {key: omitted for key, omitted in found.items() if omitted}


def _is_unset_default(model: Any, name: str) -> bool:
    """A literal stays, because it is the tag of a union. So does a default such as the time."""
    field = type(model).model_fields[name]
    if name in model.model_fields_set or get_origin(field.annotation) is Literal:
        return False
    default = field.default_factory() if field.default_factory in _EMPTY_FACTORIES else \
        field.default
    return equality.is_equal(vars(model).get(name), default)


def _dataclass_converters(cls: Any) -> tuple[Callable[[Any], Any], Callable[[Any], Any]]:
    names = [field.name for field in dataclasses.fields(cls)]
    parameters = {field.name for field in dataclasses.fields(cls) if field.init}

    def decode(stored: dict[str, Any]) -> Any:
        # Ignores unknown fields, which a newer version of the program may have written.
        arguments = stored if stored.keys() <= parameters else {
            name: value for name, value in stored.items() if name in parameters}
        instance = cls(**copy.deepcopy(arguments) if hasattr(cls, "__post_init__") else arguments)
        for name in names:  # The constructor may have changed them a second time.
            if name in stored and not (name in parameters and (
                    (own := getattr(instance, name)) is stored[name] or
                    equality.is_equal(own, stored[name]))):
                object.__setattr__(instance, name, stored[name])
        return instance

    return equality.fields_of, decode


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
