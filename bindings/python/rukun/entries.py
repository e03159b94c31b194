"""Fits the keys, TTLs and batches of a framework's cache into Rukun's limits."""

from __future__ import annotations

import hashlib
import re
from typing import Any

from . import errors
from .cache import Cache

HASHED = "sha256:"
TTL_MAX = 365 * 86400.0
#: The integers that `cache.add` can change.
INT64 = range(-(1 << 63), 1 << 63)

_NAME_BYTES_MAX = 512
_MANY_MAX = 1000


def name_of(text: str) -> str:
    """A name in Rukun is 1 to 512 bytes of UTF-8 without NUL. Any other text is hashed."""
    data = text.encode(errors="surrogatepass")
    if 0 < len(data) <= _NAME_BYTES_MAX and "\0" not in text and \
            data == text.encode(errors="replace"):
        return text
    return HASHED + hashlib.sha256(data).hexdigest()


def is_hashed(name: str) -> bool:
    return re.fullmatch(HASHED + "[0-9a-f]{64}", name) is not None


def batches(names: list[str]) -> list[list[str]]:
    return [names[first:first + _MANY_MAX] for first in range(0, len(names), _MANY_MAX)]


def get_batch(cache: Cache, names: list[str]) -> dict[str, Any]:
    try:
        return cache.get_many(names)
    except errors.TooLarge:  # the values do not fit in one response
        if len(names) == 1:
            raise
    middle = len(names) // 2
    return get_batch(cache, names[:middle]) | get_batch(cache, names[middle:])


def is_too_large(error: errors.Error) -> bool:
    """Whether a write was rejected because of the size of its value."""
    return isinstance(error, errors.TooLarge) or (
        isinstance(error, errors.OutOfBounds) and error.field == "value")
