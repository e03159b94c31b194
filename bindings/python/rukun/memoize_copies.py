"""Lets the `forget()` of an SDK with version 1 keys invalidate an entry with a version 2 key.

That `forget()` deletes only its own key, and a deletion is visible only if the key had an entry.
The caller that fills an entry therefore also stores a copy under the version 1 key, and a link with
the versions of both. The entry is outdated once the copy has changed. An entry without a link is
valid, because 0.2.0 writes none. See docs/internals/sdk-formats.md.

The methods are generators for `paging.run`, so the blocking and the asyncio client share them."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any

from . import errors
from .memoize_space import Space, delete
from .paging import Steps

if TYPE_CHECKING:
    from .cache import Entry

#: Not an operation of the API. The response maps each of the `keys` to its Entry, or to None.
READ = "read"


class Copy:
    """The copy of one call. Without a `copy_key`, only the entry is read and stored."""

    def __init__(self, key: str, copy_key: str | None, space: Space):
        self._space = space
        self._key = key
        self._link_key = f"{key}/link"
        self._version: int | None = None  # 0 while another caller is filling the copy
        self.key = copy_key
        #: The copy's fill token, which the caller releases unless `store` has used it.
        self.token: str | None = None
        #: The version of an outdated entry that the role does not allow `read` to delete.
        self.outdated_version: int | None = None
        #: Nothing is stored under this key. Its fill token selects who replaces such an entry.
        self.turn_key = f"{key}/turn"
        self.turn_token: str | None = None
        #: Whether the entry's own fill token is used or void, and needs no release.
        self.is_settled = False

    def read(self) -> Steps[Entry | None]:
        """Returns the entry, unless it is missing or outdated."""
        found = {}
        if self.key is not None:
            with contextlib.suppress(errors.Forbidden):
                found = yield READ, {"keys": [self._key, self._link_key, self.key]}
        found = found or (yield READ, {"keys": [self._key]})
        entry: Entry | None = found[self._key]
        if entry is None or (yield from self._is_current(entry, found)):
            return entry
        try:
            yield from delete(self._key, entry.version)
        except errors.Forbidden:
            self.outdated_version = entry.version
        return None

    def read_in_turn(self, get_fields: dict[str, int]) -> Steps[Entry | None]:
        """Waits for any other caller that is replacing the outdated entry, and reads it again."""
        turn = yield "cache.get", {"key": self.turn_key, **get_fields}
        self.turn_token, self.outdated_version = turn.get("fill_token"), None
        return (yield from self.read())

    def _is_current(self, entry: Entry, found: dict[str, Any]) -> Steps[bool]:
        if found.get(self._link_key) is None:
            return True
        link = found[self._link_key].value
        if link["version"] != entry.version:
            return bool(link["version"] < entry.version)
        key = link["copy"]
        if key not in found:  # the caller that filled the entry wrote the call differently
            found = yield READ, {"keys": [key]}
        if found[key] is not None and found[key].version == link["copy_version"]:
            return True
        # A follower or a near cache can have the link before it has the copy.
        copy = yield "cache.get", {"key": key, "consistency": "linearizable"}
        return bool(copy["found"] and copy["version"] == link["copy_version"])

    def begin(self, fill_ms: int) -> Steps[None]:
        """Runs before the function, so that a `forget()` during the computation counts."""
        self.token, self._version, self.is_settled = None, None, False
        if self.key is not None and not self._space.has_been_full:
            with contextlib.suppress(errors.Forbidden):
                copy = yield "cache.get", {"key": self.key, "fill_ms": fill_ms}
                self.token = copy.get("fill_token")
                self._version = copy["version"] if copy["found"] else 0

    def store(self, fields: dict[str, Any], condition: dict[str, Any]) -> Steps[bool]:
        """Stores the copy, the entry and the link. False if a key has changed since `begin`."""
        try:
            yield from self._store(fields, {"key": self._key, **condition, **fields})
        except (errors.VoidToken, errors.VersionMismatch):
            self.is_settled = self.token is None
            return False
        return True

    def _store(self, fields: dict[str, Any], put: dict[str, Any]) -> Steps[None]:
        written = 0
        try:
            if self.token is not None:
                self._version = None
                with contextlib.suppress(errors.Forbidden):
                    copy = yield "cache.put", {"key": self.key, "fill_token": self.token, **fields}
                    self.token = None
                    written = self._version = copy["version"]
            entry = yield "cache.put", put
            self.is_settled = True
            if self._version is not None:
                link = {"version": entry["version"], "copy": self.key,
                        "copy_version": self._version}
                yield "cache.put", {"key": self._link_key, "value": link,
                                    "ttl_ms": fields["ttl_ms"]}
        except errors.Full:
            if self.key is not None:
                self._space.give_up_copies()
                yield from _discard(self.key, written, fields)
            self.is_settled = self.is_settled or (yield from self._space.put(put))
            # If its copies may have filled the cache, a function returns its result uncached.
            if not self.is_settled and self.key is None:
                raise


def _discard(key: str, version: int, fields: dict[str, Any]) -> Steps[None]:
    try:
        yield from delete(key, version)
    except errors.Forbidden:
        value = {name: item for name, item in fields.items() if name.startswith("value")}
        with contextlib.suppress(errors.VersionMismatch, errors.Full):
            yield "cache.put", {"key": key, "if_version": version, "ttl_ms": 1, **value}
