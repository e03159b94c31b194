"""Near caches: in-process copies of entries, which the nodes invalidate."""

from __future__ import annotations

import dataclasses
import marshal
import sys
import time
from collections.abc import Iterable
from typing import Any

from .. import _rukun
from .._base import process, values
from .._base.values import Duration
from .._connection.base_client import BaseClient
from ._requests import batches
from .cache import Cache, Entry

#: Of these one object can be given to all who ask; what can be changed is made anew for each.
_CONSTANT = frozenset((str, int, float, bool, bytes, type(None)))
#: What Python needs for an entry, about.
_ENTRY_BYTES = 400
_NOTHING = object()
#: What `get` returns instead of asking librukun, if it is passed as `_unknown`.
_UNKNOWN = object()


@dataclasses.dataclass(frozen=True)
class Near:
    """Limits of a near cache.

    bytes_max: size of the keys and values. The decoded Python objects take as much again.
    stale: maximum staleness of a value, in seconds. If no node can confirm that the copies are
        that fresh, every read goes to the cluster."""

    bytes_max: int = 64 << 20
    stale: Duration = 2.0


class NearCache(Cache):
    """A cache with in-process copies, created by `Client.cache(name, near=True)`.

    Reads of a key are monotonic, and the client sees its own writes immediately."""

    def __init__(self, client: BaseClient, name: str, bounds: Near):
        super().__init__(client, name)
        self._options = {"bytes_max": bounds.bytes_max,
                         "stale_ms": values.milliseconds(bounds.stale, "stale")}
        self._bytes_max = bounds.bytes_max
        self._process = 0  # in which _near was opened
        self._near: Any = None
        self._board: Any = None  # all zero in the child of a fork, so nothing is a hit there
        self._bytes = 0
        # key: place and mark on the board, until when, the value, and whether it is packed
        self._kept: dict[str, tuple[int, int, int, Any, bool]] = {}
        self._opening = process.local_lock()
        if not client._is_lazy:
            self._open()

    def _open(self) -> Any:
        """The C core's near cache, from the first use in this process on."""
        if self._process != process.current():
            client = self._client._handle()
            with self._opening.get():
                if self._process != process.current():
                    self._near = _rukun.near_open(client, self._name, self._options)
                    self._kept, self._bytes = {}, 0
                    self._board = _rukun.near_board(self._near).cast("Q")
                    self._process = process.current()
        return self._near

    def _reset(self) -> None:
        """The next read opens it again. Another thread may still be reading the old board, which
        lives in librukun's near cache."""
        self._retired, self._process = self._near, 0
        self._kept, self._bytes = {}, 0

    def get(self, key: str, default: Any = None, *, _clock: Any = time.clock_gettime,
            _boot: int = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC),
            _unknown: Any = None) -> Any:
        """Returns the value, at most `Near.stale` seconds out of date, or `default`."""
        board = self._board  # before _kept, which _open replaces first
        kept = self._kept.get(key)
        if kept is not None and board is not None:
            place, mark, until, value, is_packed = kept
            now = _clock(_boot) * 1000
            # In this order: after a grant, the marks are current once board[0] allows hits.
            if now < board[0] and board[place] == mark and now < until:
                if is_packed:
                    return self._codec.from_json(marshal.loads(value))
                return default if value is _NOTHING else value
        return _unknown or self._take(
            key, self._place(key), _rukun.near_get(self._open(), key), default)

    def _place(self, key: str) -> tuple[int, int]:
        """Where and how the key is marked before it is asked for: it may change meanwhile."""
        place = _rukun.near_place(self._open(), key)
        return place, self._board[place]

    def _take(self, key: str, marked: tuple[int, int], found: Any, default: Any) -> Any:
        """What was found, after it was kept."""
        if found is None:
            self._keep(key, (*marked, 1 << 63, _NOTHING, False))
            return default
        value = values.of_value(found)
        if not _rukun.value_is_stale(found):
            is_packed = type(value) not in _CONSTANT or self._codec.serializer is not None
            self._keep(key, (*marked, _rukun.value_until(found),
                             marshal.dumps(value) if is_packed else value, is_packed))
        return self._codec.from_json(value)

    def _keep(self, key: str, kept: tuple[int, int, int, Any, bool]) -> None:
        size = _ENTRY_BYTES + len(key) + sys.getsizeof(kept[3])
        before = self._kept.get(key)
        if before is not None:
            self._bytes -= _ENTRY_BYTES + len(key) + sys.getsizeof(before[3])
        self._bytes += size
        if self._bytes > self._bytes_max:  # the C core still has those in use
            self._kept.clear()
            self._bytes = size
        self._kept[key] = kept

    def entry(self, key: str) -> Entry | None:
        """The value with its version, or None."""
        return self._entry(_rukun.near_get(self._open(), key))

    def get_many(self, keys: Iterable[str]) -> dict[str, Any]:
        """The values of those keys that have one."""
        found = {key: self.get(key, _NOTHING, _unknown=_UNKNOWN)
                 for key in values.several(keys, "keys")}
        marks = {key: self._place(key) for key, value in found.items() if value is _UNKNOWN}
        if marks:
            for key, value in batches.get_near(self._open(), marks):
                found[key] = self._take(key, marks[key], value, _NOTHING)
        return {key: value for key, value in found.items() if value is not _NOTHING}

    def near_stats(self) -> dict[str, Any]:
        """Returns whether local copies are in use (`live`), and their counters in librukun."""
        counted: dict[str, Any] = _rukun.near_stats_take(self._open())
        return counted
