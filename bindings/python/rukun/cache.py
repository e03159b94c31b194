"""Caches."""

from __future__ import annotations

import base64
import dataclasses
import functools
import hashlib
import inspect
import json
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, TypeVar

from . import _rukun, errors, process, values
from ._typing import ParamSpec
from .values import Duration

if TYPE_CHECKING:
    from .client import Client

P = ParamSpec("P")
R = TypeVar("R")

#: Keys and lock names have at most so many bytes; longer memoize names are cut.
_NAME_BYTES_MAX = 512

#: A memoized function whose data change again and again while it computes is called so often;
#: then its result is given, and not kept.
_TRIES_MAX = 4
#: Says that there is none to give back. Nodes of 0.1.0 know no such field of cache.get.
_NO_TOKEN = "none"
#: How long one caller may compute before the next one begins as well.
_FILL_MS_MIN, _FILL_MS_MAX = 10000, 60000
_WAIT_MS_MAX = 600000


@dataclasses.dataclass(frozen=True)
class Entry:
    """A value with its version, and whether its soft time is over."""

    value: Any
    version: int
    is_stale: bool = False


class Cache:
    """The cache of one name; made by `Client.cache`."""

    def __init__(self, client: Client, name: str):
        self._client = client
        self._codec = client._codec
        self._name = name

    @property
    def name(self) -> str:
        return self._name

    def get(self, key: str, default: Any = None) -> Any:
        """The value, never older than what this client has seen or written; `default` if
        there is none."""
        found = self.entry(key)
        return default if found is None else found.value

    def entry(self, key: str) -> Entry | None:
        """The value with its version, or None."""
        return self._entry(_rukun.cache_get(self._client._handle(), self._name, key))

    def _entry(self, value: Any) -> Entry | None:
        if value is None:
            return None
        return Entry(self._codec.decode(_rukun.value_data(value), _rukun.value_encoding(value)),
                     _rukun.value_version(value), bool(_rukun.value_is_stale(value)))

    def get_many(self, keys: Iterable[str]) -> dict[str, Any]:
        """The values of those keys that have one; up to 1000 keys."""
        wanted = values.several(keys, "keys")
        if not wanted:
            return {}
        try:
            lines = self._call("cache.get", keys=wanted)["entries"]
        except errors.NotConvertible:  # one of them has no JSON form
            found = {key: self.entry(key) for key in wanted}
            return {key: entry.value for key, entry in found.items() if entry is not None}
        return {line["key"]: self._value_of(line) for line in lines if line["found"]}

    def _value_of(self, line: dict[str, Any]) -> Any:
        if "value_base64" in line:
            return base64.b64decode(line["value_base64"])
        return self._codec.from_json(line.get("value"))

    def put(self, key: str, value: Any, *, ttl: Duration | None = None,
            soft_ttl: Duration | None = None, if_version: int | None = None,
            if_absent: bool = False, fence: int | None = None,
            fence_name: str | None = None) -> int:
        """Stores a value (bytes, or what has a JSON form); returns its version.

        ttl: seconds it lives. soft_ttl: seconds after which it counts as stale.
        if_version, if_absent: VersionMismatch, Exists unless it is so.
        fence: of the lock that protects the key: StaleFence if a higher one was seen, for
            the key or for all that share `fence_name`."""
        return _rukun.cache_put(
            self._client._handle(), self._name, key, self._codec.encode(value),
            self._put_options(ttl, soft_ttl, if_version, if_absent, fence, fence_name))

    @staticmethod
    def _put_options(ttl: Duration | None = None, soft_ttl: Duration | None = None,
                     if_version: int | None = None, if_absent: bool = False,
                     fence: int | None = None,
                     fence_name: str | None = None) -> dict[str, Any]:
        return values.options(
            ttl_ms=_span(ttl, "ttl"), soft_ttl_ms=_span(soft_ttl, "soft_ttl"),
            if_version=values.number(if_version, "if_version"), if_absent=if_absent,
            fence=values.number(fence, "fence", 0), fence_name=fence_name)

    def delete(self, key: str, *, if_version: int | None = None) -> bool:
        """Removes the key; whether it was there."""
        return _rukun.cache_delete(self._client._handle(), self._name, key,
                                   values.number(if_version, "if_version", 0) or 0)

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
                                _span(ttl, "ttl") or 0)

    def touch(self, key: str, ttl: Duration) -> bool:
        """From now on the key lives for `ttl` seconds; whether it is there."""
        return self._call("cache.touch", key=key, ttl_ms=_span(ttl, "ttl"))["touched"]

    def invalidate(self, prefix: str | None = None) -> int:
        """Removes all entries, or those whose keys begin so; how many."""
        return self._call("cache.invalidate", **values.options(prefix=prefix))["count"]

    def stats(self) -> dict[str, Any]:
        """Counters of the cache."""
        return self._call("cache.stats")

    def configure(self, **settings: Any) -> None:
        """Settings as in the API reference: bytes_max, policy, ttl_ms."""
        self._call("cache.configure", **settings)

    def _call(self, operation: str, **fields: Any) -> dict[str, Any]:
        if self._name:
            fields["cache"] = self._name
        return self._client.call(operation, **fields)

    def memoize(self, ttl: Duration, *, stale: Duration = 0, name: str | None = None,
                wait: Duration | None = 30, key: Callable[..., str] | None = None,
                on_error: Callable[[errors.Error], object] | None = None,
                ) -> Callable[[Callable[P, R]], Callable[P, R]]:
        """Keeps what a function returned for its arguments, for `ttl` seconds:

            @cache.memoize(ttl=60, stale=30)
            def profile(user_id): ...

        On a miss one caller in the whole cluster computes, while the others wait for what it
        finds; one that waited `wait` seconds computes for itself. With `stale`, for so many
        seconds after the ttl the old value is given to all but the one caller that computes
        the new one.

        What is forgotten, deleted or invalidated while the function computes counts: it is
        called again, and what it found before is not kept.

        Arguments and result need a JSON form, and the result is what that gives back, also
        the first time: tuples are lists, keys are strings. name: of the function among all
        that share this cache; by default its module and qualified name.

        key: gets the arguments and says which text tells calls apart, for arguments without
        a JSON form, or of which some do not count. on_error: is called with the error where
        the cache cannot be used, and the function's own result is given; by default the
        error is raised. What the function itself raises goes to its caller in any case."""
        _check_times(ttl, stale)

        def decorate(function: Callable[P, R]) -> Callable[P, R]:
            if inspect.iscoroutinefunction(function):
                raise TypeError("memoize: an async function requires a rukun.aio cache")
            memo = _Memo(self, name or _title(function), ttl, stale, wait, key)
            name_of = memo.name_of

            @functools.wraps(function)
            def remembered(*arguments: P.args, **named: P.kwargs) -> R:
                return memo.get_or(name_of(arguments, named),
                                   lambda: function(*arguments, **named), on_error)

            def forget(*arguments: P.args, **named: P.kwargs) -> bool:
                return self.delete(name_of(arguments, named))

            remembered.forget = forget  # type: ignore[attr-defined]
            return remembered
        return decorate

    def __repr__(self) -> str:
        return f"<rukun.Cache {self._name!r}>"


def _check_times(ttl: Duration, stale: Duration) -> None:
    if values.milliseconds(ttl, "ttl") == 0:
        raise ValueError(f"ttl: must be greater than 0, got {ttl}")
    values.milliseconds(stale, "stale")


def _title(function: Callable[..., Any]) -> str:
    return f"{function.__module__}.{function.__qualname__}"


class _Memo:
    """What `memoize` does for one function."""

    def __init__(self, cache: Cache, title: str, ttl: Duration, stale: Duration,
                 wait: Duration | None, key: Callable[..., str] | None):
        self._key = key
        self._cache = cache
        self._codec = cache._codec
        self._title = title.encode()[:_NAME_BYTES_MAX - 200].decode(errors="ignore")
        self._ttl = values.seconds(ttl, "ttl")
        self._stale = values.seconds(stale, "stale")
        self._wait = wait

    def key(self, arguments: tuple[Any, ...], named: dict[str, Any]) -> str:
        try:
            arguments = tuple(map(self._codec.to_json, arguments))
            named = {name: self._codec.to_json(value) for name, value in named.items()}
            text = json.dumps([_told_apart(arguments), _told_apart(named)], sort_keys=True,
                              allow_nan=False)
        except TypeError as error:
            raise TypeError(f"memoize: cannot build a cache key from the arguments: {error}; "
                            "pass a key= function") from None
        return self.key_of(text)

    def name_of(self, arguments: tuple[Any, ...], named: dict[str, Any]) -> str:
        """As the caller of `memoize` tells calls apart."""
        if self._key is None:
            return self.key(arguments, named)
        text = self._key(*arguments, **named)
        if not isinstance(text, str):
            raise TypeError(f"key: expected a function that returns str, got "
                            f"{type(text).__name__}")
        return self.key_of(text)

    def key_of(self, text: str) -> str:
        return f"{self._title}/{hashlib.sha256(text.encode()).hexdigest()}"

    def get_or(self, key: str, compute: Callable[[], Any],
               on_error: Callable[[errors.Error], object] | None) -> Any:
        """As get; on_error hears of what is no error of the function."""
        if on_error is None:
            return self.get(key, compute)
        found: list[Any] = []
        raised: list[BaseException] = []

        def watched() -> Any:
            try:
                found[:] = [compute()]
            except BaseException as error:
                raised.append(error)
                raise
            return found[0]

        try:
            return self.get(key, watched)
        except errors.Error as error:
            if error in raised:
                raise
            on_error(error)
        return self._as_kept(found[0] if found else compute())

    def get(self, key: str, compute: Callable[[], Any]) -> Any:
        found = self._cache.entry(key)
        if found is not None and not found.is_stale:
            return found.value
        token, value = _NO_TOKEN, None
        for _ in range(_TRIES_MAX):
            try:
                answer = self._ask(key, token)
            except errors.Invalid as error:
                if error.field != "fill_token":
                    raise
                return self._get_locked(key, compute)  # a node of 0.1.0
            if "fill_token" not in answer:
                # Missing: someone else is at it for longer than we wait.
                return self._cache._value_of(answer) if answer["found"] else \
                    self._as_kept(compute())
            token = answer["fill_token"]
            is_kept, value = self._fill(key, token, compute)
            if is_kept:
                break
        return value

    def _ask(self, key: str, token: str) -> dict[str, Any]:
        """The value, the right to compute it, or neither: see `cache.get` with fill_ms."""
        wait = _WAIT_MS_MAX if self._wait is None else _span(self._wait, "wait") or 0
        return self._cache._call("cache.get", key=key, fill_token=token,
                                 fill_ms=min(max(wait, _FILL_MS_MIN), _FILL_MS_MAX),
                                 wait_ms=min(wait, _WAIT_MS_MAX))

    def _fill(self, key: str, token: str, compute: Callable[[], Any]) -> tuple[bool, Any]:
        """What it computed, and whether it is kept: not where the key was changed since, for
        then it may be of older data."""
        holder = process.current()
        try:
            value = compute()
            data, encoding = self._codec.encode(value)
        except BaseException:
            if holder == process.current():  # not in a child that compute forked
                self._give_back(key, token)
            raise
        form = {"value": values.decode(data, encoding)} if encoding == _rukun.JSON else \
            {"value_base64": base64.b64encode(data).decode()}
        try:
            self._cache._call("cache.put", key=key, fill_token=token, **form, **self._times())
        except errors.VoidToken:
            return False, self._codec.decode(data, encoding)
        except errors.Error:
            self._give_back(key, token)
            raise
        return True, self._codec.decode(data, encoding)

    def _give_back(self, key: str, token: str) -> None:
        try:
            self._cache._call("cache.get", key=key, fill_token=token)
        except errors.Error:
            pass  # it ends by itself

    def _times(self) -> dict[str, int]:
        times = {"ttl_ms": values.milliseconds(self._ttl + self._stale, "ttl")}
        if self._stale > 0:
            times["soft_ttl_ms"] = values.milliseconds(self._ttl, "ttl")
        return times

    def _get_locked(self, key: str, compute: Callable[[], Any]) -> Any:
        """Nodes of 0.1.0 give all callers the right to fill: a lock keeps them apart."""
        found = self._cache.entry(key)
        # With an old value at hand nobody waits: someone else is at it already.
        lock = self._cache._client.lock(self._lock_name(key),
                                        wait=self._wait if found is None else 0)
        try:
            lock.acquire()
        except (errors.LockHeld, errors.LockTimeout):
            return self._compute(key, compute) if found is None else found.value
        try:
            found = self._cache.entry(key)
            if found is not None and not found.is_stale:
                return found.value
            return self._compute(key, compute)
        finally:
            try:
                lock.release()
            except errors.Error:
                pass  # it guards against double work only, and ends with the session

    def _compute(self, key: str, compute: Callable[[], Any]) -> Any:
        value = compute()
        self._cache.put(key, value, ttl=self._ttl + self._stale,
                        soft_ttl=self._ttl if self._stale > 0 else None)
        return self._as_kept(value)

    def _as_kept(self, value: Any) -> Any:
        """As the cache will give it."""
        return self._codec.decode(*self._codec.encode(value))

    def _lock_name(self, key: str) -> str:
        name = self._cache.name
        if len(name.encode()) > 100:
            name = hashlib.sha256(name.encode()).hexdigest()
        return f"memoize/{name}/{key}"


def _told_apart(value: Any) -> Any:
    """JSON makes one text of the keys 1 and "1", which are not the same argument."""
    if isinstance(value, (list, tuple)):
        return [_told_apart(item) for item in value]
    if not isinstance(value, dict):
        return value
    pairs = {key: _told_apart(item) for key, item in value.items()}
    if all(isinstance(key, str) for key in pairs):
        return pairs
    return ["dict", sorted([type(key).__name__, str(key), item] for key, item in pairs.items())]


def _span(seconds: Duration | None, what: str) -> int | None:
    return None if seconds is None else values.milliseconds(seconds, what)
