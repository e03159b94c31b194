"""Fits the keys, TTLs and batches of a framework's cache into Rukun's limits."""

from __future__ import annotations

import hashlib
import re

from ... import errors

HASHED = "sha256:"
TTL_MAX = 365 * 86400.0
#: The integers that `cache.add` can change.
INT64 = range(-(1 << 63), 1 << 63)

_NAME_BYTES_MAX = 512
_PREFIX_BYTES_MAX = 256
_MANY_MAX = 1000


def name_of(text: str) -> str:
    """A name in Rukun is 1 to 512 bytes of UTF-8 without NUL. Any other text is hashed."""
    if text.isascii() and 0 < len(text) <= _NAME_BYTES_MAX and "\0" not in text:
        return text
    data = text.encode(errors="surrogatepass")
    if 0 < len(data) <= _NAME_BYTES_MAX and "\0" not in text and \
            data == text.encode(errors="replace"):
        return text
    return HASHED + hashlib.sha256(data).hexdigest()


def prefixed(prefix: str, key: object) -> str:
    """A hashed name keeps the prefix, so that an invalidation finds it."""
    name = f"{prefix}{key}"
    return name if (valid := name_of(name)) is name else prefix + valid


def check_prefix(prefix: str) -> str:
    if len(prefix.encode()) > _PREFIX_BYTES_MAX or "\0" in prefix:
        raise ValueError(f"key_prefix must have at most {_PREFIX_BYTES_MAX} bytes and no NUL, "
                         f"got {prefix!r}")
    return prefix


def is_hashed(name: str) -> bool:
    return name.startswith(HASHED) and re.fullmatch(HASHED + "[0-9a-f]{64}", name) is not None


def batches(names: list[str]) -> list[list[str]]:
    return [names[first:first + _MANY_MAX] for first in range(0, len(names), _MANY_MAX)]


def is_too_large(error: errors.Error) -> bool:
    """Whether a write was rejected because of the size of its value."""
    return isinstance(error, errors.TooLarge) or (
        isinstance(error, errors.OutOfBounds) and error.field == "value")
