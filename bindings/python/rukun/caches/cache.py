"""Caches."""

from __future__ import annotations

import base64
import dataclasses
import functools
import inspect
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from .. import _rukun
from .._base import values
from .._base.compat import ParamSpec
from .._base.values import Duration
from .._connection import paging
from .._connection.base_client import BaseClient
from ._filling import memoize, memoize_keys
from ._requests import batches, cache_tags
from ._requests.cache_tags import OMITTED, CallTags, Tags

if TYPE_CHECKING:
    from .._base.serializers import Codec

P = ParamSpec("P")
R = TypeVar("R")

#: What to do instead of ttl=0, which means "never expires" in some libraries and "now" in others.
COUNTER_REMEDY = "pass None for the cache's TTL, which by default is unlimited"
TTL_REMEDY = ("call delete to expire the entry now; to keep it, pass a long ttl, or None if it "
              "has no tags")
TOUCH_REMEDY = "call delete to expire the entry now, or put it again without a ttl to keep it"


@dataclasses.dataclass(frozen=True)
class Entry:
    """A value with its version, whether its soft TTL has expired, and its tags."""

    value: Any
    version: int
    is_stale: bool = False
    tags: tuple[str, ...] = ()


class Cache:
    """The cache of one name; made by `Client.cache`."""

    def __init__(self, client: BaseClient, name: str):
        self._client = client
        self._codec: Codec = client._codec
        self._name = name

    @property
    def name(self) -> str:
        return self._name or "default"

    def get(self, key: str, default: Any = None) -> Any:
        """The value, never older than what this client has seen or written; `default` if
        there is none."""
        found = _rukun.cache_get(self._client._handle(), self._name, key)
        return default if found is None else self._codec.from_json(values.of_value(found))

    def entry(self, key: str) -> Entry | None:
        """The value with its version, or None."""
        return self._entry(_rukun.cache_get(self._client._handle(), self._name, key))

    def _entry(self, value: Any) -> Entry | None:
        if value is None:
            return None
        return Entry(self._codec.from_json(values.of_value(value)),
                     _rukun.value_version(value), bool(_rukun.value_is_stale(value)),
                     cache_tags.of_value(value))

    def get_many(self, keys: Iterable[str]) -> dict[str, Any]:
        """The values of those keys that have one. It sends one request per 1000 keys."""
        found: dict[str, Any] = {}
        for wanted in batches.of_keys(values.several(keys, "keys")):
            found |= self._objects(
                _rukun.cache_get_many(self._client._handle(), self._name, wanted), wanted)
        return found

    def _objects(self, found: Any, keys: list[str]) -> dict[str, Any]:
        objects = values.of_values(found, keys)
        if self._codec.serializer is None:
            return objects
        return {key: self._codec.from_json(value) for key, value in objects.items()}

    def _value_of(self, line: dict[str, Any]) -> Any:
        if "value_base64" in line:
            return base64.b64decode(line["value_base64"])
        return self._codec.from_json(line.get("value"))

    def put(self, key: str, value: Any, *, ttl: Duration | None = None,
            soft_ttl: Duration | None = None, if_version: int | None = None,
            if_absent: bool = False, fence: int | None = None,
            fence_name: str | None = None, tags: Tags = None) -> int:
        """Stores a value (bytes, or what has a JSON form); returns its version.

        ttl: seconds it lives. soft_ttl: seconds after which it counts as stale.
        if_version, if_absent: VersionMismatch, Exists unless it is so. Version 0 requires that
            the entry does not exist.
        fence: of the lock that protects the key: StaleFence if a higher one was seen, for
            the key or for all that share `fence_name`.
        tags: up to 16 names by which `invalidate` can delete the entry. They need a TTL."""
        stored = self._codec.encode(value)
        options = self._put_options(
            ttl, soft_ttl, tags, if_version, if_absent, fence, fence_name)
        if if_version == 0:  # librukun's option would take it for any version
            return self._call("cache.put", key=key, **self._codec.value_fields(*stored),
                              **options)["version"]
        return _rukun.cache_put(self._client._handle(), self._name, key, stored, options)

    def put_many(self, entries: Mapping[str, Any], *, ttl: Duration | None = None,
                 soft_ttl: Duration | None = None, tags: Tags = None) -> dict[str, int]:
        """Stores any number of entries with one request per 1000, and returns their versions.

        The entries are not written atomically. If one fails, its error is raised, with the
        outcome "unknown" if others may have been stored. Repeating the call is safe."""
        batch = batches.Batch(self._name, entries, self._codec.encode,
                              self._put_options(ttl, soft_ttl, tags))
        return batches.put_all(self._client._handle(), batch) if entries else {}

    @staticmethod
    def _put_options(ttl: Duration | None = None, soft_ttl: Duration | None = None,
                     tags: Tags = None, if_version: int | None = None, if_absent: bool = False,
                     fence: int | None = None,
                     fence_name: str | None = None) -> dict[str, Any]:
        return values.options(
            ttl_ms=values.optional(ttl, "ttl", TTL_REMEDY),
            soft_ttl_ms=values.optional(soft_ttl, "soft_ttl"),
            if_version=values.number(if_version, "if_version", 0), if_absent=if_absent or None,
            fence=values.number(fence, "fence"), fence_name=fence_name,
            tags=cache_tags.checked(tags))

    def delete(self, key: str, *, if_version: int | None = None) -> bool:
        """Removes the key; whether it was there."""
        if values.number(if_version, "if_version", 0) == 0:
            return self._call("cache.delete", key=key, if_version=0)["deleted"]
        return _rukun.cache_delete(self._client._handle(), self._name, key, if_version or 0)

    def delete_many(self, keys: Iterable[str]) -> int:
        """Removes up to 1000 keys; how many were there."""
        wanted = values.several(keys, "keys")
        if not wanted:
            return 0
        return sum(line["deleted"] for line in self._call("cache.delete",
                                                          keys=wanted)["results"])

    def add(self, key: str, delta: int = 1, *, initial: int = 0,
            ttl: Duration | None = None) -> int:
        """Adds to a counter, which begins at `initial`; returns what it is now. `ttl` counts
        where the counter is created."""
        return _rukun.cache_add(self._client._handle(), self._name, key, delta, initial,
                                values.optional(ttl, "ttl", COUNTER_REMEDY) or 0)

    def touch(self, key: str, ttl: Duration) -> bool:
        """From now on the key lives for `ttl` seconds; whether it is there."""
        ttl_ms = values.positive(ttl, "ttl", TOUCH_REMEDY)
        return self._call("cache.touch", key=key, ttl_ms=ttl_ms)["touched"]

    def invalidate(self, prefix: str = OMITTED, *, tags: Iterable[str] = OMITTED) -> int:
        """Deletes the entries whose keys begin with `prefix`, or those with any of `tags`.
        Without arguments, it deletes all entries. None and an empty prefix are errors. It sends
        one request per 16 tags, and none for an empty list.

        Returns the number of entries. For `tags` it is 0, because they are not counted."""
        return paging.run(cache_tags.invalidate(prefix, tags), self._call)

    def stats(self) -> dict[str, Any]:
        """Counters of the cache."""
        return self._call("cache.stats")

    def configure(self, **settings: Any) -> None:
        """Settings as in the API reference: bytes_max, policy, ttl_ms."""
        self._call("cache.configure", **settings)

    def _call(self, operation: str, **fields: Any) -> dict[str, Any]:
        return self._client.call(operation, **self._fields(**fields))

    def _fields(self, **fields: Any) -> dict[str, Any]:
        return fields | {"cache": self._name} if self._name else fields

    def fill(self, key: str, function: Callable[[], R], ttl: Duration, *, stale: Duration = 0,
             wait: Duration | None = 30, on_error: Callable[[Any], object] | None = None,
             stale_if_error: Duration = 0, tags: Tags = None) -> R:
        """Returns the value of `key`. On a miss, one caller in the cluster calls `function` and
        stores its result, while the others wait:

            cache.fill(f"{tenant}/invoices/{year}", lambda: load(request, year), ttl=60)

        The key must cover all that the result depends on. `get` and `delete` take the same key.
        The options are those of `memoize`."""
        settings = memoize.Settings(self, ttl, stale, wait, stale_if_error)
        values.function(function, "function", is_optional=False)
        values.function(on_error, "on_error")
        if inspect.iscoroutinefunction(function):
            raise TypeError("fill: an async function requires a rukun.aio cache")
        return memoize.Call(self, settings, settings.check_key(key), function,
                            cache_tags.checked(tags)).result(on_error)

    def memoize(self, ttl: Duration, *, stale: Duration = 0, name: str | None = None,
                wait: Duration | None = 30, key: Callable[..., str] | None = None,
                on_error: Callable[[Any], object] | None = None, stale_if_error: Duration = 0,
                tags: CallTags = None) -> Callable[[Callable[P, R]], Callable[P, R]]:
        """Keeps what a function returned for its arguments, for `ttl` seconds:

            @cache.memoize(ttl=60, stale=30)
            def profile(user_id): ...

        On a miss one caller in the whole cluster computes, while the others wait for what it
        finds; one that waited `wait` seconds computes for itself. With `stale`, for so many
        seconds after the ttl the old value is given to all but the one caller that computes
        the new one.

        What is forgotten, deleted or invalidated while the function computes counts: it is
        called again, and what it found before is not kept.

        The result is what the cache gives back, also the first time: tuples are lists, keys are
        strings. Positional, keyword and default arguments with the same values give the same key.
        An argument or captured value that a key cannot describe completely, such as a request or
        a connection, raises TypeError. Use `key`, `name` or `fill` then.

        name: the whole identity of the function in this cache, so it must include a captured
        tenant. Default: its module and qualified name. A script is identified by its file name and
        contents. A lambda or nested function is also identified by its code and captured values.

        key: gets the arguments and says which text tells calls apart. The arguments are then not
        inspected. on_error: is called with the error where the cache cannot be used, and the
        function's own result is given; by default the error is raised. What the function itself
        raises goes to its caller.

        stale_if_error: for this many seconds after the ttl, callers get the old value if the
        function raises an exception. The exception goes to on_error, or else to the log. The
        function then runs at most once per second in the whole cluster, unless wait is 0 or the
        cache rejects writes.

        tags: the entry's tags, or a function that gets the arguments and returns them."""
        settings = memoize.Settings(self, ttl, stale, wait, stale_if_error)
        memoize_keys.check_options(name, key, on_error)
        tags_of = cache_tags.of_calls(tags)

        def decorate(function: Callable[P, R]) -> Callable[P, R]:
            if inspect.iscoroutinefunction(function):
                raise TypeError("memoize: an async function requires a rukun.aio cache")
            keys = memoize_keys.Keys(function, name, key, self._client)

            @functools.wraps(function)
            def remembered(*arguments: P.args, **named: P.kwargs) -> R:
                return memoize.Call(self, settings, keys.of(arguments, named),
                                    lambda: function(*arguments, **named),
                                    tags_of(*arguments, **named)).result(on_error)

            def forget(*arguments: P.args, **named: P.kwargs) -> bool:
                return self.delete(keys.of(arguments, named))

            remembered.forget = forget  # type: ignore[attr-defined]
            keys.register(remembered)
            return remembered
        return decorate

    def __repr__(self) -> str:
        return f"<rukun.Cache {self._name!r}>"
