"""Django's cache backend.

    CACHES = {"default": {
        "BACKEND": "django_rukun.RukunCache",
        "LOCATION": "10.0.0.1,10.0.0.2,10.0.0.3",
        "OPTIONS": {"cache": "shop"},
    }}

LOCATION: the endpoints, or rukun:// URLs. Default: RUKUN_ENDPOINTS.
OPTIONS: `cache` names the Rukun cache (default: "django"). `max_value_bytes` allows large values.
    Those of django-redis, such as IGNORE_EXCEPTIONS, are accepted. The others go to `rukun.Client`.

Integers are stored natively, so incr() is atomic. Other values are pickled, as in Django's own
backends, so anyone who can write to the cache can run code in the application."""

from __future__ import annotations

import copy
import datetime
import pickle
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeVar

import rukun
from django.core.cache.backends.base import (  # type: ignore[import]
    DEFAULT_TIMEOUT, BaseCache)
from django.core.exceptions import ImproperlyConfigured  # type: ignore[import]
from django.utils.module_loading import import_string  # type: ignore[import]
from rukun._base import process
from rukun.backends._shared.store import Store
from rukun.caches._requests import entries

from . import cache_options, locks, patterns, scanning, sessions
from .clients import shared_client
from .ignoring import ignorable

T = TypeVar("T")

_HASHES_AND_SETS = frozenset(
    "hdel hexists hget hgetall hkeys hlen hset sadd scard sdiff sdiffstore sinter sinterstore "
    "sismember smembers smismember smove spop srandmember srem sscan sscan_iter sunion "
    "sunionstore zadd zcard zcount zincrby zpopmax zpopmin zrange zrangebyscore zrank zrem "
    "zremrangebyscore zrevrange zrevrangebyscore zscore".split())


def _seconds(span: Any, unit: float) -> Any:
    if isinstance(span, datetime.timedelta):
        return span.total_seconds()
    return span if span is None or span is DEFAULT_TIMEOUT else float(span) * unit


def _seconds_until(when: Any, unit: float) -> float:
    moment = when.timestamp() if isinstance(when, datetime.datetime) else float(when) * unit
    return moment - time.time()


class NotSupported(AttributeError, NotImplementedError):
    """A method of django-redis that Rukun lacks. `hasattr` is false for it."""


class RukunCache(BaseCache):  # type: ignore[misc]
    """The value of BACKEND in CACHES."""

    def __init__(self, location: str | Iterable[str], params: dict[str, Any]):
        super().__init__(params)
        try:  # Django's checks create each backend, so they report a mistake.
            options = self._options = cache_options.parse(location, params.get("OPTIONS") or {})
            shared_client(options.endpoints, options.client).cache(options.cache_name or "default")
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"invalid LOCATION or OPTIONS in CACHES: {error}") from error
        self._stores: dict[int, Store] = {}  # by process
        self._reverse_key = params.get("REVERSE_KEY_FUNCTION")
        self._last_outage: rukun.Error | None = None

    def __getstate__(self) -> dict[str, Any]:
        """A copy looks up the client of its own process."""
        return {**self.__dict__, "_stores": {}}

    @property
    def _store(self) -> Store:
        if (store := self._stores.get(process.current())) is None:
            store = self._stores[process.current()] = Store(
                self.client.cache(self._options.cache_name or "default"),
                self._options.max_value_bytes,
                "django_rukun")
        return store

    @property
    def _cache(self) -> rukun.Cache:
        return self._store.cache

    @property
    def client(self) -> rukun.Client:
        """The client, for queues and other features."""
        return shared_client(self._options.endpoints, self._options.client)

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

    def _read(self, key: Any, version: int | None) -> Any:
        name = self._key(key, version)
        return sessions.read(self._store, name) if sessions.is_session(key) else \
            self._store.get(name)

    # --- Django's methods

    @ignorable(lambda key, default=None, version=None: default)
    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        value = self._read(key, version)
        return default if value is None else self._unpacked(value)

    @ignorable()
    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None, *, nx: bool = False) -> bool:
        """With `nx`, it works like `add`. Returns whether the value was stored."""
        if nx:
            return self.add(key, value, timeout, version)
        name, ttl = self._key(key, version), self._ttl(timeout)
        packed = self._packed(value, name, key, version)
        if ttl is not None and ttl <= 0:
            return self._store.delete(name)
        return self._store.put(name, packed, ttl)

    @ignorable()
    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
            version: int | None = None) -> bool:
        name, ttl = self._key(key, version), self._ttl(timeout)
        packed = self._packed(value, name, key, version)
        if ttl is not None and ttl <= 0:
            return self._store.get(name) is None
        return self._store.add(name, packed, ttl)

    @ignorable()
    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT,
              version: int | None = None) -> bool:
        name, ttl = self._key(key, version), self._ttl(timeout)
        if ttl is not None and ttl <= 0:
            return self._store.delete(name)
        return self._store.touch(name, ttl)

    @ignorable()
    def delete(self, key: Any, version: int | None = None) -> bool:
        return self._store.delete(self._key(key, version))

    @ignorable()
    def has_key(self, key: Any, version: int | None = None) -> bool:
        return self._read(key, version) is not None

    @ignorable()
    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        name = self._key(key, version)
        if self._store.get(name) is None:
            raise ValueError(f"Key '{key}' not found")
        # If the counter has just expired, this creates a new one, which expires immediately.
        return self._cache.add(name, delta, ttl=0.001)

    @ignorable()
    def clear(self) -> None:
        self._cache.invalidate()

    @ignorable(lambda keys, version=None: {})
    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        names = {self._key(key, version): key for key in keys}
        return {names[name]: self._unpacked(value)
                for name, value in self._store.get_many(list(names)).items()}

    @ignorable()
    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: int | None = None) -> list[Any]:
        """Returns the keys whose values are too large."""
        keys, ttl = {self._key(key, version): key for key in data}, self._ttl(timeout)
        if ttl is not None and ttl <= 0:
            self._store.delete_many(list(keys))
            return []
        packed = {name: self._packed(data[key], name, key, version) for name, key in keys.items()}
        return [keys[name] for name in self._store.put_many(packed, ttl)]

    @ignorable()
    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        self._store.delete_many([self._key(key, version) for key in keys])

    @ignorable()
    def incr_version(self, key: Any, delta: int = 1, version: int | None = None) -> int:
        new_version: int = super().incr_version(key, delta, version)
        return new_version

    # --- django-redis's methods

    @ignorable()
    def pttl(self, key: Any, version: int | None = None) -> int | None:
        """Returns the milliseconds left: 0 for a missing key, and None if it does not expire."""
        return self._store.ttl_ms(self._key(key, version))

    @ignorable()
    def ttl(self, key: Any, version: int | None = None) -> int | None:
        """The same in seconds."""
        left = self.pttl(key, version)
        return None if left is None else (left + 500) // 1000

    @ignorable()
    def expire(self, key: Any, timeout: Any, version: int | None = None) -> bool:
        """Sets a new timeout, in seconds or as a timedelta. Returns whether the key exists."""
        return self.touch(key, _seconds(timeout, 1), version)

    @ignorable()
    def pexpire(self, key: Any, timeout: Any, version: int | None = None) -> bool:
        """The same in milliseconds."""
        return self.touch(key, _seconds(timeout, 0.001), version)

    @ignorable()
    def expire_at(self, key: Any, when: Any, version: int | None = None) -> bool:
        """Takes a datetime or a Unix time, by this machine's clock."""
        return self.touch(key, _seconds_until(when, 1), version)

    @ignorable()
    def pexpire_at(self, key: Any, when: Any, version: int | None = None) -> bool:
        """The same in milliseconds."""
        return self.touch(key, _seconds_until(when, 0.001), version)

    @ignorable()
    def persist(self, key: Any, version: int | None = None) -> bool:
        """Removes the timeout. Returns whether there was one."""
        return bool(self.pttl(key, version)) and self.touch(key, None, version)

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
        return list(self.iter_keys(search, version=version))

    def iter_keys(self, search: str, itersize: int | None = None, *,
                  version: int | None = None) -> Iterator[str]:
        """Yields those keys while it scans. As in django-redis, it ignores no exceptions."""
        seen = set()
        for name, key in scanning.Scan(self._store, self._pattern(search, version, None)):
            if name not in seen:
                seen.add(name)
                yield self._reversed(key, version)

    @ignorable()
    def delete_pattern(self, pattern: str, version: int | None = None, prefix: str | None = None,
                       *, itersize: int | None = None) -> int:
        """Deletes the keys that match a glob pattern, and returns their number. `prefix` replaces
        KEY_PREFIX. `itersize` has no effect."""
        names = list(dict(scanning.Scan(self._store, self._pattern(pattern, version, prefix))))
        self._store.delete_many(names)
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
            except sessions.OUTAGES as error:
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
