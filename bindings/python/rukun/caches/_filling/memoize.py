"""A call of `Cache.fill` or a memoized function: read the entry, or get a token and compute it."""

from __future__ import annotations

import contextlib
import functools
import time
from collections.abc import Callable, Iterator
from typing import Any, Protocol

from ... import errors
from ..._base import process, values
from ..._base.serializers import Codec
from ..._base.values import Duration
from ..._connection import paging, retries
from .memoize_stale import MARK, Grace, log_failure, retry_key_of

#: Receives an `errors.Error`, or with `stale_if_error` an exception of the function.
OnError = Callable[[Any], object]

#: A function whose entry keeps being invalidated while it runs is called at most this often.
#: Its last result is then returned without being cached.
TRIES_MAX = 4
#: Sent when there is no token to release.
NO_TOKEN = "none"
#: How long one caller may compute before the next one starts as well.
_FILL_MS_MIN, _FILL_MS_MAX = 10000, 60000
_WAIT_MS_MAX = 600000
_KEY_BYTES_MAX = 512 - len(retry_key_of("", 2**53))


class Cache(Protocol):
    """What a call uses of `rukun.Cache`."""

    _codec: Codec

    def entry(self, key: str) -> Any: ...

    def _call(self, operation: str, **fields: Any) -> dict[str, Any]: ...

    def _fields(self, **fields: Any) -> dict[str, Any]: ...

    def _value_of(self, line: dict[str, Any]) -> Any: ...


class Settings:
    """The options of one `memoize`, and the request fields that follow from them."""

    def __init__(self, cache: Cache, ttl: Duration, stale: Duration, wait: Duration | None,
                 stale_if_error: Duration = 0, timeout: Duration | None = None):
        ttl_ms = values.positive(ttl, "ttl", "pass a long ttl to keep results, or call the "
                                             "function directly to cache none")
        stale_ms = values.milliseconds(stale, "stale")
        self.timeout_ms = values.optional(timeout, "timeout")
        wait_ms = _WAIT_MS_MAX if wait is None else values.milliseconds(wait, "wait")
        self._cache = cache
        self.wait = wait
        self.get_fields = {"fill_ms": min(max(wait_ms, _FILL_MS_MIN), _FILL_MS_MAX),
                           "wait_ms": min(wait_ms, _WAIT_MS_MAX)}
        self.grace = Grace(stale_ms, values.milliseconds(stale_if_error, "stale_if_error"))
        self._times = values.options(ttl_ms=ttl_ms + self.grace.keep_ms,
                                     soft_ttl_ms=ttl_ms if self.grace.keep_ms else None)

    def check_key(self, key: str) -> str:
        """Validates the key of a `fill`, which must leave space for its retry key."""
        if not isinstance(key, str):
            raise TypeError(f"key: expected str, got {type(key).__name__}")
        if self.grace.covers_errors and len(key.encode()) > _KEY_BYTES_MAX:
            raise ValueError(f"key: with stale_if_error, the limit is {_KEY_BYTES_MAX} bytes, got "
                             f"{len(key.encode())}; hash the key")
        return key

    def turn_fields(self, may_wait: bool) -> dict[str, int]:
        return self.get_fields | ({} if may_wait else {"wait_ms": 0})

    def has_timed_out(self, asked_at: float) -> bool:
        """A node that cannot issue tokens responds at once."""
        return 0 < self.get_fields["wait_ms"] / 2000 <= time.monotonic() - asked_at

    def next_wait(self, response: dict[str, Any], asked_at: float) -> dict[str, int] | None:
        """The fields with which to ask again after a whole wait, so that only one waiter gets the
        fill token."""
        wait_ms = self.get_fields["wait_ms"]
        if response["found"] or "fill_token" in response or not self.has_timed_out(asked_at):
            return None
        if wait_ms >= _FILL_MS_MIN:  # the token has expired, and has passed to another waiter
            return self.get_fields
        return self.get_fields | {"takeover_ms": wait_ms}

    def put_fields(self, value: Any, tags: list[str] | None) -> tuple[dict[str, Any], Any]:
        """Returns the fields of `cache.put`, and the value as a later read will return it."""
        data, encoding = self._cache._codec.encode(value)
        fields = self._cache._codec.value_fields(data, encoding) | self._times
        return fields | values.options(tags=tags), self._cache._codec.decode(data, encoding)

    def as_stored(self, value: Any) -> Any:
        return self._cache._codec.decode(*self._cache._codec.encode(value))


class Computation:
    """Records the runs of the function during one call, so that `on_error` receives only errors
    of the cache, and the function does not run again because its result could not be stored."""

    def __init__(self) -> None:
        self.has_result = False
        self.result: Any = None
        self.has_failed = False

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        self.has_failed = True
        yield
        self.has_failed, self.has_result = False, True


class Call:
    """One call of a memoized function. `memoize_async` has the same steps with `await`."""

    def __init__(self, cache: Cache, settings: Settings, key: str, function: Callable[[], Any],
                 tags: list[str] | None):
        self._cache = cache
        self._settings = settings
        self._key = key
        self._function = function
        self._tags = tags
        self._computation = Computation()

    def result(self, on_error: OnError | None) -> Any:
        computation = self._computation
        try:
            return retries.call_with_fallback(on_error is not None, lambda: self._get(on_error))
        except errors.Error as error:
            if on_error is None or computation.has_failed:
                raise
            on_error(error)
        return self._settings.as_stored(
            computation.result if computation.has_result else self._compute())

    def _compute(self) -> Any:
        with self._computation.running():
            self._computation.result = retries.call_with_fallback(False, self._function)
        return self._computation.result

    def _get(self, on_error: OnError | None) -> Any:
        found = self._cache.entry(self._key)
        if found is not None and not found.is_stale:
            return found.value
        if found is not None and self._settings.grace.covers_errors:
            return self._refresh(on_error)
        return self._get_or_fill()

    def _refresh(self, on_error: OnError | None) -> Any:
        """Replaces a stale entry, which covers for a failure. See `memoize_stale`."""
        grace = self._settings.grace
        response = self._cache._call("cache.get", key=self._key)
        if not response.get("stale"):
            return self._get_or_fill()
        retry_key, holder = retry_key_of(self._key, response["version"]), process.current()
        old = response if grace.may_serve(response) else None
        fields, asked_at = self._settings.turn_fields(may_wait=old is None), time.monotonic()
        turn = self._cache._call("cache.get", key=retry_key, fill_token=NO_TOKEN, **fields)
        token = turn.get("fill_token")
        if token is None and old is None:
            old = paging.run(grace.instead_of_turn(
                self._key, retry_key, turn, self._settings.has_timed_out(asked_at)),
                self._cache._call)
        if token is None and old is not None:
            return self._cache._value_of(old)
        try:
            return self._get_or_fill()
        except Exception as error:
            if not self._computation.has_failed or holder != process.current():
                raise
            steps = grace.after_failure(self._key, retry_key)
            if (old := paging.run(steps, self._cache._call)) is None:
                raise
            if on_error is None:
                log_failure(self._key, error)
            else:
                retries.call_with_fallback(False, functools.partial(on_error, error))
            return self._cache._value_of(old)
        except BaseException:  # such as gevent.Timeout
            if self._computation.has_failed and holder == process.current():
                with contextlib.suppress(errors.Error):
                    retries.call_with_fallback(
                        True, lambda: self._cache._call("cache.put", key=retry_key, **MARK))
            raise
        finally:
            if holder == process.current():
                self._pass_on(token, retry_key)

    def _get_or_fill(self) -> Any:
        token, value = NO_TOKEN, None
        for _ in range(TRIES_MAX):
            response = self._wait_for_fill(self._key, token)
            if "fill_token" in response:
                token = response["fill_token"]
                is_done, value = self._fill(fill_token=token)
            elif not response["found"]:
                return self._settings.as_stored(self._compute())  # the wait timed out
            elif self._settings.grace.may_serve(response):
                return self._cache._value_of(response)
            else:
                is_done, value = self._fill(if_version=response["version"])
            if is_done:
                break
        return value

    def _wait_for_fill(self, key: str, token: str) -> dict[str, Any]:
        """Returns a response with the value, a fill token or neither."""
        fields = self._settings.get_fields
        while True:
            asked_at = time.monotonic()
            response = self._cache._call("cache.get", key=key, fill_token=token, **fields)
            if (again := self._settings.next_wait(response, asked_at)) is None:
                return response
            fields = again

    def _fill(self, **condition: Any) -> tuple[bool, Any]:
        """Computes the value. It is not stored if the key has changed since the token was issued,
        because it may come from older data."""
        holder, unused = process.current(), condition.get("fill_token")
        try:
            fields, value = self._settings.put_fields(self._compute(), self._tags)
            is_stored = False
            with contextlib.suppress(errors.VoidToken, errors.VersionMismatch):
                self._cache._call("cache.put", key=self._key, **condition, **fields)
                is_stored = True
            unused = None
            return is_stored, value
        finally:
            if holder == process.current():  # not in a child that the function forked
                self._pass_on(unused, self._key)

    def _pass_on(self, token: str | None, key: str) -> None:
        if token is not None:
            with contextlib.suppress(errors.Error):  # the token also expires
                self._cache._call("cache.get", key=key, fill_token=token)
