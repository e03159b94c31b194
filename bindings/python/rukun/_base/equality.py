"""Compares a value with what a serializer has made of it."""

from __future__ import annotations

import dataclasses
import datetime
import decimal
import functools
from collections.abc import Container
from typing import Any

_SEQUENCES = (list, tuple)
_SIMPLE = frozenset((str, int, bool, type(None)))


def is_model(kind: type) -> bool:
    """Whether it is a Pydantic 2 model. The SDK does not import Pydantic."""
    return hasattr(kind, "model_validate_json")


def has_fields(kind: type) -> bool:
    return is_model(kind) or dataclasses.is_dataclass(kind)


def zone_name(moment: datetime.datetime | datetime.time) -> str | None:
    """The IANA name of a zone of zoneinfo or pytz."""
    return getattr(moment.tzinfo, "key", None) or getattr(moment.tzinfo, "zone", None)


def fields_of(value: Any) -> dict[str, Any]:
    """What `==` can compare in a dataclass or a model."""
    if not is_model(type(value)):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    fields = {name: item for name, item in vars(value).items() if name in type(value).model_fields}
    return fields | (value.model_extra or {}) | (value.__pydantic_private__ or {})


def state_of(value: Any) -> dict[str, Any]:
    """Also the attributes that are no fields, except for the results of cached properties."""
    return {name: item for name, item in getattr(value, "__dict__", {}).items()
            if not isinstance(getattr(type(value), name, None), functools.cached_property)
            } | (fields_of(value) if has_fields(type(value)) else {})


def is_equal(sent: Any, received: Any, trusted: Container[type] = ()) -> bool:
    """Like `==`, but a tuple equals a list, NaN equals itself, and a time zone is its offset.

    trusted: classes whose instances are not compared."""
    kind = type(sent)
    if kind in trusted:
        return True
    if kind in _SIMPLE:
        return bool(sent == received)
    if kind not in (list, dict) and has_fields(kind):
        return type(received) is kind and is_equal(fields_of(sent), fields_of(received), trusted)
    if isinstance(sent, _SEQUENCES) and isinstance(received, _SEQUENCES):
        return len(sent) == len(received) and all(
            is_equal(item, other, trusted) for item, other in zip(sent, received))
    if isinstance(sent, dict) and isinstance(received, dict):
        # A subclass such as MultiDict can show less than it holds.
        return len(sent) == len(received) and all(
            type(key) in trusted or key in received and is_equal(item, received[key], trusted)
            for key, item in dict.items(sent))
    if kind in (set, frozenset) and any(type(item) in trusted for item in sent):
        return True
    if kind in (float, decimal.Decimal, datetime.datetime) and type(received) is kind and \
            str(sent) == str(received):
        return True
    return bool(sent == received)


def is_identical(sent: Any, received: Any) -> bool:
    """Whether nothing was lost, not even a type. Only a tuple may have become a list."""
    kind = type(sent)
    if kind in _SEQUENCES:
        return type(received) in _SEQUENCES and len(sent) == len(received) and \
            all(map(is_identical, sent, received))
    if kind is not type(received):
        return False
    if kind in (dict, set, frozenset):
        keys = {key: key for key in received}
        return len(sent) == len(keys) and all(
            key in keys and is_identical(key, keys[key])
            and (kind is not dict or is_identical(sent[key], received[key])) for key in sent)
    if kind in (datetime.datetime, datetime.time):
        return (str(sent), sent.fold, zone_name(sent)) == \
            (str(received), received.fold, zone_name(received))
    if kind in (float, decimal.Decimal):
        return str(sent) == str(received)
    if sent is received:
        return True
    has_eq = any("__eq__" in vars(base) for base in kind.__mro__[:-1])
    if has_fields(kind) or (not has_eq and hasattr(sent, "__dict__")):
        return is_identical(state_of(sent), state_of(received))
    return bool(sent == received)
