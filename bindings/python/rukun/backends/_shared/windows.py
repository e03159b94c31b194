"""The moving window and the sliding window counter of `limits`, as its Redis scripts compute them.

The state of a window is one cache entry. A hit reads it linearizably, and replaces it if its
version is unchanged, so the count is exact across processes. It uses the callers' clocks."""

# Stored form:
#
# Numbers are big-endian. A time is a Unix time as a 64-bit float, and a cost or count has 64
# bits.
#
# Entry | Layout:
# - `KEY/sliding` | The start of the current window, the previous count, the current count
# - `KEY/moving` | The number of segments in 32 bits. For each: its first and last time, its cost
#   and its ID. Then up to 256 hits, each a time and a cost
# - `KEY/moving/ID` | A segment: 256 earlier hits. The ID is the first 8 bytes of their SHA-256,
#   in hex here

from __future__ import annotations

import contextlib
import hashlib
import random
import struct
import time
from collections.abc import Callable
from typing import Any, TypeVar

from ... import _rukun, errors
from ..._base import values
from ...caches._requests import entries
from .store import Store

T = TypeVar("T")

#: A moving window keeps at most this many hits in its own entry.
SEGMENT_HITS = 256

_PAUSE_FIRST, _PAUSE_MAX = 0.002, 0.1
_COUNT = struct.Struct(">I")
_HIT = struct.Struct(">dq")  # time, cost
_SEGMENT = struct.Struct(">ddq8s")  # the times of the first and last hit, total cost, ID
_COUNTERS = struct.Struct(">dqq")  # start of the current window, previous count, current count

Hit = tuple[float, int]
Segment = tuple[float, float, int, bytes]


def _records(layout: struct.Struct, data: bytes) -> list[Any]:
    return list(layout.iter_unpack(data))


def _read(store: Store, name: str) -> bytes | None:
    state: bytes | None = store.get(name, True)
    return state


def _update(store: Store, name: str, ttl: float,
            step: Callable[[bytes | None], tuple[bytes | None, T]]) -> T:
    """`step` maps the state to the next one, or to None for no change, and to the result."""
    pause = _PAUSE_FIRST
    while True:
        found = store.read(name, True)
        state, result = step(None if found is None else values.of_value(found))
        if state is None:
            return result
        # A conflict means that another hit has succeeded, so the callers as a whole advance.
        with contextlib.suppress(errors.Exists, errors.VersionMismatch):
            store.cache.put(name, state, ttl=min(ttl, entries.TTL_MAX), if_absent=found is None,
                            if_version=None if found is None else _rukun.value_version(found))
            return result
        time.sleep(random.SystemRandom().uniform(0, pause))
        pause = min(2 * pause, _PAUSE_MAX)


class MovingWindow:
    """The hits of the last `expiry` seconds.

    Older hits move to segments, which are entries that never change. The window's entry lists
    their totals, so the cost of a hit hardly grows with the limit."""

    def __init__(self, store: Store, name: Callable[[str], str], expiry: int, now: float) -> None:
        self._store, self._name, self._expiry, self._now = store, name, expiry, now
        self._start = now - expiry

    def _decode(self, state: bytes | None) -> tuple[list[Segment], list[Hit]]:
        if state is None:
            return [], []
        end = _COUNT.size + _COUNT.unpack_from(state)[0] * _SEGMENT.size
        return ([one for one in _records(_SEGMENT, state[_COUNT.size:end])
                 if one[1] >= self._start],
                [one for one in _records(_HIT, state[end:]) if one[0] >= self._start])

    def _segment_name(self, segment_id: bytes) -> str:
        return self._name(f"/moving/{segment_id.hex()}")

    def _usage(self, segments: list[Segment], hits: list[Hit]) -> tuple[float, int]:
        totals = list(hits)
        for first, last, cost, segment_id in segments:
            if first >= self._start:
                totals.append((first, cost))
            elif (data := _read(self._store, self._segment_name(segment_id))) is None:
                totals.append((last, cost))  # It was evicted. Too few hits are safer than too many.
            else:
                totals += [one for one in _records(_HIT, data) if one[0] >= self._start]
        return min(totals)[0] if totals else self._now, sum(cost for _, cost in totals)

    def usage(self) -> tuple[float, int]:
        """Returns the time of the oldest hit, and the total cost."""
        return self._usage(*self._decode(_read(self._store, self._name("/moving"))))

    def _seal(self, hits: list[Hit]) -> Segment:
        """The ID is a hash, so callers that compete write the same entry."""
        data = b"".join(_HIT.pack(*hit) for hit in hits)
        segment_id = hashlib.sha256(data).digest()[:8]
        self._store.cache.put(self._segment_name(segment_id), data, ttl=self._expiry)
        return min(hits)[0], max(hits)[0], sum(cost for _, cost in hits), segment_id

    def acquire(self, limit: int, amount: int) -> bool:
        def step(state: bytes | None) -> tuple[bytes | None, bool]:
            segments, hits = self._decode(state)
            at_most = sum(one[2] for one in segments) + sum(one[1] for one in hits)
            if at_most + amount > limit and self._usage(segments, hits)[1] + amount > limit:
                return None, False
            if amount <= 0:
                return None, True
            if len(hits) >= SEGMENT_HITS:
                segments, hits = [*segments, self._seal(hits)], []
            hits.append((self._now, amount))
            return b"".join([_COUNT.pack(len(segments)), *(_SEGMENT.pack(*one) for one in segments),
                             *(_HIT.pack(*one) for one in hits)]), True
        return amount <= limit and _update(self._store, self._name("/moving"), self._expiry, step)


class SlidingWindow:
    """Two counters. The first window starts with the first hit, and the next ones follow it without
    a gap for as long as each is used."""

    def __init__(self, store: Store, name: str, expiry: int, now: float) -> None:
        self._store, self._name, self._expiry, self._now = store, name, expiry, now

    def _advance(self, state: bytes | None) -> tuple[bytes | None, tuple[float, int, int]]:
        """Returns the new state if the window has moved on, and the counters."""
        if state is None:
            return None, (self._now, 0, 0)
        start, previous, current = _COUNTERS.unpack(state)
        if self._now - start >= 2 * self._expiry:
            return None, (self._now, 0, 0)
        if self._now - start <= self._expiry:
            return None, (start, previous, current)
        counters = start + self._expiry, current, 0
        return _COUNTERS.pack(*counters), counters

    def _left(self, start: float) -> float:
        """Another caller's clock can be ahead."""
        return min(start + self._expiry - self._now, self._expiry)

    def usage(self) -> tuple[int, float, int, float]:
        """Returns the previous count and its TTL, and the same for the current one."""
        try:
            start, previous, current = _update(self._store, self._name, 2 * self._expiry,
                                               self._advance)
        except errors.Full:
            start, previous, current = self._advance(_read(self._store, self._name))[1]
        left = self._left(start)
        return (previous, left if previous else 0.0,
                current, left + self._expiry if previous or current else 0.0)

    def acquire(self, limit: int, amount: int) -> bool:
        def step(state: bytes | None) -> tuple[bytes | None, bool]:
            moved, (start, previous, current) = self._advance(state)
            if int(previous * self._left(start) / self._expiry) + current + amount > limit:
                return moved, False
            return _COUNTERS.pack(start, previous, current + amount), True
        return amount <= limit and _update(self._store, self._name, 2 * self._expiry, step)
