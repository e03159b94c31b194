"""The keys of a job set's members. All SDKs compute the same: see docs/internals/sdk-formats.md."""

from __future__ import annotations

import hashlib
import json
import re
import struct
from collections.abc import Callable
from typing import Any

from ..._base import unset, values

KeyFunction = Callable[[Any], "str | int"]

_HASH_DIGITS = 24
_DIGEST_SIZE = 6
_MEMBER_HASH_DIGITS = 16
_EXACT_MAX = 2 ** 53
_may_have_float = re.compile(rb"\d[.eE]").search
_to_json = json.JSONEncoder(sort_keys=True, separators=(",", ":"), ensure_ascii=False).encode


def _portable_float(text: str) -> int | str:
    """Languages print floats differently, and JavaScript does not tell 1.0 from 1."""
    number = float(text)
    if number.is_integer() and abs(number) < _EXACT_MAX:
        return int(number)
    return "\0" + struct.pack(">d", number).hex()


class Keys:
    """The keys of one list of jobs, in order."""

    def __init__(self, key: KeyFunction | None):
        self._key = key
        self._occurrences: dict[str, int] = {}
        self._sum = 0

    @property
    def digest(self) -> int:
        """Identifies the keys so far, in any order."""
        return self._sum % (1 << 8 * _DIGEST_SIZE) + 1

    def add(self, data: Any, encoded: bytes, payload: dict[str, Any]) -> str:
        """encoded: the data as it is stored. payload: the same as a field of a request."""
        item = data.source if type(data) is values.Json else data
        key = self._hashed(data, encoded, payload) if self._key is None else \
            _text_of(self._key(item))
        self._sum += int.from_bytes(hashlib.sha256(key.encode()).digest()[:_DIGEST_SIZE], "big")
        return key

    def _hashed(self, data: Any, encoded: bytes, payload: dict[str, Any]) -> str:
        if "data" not in payload:
            canonical = b"b" + encoded
        else:
            value = json.loads(encoded, parse_float=_portable_float) \
                if _may_have_float(encoded) else payload["data"]
            if unset.may_be_in(encoded) and type(data) is values.Json:
                value = unset.stripped(value)
            canonical = b"j" + _to_json(value).encode(errors="surrogatepass")
        text = hashlib.sha256(canonical).hexdigest()[:_HASH_DIGITS]
        count = self._occurrences[text] = self._occurrences.get(text, 0) + 1
        return f"{text}-{count}"


def hash_of(key: str) -> str:
    """What a job's own set stores for the item with this key."""
    return hashlib.sha256(key.encode()).hexdigest()[:_MEMBER_HASH_DIGITS]


def keys_of(key: KeyFunction | None, key_by_data: bool) -> Keys | None:
    """Checks the options of `submit`."""
    if key is None:
        return Keys(None) if key_by_data else None
    if not callable(key):
        raise TypeError(f"key: expected a function, got {type(key).__name__}")
    if key_by_data:
        raise ValueError("pass either key or key_by_data, not both")
    return Keys(key)


def _text_of(key: object) -> str:
    if isinstance(key, bool) or not isinstance(key, (str, int)):
        raise TypeError(f"key: expected it to return a str or an int, got {type(key).__name__}")
    return key if isinstance(key, str) else str(int(key))
