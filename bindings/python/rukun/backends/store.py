"""The entries of Django's and cachelib's backends: integers, and bytes of any size up to a limit.

A large value is stored in chunks, and its key holds a head with the ID of the write and the number
of chunks. Chunks are named after the key, so the next write reuses them. Each starts with the ID. A
chunk that was evicted, or that belongs to another write, turns the value into a miss."""

from __future__ import annotations

import hashlib
import math
import os
import re
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

from .. import _rukun, entries, errors, notices, values
from ..cache import Cache

T = TypeVar("T")

VALUE_BYTES_MAX = 64 << 20
CHUNK_BYTES = 256 << 10

#: The default of a node's --max-value-bytes. A value up to this size is first tried as one entry.
_ENTRY_BYTES = 1 << 20
#: It starts with a pickle of None, which is what a process of an earlier release reads.
_HEAD = b"N.\0rukun-chunks-1\0"
_ID_BYTES = 16
_CHUNKS_MAX = VALUE_BYTES_MAX // CHUNK_BYTES
_CHUNKS_PER_READ = 32
#: Chunks are written before their head, and must outlive it.
_CHUNK_GRACE = 60
_CHUNK_NAME = re.compile(r"\x1fchunk/\d+\Z")
_STEM_BYTES_MAX = 500


def is_chunk(name: str) -> bool:
    return _CHUNK_NAME.search(name) is not None


def _chunk_names(name: str, numbers: Iterable[int]) -> list[str]:
    """The names start as the key does, so that an invalidation by prefix covers them."""
    if len(data := name.encode()) > _STEM_BYTES_MAX:
        name = data[:400].decode(errors="ignore") + hashlib.sha256(data).hexdigest()
    return [f"{name}\x1fchunk/{number}" for number in numbers]


def _is_head(value: object) -> bool:
    return type(value) is bytes and value.startswith(_HEAD)


def _chunks_of(name: str, head: bytes) -> list[str]:
    count = int.from_bytes(head[len(_HEAD) + _ID_BYTES:], "big")
    return _chunk_names(name, range(min(count, _CHUNKS_MAX)))


def _chunk_ttl(ttl: float | None) -> float | None:
    return None if ttl is None else min(ttl + _CHUNK_GRACE, entries.TTL_MAX)


def _in_parts(write: Callable[[T], Any], parts: Iterable[T], has_begun: bool = False) -> list[Any]:
    """An error after the first part cannot report that nothing was done."""
    results: list[Any] = []
    try:
        for part in parts:
            results.append(write(part))
    except errors.Error as error:
        if results or has_begun:
            error.outcome = "unknown"
        raise
    return results


def check_limit(max_value_bytes: object) -> int | None:
    if max_value_bytes is None or (
            type(max_value_bytes) is int and 0 < max_value_bytes <= VALUE_BYTES_MAX):
        return max_value_bytes
    raise ValueError(f"max_value_bytes is {max_value_bytes!r}; use a number of bytes from 1 to "
                     f"{VALUE_BYTES_MAX} (64 MiB)")


class Store:
    """A TTL is a positive number of seconds, or None. `is_latest` makes a read linearizable.

    Without `max_value_bytes`, the store reads chunks, but neither writes nor maintains them."""

    def __init__(self, cache: Cache, max_value_bytes: int | None = None,
                 logger: str = "rukun") -> None:
        self.cache = cache
        self._limit = check_limit(max_value_bytes)
        self._logger = logger

    # --- reads

    def read(self, name: str, is_latest: bool) -> Any:
        """Returns librukun's value, or None."""
        handle = self.cache._client._handle()
        get = _rukun.cache_get_latest if is_latest else _rukun.cache_get
        return get(handle, self.cache._name, name)

    def _read_many(self, names: list[str], is_latest: bool) -> dict[str, Any]:
        handle = self.cache._client._handle()
        get = _rukun.cache_get_many_latest if is_latest else _rukun.cache_get_many
        try:
            return self.cache._objects(get(handle, self.cache._name, names), names)
        except errors.TooLarge:  # The values do not fit in one response.
            if len(names) == 1:
                raise
        middle = len(names) // 2
        return (self._read_many(names[:middle], is_latest) |
                self._read_many(names[middle:], is_latest))

    def _joined(self, name: str, head: bytes, is_latest: bool) -> bytes | None:
        write_id = head[len(_HEAD):len(_HEAD) + _ID_BYTES]
        names, parts = _chunks_of(name, head), []
        for first in range(0, len(names), _CHUNKS_PER_READ):
            batch = names[first:first + _CHUNKS_PER_READ]
            for chunk in map(self._read_many(batch, is_latest).get, batch):
                if not isinstance(chunk, bytes) or not chunk.startswith(write_id):
                    return None
                parts.append(memoryview(chunk)[_ID_BYTES:])
        return b"".join(parts)

    def _value(self, name: str, found: Any, is_latest: bool) -> Any:
        if found is None:
            return None
        value = values.of_value(found)
        if type(value) is not bytes:
            return self.cache._codec.from_json(value)
        return self._joined(name, value, is_latest) if value.startswith(_HEAD) else value

    def get(self, name: str, is_latest: bool = False) -> Any:
        """Returns None for a miss."""
        return self._value(name, self.read(name, is_latest), is_latest)

    def get_many(self, names: list[str], is_latest: bool = False) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for batch in entries.batches(names):
            found |= self._read_many(batch, is_latest)
        for name in [name for name, value in found.items() if _is_head(value)]:
            found[name] = self._joined(name, found[name], is_latest)
            if found[name] is None:
                del found[name]
        return found

    def ttl_ms(self, name: str) -> int | None:
        """Returns 0 for a miss, and None for an entry that does not expire."""
        found = self.read(name, False)
        if self._value(name, found, False) is None:
            return 0
        return _rukun.value_ttl_ms(found) or None

    # --- writes

    def _put_entry(self, name: str, value: Any, ttl: float | None,
                   condition: dict[str, Any]) -> None:
        """Like `Cache.put`, without the checks of its arguments, which cost as much as the call."""
        cache = self.cache
        handle = cache._client._handle()
        encoded = (value, _rukun.RAW) if type(value) is bytes else cache._codec.encode(value)
        options = condition if ttl is None else {"ttl_ms": math.ceil(ttl * 1000), **condition}
        _rukun.cache_put(handle, cache._name, name, encoded, options)

    def _write(self, name: str, value: Any, ttl: float | None, **condition: Any) -> int | None:
        """Returns the number of chunks, or None if the value is too large."""
        size = len(value) if isinstance(value, bytes) else 0
        if self._limit is not None and size > self._limit:
            self._report_dropped(f"it has {size} bytes, and the limit is {self._limit}")
            return None
        may_chunk = self._limit is not None and size > CHUNK_BYTES
        try:
            if not may_chunk or size <= _ENTRY_BYTES:
                try:
                    self._put_entry(name, value, ttl, condition)
                    return 0
                except errors.Error as error:
                    if not (may_chunk and entries.is_too_large(error)):
                        raise
            return self._write_chunks(name, value, ttl, condition)
        except errors.Error as error:
            if not entries.is_too_large(error):
                raise
            self._report_dropped(str(error))
            return None

    def _write_chunks(self, name: str, value: bytes, ttl: float | None,
                      condition: dict[str, Any]) -> int:
        write_id, data = os.urandom(_ID_BYTES), memoryview(value)
        chunks = [write_id + data[at:at + CHUNK_BYTES] for at in range(0, len(data), CHUNK_BYTES)]
        self.cache.put_many(dict(zip(_chunk_names(name, range(len(chunks))), chunks)),
                            ttl=_chunk_ttl(ttl))
        head = _HEAD + write_id + len(chunks).to_bytes(4, "big")
        _in_parts(lambda it: self._put_entry(name, it, ttl, condition), [head], True)
        return len(chunks)

    def _report_dropped(self, reason: str) -> None:
        notices.warn_once(
            "a value is too large for the cache %r and is not stored: %s; the option "
            "max_value_bytes allows up to 64 MiB, if the cache's bytes_max is large enough; "
            "further such values are not logged", self.cache.name, reason,
            subject=self.cache.name, logger=self._logger)

    def _trim(self, counts: Mapping[str, int]) -> None:
        """Deletes the chunks that follow the first `count` of each key."""
        if self._limit is None:
            return

        def trim(firsts: list[str]) -> None:
            for first in self._read_many(firsts, True):
                name = owners[first]
                self.cache.delete_many(_chunk_names(name, range(counts[name], _CHUNKS_MAX)))
        owners = {_chunk_names(name, [count])[0]: name for name, count in counts.items()}
        _in_parts(trim, entries.batches(list(owners)), True)

    def put(self, name: str, value: Any, ttl: float | None) -> bool:
        """Returns False if the value is too large. A cache may drop any value, so that is no
        error, but the value that it was to replace must not stay."""
        count = self._write(name, value, ttl)
        if count is None:
            self.delete(name)
        elif self._limit is not None:
            self._trim({name: count})
        return count is not None

    def add(self, name: str, value: Any, ttl: float | None) -> bool:
        """Stores the value unless the key has one."""
        # The chunks of a large value would overwrite those of an existing one.
        must_read = self._limit is not None and isinstance(value, bytes) and \
            len(value) > CHUNK_BYTES
        while True:
            found = self.read(name, True) if must_read else None
            if self._value(name, found, True) is not None:
                return False
            condition = {"if_absent": True} if found is None else \
                {"if_version": _rukun.value_version(found)}
            try:
                count = self._write(name, value, ttl, **condition)
            except (errors.Exists, errors.VersionMismatch):
                if self._limit is None:
                    return False
                must_read = True  # The entry may be a head without its chunks.
                continue
            if count is not None and found is not None:
                self._trim({name: count})
            return count is not None

    def put_many(self, given: Mapping[str, Any], ttl: float | None) -> list[str]:
        """Returns the names whose values are too large."""
        most = VALUE_BYTES_MAX if self._limit is None else min(self._limit, CHUNK_BYTES)
        small = {name: value for name, value in given.items()
                 if not isinstance(value, bytes) or len(value) <= most}
        try:
            self.cache.put_many(small, ttl=ttl)
            self._trim(dict.fromkeys(small, 0))
            rest = [name for name in given if name not in small]
        except errors.Error as error:
            if not entries.is_too_large(error):
                raise
            rest = list(given)
        stored = _in_parts(lambda name: self.put(name, given[name], ttl), rest, bool(small))
        return [name for name, is_stored in zip(rest, stored) if not is_stored]

    def _set_ttl(self, name: str, ttl: float | None) -> bool:
        if ttl is not None:
            return self.cache.touch(name, ttl)
        while (entry := self.cache.entry(name)) is not None:
            try:
                self.cache.put(name, entry.value, if_version=entry.version)
                return True
            except errors.VersionMismatch:
                continue  # Another client has changed it.
        return False

    def touch(self, name: str, ttl: float | None) -> bool:
        """Returns whether the key has a value."""
        found = None if self._limit is None else self.read(name, True)
        if found is not None and _is_head(head := values.of_value(found)):
            if self._joined(name, head, True) is None:
                return False
            _in_parts(lambda chunk: self._set_ttl(chunk, _chunk_ttl(ttl)), _chunks_of(name, head))
        return self._set_ttl(name, ttl)

    def delete(self, name: str) -> bool:
        is_deleted = self.cache.delete(name)
        self._trim({name: 0})
        return is_deleted

    def delete_many(self, names: list[str]) -> None:
        counts = dict.fromkeys(names, 0)
        _in_parts(self.cache.delete_many, entries.batches(list(counts)))
        self._trim(counts)
