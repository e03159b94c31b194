"""A backend for `cachelib`, which Flask-Session and Flask-Caching use.

As with cachelib's Redis backend, an outage raises the client's error, here a `rukun.Error`."""

from __future__ import annotations

import contextlib
import datetime
import hashlib
import logging
from typing import Any

from cachelib.base import BaseCache  # type: ignore[import]
from cachelib.serializers import BaseSerializer  # type: ignore[import]

from .. import entries, errors
from .connection import failing_fast, open_cache, read

log = logging.getLogger("rukun")

_PREFIX_BYTES_MAX = 256


class RukunCache(BaseCache):  # type: ignore[misc]
    """Stores entries in the Rukun cache `cache`. Other options go to `rukun.Client`.

    Integers are stored natively, so `inc` is atomic. Other values go through `serializer`, which
    pickles them by default."""

    serializer = BaseSerializer()

    def __init__(self, url: str = "rukun://", default_timeout: int | datetime.timedelta = 300,
                 key_prefix: str | None = None, *, cache: str = "cachelib",
                 ignore_delete_many_errors: bool = True, **options: Any) -> None:
        BaseCache.__init__(self, default_timeout)
        self.ignore_delete_many_errors = ignore_delete_many_errors
        self.key_prefix = key_prefix or ""
        if len(self.key_prefix.encode()) > _PREFIX_BYTES_MAX or "\0" in self.key_prefix:
            raise ValueError(f"key_prefix must have at most {_PREFIX_BYTES_MAX} bytes and no NUL, "
                             f"got {key_prefix!r}")
        self._cache = open_cache(url, cache, options)

    def _name(self, key: str) -> str:
        """A hashed name keeps the prefix, so that `clear` finds it."""
        name = f"{self.key_prefix}{key}"
        if entries.name_of(name) == name:
            return name
        return self.key_prefix + entries.HASHED + hashlib.sha256(
            name.encode(errors="surrogatepass")).hexdigest()

    def _put(self, key: str, value: Any, timeout: Any, if_absent: bool) -> bool:
        name, seconds = self._name(key), self._normalize_timeout(timeout)
        if seconds < 0:  # The entry has expired already.
            if if_absent:
                return not self.has(key)
            self._cache.delete(name)
            return True
        is_native = type(value) is int and value in entries.INT64
        packed = value if is_native else self.serializer.dumps(value)
        try:
            if packed is not None:  # Otherwise, the serializer has logged its failure.
                self._cache.put(name, packed, ttl=min(seconds, entries.TTL_MAX) or None,
                                if_absent=if_absent)
                return True
        except errors.Exists:
            return False
        except errors.Error as error:
            if not entries.is_too_large(error):
                raise
            log.warning("a value in the cache %r is not stored: %s; store a smaller value or "
                        "raise the limit", self._cache.name, error)
        if not if_absent:  # The value that was to be replaced must not stay.
            self._cache.delete(name)
        return False

    @failing_fast
    def get(self, key: str) -> Any:
        value = self._cache._value_of(read(self._cache, self._name(key)))
        return value if value is None or type(value) is int else self.serializer.loads(value)

    @failing_fast
    def has(self, key: str) -> bool:
        return bool(read(self._cache, self._name(key))["found"])

    @failing_fast
    def set(self, key: str, value: Any, timeout: int | datetime.timedelta | None = None) -> bool:
        return self._put(key, value, timeout, if_absent=False)

    @failing_fast
    def add(self, key: str, value: Any, timeout: int | datetime.timedelta | None = None) -> bool:
        return self._put(key, value, timeout, if_absent=True)

    @failing_fast
    def delete(self, key: str) -> bool:
        return self._cache.delete(self._name(key))

    @failing_fast
    def clear(self) -> bool:
        """Deletes the keys that start with `key_prefix`."""
        self._cache.invalidate(self.key_prefix or None)
        return True

    @failing_fast
    def inc(self, key: str, delta: int = 1) -> int | None:
        """A new counter does not expire. Returns None if the value is not an integer."""
        with contextlib.suppress(errors.NotConvertible):
            return self._cache.add(self._name(key), delta)
        return None

    def dec(self, key: str, delta: int = 1) -> int | None:
        return self.inc(key, -delta)
