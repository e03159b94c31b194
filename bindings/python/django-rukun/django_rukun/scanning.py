"""Finds the entries whose keys match a pattern."""

from __future__ import annotations

from collections.abc import Iterator

from rukun._base import values
from rukun.backends._shared.store import Store, is_chunk
from rukun.caches._requests import entries

from .patterns import Pattern

_PAGE_MAX = 200
_LENGTH_BYTES = 4
#: A pickle ends with a period instead.
_MARK = b"K"


def with_key(pickled: bytes, key: str) -> bytes:
    """Appends the key to a value that is stored under a hash. `pickle.loads` ignores the rest."""
    data = key.encode(errors="surrogatepass")
    return pickled + data + len(data).to_bytes(_LENGTH_BYTES, "big") + _MARK


def _key_of(value: object) -> str | None:
    if not isinstance(value, bytes) or not value.endswith(_MARK):
        return None
    end = len(value) - len(_MARK) - _LENGTH_BYTES
    size = int.from_bytes(value[end:end + _LENGTH_BYTES], "big")
    return value[end - size:end].decode(errors="surrogatepass")


class Scan:
    """Sees every write that was acknowledged before it was created."""

    def __init__(self, store: Store, pattern: Pattern) -> None:
        self._store, self._cache, self._pattern = store, store.cache, pattern
        # A scan reads the copy of one node. This request goes to the same node, and is
        # linearizable in every data group, so that node has caught up when it responds.
        self._cache.stats()

    def _names(self, prefix: str) -> Iterator[str]:
        after = None
        while True:
            page = self._cache._call("cache.find", **values.options(
                prefix=prefix or None, limit=_PAGE_MAX, after=after))
            yield from (line["key"] for line in page["keys"] if not is_chunk(line["key"]))
            if not (after := page.get("after")):
                return

    def __iter__(self) -> Iterator[tuple[str, str]]:
        """Yields the name and the key of each match. An entry can appear twice."""
        prefix = self._pattern.prefix
        if not prefix or entries.name_of(prefix) == prefix:
            yield from ((name, name) for name in self._names(prefix)
                        if self._pattern.matches(name) and not entries.is_hashed(name))
        for name in self._names(entries.HASHED):
            key = _key_of(self._store.get(name))
            if key is not None and self._pattern.matches(key):
                yield name, key
