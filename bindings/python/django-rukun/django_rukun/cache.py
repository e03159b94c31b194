"""Django's cache backend.

    CACHES = {"default": {
        "BACKEND": "django_rukun.RukunCache",
        "LOCATION": "10.0.0.1,10.0.0.2,10.0.0.3",
        "OPTIONS": {"cache": "shop"},
    }}

LOCATION: the endpoints. Default: RUKUN_ENDPOINTS.
OPTIONS: `cache` names the Rukun cache (default: "django"). The others go to `rukun.Client`.

Integers are stored natively, so incr() is atomic. Other values are pickled, as in Django's own
backends, so anyone who can write to the cache can run code in the application."""

from __future__ import annotations

import copy
import hashlib
import logging
import pickle
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

import rukun
from django.core.cache.backends.base import (  # type: ignore[import]
    DEFAULT_TIMEOUT, BaseCache)

from .clients import is_too_large, shared_client

T = TypeVar("T")

log = logging.getLogger("django_rukun")

_NAME_BYTES_MAX = 512
_MANY_MAX = 1000
_YEAR = 365 * 86400.0
_INT64 = range(-(1 << 63), 1 << 63)
_OUTAGES = (rukun.CannotConnect, rukun.Unavailable, rukun.OutcomeUnknown)


def _in_parts(write: Callable[[T], object], parts: Iterable[T]) -> None:
    """An error after the first part cannot report that nothing was done."""
    for index, part in enumerate(parts):
        try:
            write(part)
        except rukun.Error as error:
            if index > 0:
                error.outcome = "unknown"
            raise


def _batches(names: list[str]) -> list[list[str]]:
    return [names[first:first + _MANY_MAX] for first in range(0, len(names), _MANY_MAX)]


def _valid_name(text: str) -> str:
    """A name in Rukun is 1 to 512 bytes of UTF-8 without NUL. Any other text is hashed."""
    data = text.encode(errors="surrogatepass")
    if 0 < len(data) <= _NAME_BYTES_MAX and "\0" not in text and \
            data == text.encode(errors="replace"):
        return text
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


class RukunCache(BaseCache):  # type: ignore[misc]
    """The value of BACKEND in CACHES."""

    def __init__(self, location: str | Iterable[str], params: dict[str, Any]):
        super().__init__(params)
        if isinstance(location, str):
            location = location.replace(";", ",")  # Django's backends accept both
        self._endpoints = location or None
        self._options = dict(params.get("OPTIONS") or {})
        for name in ("MAX_ENTRIES", "CULL_FREQUENCY"):  # the cluster has its own limits
            self._options.pop(name, None)
        self._cache_name = self._options.pop("cache", "django")
        self._last_outage: rukun.Error | None = None

    @property
    def client(self) -> rukun.Client:
        """The client, for queues and other features."""
        return shared_client(self._endpoints, self._options)

    @property
    def _cache(self) -> rukun.Cache:
        return self.client.cache(self._cache_name)

    def lock(self, key: str, version: int | None = None, **options: Any) -> rukun.Lock:
        """Returns a distributed lock for the key. Takes the options of `rukun.Client.lock`."""
        name = f"{self._cache_name}/{self._key(key, version)}"
        if _valid_name(name) != name:
            name = f"{self._cache_name}/{_valid_name(name)}"
        return self.client.lock(name, **options)

    # --- keys, values and times

    def _key(self, key: Any, version: int | None) -> str:
        return _valid_name(self.make_and_validate_key(key, version=version))

    def _ttl(self, timeout: Any) -> float | None:
        """Returns seconds, or None for no expiry. With 0 or less the entry expires immediately."""
        if timeout is DEFAULT_TIMEOUT:
            timeout = self.default_timeout
        return None if timeout is None else min(float(timeout), _YEAR)

    @staticmethod
    def _packed(value: Any) -> Any:
        if type(value) is int and value in _INT64:
            return value
        return pickle.dumps(value, pickle.HIGHEST_PROTOCOL)

    @staticmethod
    def _unpacked(value: Any) -> Any:
        return pickle.loads(value) if isinstance(value, bytes) else value

    def _put(self, name: str, packed: Any, ttl: float | None, if_absent: bool = False) -> bool:
        """Returns False if the value is too large. A cache may drop any value, so that is no
        error, but the value that it was to replace must not stay."""
        try:
            self._cache.put(name, packed, ttl=ttl, if_absent=if_absent)
        except rukun.Error as error:
            if not is_too_large(error):
                raise
            log.warning("the value of %r is not cached: %s; cache a smaller value or raise the "
                        "limit", name, error)
            if not if_absent:
                self._cache.delete(name)
            return False
        return True

    def _get_batch(self, names: list[str]) -> dict[str, Any]:
        try:
            return self._cache.get_many(names)
        except rukun.TooLarge:  # the values do not fit in one response
            if len(names) == 1:
                raise
        middle = len(names) // 2
        return self._get_batch(names[:middle]) | self._get_batch(names[middle:])

    # --- Django's methods

    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        entry = self._cache.entry(self._key(key, version))
        return default if entry is None else self._unpacked(entry.value)

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> None:
        name, packed, ttl = self._key(key, version), self._packed(value), self._ttl(timeout)
        if ttl is not None and ttl <= 0:
            self._cache.delete(name)
        else:
            self._put(name, packed, ttl)

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> bool:
        name, packed, ttl = self._key(key, version), self._packed(value), self._ttl(timeout)
        if ttl is not None and ttl <= 0:
            return self._cache.entry(name) is None
        try:
            return self._put(name, packed, ttl, if_absent=True)
        except rukun.Exists:
            return False

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT,
              version: int | None = None) -> bool:
        name, ttl = self._key(key, version), self._ttl(timeout)
        if ttl is not None and ttl <= 0:
            return self._cache.delete(name)
        if ttl is not None:
            return self._cache.touch(name, ttl)
        while (entry := self._cache.entry(name)) is not None:
            try:
                self._cache.put(name, entry.value, if_version=entry.version)
                return True
            except rukun.VersionMismatch:
                continue  # another client changed it
        return False

    def delete(self, key: Any, version: int | None = None) -> bool:
        return self._cache.delete(self._key(key, version))

    def has_key(self, key: Any, version: int | None = None) -> bool:
        return self._cache.entry(self._key(key, version)) is not None

    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        name = self._key(key, version)
        if self._cache.entry(name) is None:
            raise ValueError(f"Key '{key}' not found")
        # If the counter has just expired, this creates a new one, which expires immediately.
        return self._cache.add(name, delta, ttl=0.001)

    def clear(self) -> None:
        self._cache.invalidate()

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        names = {self._key(key, version): key for key in keys}
        return {names[name]: self._unpacked(value) for batch in _batches(list(names))
                for name, value in self._get_batch(batch).items()}

    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: int | None = None) -> list[Any]:
        """Returns the keys whose values are too large."""
        keys, ttl = {self._key(key, version): key for key in data}, self._ttl(timeout)
        if ttl is not None and ttl <= 0:
            _in_parts(self._cache.delete_many, _batches(list(keys)))
            return []
        packed = {name: self._packed(data[key]) for name, key in keys.items()}
        try:
            self._cache.put_many(packed, ttl=ttl)
            return []
        except rukun.Error as error:
            if not is_too_large(error):
                raise
        try:
            return [key for name, key in keys.items() if not self._put(name, packed[name], ttl)]
        except rukun.Error as error:
            error.outcome = "unknown"
            raise

    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        _in_parts(self._cache.delete_many, _batches([self._key(key, version) for key in keys]))

    # --- Django's async methods. BaseCache builds several of them from aget() and aset(), which is
    # not atomic and takes a round trip for each key.

    async def _in_thread(self, method: Callable[..., T], *arguments: Any) -> T:
        """Concurrent calls queue up for one thread. Those that wait behind a call that finds the
        cluster down share its error, instead of each waiting for another deadline."""
        from asgiref.sync import sync_to_async  # type: ignore[import]
        known_outage = self._last_outage

        def call() -> T:
            if self._last_outage is not None and self._last_outage is not known_outage:
                raise copy.copy(self._last_outage)
            try:
                return method(*arguments)
            except _OUTAGES as error:
                # The waiting calls are never sent, so their outcome is known.
                kind = rukun.Unavailable if isinstance(error, rukun.OutcomeUnknown) else type(error)
                self._last_outage = kind(*error.args)
                self._last_outage.retryable = True
                raise

        result: T = await sync_to_async(call, thread_sensitive=True)()
        return result

    async def aget(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        return await self._in_thread(self.get, key, default, version)

    async def aset(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
                   version: int | None = None) -> None:
        await self._in_thread(self.set, key, value, timeout, version)

    async def aadd(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
                   version: int | None = None) -> bool:
        return await self._in_thread(self.add, key, value, timeout, version)

    async def atouch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT,
                     version: int | None = None) -> bool:
        return await self._in_thread(self.touch, key, timeout, version)

    async def adelete(self, key: Any, version: int | None = None) -> bool:
        return await self._in_thread(self.delete, key, version)

    async def ahas_key(self, key: Any, version: int | None = None) -> bool:
        return await self._in_thread(self.has_key, key, version)

    async def aincr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        return await self._in_thread(self.incr, key, delta, version)

    async def aclear(self) -> None:
        await self._in_thread(self.clear)

    async def aget_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        return await self._in_thread(self.get_many, keys, version)

    async def aset_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                        version: int | None = None) -> list[Any]:
        return await self._in_thread(self.set_many, data, timeout, version)

    async def adelete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        await self._in_thread(self.delete_many, keys, version)

    async def aincr_version(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        new_version: int = await self._in_thread(self.incr_version, key, delta, version)
        return new_version
