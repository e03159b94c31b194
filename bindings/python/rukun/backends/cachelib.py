"""A backend for `cachelib`, which Flask-Session and Flask-Caching use.

As with cachelib's Redis backend, an outage raises the client's error, here a `rukun.Error`."""

from __future__ import annotations

import contextlib
import datetime
from collections.abc import Callable, Mapping
from typing import Any

from cachelib.base import BaseCache  # type: ignore[import]
from cachelib.serializers import BaseSerializer  # type: ignore[import]

from .. import errors
from ..caches._requests import entries
from ..caches._requests.cache_tags import OMITTED
from ._shared.connection import failing_fast, open_cache
from ._shared.store import Store


class RukunCache(BaseCache):  # type: ignore[misc]
    """Stores entries in the Rukun cache `cache`. Other options go to `rukun.Client`.

    Integers are stored natively, so `inc` is atomic. Other values go through `serializer`, which
    pickles them by default. `max_value_bytes` allows values above the size limit of one entry."""

    serializer = BaseSerializer()

    def __init__(self, url: str = "rukun://", default_timeout: int | datetime.timedelta = 300,
                 key_prefix: str | Callable[[], str] | None = None, *, cache: str = "cachelib",
                 ignore_delete_many_errors: bool = True, max_value_bytes: int | None = None,
                 **options: Any) -> None:
        BaseCache.__init__(self, default_timeout)
        self.ignore_delete_many_errors = ignore_delete_many_errors
        self.key_prefix: str | Callable[[], str] = key_prefix or ""
        if isinstance(self.key_prefix, str):
            entries.check_prefix(self.key_prefix)
        self._cache = open_cache(url, cache, options)
        self._store = Store(self._cache, max_value_bytes)

    def _prefix(self) -> str:
        prefix = self.key_prefix
        return prefix if isinstance(prefix, str) else entries.check_prefix(prefix())

    def _name(self, key: str) -> str:
        return entries.prefixed(self._prefix(), key)

    def _ttl(self, timeout: Any) -> float | None:
        """As on Redis, 0 and -1 mean no expiry. With less, the entry has expired already."""
        seconds: float = self._normalize_timeout(timeout)
        return None if seconds in (0, -1) else min(seconds, entries.TTL_MAX)

    def _packed(self, value: Any) -> Any:
        """Returns None if the serializer has failed, which it logs."""
        is_native = type(value) is int and value in entries.INT64
        return value if is_native else self.serializer.dumps(value)

    def _unpacked(self, value: Any) -> Any:
        return value if value is None or type(value) is int else self.serializer.loads(value)

    def _is_overridden(self, method: str) -> bool:
        """A subclass's own method for one key also applies to each key of a batch."""
        return getattr(getattr(self, method), "__func__", None) is not getattr(RukunCache, method)

    # A user's next request can reach another process, so all reads are linearizable.

    @failing_fast
    def get(self, key: str) -> Any:
        return self._unpacked(self._store.get(self._name(key), True))

    @failing_fast
    def get_many(self, *keys: str) -> list[Any]:
        if self._is_overridden("get"):
            return list(BaseCache.get_many(self, *keys))
        prefix = self._prefix()
        names = [entries.prefixed(prefix, key) for key in keys]
        found = self._store.get_many(list(dict.fromkeys(names)), True)
        return [self._unpacked(found.get(name)) for name in names]

    @failing_fast
    def has(self, key: str) -> bool:
        return self._store.get(self._name(key), True) is not None

    @failing_fast
    def set(self, key: str, value: Any, timeout: int | datetime.timedelta | None = None) -> bool:
        name, ttl, packed = self._name(key), self._ttl(timeout), self._packed(value)
        if packed is None or (ttl or 0) < 0:
            self._store.delete(name)  # The value that was to be replaced must not stay.
            return packed is not None
        return self._store.put(name, packed, ttl)

    @failing_fast
    def add(self, key: str, value: Any, timeout: int | datetime.timedelta | None = None) -> bool:
        name, ttl, packed = self._name(key), self._ttl(timeout), self._packed(value)
        if packed is None:
            return False
        return not self.has(key) if (ttl or 0) < 0 else self._store.add(name, packed, ttl)

    @failing_fast
    def set_many(self, mapping: Mapping[str, Any],
                 timeout: int | datetime.timedelta | None = None) -> list[str]:
        """Returns the keys that were stored."""
        if self._is_overridden("set"):
            return list(BaseCache.set_many(self, mapping, timeout))
        prefix, ttl = self._prefix(), self._ttl(timeout)
        names = {key: entries.prefixed(prefix, key) for key in mapping}
        packed = {names[key]: self._packed(value) for key, value in mapping.items()}
        if (ttl or 0) < 0:
            self._store.delete_many(list(packed))
            return list(mapping)
        failed = [name for name, value in packed.items() if value is None]
        self._store.delete_many(failed)
        failed += self._store.put_many(
            {name: value for name, value in packed.items() if value is not None}, ttl)
        return [key for key, name in names.items() if name not in failed]

    @failing_fast
    def delete(self, key: str) -> bool:
        return self._store.delete(self._name(key))

    @failing_fast
    def delete_many(self, *keys: str) -> list[str]:
        """Returns the keys that have no entry now, which are all of them."""
        if self._is_overridden("delete"):
            return list(BaseCache.delete_many(self, *keys))
        self._store.delete_many([self._name(key) for key in keys])
        return list(keys)

    def unlink(self, *keys: str) -> list[str]:
        return self.delete_many(*keys)

    @failing_fast
    def clear(self) -> bool:
        """Deletes the keys that start with `key_prefix`."""
        self._cache.invalidate(self._prefix() or OMITTED)
        return True

    @failing_fast
    def inc(self, key: str, delta: int = 1) -> int | None:
        """A new counter does not expire. Returns None if the value is not an integer."""
        with contextlib.suppress(errors.NotConvertible):
            return self._cache.add(self._name(key), delta)
        return None

    def dec(self, key: str, delta: int = 1) -> int | None:
        return self.inc(key, -delta)
