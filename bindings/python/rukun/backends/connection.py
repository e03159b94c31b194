"""What the backends share: a cache that a URL names, and requests that fail fast."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any, TypeVar, cast

from .. import retries, urls
from ..cache import Cache
from ..client import Client

Function = TypeVar("Function", bound=Callable[..., Any])


def open_cache(url: str, name: str, options: dict[str, Any]) -> Cache:
    """Connects on first use in each process, so an application can start during an outage, and
    before its server forks. `options` are those of `Client`."""
    if not url.startswith(urls.SCHEMES):
        raise ValueError("the URL must start with rukun:// or rukuns://")
    location = urls.parse(url)
    lazy: dict[str, Any] = {**location.options, **options, "connect": False}
    timeouts = [lazy.pop(name, None) for name in ("socket_timeout", "socket_connect_timeout")]
    if any(timeouts):  # Options of the Redis backends.
        lazy.setdefault("deadline", max(filter(None, timeouts)))
    return Client(**lazy).cache(location.prefix + name)


def failing_fast(function: Function) -> Function:
    """The libraries have fallbacks for an outage. Once the client knows of one, their requests must
    not each wait for another deadline."""
    @functools.wraps(function)
    def call(*arguments: Any, **named: Any) -> Any:
        return retries.call_with_fallback(True, lambda: function(*arguments, **named))
    return cast(Function, call)


def read(cache: Cache, name: str) -> dict[str, Any]:
    """A user's next request can reach another process, so a read must see all earlier writes."""
    return cache._call("cache.get", key=name, consistency="linearizable")
