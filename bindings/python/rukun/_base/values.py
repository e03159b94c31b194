"""Values on their way: Python objects as JSON, bytes as they are; and durations."""

from __future__ import annotations

import datetime
import json
import math
from collections.abc import Iterable
from typing import Any, Union

from .. import _rukun

#: Seconds, or a timedelta.
Duration = Union[float, datetime.timedelta]

#: Longer waits than this are for ever as far as a process is concerned (a century).
_SECONDS_MAX = 100 * 366 * 86400
#: The year 2286. Today in milliseconds is a hundred times as much.
MOMENT_MAX = 10**10

#: json.dumps would make such an encoder for each call, which takes longer than to use it.
to_json = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode


class Json:
    """A value that is already encoded, so that no serializer applies to it.

    source: the object that a `Task` has encoded."""

    __slots__ = ("data", "source")

    def __init__(self, data: bytes, source: Any = None):
        self.data = data
        self.source = source

    def __repr__(self) -> str:
        return f"<rukun JSON {self.data[:200].decode(errors='replace')}>"


def encode(value: Any) -> tuple[bytes, int]:
    """bytes, bytearray and memoryview go raw, everything else as JSON.

    TypeError, ValueError: it has no JSON form (NaN, a set, an object of a class ...)."""
    if isinstance(value, bytes):
        return value, _rukun.RAW
    if isinstance(value, (bytearray, memoryview)):
        return bytes(value), _rukun.RAW
    return to_json(value).encode(), _rukun.JSON


def decode(data: bytes, encoding: int) -> Any:
    """The inverse; what others have put in as msgpack comes as Python objects, too."""
    if encoding == _rukun.JSON:
        return json.loads(data)
    if encoding == _rukun.MSGPACK:
        return _rukun.unpack(data)
    return data


def of_value(found: Any) -> Any:
    """Decodes a cache value of librukun."""
    return _rukun.value_object(found, json.loads)


def of_values(found: Any, keys: list[str]) -> dict[str, Any]:
    """Decodes the result of librukun's batch read of these keys."""
    objects: dict[str, Any] = _rukun.values_objects(found, keys, json.loads)
    return objects


def seconds(duration: Duration, name: str) -> float:
    """Validates the argument `name` and returns it in seconds."""
    if isinstance(duration, datetime.timedelta):
        duration = duration.total_seconds()
    if isinstance(duration, bool) or not isinstance(duration, (int, float)):
        raise TypeError(f"{name}: expected seconds or a timedelta, got {type(duration).__name__}")
    if math.isnan(duration) or duration < 0:
        raise ValueError(f"{name}: {duration} is not a valid duration in seconds")
    return duration


def milliseconds(duration: Duration, name: str) -> int:
    """Rounded up, so that nothing above zero becomes zero."""
    return math.ceil(min(seconds(duration, name), _SECONDS_MAX) * 1000 - 1e-6)


def positive(duration: Duration, name: str, remedy: str = "") -> int:
    """Milliseconds of a TTL or a time limit. librukun would take 0 for no limit."""
    if (span := milliseconds(duration, name)) == 0:
        raise ValueError(f"{name}: must be greater than 0, got {duration}"
                         + (remedy and f"; {remedy}"))
    return span


def optional(duration: Duration | None, name: str, remedy: str = "") -> int | None:
    """Like `positive`, for an option that None leaves unset."""
    return None if duration is None else positive(duration, name, remedy)


def optional_seconds(duration: Duration | None, name: str) -> float | None:
    return None if duration is None else positive(duration, name) / 1000


def function(given: Any, name: str, is_optional: bool = True) -> None:
    if not (callable(given) or (is_optional and given is None)):
        raise TypeError(f"{name}: expected a function, got {type(given).__name__}")


def event(given: Any, name: str) -> None:
    if given is not None and not all(hasattr(given, method) for method in ("is_set", "wait")):
        raise TypeError(f"{name}: expected an Event, got {type(given).__name__}")


def text(given: Any, name: str) -> None:
    """Validates an option for which an empty string must not mean None."""
    if given is not None and not isinstance(given, str):
        raise TypeError(f"{name}: expected str, got {type(given).__name__}")
    if given == "":
        raise ValueError(f"{name}: must not be empty; pass None for the default")


def wait_milliseconds(duration: Duration | None, name: str = "wait") -> int | None:
    """None stays None: for ever."""
    if duration is None or seconds(duration, name) > _SECONDS_MAX:
        return None
    return milliseconds(duration, name)


def number(value: int | None, name: str, least: int = 1) -> int | None:
    """Of what counts from 1. librukun takes a 0 as nothing given; with least=0 callers may, too."""
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, int):
        raise TypeError(f"{name}: expected int, got {type(value).__name__}")
    if value < least:
        raise ValueError(f"{name}: must be at least {least}, got {value}")
    return value


def moment(seconds: float, name: str) -> int:
    """A time in seconds since 1970, as milliseconds."""
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise TypeError(f"{name}: expected a datetime or a Unix time, got "
                        f"{type(seconds).__name__}; use delay for a duration")
    milliseconds(seconds, name)  # says what is no number of seconds
    if MOMENT_MAX < seconds < math.inf:
        raise ValueError(f"{name}: {seconds} is not a valid Unix time in seconds; is it in "
                         "milliseconds?")
    return math.ceil(min(seconds, MOMENT_MAX) * 1000 - 1e-6)


def several(given: Iterable[Any], name: str) -> list[Any]:
    """A text has items, too: its characters, which nobody means."""
    if isinstance(given, (str, bytes, bytearray)):
        raise TypeError(f"{name}: expected a list, got {type(given).__name__}")
    return list(given)


def texts(given: Iterable[str], name: str) -> list[str]:
    if not isinstance(given, Iterable):
        raise TypeError(f"{name}: expected str or a list of str, got {type(given).__name__}")
    for item in (found := several(given, name)):
        if not isinstance(item, str):
            raise TypeError(f"{name}: expected str, got {type(item).__name__}")
    return found


def options(**given: Any) -> dict[str, Any]:
    """Those that are not None."""
    return {name: value for name, value in given.items() if value is not None}
