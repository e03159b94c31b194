"""A storage for `limits`, which Flask-Limiter and slowapi use.

    import rukun.backends.limits  # Registers rukun:// and rukuns://.
    limiter = Limiter(get_remote_address, storage_uri="rukun://10.0.0.1:7500")

It has only the methods of the fixed-window strategy, so `limits` rejects the others."""

from __future__ import annotations

import time
from typing import Any

from limits.errors import ConfigurationError  # type: ignore[import]
from limits.storage import Storage  # type: ignore[import]

from .. import entries, errors
from .connection import failing_fast, open_cache, read


class RukunStorage(Storage):  # type: ignore[misc]
    """Keeps each window as a counter in `cache`. Other options go to `rukun.Client`."""

    STORAGE_SCHEME = ["rukun", "rukuns"]

    def __init__(self, uri: str = "rukun://", wrap_exceptions: bool = False, *,
                 cache: str = "limits", **options: Any) -> None:
        super().__init__(uri, wrap_exceptions=wrap_exceptions)
        try:
            self._cache = open_cache(uri, cache, options)
        except (TypeError, ValueError) as error:
            raise ConfigurationError(f"invalid URL or option for Rukun: {error}") from error

    @property
    def base_exceptions(self) -> type[Exception]:
        return errors.Error

    @failing_fast
    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        if expiry > entries.TTL_MAX:
            raise ConfigurationError(f"a window of {expiry} s is too long; the limit is 365 days")
        return self._cache.add(entries.name_of(key), amount, ttl=expiry)

    @failing_fast
    def get(self, key: str) -> int:
        return int(read(self._cache, entries.name_of(key)).get("value", 0))

    @failing_fast
    def get_expiry(self, key: str) -> float:
        """Returns the Unix time at which the window ends."""
        left_ms: int = read(self._cache, entries.name_of(key)).get("ttl_ms", 0)
        return time.time() + left_ms / 1000

    @failing_fast
    def check(self) -> bool:
        try:
            read(self._cache, "check")
        except errors.Error:
            return False
        return True

    @failing_fast
    def reset(self) -> int:
        return self._cache.invalidate()

    @failing_fast
    def clear(self, key: str) -> None:
        self._cache.delete(entries.name_of(key))
