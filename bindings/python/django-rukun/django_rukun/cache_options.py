"""Reads an entry of CACHES, which may have been written for django-redis."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Mapping
from typing import Any

from django.conf import settings  # type: ignore[import]
from rukun.backends._shared import settings as checks, store

#: Limits that the cluster enforces itself, and options that only tune a connection to Redis.
_UNNEEDED = ("MAX_ENTRIES", "CULL_FREQUENCY", "CLIENT_CLASS", "CLOSE_CONNECTION",
             "CONNECTION_FACTORY", "CONNECTION_POOL_CLASS", "PARSER_CLASS", "PICKLE_VERSION",
             "REDIS_CLIENT_CLASS", "REDIS_CLIENT_KWARGS", "REPLICA_READ_ONLY", "parser_class",
             "pool_class")
_LOGGER = "django_rukun"
_NAME = "django"


@dataclasses.dataclass(frozen=True)
class CacheOptions:
    endpoints: str | list[str] | None
    client: dict[str, Any] = dataclasses.field(repr=False)
    cache_name: str
    max_value_bytes: int | None
    ignores_exceptions: bool
    #: The setting that hides errors may be meant only for another cache.
    shows_session_errors: bool


def setting(name: str, default: Any) -> Any:
    """A program can create the backend without having any settings."""
    return getattr(settings, name, default) if getattr(settings, "configured", False) else default


def _uses_django_redis() -> bool:
    return any(str(entry.get("BACKEND")).startswith("django_redis.")
               for entry in setting("CACHES", {}).values())


def parse(location: str | Iterable[str], given: Mapping[str, Any]) -> CacheOptions:
    own_prefix = "" if given.get("cache", _NAME) == _NAME else f"cache {given['cache']}"
    place = checks.locate_endpoints(location or "", _LOGGER, own_prefix)
    options = {name: value for name, value in given.items() if name not in _UNNEEDED}
    is_shared = "IGNORE_EXCEPTIONS" not in options and _uses_django_redis()
    ignores = options.pop("IGNORE_EXCEPTIONS", setting("DJANGO_REDIS_IGNORE_EXCEPTIONS", False))
    name = options.pop("cache", _NAME)
    limit = store.check_limit(options.pop("max_value_bytes", None))
    client = place.options | checks.client_options(options, own_prefix or place.prefix, _LOGGER)
    return CacheOptions(client.pop("endpoints", None), client,
                        place.prefix + name if place.prefix else name, limit, bool(ignores),
                        is_shared)
