"""Caches."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, TypeVar

from .. import _rukun
from .._base import values
from .._base.compat import ParamSpec
from .._base.values import Duration
from .._connection import paging
from .._connection.calls import Calls
from . import cache as _cache, near as _near
from ._filling import memoize_keys
from ._filling.memoize import Settings
from ._filling.memoize_async import Call
from ._requests import batches, cache_tags
from ._requests.cache_tags import OMITTED, CallTags, Tags

P = ParamSpec("P")
R = TypeVar("R")


class Cache:
    """See `rukun.Cache`."""

    def __init__(self, inner: _cache.Cache, calls: Calls):
        self._inner = inner
        self._calls = calls
        self._name = inner._name

    @property
    def name(self) -> str:
        return self._inner.name

    async def get(self, key: str, default: Any = None) -> Any:
        found = await self.entry(key)
        return default if found is None else found.value

    async def entry(self, key: str) -> _cache.Entry | None:
        return self._inner._entry(await self._calls.run(
            _rukun.cache_get_start, await self._handle(), self._name, key) or None)

    async def get_many(self, keys: Iterable[str]) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for wanted in batches.of_keys(values.several(keys, "keys")):
            found |= self._inner._objects(await self._calls.run(
                _rukun.cache_get_many_start, await self._handle(), self._name, wanted), wanted)
        return found

    async def put(self, key: str, value: Any, *, ttl: Duration | None = None,
                  soft_ttl: Duration | None = None, if_version: int | None = None,
                  if_absent: bool = False, fence: int | None = None,
                  fence_name: str | None = None, tags: Tags = None) -> int:
        stored = self._inner._codec.encode(value)
        options = self._inner._put_options(
            ttl, soft_ttl, tags, if_version, if_absent, fence, fence_name)
        if if_version == 0:  # librukun's option would take it for any version
            fields = self._inner._codec.value_fields(*stored) | options
            return int((await self._call("cache.put", key=key, **fields))["version"])
        version: int = await self._calls.run(
            _rukun.cache_put_start, await self._handle(), self._name, key, stored, options)
        return version

    async def put_many(self, entries: Mapping[str, Any], *, ttl: Duration | None = None,
                       soft_ttl: Duration | None = None, tags: Tags = None) -> dict[str, int]:
        batch = batches.Batch(self._name, entries, self._inner._codec.encode,
                              self._inner._put_options(ttl, soft_ttl, tags))
        if not entries:
            return {}
        for window in batch.windows():
            client = await self._handle()
            batch.record(window, await self._calls.run_all(
                (request.start, (client, *request.arguments)) for request in window))
        return batch.versions()

    async def delete(self, key: str, *, if_version: int | None = None) -> bool:
        if values.number(if_version, "if_version", 0) == 0:
            return bool((await self._call("cache.delete", key=key, if_version=0))["deleted"])
        return bool(await self._calls.run(
            _rukun.cache_delete_start, await self._handle(), self._name, key, if_version or 0))

    async def delete_many(self, keys: Iterable[str]) -> int:
        wanted = values.several(keys, "keys")
        if not wanted:
            return 0
        return sum(line["deleted"] for line in (await self._call("cache.delete",
                                                                 keys=wanted))["results"])

    async def add(self, key: str, delta: int = 1, *, initial: int = 0,
                  ttl: Duration | None = None) -> int:
        value: int = await self._calls.run(
            _rukun.cache_add_start, await self._handle(), self._name, key, delta, initial,
            values.optional(ttl, "ttl", _cache.COUNTER_REMEDY) or 0)
        return value

    async def touch(self, key: str, ttl: Duration) -> bool:
        ttl_ms = values.positive(ttl, "ttl", _cache.TOUCH_REMEDY)
        return bool((await self._call("cache.touch", key=key, ttl_ms=ttl_ms))["touched"])

    async def invalidate(self, prefix: str = OMITTED, *, tags: Iterable[str] = OMITTED) -> int:
        return await paging.run_async(cache_tags.invalidate(prefix, tags), self._call)

    async def stats(self) -> dict[str, Any]:
        return await self._call("cache.stats")

    async def configure(self, **settings: Any) -> None:
        await self._call("cache.configure", **settings)

    async def _handle(self) -> Any:
        return await self._calls.handle()

    async def _call(self, operation: str, **fields: Any) -> dict[str, Any]:
        return await self._calls.call(operation, **self._inner._fields(**fields))

    def __repr__(self) -> str:
        return repr(self._inner).replace("rukun.", "rukun.aio.", 1)

    async def fill(self, key: str, function: Callable[[], Awaitable[R]], ttl: Duration, *,
                   stale: Duration = 0, wait: Duration | None = 30,
                   on_error: Callable[[Any], object] | None = None, stale_if_error: Duration = 0,
                   tags: Tags = None, timeout: Duration | None = None) -> R:
        """See `rukun.Cache.fill`. The options are those of this class's `memoize`."""
        settings = Settings(self._inner, ttl, stale, wait, stale_if_error, timeout)
        values.function(function, "function", is_optional=False)
        values.function(on_error, "on_error")
        value: R = await Call(self, settings, settings.check_key(key), function,
                              cache_tags.checked(tags)).result(on_error)
        return value

    def memoize(self, ttl: Duration, *, stale: Duration = 0, name: str | None = None,
                wait: Duration | None = 30, key: Callable[..., str] | None = None,
                on_error: Callable[[Any], object] | None = None, stale_if_error: Duration = 0,
                tags: CallTags = None, timeout: Duration | None = None,
                ) -> Callable[[Callable[P, Awaitable[R]]], Callable[P, Awaitable[R]]]:
        """See `rukun.Cache.memoize`. The function, `key` and `on_error` run in the caller's task.
        If that task is cancelled, the next waiting caller runs the function.

        timeout: cancels the function after this many seconds. It then fails with
        `asyncio.TimeoutError`, which `stale_if_error` covers."""
        settings = Settings(self._inner, ttl, stale, wait, stale_if_error, timeout)
        memoize_keys.check_options(name, key, on_error)
        tags_of = cache_tags.of_calls(tags)

        def decorate(function: Callable[P, Awaitable[R]]) -> Callable[P, Awaitable[R]]:
            keys = memoize_keys.Keys(function, name, key, self._inner._client)

            @functools.wraps(function)
            async def remembered(*arguments: P.args, **named: P.kwargs) -> R:
                value: R = await Call(self, settings, keys.of(arguments, named),
                                      lambda: function(*arguments, **named),
                                      tags_of(*arguments, **named)).result(on_error)
                return value

            async def forget(*arguments: P.args, **named: P.kwargs) -> bool:
                return await self.delete(keys.of(arguments, named))

            remembered.forget = forget  # type: ignore[attr-defined]
            keys.register(remembered)
            return remembered
        return decorate


class NearCache(Cache):
    """See `rukun.NearCache`."""

    _inner: _near.NearCache

    async def get(self, key: str, default: Any = None) -> Any:
        value = self._inner.get(key, default, _unknown=_near._UNKNOWN)
        if value is not _near._UNKNOWN:
            return value
        await self._handle()
        marked = self._inner._place(key)
        return self._inner._take(key, marked, await self._ask(key), default)

    async def entry(self, key: str) -> _cache.Entry | None:
        return self._inner._entry(await self._ask(key))

    async def _ask(self, key: str) -> Any:
        await self._handle()  # which is refused after a fork
        near = self._inner._open()
        is_known, found = _rukun.near_find(near, key)
        if is_known:
            return found
        return await self._calls.run(_rukun.near_get_start, near, key) or None

    async def get_many(self, keys: Iterable[str]) -> dict[str, Any]:
        found = {key: self._inner.get(key, _near._NOTHING, _unknown=_near._UNKNOWN)
                 for key in values.several(keys, "keys")}
        missed = [key for key, value in found.items() if value is _near._UNKNOWN]
        found.update(zip(missed, await asyncio.gather(
            *(self.get(key, _near._NOTHING) for key in missed))))
        return {key: value for key, value in found.items() if value is not _near._NOTHING}

    def near_stats(self) -> dict[str, Any]:
        return self._inner.near_stats()
