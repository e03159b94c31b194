"""A storage for `limits`, which Flask-Limiter and slowapi use.

    import rukun.backends.limits  # Registers rukun:// and rukuns://.
    limiter = Limiter(get_remote_address, storage_uri="rukun://10.0.0.1:7500")"""

from __future__ import annotations

import importlib
import inspect
import math
import time
from typing import Any

from limits.errors import ConfigurationError  # type: ignore[import]
from limits.storage import Storage  # type: ignore[import]

from .. import _rukun, errors
from ..caches._requests import entries
from ..caches._requests.cache_tags import OMITTED
from ..caches.cache import Cache
from ._shared.connection import failing_fast, open_cache
from ._shared.store import Store
from ._shared.windows import MovingWindow, SlidingWindow


def _base_class(name: str) -> Any:
    """These base classes apply `wrap_exceptions`. Older versions of `limits` lack some."""
    return getattr(importlib.import_module("limits.storage"), name, type(name, (), {}))


_MovingWindowSupport = _base_class("MovingWindowSupport")
_SlidingWindowSupport = _base_class("SlidingWindowCounterSupport")


def _check_version() -> None:
    """Before version 5, `limits` passes `incr` another argument in the place of the amount."""
    if hasattr(Storage, "incr") and "elastic_expiry" in inspect.signature(Storage.incr).parameters:
        raise ConfigurationError("Rukun's storage needs version 5 or later of limits; run "
                                 "pip install --upgrade 'limits>=5'")


def _checked(expiry: int) -> int:
    if expiry > entries.TTL_MAX:
        raise ConfigurationError(f"a window of {expiry} s is too long; the limit is 365 days")
    return expiry


class RukunStorage(Storage, _MovingWindowSupport, _SlidingWindowSupport):  # type: ignore
    """Keeps the windows in `cache`. Other options go to `rukun.Client`.

    A client's next request can reach another process, so all reads are linearizable."""

    STORAGE_SCHEME = ["rukun", "rukuns"]

    def __init__(self, uri: str = "rukun://", wrap_exceptions: bool = False, *,
                 cache: str = "limits", key_prefix: str | None = None, **options: Any) -> None:
        _check_version()
        super().__init__(uri, wrap_exceptions=wrap_exceptions)
        try:
            self._prefix = "" if key_prefix is None else entries.check_prefix(f"{key_prefix}:")
            self._cache = open_cache(uri, cache, options)
        except (TypeError, ValueError) as error:
            raise ConfigurationError(f"invalid URL or option for Rukun: {error}") from error
        self._store = Store(self._cache)

    @property
    def storage(self) -> Cache:
        """Every storage of `limits` has this attribute, and `flask limiter config` prints it."""
        return self._cache

    @property
    def base_exceptions(self) -> type[Exception]:
        return errors.Error

    def _name(self, key: str) -> str:
        return entries.prefixed(self._prefix, key)

    @failing_fast
    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        handle, ttl_ms = self._cache._client._handle(), math.ceil(_checked(expiry) * 1000)
        count: int = _rukun.cache_add(handle, self._cache._name, self._name(key), amount, 0, ttl_ms)
        return count

    @failing_fast
    def get(self, key: str) -> int:
        return int(self._store.get(self._name(key), True) or 0)

    @failing_fast
    def get_expiry(self, key: str) -> float:
        """Returns the Unix time at which the window ends."""
        found = self._store.read(self._name(key), True)
        return time.time() + (0.0 if found is None else float(_rukun.value_ttl_ms(found)) / 1000)

    def _moving(self, key: str, expiry: int) -> MovingWindow:
        return MovingWindow(self._store, lambda suffix: self._name(key + suffix), _checked(expiry),
                            time.time())

    @failing_fast
    def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return self._moving(key, expiry).acquire(limit, math.ceil(amount))

    @failing_fast
    def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        oldest, count = self._moving(key, expiry).usage()
        return oldest, min(count, limit)

    def _sliding(self, key: str, expiry: int) -> SlidingWindow:
        return SlidingWindow(self._store, self._name(f"{key}/sliding"), _checked(expiry),
                             time.time())

    @failing_fast
    def acquire_sliding_window_entry(self, key: str, limit: int, expiry: int,
                                     amount: int = 1) -> bool:
        return self._sliding(key, expiry).acquire(limit, math.ceil(amount))

    @failing_fast
    def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        return self._sliding(key, expiry).usage()

    @failing_fast
    def clear_sliding_window(self, key: str, expiry: int) -> None:
        self._cache.delete(self._name(f"{key}/sliding"))

    @failing_fast
    def check(self) -> bool:
        try:
            self._store.read("check", True)
        except errors.Error:
            return False
        return True

    @failing_fast
    def reset(self) -> int:
        return self._cache.invalidate(self._prefix or OMITTED)

    @failing_fast
    def clear(self, key: str) -> None:
        """`limits` also clears a moving window with this method."""
        self._cache.delete_many([self._name(key), self._name(f"{key}/moving")])
