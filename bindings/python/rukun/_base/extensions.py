"""The objects for msgpack's timestamps and other extensions, which other programs can write."""

from __future__ import annotations

import contextlib
import datetime
from typing import NamedTuple

_EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)


class Extension(NamedTuple):
    """A msgpack extension that Python has no type for."""

    type: int
    data: bytes


def decode(kind: int, data: bytes,
           timestamp: tuple[int, int] | None) -> datetime.datetime | Extension:
    """Called by the private module. timestamp: its seconds and nanoseconds, if it is one."""
    if timestamp is not None:
        with contextlib.suppress(OverflowError):  # outside the years 1 to 9999
            return _EPOCH + datetime.timedelta(seconds=timestamp[0],
                                               microseconds=timestamp[1] // 1000)
    return Extension(kind, data)
