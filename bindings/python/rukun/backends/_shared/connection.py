"""What the backends share: a cache that a URL names, and requests that fail fast."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any, TypeVar, cast

from ... import _rukun
from ..._base import urls
from ..._connection import retries
from ...caches.cache import Cache
from ...client import Client
from . import settings

Function = TypeVar("Function", bound=Callable[..., Any])


def open_cache(url: str, name: str, options: dict[str, Any]) -> Cache:
    """Connects on first use in each process, so an application can start during an outage, and
    before its server forks. `options` are those of `Client`."""
    if not url.startswith(urls.SCHEMES):
        raise ValueError("the URL must start with rukun:// or rukuns://")
    location = settings.locate(url)
    lazy: dict[str, Any] = {
        **location.options, **settings.client_options(options, location.prefix), "connect": False}
    return Client(**lazy).cache(location.prefix + name or "default")


def failing_fast(function: Function) -> Function:
    """The libraries have fallbacks for an outage. Once the client knows of one, their requests must
    not each wait for another deadline."""
    @functools.wraps(function)
    def call(*arguments: Any, **named: Any) -> Any:
        bound: Any = functools.partial(function, **named) if named else function
        return retries.call_with(_rukun.RETRY_WHILE_AVAILABLE, bound, *arguments)
    return cast(Function, call)
