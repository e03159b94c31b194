"""A backend for Flask-Caching: `CACHE_TYPE = "rukun.backends.flask_caching.RukunCache"`."""

from __future__ import annotations

from typing import Any

from flask_caching.backends.base import BaseCache  # type: ignore[import]

from .._base import urls
from . import cachelib
from ._shared import settings


class RukunCache(cachelib.RukunCache, BaseCache):  # type: ignore[misc]
    """Reads CACHE_RUKUN_URL, CACHE_KEY_PREFIX and CACHE_OPTIONS."""

    @classmethod
    def factory(cls, app: Any, config: dict[str, Any], args: list[Any],
                kwargs: dict[str, Any]) -> RukunCache:
        options: dict[str, Any] = {
            "key_prefix": config.get("CACHE_KEY_PREFIX"), "cache": "flask", **kwargs}
        if url := config.get("CACHE_RUKUN_URL"):
            options["url"] = url
        elif config.get("CACHE_REDIS_URL"):
            raise ValueError("CACHE_REDIS_URL has no effect with Rukun; set CACHE_RUKUN_URL to a "
                             "rukun:// URL")
        for name, value in config.items():
            if name.startswith("CACHE_REDIS_") and value not in (None, ""):
                settings.report(name, settings.advice_for(name.removeprefix("CACHE_REDIS_")), value,
                                urls.parse(options.get("url", "")).prefix)
        return cls(*args, **options)
