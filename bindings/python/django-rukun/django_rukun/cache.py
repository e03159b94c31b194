"""Django's cache backend.

    CACHES = {"default": {
        "BACKEND": "django_rukun.RukunCache",
        "LOCATION": "10.0.0.1,10.0.0.2,10.0.0.3",
        "OPTIONS": {"cache": "shop"},
    }}

LOCATION: the endpoints, or rukun:// URLs. Default: RUKUN_ENDPOINTS.
OPTIONS: `cache` names the Rukun cache (default: "django"). Those of django-redis, such as
    IGNORE_EXCEPTIONS, are accepted. The others go to `rukun.Client`.

Integers are stored natively, so incr() is atomic. Other values are pickled, as in Django's own
backends, so anyone who can write to the cache can run code in the application."""

from __future__ import annotations

import copy
import datetime
import logging
import pickle
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

import rukun
from django.core.cache.backends.base import (  # type: ignore[import]
    DEFAULT_TIMEOUT, BaseCache)
from django.utils.module_loading import import_string  # type: ignore[import]
from rukun import entries

from . import cache_options, locks, patterns, scanning
from .clients import shared_client
from .ignoring import ignorable

T = TypeVar("T")

log = logging.getLogger("django_rukun")

_HASHES_AND_SETS = frozenset(
    "hdel hexists hget hgetall hkeys hlen hset sadd scard sdiff sdiffstore sinter sinterstore "
    "sismember smembers smismember smove spop srandmember srem sscan sscan_iter sunion "
    "sunionstore".split())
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


class NotSupported(AttributeError, NotImplementedError):
    """A method of django-redis that Rukun lacks. `hasattr` is false for it."""


class RukunCache(BaseCache):  # type: ignore[misc]
    """The value of BACKEND in CACHES."""

    def __init__(self, location: str | Iterable[str], params: dict[str, Any]):
        super().__init__(params)
        self._options = cache_options.parse(location, params.get("OPTIONS") or {})
        self._reverse_key = params.get("REVERSE_KEY_FUNCTION")
        self._last_outage: rukun.Error | None = None

    @property
    def client(self) -> rukun.Client:
        """The client, for queues and other features."""
        return shared_client(self._options.endpoints, self._options.client)

    @property
    def _cache(self) -> rukun.Cache:
        return self.client.cache(self._options.cache_name)

    def lock(self, key: str, version: int | None = None, timeout: float | None = None,
             sleep: float | None = None, blocking: bool | None = None,
             blocking_timeout: float | None = None, *, thread_local: bool | None = None,
             **options: Any) -> Any:
        """Returns a distributed lock for the key. Takes either the arguments of django-redis or
        the options of `rukun.Client.lock`."""
        name = f"{self._options.cache_name}/{self._key(key, version)}"
        if entries.name_of(name) != name:
            name = f"{self._options.cache_name}/{entries.name_of(name)}"
        return locks.create(self.client, name, timeout, sleep, blocking, blocking_timeout,
                            thread_local, options)

    def __getattr__(self, name: str) -> Any:
        if name in _HASHES_AND_SETS:
            raise NotSupported(f"cache.{name} is not supported: Rukun has no hashes or sets; store "
                               "a dict or set as one value, or use one key for each member")
        raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")

    # --- keys, values and times

    def _key(self, key: Any, version: int | None) -> str:
        return entries.name_of(self.make_and_validate_key(key, version=version))

    def _ttl(self, timeout: Any) -> float | None:
        """Returns seconds, or None for no expiry. With 0 or less the entry expires immediately."""
        if timeout is DEFAULT_TIMEOUT:
            timeout = self.default_timeout
        return None if timeout is None else min(float(timeout), entries.TTL_MAX)

    def _packed(self, value: Any, name: str, key: Any, version: int | None) -> Any:
        if type(value) is int and value in entries.INT64:
            return value
        pickled = pickle.dumps(value, pickle.HIGHEST_PROTOCOL)
        if entries.is_hashed(name):
            return scanning.with_key(pickled, self.make_key(key, version=version))
        return pickled

    @staticmethod
    def _unpacked(value: Any) -> Any:
        return pickle.loads(value) if isinstance(value, bytes) else value

    def _put(self, name: str, packed: Any, ttl: float | None, if_absent: bool = False) -> bool:
        """Returns False if the value is too large. A cache may drop any value, so that is no
        error, but the value that it was to replace must not stay."""
        try:
            self._cache.put(name, packed, ttl=ttl, if_absent=if_absent)
        except rukun.Error as error:
            if not entries.is_too_large(error):
                raise
            log.warning("the value of %r is not cached: %s; cache a smaller value or raise the "
                        "limit", name, error)
            if not if_absent:
                self._cache.delete(name)
            return False
        return True

    # --- Django's methods

    @ignorable(lambda key, default=None, version=None: default)
    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        entry = self._cache.entry(self._key(key, version))
        return default if entry is None else self._unpacked(entry.value)

    @ignorable()
    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None, *, nx: bool = False) -> bool:
        """With `nx`, it works like `add`. Returns whether the value was stored."""
        if nx:
            return self.add(key, value, timeout, version)
        name, ttl = self._key(key, version), self._ttl(timeout)
        packed = self._packed(value, name, key, version)
        if ttl is not None and ttl <= 0:
            return self._cache.delete(name)
        return self._put(name, packed, ttl)

    @ignorable()
    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> bool:
        name, ttl = self._key(key, version), self._ttl(timeout)
        packed = self._packed(value, name, key, version)
        if ttl is not None and ttl <= 0:
            return self._cache.entry(name) is None
        try:
            return self._put(name, packed, ttl, if_absent=True)
        except rukun.Exists:
            return False

    @ignorable()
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

    @ignorable()
    def delete(self, key: Any, version: int | None = None) -> bool:
        return self._cache.delete(self._key(key, version))

    @ignorable()
    def has_key(self, key: Any, version: int | None = None) -> bool:
        return self._cache.entry(self._key(key, version)) is not None

    @ignorable()
    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        name = self._key(key, version)
        if self._cache.entry(name) is None:
            raise ValueError(f"Key '{key}' not found")
        # If the counter has just expired, this creates a new one, which expires immediately.
        return self._cache.add(name, delta, ttl=0.001)

    @ignorable()
    def clear(self) -> None:
        self._cache.invalidate()

    @ignorable(lambda keys, version=None: {})
    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        names = {self._key(key, version): key for key in keys}
        return {names[name]: self._unpacked(value) for batch in entries.batches(list(names))
                for name, value in entries.get_batch(self._cache, batch).items()}

    @ignorable()
    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: int | None = None) -> list[Any]:
        """Returns the keys whose values are too large."""
        keys, ttl = {self._key(key, version): key for key in data}, self._ttl(timeout)
        if ttl is not None and ttl <= 0:
            _in_parts(self._cache.delete_many, entries.batches(list(keys)))
            return []
        packed = {name: self._packed(data[key], name, key, version) for name, key in keys.items()}
        try:
            self._cache.put_many(packed, ttl=ttl)
            return []
        except rukun.Error as error:
            if not entries.is_too_large(error):
                raise
        try:
            return [key for name, key in keys.items() if not self._put(name, packed[name], ttl)]
        except rukun.Error as error:
            error.outcome = "unknown"
            raise

    @ignorable()
    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        names = [self._key(key, version) for key in keys]
        _in_parts(self._cache.delete_many, entries.batches(names))

    @ignorable()
    def incr_version(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        new_version: int = super().incr_version(key, delta, version)
        return new_version

    # --- django-redis's methods

    def _ttl_ms(self, key: Any, version: int | None) -> int | None:
        found = self._cache._call("cache.get", key=self._key(key, version))
        return found.get("ttl_ms") if found["found"] else 0

    @ignorable()
    def ttl(self, key: Any, version: int | None = None) -> int | None:
        """Returns the seconds left: 0 if the key is missing, and None if it does not expire."""
        left = self._ttl_ms(key, version)
        return None if left is None else (left + 500) // 1000

    @ignorable()
    def expire(self, key: Any, timeout: Any, version: int | None = None) -> bool:
        """Sets a new timeout, in seconds or as a timedelta. Returns whether the key exists."""
        is_timedelta = isinstance(timeout, datetime.timedelta)
        return self.touch(key, timeout.total_seconds() if is_timedelta else timeout, version)

    @ignorable()
    def persist(self, key: Any, version: int | None = None) -> bool:
        """Removes the timeout. Returns whether there was one."""
        return bool(self._ttl_ms(key, version)) and self.touch(key, None, version)

    def _pattern(self, pattern: str, version: int | None, prefix: str | None) -> patterns.Pattern:
        return patterns.Pattern(self.key_func(
            pattern, patterns.escape(str(self.key_prefix if prefix is None else prefix)),
            patterns.escape(str(self.version if version is None else version))))

    def _reversed(self, key: str, version: int | None) -> str:
        """Undoes `make_key`."""
        if self._reverse_key is not None:
            function = self._reverse_key
            return str((function if callable(function) else import_string(function))(key))
        before, _, after = self.make_key("\0", version=version).partition("\0")
        return key.removeprefix(before).removesuffix(after)

    @ignorable()
    def keys(self, search: str, version: int | None = None) -> list[str]:
        """Returns the keys that match a glob pattern. It scans the whole cache."""
        scan = scanning.Scan(self.client, self._cache.name, self._pattern(search, version, None))
        return [self._reversed(key, version) for key in (scan.plain() | scan.hashed()).values()]

    @ignorable()
    def delete_pattern(self, pattern: str, version: int | None = None, prefix: str | None = None,
                       *, itersize: int | None = None) -> int:
        """Deletes the keys that match a glob pattern, and returns their number. `prefix` replaces
        KEY_PREFIX. `itersize` has no effect."""
        glob = self._pattern(pattern, version, prefix)
        scan = scanning.Scan(self.client, self._cache.name, glob)
        names = list(scan.plain() | scan.hashed())
        _in_parts(self._cache.delete_many, entries.batches(names))
        return len(names)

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
                   version: int | None = None, *, nx: bool = False) -> bool:
        if nx:
            return await self.aadd(key, value, timeout, version)
        return await self._in_thread(self.set, key, value, timeout, version)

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
