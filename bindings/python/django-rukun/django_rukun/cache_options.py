"""Reads an entry of CACHES, which may have been written for django-redis."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterable, Mapping
from typing import Any

from django.conf import settings  # type: ignore[import]
from rukun import notices, urls

#: Limits that the cluster enforces itself, and options that only tune a connection to Redis.
_UNNEEDED = ("MAX_ENTRIES", "CULL_FREQUENCY", "CLIENT_CLASS", "CLOSE_CONNECTION",
             "CONNECTION_FACTORY", "CONNECTION_POOL_CLASS", "PARSER_CLASS", "PICKLE_VERSION",
             "REDIS_CLIENT_CLASS", "REDIS_CLIENT_KWARGS", "REPLICA_READ_ONLY")
_TOKEN = "set the option 'token' instead"
_NODES = "list several nodes in LOCATION instead"
#: Options whose loss an application could notice.
_ADVICE = {
    "SERIALIZER": "values other than integers are always pickled",
    "COMPRESSOR": "values are stored uncompressed",
    "CONNECTION_POOL_KWARGS": "a process has one client; for TLS, set 'ca', 'cert' and 'key'",
    "USERNAME": _TOKEN, "PASSWORD": _TOKEN, "SENTINELS": _NODES, "SENTINEL_KWARGS": _NODES,
}


@dataclasses.dataclass(frozen=True)
class CacheOptions:
    endpoints: str | list[str] | None
    client: dict[str, Any] = dataclasses.field(repr=False)
    cache_name: str
    ignores_exceptions: bool
    #: The setting that hides errors may be meant only for another cache.
    shows_session_errors: bool


def setting(name: str, default: Any) -> Any:
    """A program can create the backend without having any settings."""
    return getattr(settings, name, default) if getattr(settings, "configured", False) else default


def _locate(location: str | Iterable[str]) -> urls.Location:
    text = location if isinstance(location, str) else ",".join(map(str, location or ()))
    parts = [part.strip() for part in re.split("[;,]", text)]  # Django's backends accept both
    if parts[0].startswith(("rukun://", "rukuns://")):
        return urls.parse(parts)
    return urls.Location({"endpoints": text.replace(";", ",") or None}, "")


def _uses_django_redis() -> bool:
    return any(str(entry.get("BACKEND")).startswith("django_redis.")
               for entry in setting("CACHES", {}).values())


def parse(location: str | Iterable[str], given: Mapping[str, Any]) -> CacheOptions:
    place = _locate(location)
    options = {name: value for name, value in given.items() if name not in _UNNEEDED}
    for name, advice in _ADVICE.items():
        if options.pop(name, None):
            notices.warn_once("the cache option %s has no effect with Rukun: %s", name, advice,
                              subject=name, logger="django_rukun")
    timeouts = [options.pop(name, None) for name in ("SOCKET_TIMEOUT", "SOCKET_CONNECT_TIMEOUT")]
    if any(timeouts):
        options.setdefault("deadline", max(filter(None, timeouts)))
    is_shared = "IGNORE_EXCEPTIONS" not in options and _uses_django_redis()
    ignores = options.pop("IGNORE_EXCEPTIONS", setting("DJANGO_REDIS_IGNORE_EXCEPTIONS", False))
    name = options.pop("cache", "django")
    client = {**place.options, **options}
    return CacheOptions(client.pop("endpoints", None), client,
                        place.prefix + name if place.prefix else name, bool(ignores), is_shared)
