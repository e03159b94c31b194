"""The steps of `memoize`, in the caller's task."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable
from typing import Any, Protocol

from ... import _rukun, errors
from ..._base import process
from ..._connection import paging, retries
from ..._connection.calls import Calls, awaited
from . import memoize
from .memoize import NO_TOKEN, TRIES_MAX, Computation, OnError, Settings
from .memoize_stale import MARK, log_failure, retry_key_of
from .time_limit import time_limit

#: How long a request for a fill token outlives its cancelled caller. Cancelling the request
#: immediately would lose a token that is on its way, and other callers would wait for it to expire.
_LINGER_SECONDS = 2.0


class Cache(Protocol):
    """What a call uses of `rukun.aio.Cache`."""

    _calls: Calls

    @property
    def _inner(self) -> memoize.Cache: ...

    async def entry(self, key: str) -> Any: ...


class Call:
    """One call of a memoized function. See `memoize.Call`."""

    def __init__(self, cache: Cache, settings: Settings, key: str, function: Callable[[], Any],
                 tags: list[str] | None):
        self._cache = cache
        self._settings = settings
        self._key = key
        self._function = function
        self._tags = tags
        self._computation = Computation()
        self._is_abandoned = False

    async def result(self, on_error: OnError | None) -> Any:
        if self._cache._calls.client._is_closed:
            raise errors.make(_rukun.ECLOSED, "client is closed")
        computation = self._computation
        try:
            with retries.task_fallback(on_error is not None):
                return await self._get(on_error)
        except errors.Error as error:
            if on_error is None or computation.has_failed:
                raise
            await awaited(on_error(error))
        return self._settings.as_stored(
            computation.result if computation.has_result else await self._compute())

    async def _compute(self) -> Any:
        with self._computation.running(), retries.task_fallback(False), \
                time_limit(self._settings.timeout_ms):
            self._computation.result = await awaited(self._function())
        return self._computation.result

    async def _get(self, on_error: OnError | None) -> Any:
        found = await self._cache.entry(self._key)
        if found is not None and not found.is_stale:
            return found.value
        if found is not None and self._settings.grace.covers_errors:
            return await self._refresh(on_error)
        return await self._get_or_fill()

    async def _refresh(self, on_error: OnError | None) -> Any:
        """Replaces a stale entry, which covers for a failure. See `memoize_stale`."""
        grace = self._settings.grace
        response = await self._step("cache.get", key=self._key)
        if not response.get("stale"):
            return await self._get_or_fill()
        retry_key, holder = retry_key_of(self._key, response["version"]), process.current()
        old = response if grace.may_serve(response) else None
        fields, asked_at = self._settings.turn_fields(may_wait=old is None), time.monotonic()
        turn = await self._wait_once(retry_key, NO_TOKEN, fields)
        token = turn.get("fill_token")
        if token is None and old is None:
            old = await paging.run_async(grace.instead_of_turn(
                self._key, retry_key, turn, self._settings.has_timed_out(asked_at)),
                self._step)
        if token is None and old is not None:
            return self._cache._inner._value_of(old)
        try:
            return await self._get_or_fill()
        except Exception as error:
            if not self._computation.has_failed or holder != process.current():
                raise
            steps = grace.after_failure(self._key, retry_key)
            if (old := await paging.run_async(steps, self._step)) is None:
                raise
            if on_error is None:
                log_failure(self._key, error)
            else:
                with retries.task_fallback(False):
                    await awaited(on_error(error))
            return self._cache._inner._value_of(old)
        except BaseException:  # a cancellation, which must not wait for the mark
            if self._computation.has_failed and holder == process.current():
                self._cache._calls.send("cache.put", **self._fields(**MARK) | {"key": retry_key})
                token = None  # The mark voids it. A release could overtake the mark.
            raise
        finally:
            if holder == process.current():
                self._pass_on(token, retry_key)

    async def _get_or_fill(self) -> Any:
        token, value = NO_TOKEN, None
        for _ in range(TRIES_MAX):
            response = await self._wait_for_fill(self._key, token)
            if "fill_token" in response:
                token = response["fill_token"]
                is_done, value = await self._fill(fill_token=token)
            elif not response["found"]:
                return self._settings.as_stored(await self._compute())  # the wait timed out
            elif self._settings.grace.may_serve(response):
                return self._cache._inner._value_of(response)
            else:
                is_done, value = await self._fill(if_version=response["version"])
            if is_done:
                break
        return value

    async def _wait_for_fill(self, key: str, token: str) -> dict[str, Any]:
        """Returns a response with the value, a fill token or neither."""
        fields = self._settings.get_fields
        while True:
            asked_at = time.monotonic()
            response = await self._wait_once(key, token, fields)
            if (again := self._settings.next_wait(response, asked_at)) is None:
                return response
            fields = again

    async def _wait_once(self, key: str, token: str, fields: dict[str, int]) -> dict[str, Any]:
        request = asyncio.ensure_future(self._request_fill(key, token, fields))
        try:
            return await asyncio.shield(request)
        except asyncio.CancelledError:
            self._is_abandoned = True
            if not request.done():
                request.get_loop().call_later(_LINGER_SECONDS, request.cancel)
            elif not request.cancelled() and request.exception() is None:
                self._pass_on(request.result().get("fill_token"), key)
            raise

    async def _request_fill(self, key: str, token: str, fields: dict[str, int]) -> dict[str, Any]:
        try:
            response = await self._step("cache.get", key=key, fill_token=token, **fields)
        except errors.Error:
            if self._is_abandoned:
                return {}
            raise
        if self._is_abandoned:
            self._pass_on(response.get("fill_token"), key)
        return response

    async def _fill(self, **condition: Any) -> tuple[bool, Any]:
        holder, unused = process.current(), condition.get("fill_token")
        try:
            fields, value = self._settings.put_fields(await self._compute(), self._tags)
            is_stored = False
            with contextlib.suppress(errors.VoidToken, errors.VersionMismatch):
                await self._step("cache.put", key=self._key, **condition, **fields)
                is_stored = True
            unused = None
            return is_stored, value
        finally:
            if holder == process.current():  # not in a child that the function forked
                self._pass_on(unused, self._key)

    async def _step(self, operation: str, **fields: Any) -> dict[str, Any]:
        return await self._cache._calls.call_unlimited(
            operation, **self._cache._inner._fields(**fields))

    def _pass_on(self, token: str | None, key: str) -> None:
        """Releases a token to the next caller. It does not wait, so that a cancellation is prompt
        even during an outage."""
        if token is not None:
            self._cache._calls.send("cache.get", **self._fields(fill_token=token) | {"key": key})

    def _fields(self, **fields: Any) -> dict[str, Any]:
        return self._cache._inner._fields(key=self._key, **fields)
