"""Pauses between the requests of one call, which end like a request that waits."""

from __future__ import annotations

import time
from collections.abc import Generator

from .. import _rukun, errors
from . import waits
from .base_client import BaseClient

#: Polling needs no lock, so a signal handler can call `Client.interrupt`.
_SLICE_SECONDS = 0.05


def slices(client: BaseClient, seconds: float) -> Generator[float, None, None]:
    """Yields how long to sleep until `seconds` have passed. Raises Closed or Cancelled if the
    client is closed or interrupted meanwhile, and JobTimeout in an abandoned handler."""
    until, interrupts = time.monotonic() + seconds, client._interrupts
    while (left := until - time.monotonic()) > 0:
        yield min(left, _SLICE_SECONDS)
        waits.check()
        if client._is_closed:
            raise errors.make(_rukun.ECLOSED, "the client is closed")
        if client._interrupts != interrupts:
            raise errors.make(_rukun.ECANCELLED, "cancelled by the caller")
