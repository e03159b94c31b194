"""Converts the objects of one type to JSON and back, with Pydantic."""

from __future__ import annotations

import contextlib
import functools
import importlib
import inspect
import json
from typing import Any

from .. import _rukun
from .._base import equality, unset, values
from . import _fields

_PROBLEMS_MAX = 3
_to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


class Schema:
    """subject: what the values are, for error messages."""

    def __init__(self, kind: Any, subject: str):
        try:
            pydantic = importlib.import_module("pydantic")
            self._adapter = pydantic.TypeAdapter(kind)
        except (ImportError, AttributeError) as error:
            raise ImportError("rukun.Task needs Pydantic 2; install rukun[typed]") from error
        self._invalid: type[ValueError] = pydantic.ValidationError
        self._subject = subject
        # A field that has an alias only for reading is written with its name. From Pydantic 2.11.
        has_names = "by_name" in inspect.signature(self._adapter.validate_json).parameters
        self._options = {"by_name": True} if has_names else {}

    @functools.cached_property
    def _may_annotate(self) -> bool:
        """A type with forward references is complete only at its first use."""
        return _fields.may_annotate(self._adapter.core_schema)

    def encode(self, value: Any) -> values.Json:
        try:
            return self._encode(value, by_alias=True)
        except ValueError:
            with contextlib.suppress(ValueError):  # a plain dataclass does not show its aliases
                return self._encode(value, by_alias=False)
            raise

    def _encode(self, value: Any, by_alias: bool) -> values.Json:
        """Reads the JSON back, because Pydantic does not validate what it writes. It would also
        write a secret as asterisks, and NaN as null."""
        try:
            data = self._adapter.dump_json(value, by_alias=by_alias, round_trip=True,
                                           warnings=False)
        except ValueError as error:
            raise ValueError(f"{self._subject} has no JSON form: {error}") from error
        document = json.loads(data) if self._may_annotate else None
        if document is not None and _fields.annotate(value, document):
            data = _to_json(document).encode()
        received = self.decode(data)
        if not (value == received or equality.is_equal(value, received)):
            raise ValueError(f"{self._subject} is invalid: {_difference(value, received)}")
        if document is not None and (omitted := _fields.count_unset(value, document)) and (
                lost := omitted - _fields.count_unset(received, document)):
            kind, name = next(iter(lost))
            raise ValueError(f"{self._subject} is invalid: a reader would take the unset field "
                             f"{kind.__name__}.{name} as set; give it a value")
        return values.Json(data, value)

    def decode(self, data: bytes, encoding: int = _rukun.JSON) -> Any:
        try:
            if encoding == _rukun.MSGPACK:
                data = values.to_json(values.decode(data, encoding)).encode()
            document = None
            if unset.may_be_in(data):
                with contextlib.suppress(ValueError):  # Pydantic reports invalid JSON
                    data = _to_json(unset.stripped(document := json.loads(data))).encode()
            value = self._adapter.validate_json(data, **self._options)
            if document is not None:
                _fields.mark_unset(value, document)
            return value
        except self._invalid as error:
            raise ValueError(f"{self._subject} is invalid: {_problems(error)}") from None
        except TypeError as error:
            raise ValueError(f"{self._subject} has no JSON form: {error}") from error


def _parts(value: Any) -> dict[Any, Any]:
    if equality.has_fields(type(value)):
        return equality.fields_of(value)
    if isinstance(value, (list, tuple)):
        return dict(enumerate(value))
    return value if isinstance(value, dict) else {}


def _difference(sent: Any, received: Any, path: tuple[Any, ...] = ()) -> str:
    """Names the first field that would change, without its value."""
    place = f"{'.'.join(map(str, path))}: " if path else ""
    if type(sent) is not type(received) and {type(sent), type(received)} != {list, tuple}:
        return (f"{place}a reader would get {type(received).__name__} instead of "
                f"{type(sent).__name__}")
    others = _parts(received)
    for name, item in _parts(sent).items():
        if name in others and not equality.is_equal(item, others[name]):
            return _difference(item, others[name], (*path, name))
    return (f"{place}a reader would get another value; look for a secret or excluded field, or a "
            "validator that changes its input again")


def _problems(error: Any) -> str:
    """One line without the data, which may be secret."""
    return "; ".join(": ".join(filter(None, (".".join(map(str, each["loc"])), each["msg"])))
                     for each in error.errors()[:_PROBLEMS_MAX])
