"""The entries of Django's and cachelib's backends: integers, and bytes of any size up to a limit.

A large value is stored in chunks, and its key holds a head with the ID of the write and the number
of chunks. Chunks are named after the key and that ID, so writes that overlap do not disturb each
other, and a value stays readable until its head is replaced. The write that replaces a head deletes
its chunks. A chunk that was evicted turns the value into a miss."""

# Stored form of chunks:
#
# The key of a large value holds a head: `N.`, NUL, `rukun-chunks-1`, NUL, a random ID of 16
# bytes, and the number of chunks in 4 big-endian bytes. Earlier releases unpickle that as `None`.
# Chunk `N` is up to 256 KiB of the value, under the key's name, U+001F and `chunk/ID/N`, with the
# ID in hex. A name above 464 bytes is first replaced by its first 400 bytes and its SHA-256 in
# hex. Chunks are written before the head, with the same TTL. The write that replaces or deletes a
# head deletes its chunks afterwards.

from __future__ import annotations

import contextlib
import hashlib
import itertools
import math
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeVar, cast

from ... import _rukun, errors
from ..._base import notices, values
from ..._connection import retries
from ...caches._requests import entries
from ...caches.cache import Cache

T = TypeVar("T")
#: Entries that a write has replaced, by name. It must delete the chunks of those that are heads.
_Replaced = dict[str, Any]
#: Stores a value or its head under the key. Returns None if the key keeps its value instead.
_Publish = Callable[[Any], "_Replaced | None"]

VALUE_BYTES_MAX = 64 << 20
CHUNK_BYTES = 256 << 10

#: The default of a node's --max-value-bytes. A value up to this size is first tried as one entry.
_ENTRY_BYTES = 1 << 20
#: It starts with a pickle of None, which is what a process of an earlier release reads.
_HEAD = b"N.\0rukun-chunks-1\0"
_ID_BYTES = 16
_CHUNKS_MAX = VALUE_BYTES_MAX // CHUNK_BYTES
_CHUNKS_PER_READ = 32
#: How often a write finds rewritten chunks missing, and how often a read follows a replaced head.
_ROUNDS_MAX = 4
_CHUNK_NAME = re.compile(r"\x1fchunk/[0-9a-f]{32}/\d+\Z")
_STEM_BYTES_MAX = 464


class _Dropped(Exception):
    """A value is too large. The argument says why."""


def is_chunk(name: str) -> bool:
    return _CHUNK_NAME.search(name) is not None


def _is_head(value: object) -> bool:
    return type(value) is bytes and value.startswith(_HEAD)


def _chunks_of(name: str, head: bytes) -> list[str]:
    """The names start as the key does, so that an invalidation by prefix covers them."""
    if len(data := name.encode()) > _STEM_BYTES_MAX:
        name = data[:400].decode(errors="ignore") + hashlib.sha256(data).hexdigest()
    write_id, count = head[len(_HEAD):][:_ID_BYTES], head[len(_HEAD) + _ID_BYTES:]
    return [f"{name}\x1fchunk/{write_id.hex()}/{number}"
            for number in range(min(int.from_bytes(count, "big"), _CHUNKS_MAX))]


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

    def _read_chunks(self, names: list[str], is_latest: bool) -> Iterator[tuple[str, Any]]:
        for first in range(0, len(names), _CHUNKS_PER_READ):
            batch = names[first:first + _CHUNKS_PER_READ]
            yield from zip(batch, map(self._read_many(batch, is_latest).get, batch))

    def _joined(self, name: str, head: bytes, is_latest: bool) -> Any:
        """A chunk can be missing because the key has a newer value, which is then returned."""
        for _ in range(_ROUNDS_MAX):
            names = _chunks_of(name, head)
            parts = list(itertools.takewhile(
                lambda chunk: isinstance(chunk, bytes),
                (chunk for _, chunk in self._read_chunks(names, is_latest))))
            if len(parts) == len(names):
                return b"".join(parts)
            current = self._read_many([name], is_latest).get(name)
            if not _is_head(current):
                return current
            if current == head:
                break
            head = cast(bytes, current)
        return None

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

    def _write(self, name: str, value: Any, ttl: float | None, publish: _Publish) -> bool:
        replaced = self._write_value(name, value, ttl, publish)
        if replaced:
            self._delete_chunks(replaced)
        return replaced is not None

    def _write_value(self, name: str, value: Any, ttl: float | None,
                     publish: _Publish) -> _Replaced | None:
        size = len(value) if isinstance(value, bytes) else 0
        if self._limit is not None and size > self._limit:
            raise _Dropped(f"it has {size} bytes, and the limit is {self._limit}")
        may_chunk = self._limit is not None and size > CHUNK_BYTES
        try:
            if not may_chunk or size <= _ENTRY_BYTES:
                try:
                    return publish(value)
                except errors.Error as error:
                    if not (may_chunk and entries.is_too_large(error)):
                        raise
            self._check_capacity(size)
            return self._write_chunks(name, value, ttl, publish)
        except errors.Error as error:
            if not entries.is_too_large(error):
                raise
            raise _Dropped(str(error)) from error

    def _check_capacity(self, size: int) -> None:
        """The chunks of a value that cannot fit would evict other entries for nothing."""
        with contextlib.suppress(errors.Forbidden):  # A role need not allow cache.stats.
            if 0 < (bytes_max := self.cache.stats()["bytes_max"]) < size:
                raise _Dropped(f"it has {size} bytes, and the cache's bytes_max is {bytes_max}")

    def _write_chunks(self, name: str, value: bytes, ttl: float | None,
                      publish: _Publish) -> _Replaced | None:
        """A full cache first evicts new entries that nobody has read, such as the earlier chunks of
        this value. Reading them back protects them, and so does writing them again. That can evict
        another one, which is still progress unless it had been written again too."""
        parts = [value[at:at + CHUNK_BYTES] for at in range(0, len(value), CHUNK_BYTES)]
        head = _HEAD + os.urandom(_ID_BYTES) + len(parts).to_bytes(4, "big")
        missing = chunks = dict(zip(_chunks_of(name, head), parts))
        replaced = None
        rewritten: set[str] = set()
        setback_count = 0
        try:
            while setback_count < _ROUNDS_MAX:
                self.cache.put_many(missing, ttl=ttl)
                missing = {chunk: chunks[chunk] for chunk, found in
                           self._read_chunks(list(chunks), True) if found is None}
                if not missing:
                    replaced = publish(head)
                    return replaced
                setback_count += not rewritten.isdisjoint(missing)
                rewritten.update(missing)
            raise _Dropped(f"it has {len(value)} bytes, and the cache evicts its chunks")
        finally:
            if replaced is None:
                with contextlib.suppress(errors.Error):  # They also expire, or are evicted.
                    retries.call_with_fallback(True, lambda: self._delete_chunks({name: head}))

    def _report_dropped(self, reason: str) -> None:
        notices.warn_once(
            "a value is too large for the cache %r and is not stored: %s; the option "
            "max_value_bytes allows up to 64 MiB, if the cache's bytes_max is large enough; "
            "further such values are not logged", self.cache.name, reason,
            subject=self.cache.name, logger=self._logger)

    def _previous(self, names: list[str]) -> _Replaced:
        """The entries that a write is about to replace, if their chunks are to be deleted."""
        if self._limit is None:
            return {}
        return {name: value for batch in entries.batches(names)
                for name, value in self._read_many(batch, True).items() if _is_head(value)}

    def _delete_chunks(self, replaced: _Replaced) -> None:
        _in_parts(self.cache.delete_many, (_chunks_of(name, head) for name, head in replaced.items()
                                           if _is_head(head)), True)

    def _replace(self, name: str, value: Any, ttl: float | None,
                 only_a_miss: bool) -> _Replaced | None:
        """A compare-and-set, so that each replaced head has exactly one writer to clean up."""
        while True:
            found = self.read(name, True)
            if only_a_miss and self._value(name, found, True) is not None:
                return None
            with contextlib.suppress(errors.Exists, errors.VersionMismatch):
                self._put_entry(name, value, ttl, {"if_absent": True} if found is None else
                                {"if_version": _rukun.value_version(found)})
                return {} if found is None else {name: values.of_value(found)}

    def put(self, name: str, value: Any, ttl: float | None) -> bool:
        """Returns False if the value is too large. A cache may drop any value, so that is no
        error, but the value that it was to replace must not stay."""
        def publish(entry: Any) -> _Replaced | None:
            if entry is not value:
                return self._replace(name, entry, ttl, False)
            previous = self._previous([name])
            self._put_entry(name, entry, ttl, {})
            return previous
        try:
            return self._write(name, value, ttl, publish)
        except _Dropped as dropped:
            self._report_dropped(str(dropped))
        self.delete(name)
        return False

    def add(self, name: str, value: Any, ttl: float | None) -> bool:
        """Stores the value unless the key has one."""
        def publish(entry: Any) -> _Replaced | None:
            with contextlib.suppress(errors.Exists):
                self._put_entry(name, entry, ttl, {"if_absent": True})
                return {}
            # The entry may be a head without its chunks.
            return None if self._limit is None else self._replace(name, entry, ttl, True)
        is_large = self._limit is not None and isinstance(value, bytes) and len(value) > CHUNK_BYTES
        try:
            return not (is_large and self.get(name, True) is not None) and \
                self._write(name, value, ttl, publish)
        except _Dropped as dropped:
            self._report_dropped(str(dropped))
            return False

    def put_many(self, given: Mapping[str, Any], ttl: float | None) -> list[str]:
        """Returns the names whose values are too large."""
        most = VALUE_BYTES_MAX if self._limit is None else min(self._limit, CHUNK_BYTES)
        small = {name: value for name, value in given.items()
                 if not isinstance(value, bytes) or len(value) <= most}
        try:
            previous = self._previous(list(small))
            self.cache.put_many(small, ttl=ttl)
            self._delete_chunks(previous)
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
            _in_parts(lambda chunk: self._set_ttl(chunk, ttl), _chunks_of(name, head))
        return self._set_ttl(name, ttl)

    def delete(self, name: str) -> bool:
        previous = self._previous([name])
        is_deleted = self.cache.delete(name)
        self._delete_chunks(previous)
        return is_deleted

    def delete_many(self, names: list[str]) -> None:
        names = list(dict.fromkeys(names))
        previous = self._previous(names)
        _in_parts(self.cache.delete_many, entries.batches(names))
        self._delete_chunks(previous)
