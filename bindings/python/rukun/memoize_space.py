"""Frees the space of memoize copies and links when a cache or a quota is full."""

from __future__ import annotations

import contextlib
import re
import time
from typing import Any

from . import errors, notices
from .paging import Steps

_LINK = re.compile(r"(.+/[0-9a-f]{64})/link", re.DOTALL)
#: The most `cache.find` requests of one call. The next call continues the scan.
_PAGES_MAX = 64
_RESCAN_SECONDS = 1.0


class Space:
    """The state of one `memoize`. It stores no more copies once the cache has been full."""

    def __init__(self, cache: str):
        self.has_been_full = False
        self._cache = cache or "default"
        self._cursor: dict[str, str] = {}
        self._scan_at = 0.0

    def give_up_copies(self) -> None:
        self.has_been_full = True
        notices.warn_once(
            "rukun: cache %s is full, so memoize no longer sees every forget() of SDKs before "
            "0.2.0; if any still run, upgrade them, or raise the limit and restart this process",
            self._cache, subject=self._cache)

    def put(self, fields: dict[str, Any]) -> Steps[bool]:
        """Deletes copies until the entry fits. Raises Full if none are left. Returns False if
        the role or the size of the cache prevents it from finding out."""
        has_freed = True
        for _ in range(_PAGES_MAX):
            if time.monotonic() < self._scan_at:
                yield "cache.put", fields
                return True
            if has_freed:
                with contextlib.suppress(errors.Full):
                    yield "cache.put", fields
                    return True
            try:
                has_freed = yield from self._free_page()
            except errors.Forbidden:
                break
        return False

    def _free_page(self) -> Steps[bool]:
        page = yield "cache.find", {"contains": "/link", **self._cursor}
        for found in page["keys"]:
            if match := _LINK.fullmatch(found["key"]):
                yield from self._unlink(match[0], match[1])
        self._cursor = {"after": page["after"]} if page.get("after") else {}
        if not self._cursor:
            self._scan_at = time.monotonic() + _RESCAN_SECONDS
        return bool(page["keys"])

    def _unlink(self, link_key: str, key: str) -> Steps[None]:
        link = (yield "cache.get", {"key": link_key}).get("value")
        if isinstance(link, dict) and link.keys() == {"version", "copy", "copy_version"}:
            if not (yield from delete(link["copy"], link["copy_version"])):
                yield from delete(key, link["version"])  # without its link, it would be valid again
            yield "cache.delete", {"key": link_key}
            self.give_up_copies()


def delete(key: str, version: int) -> Steps[bool]:
    """Deletes the entry if it still has this version."""
    try:
        return bool(version and
                    (yield "cache.delete", {"key": key, "if_version": version})["deleted"])
    except errors.VersionMismatch:
        return False
