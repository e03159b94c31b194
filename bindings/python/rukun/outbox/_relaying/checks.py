"""Applies the limits of queue.publish to a message, without a connection to the cluster."""

from __future__ import annotations

import json
from typing import Any

from ... import _rukun, errors
from ...queues.messages import HEADERS_MAX, HEADER_BYTES

_NAME_BYTES = 512
#: No JSON text grows more in msgpack than a float does, from 3 bytes to 9.
_GROWTH_MAX = 3
_DAY_MS = 86_400_000
#: The name of each option in the table, its name for the caller, and its maximum.
_NAMES = {"publish_id": "id", "group": "group", "unique": "unique", "tenant": "tenant",
          "fence_name": "fence_name"}
_NUMBERS = {"priority": ("priority", 9), "delay_ms": ("delay in ms", 30 * _DAY_MS),
            "ttl_ms": ("ttl in ms", 365 * _DAY_MS), "fence": ("fence", 2**53 - 1),
            "delay_max_ms": ("delay_max in ms", 30 * _DAY_MS)}


def check_topic(topic: str) -> None:
    _check_text(topic, "topic", 1, _NAME_BYTES)


def check_options(options: dict[str, Any]) -> None:
    for key in options.keys() & _NAMES.keys():
        _check_text(options[key], _NAMES[key], 1, _NAME_BYTES)
    for key in options.keys() & _NUMBERS.keys():
        number, (name, most) = options[key], _NUMBERS[key]
        if isinstance(number, bool) or not isinstance(number, int):
            raise TypeError(f"{name}: expected int, got {type(number).__name__}")
        if not 0 <= number <= most:
            raise _out_of_bounds(name, f"{number} is out of range (0 to {most})")
    if 10**8 <= options.get("deliver_at_ms", 0) < 10**11:
        raise _out_of_bounds("deliver_at", f"{options['deliver_at_ms'] // 1000} is before 1974; "
                                           "pass a Unix time, or use delay for a duration")
    if options.get("delay_ms") and options.get("deliver_at_ms"):
        raise errors.make(_rukun.EINVAL, "delay: cannot be combined with deliver_at; remove one "
                                         "of them", "delay")
    if 0 < options.get("ttl_ms", 0) <= options.get("delay_ms", 0):
        raise _out_of_bounds("ttl", "the message would expire before it is due; add the delay")
    if options.get("replace") and (options.keys() & {"group", "jobset"}
                                   or options["unique_scope"] != "acked"):
        raise errors.make(_rukun.EINVAL, "replace: cannot be combined with group, jobset or "
                                         "unique_until", "replace")
    if 0 < options.get("delay_max_ms", 0) < options.get("delay_ms", 0):
        raise errors.make(_rukun.EINVAL, "delay_max: must be at least the delay", "delay_max")
    if "fence_name" in options and not options.get("fence"):
        raise errors.make(_rukun.EINVAL, "fence: required when fence_name is set", "fence")
    headers = options.get("headers", {})
    if len(headers) > HEADERS_MAX:
        raise _out_of_bounds("headers", f"{len(headers)} given, but the limit is {HEADERS_MAX}")
    for name, value in headers.items():
        _check_text(name, "header name", 1, _NAME_BYTES)
        _check_text(value, f"header {name!r}", 0, HEADER_BYTES)


def check_data(data: bytes, encoding: int, size_max: int) -> None:
    size = len(data)
    if encoding != _rukun.RAW:
        try:
            _rukun.message_check((data, encoding))
        except errors.Invalid as error:
            raise errors.make(_rukun.EINVAL, f"data: {error}", "data") from None
        if size * _GROWTH_MAX > size_max:
            size = _packed_size(json.loads(data))
    if size > size_max:
        raise errors.make(_rukun.ESIZE, f"data: {size} bytes exceeds the limit of {size_max} "
                                        "(max_value_bytes); send a smaller value", "data")


def _out_of_bounds(name: str, problem: str) -> errors.Error:
    return errors.make(_rukun.ERANGE, f"{name}: {problem}", name.split()[0])


def _check_text(text: Any, name: str, least: int, most: int) -> None:
    if not isinstance(text, str):
        raise TypeError(f"{name}: expected str, got {type(text).__name__}")
    if "\0" in text:
        raise ValueError(f"{name}: must not contain a NUL character")
    size = len(text.encode())
    if not least <= size <= most:
        raise _out_of_bounds(name, f"{size} bytes given, but the allowed range is {least} to "
                                   f"{most}")


def _packed_size(value: Any) -> int:
    """The size of a JSON value in msgpack, which is the size that nodes limit."""
    if isinstance(value, str):
        size = len(value.encode())
        return size + (1 if size < 32 else 2 if size < 2**8 else 3 if size < 2**16 else 5)
    if value is None or isinstance(value, bool):
        return 1
    if isinstance(value, float):
        return 9
    if isinstance(value, int):
        bits = (value if value >= 0 else ~value << 1).bit_length()
        return 1 if -32 <= value < 128 else 1 + next(n for n in (1, 2, 4, 8) if bits <= 8 * n)
    size = 1 if len(value) < 16 else 3 if len(value) < 2**16 else 5
    if isinstance(value, dict):
        value = [*value, *value.values()]
    return size + sum(map(_packed_size, value))
