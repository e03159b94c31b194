"""The option `stale_if_error` of `memoize`: an expired entry covers for a failing function.

The entry is stored with a soft TTL, and outlives it by the longer of `stale` and `stale_if_error`.
A node returns a stale entry at once, so the callers that must not get it wait on a second key, the
retry key. Its fill token selects who runs the function, and its value marks a recent failure. See
docs/internals/sdk-formats.md.

The generators are for `paging.run`, so the blocking and the asyncio client share them."""

from __future__ import annotations

import contextlib
import logging
import math
from typing import Any

from ... import errors
from ..._connection.paging import Steps

#: After a failure, the function rests until the mark is stale. While the mark exists, callers get
#: the old value without waiting for the next attempt.
MARK = {"value": True, "soft_ttl_ms": 1000, "ttl_ms": 61000}


class Grace:
    """Decides from the remaining TTL in a response who may get a stale entry."""

    def __init__(self, stale_ms: int, error_ms: int):
        self.covers_errors = error_ms > 0
        #: How long the entry outlives its soft TTL.
        self.keep_ms = max(stale_ms, error_ms)
        self._stale_ms = stale_ms
        self._error_ms = error_ms

    def may_serve(self, response: dict[str, Any]) -> bool:
        """Whether a caller may get the entry although the function has not failed."""
        return not self.covers_errors or self._is_within(response, self._stale_ms)

    def fallback(self, key: str) -> Steps[dict[str, Any] | None]:
        """Reads the entry again, because it may have been invalidated meanwhile."""
        response = yield "cache.get", {"key": key, "consistency": "linearizable"}
        if not response["found"] or not self._is_within(response, self._error_ms):
            return None
        return response

    def after_failure(self, key: str, retry_key: str) -> Steps[dict[str, Any] | None]:
        """Marks the failure, and returns the entry that covers for it."""
        response = None
        with contextlib.suppress(errors.Error):  # the function's error is the one to report
            response = yield from self.fallback(key)
            if response is not None:
                yield "cache.put", {"key": retry_key, **MARK}
        return response

    def instead_of_turn(self, key: str, retry_key: str, turn: dict[str, Any],
                        has_timed_out: bool) -> Steps[dict[str, Any] | None]:
        """The entry for a caller that got no token for the retry key. A function that outlasts the
        whole wait counts as failed."""
        if turn["found"]:
            return (yield from self.fallback(key))
        return (yield from self.after_failure(key, retry_key)) if has_timed_out else None

    def _is_within(self, response: dict[str, Any], span_ms: int) -> bool:
        return not response.get("stale") or \
            span_ms > 0 and response.get("ttl_ms", math.inf) >= self.keep_ms - span_ms


def retry_key_of(key: str, version: int) -> str:
    return f"{key}/retry/{version}"


def log_failure(key: str, error: Exception) -> None:
    logging.getLogger("rukun").warning(
        "rukun: the function for %s failed; returning the stale value", key, exc_info=error)
