"""IGNORE_EXCEPTIONS: a cache that cannot be used behaves like an empty one."""

from __future__ import annotations

import contextvars
import functools
import logging
from collections.abc import Callable
from typing import Any, TypeVar, cast

import rukun
from rukun._base import notices
from rukun._connection import retries

from .cache_options import setting
from .sessions import decides_session

Method = TypeVar("Method", bound=Callable[..., Any])

#: Mistakes of the caller, which a working cluster would reject too.
_MISTAKES = (rukun.Invalid, rukun.OutOfBounds, rukun.NotConvertible)

_is_nested = contextvars.ContextVar("is_nested", default=False)


def _log(error: rukun.Error) -> None:
    if setting("DJANGO_REDIS_LOG_IGNORED_EXCEPTIONS", False):
        logging.getLogger(setting("DJANGO_REDIS_LOGGER", "django_rukun")).error(
            "ignoring an error of the cache", exc_info=error)
    else:
        notices.warn_once("IGNORE_EXCEPTIONS hides this error of the cache, and further ones like "
                          "it: %s", str(error), subject=error.code, logger="django_rukun")


def ignorable(fallback: Callable[..., Any] = lambda *_, **__: None) -> Callable[[Method], Method]:
    """Decorates a method of the backend. `fallback` gets the same arguments, without `self`.

    Once the client knows of an outage, calls fail at once, so a page with many of them does not
    wait for as many deadlines."""
    def decorate(method: Method) -> Method:
        @functools.wraps(method)
        def guarded(self: Any, *arguments: Any, **named: Any) -> Any:
            if not self._options.ignores_exceptions or _is_nested.get() or (
                    self._options.shows_session_errors and decides_session(
                        method.__name__, arguments[0] if arguments else named.get("key"))):
                return method(self, *arguments, **named)
            token = _is_nested.set(True)
            try:
                return retries.call_with_fallback(True, lambda: method(self, *arguments, **named))
            except _MISTAKES:
                raise
            except rukun.Error as error:
                _log(error)
                return fallback(*arguments, **named)
            finally:
                _is_nested.reset(token)
        return cast(Method, guarded)
    return decorate
