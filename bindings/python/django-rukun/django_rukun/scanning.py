"""Finds the entries whose keys match a pattern."""

from __future__ import annotations

from collections.abc import Iterator

import rukun
from rukun import entries, values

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

    def __init__(self, client: rukun.Client, cache: str, pattern: Pattern) -> None:
        self._client, self._cache, self._pattern = client, client.cache(cache), pattern
        # A scan reads the copy of one node. This request goes to the same node, and is
        # linearizable in every data group, so that node has caught up when it responds.
        self._cache.stats()

    def _names(self, prefix: str) -> Iterator[str]:
        after = None
        while True:
            page = self._client.call("cache.find", **values.options(
                cache=self._cache.name or None, prefix=prefix or None, limit=_PAGE_MAX,
                after=after))
            yield from (line["key"] for line in page["keys"])
            if not (after := page.get("after")):
                return

    def plain(self) -> dict[str, str]:
        """Maps names to keys, for the entries whose name is their key."""
        prefix = self._pattern.prefix
        if prefix and entries.name_of(prefix) != prefix:
            return {}
        return {name: name for name in self._names(prefix)
                if self._pattern.matches(name) and not entries.is_hashed(name)}

    def hashed(self) -> dict[str, str]:
        """The same for the entries whose name is the hash of their key."""
        keys = {name: _key_of(self._cache.get(name)) for name in self._names(entries.HASHED)}
        return {name: key for name, key in keys.items()
                if key is not None and self._pattern.matches(key)}
