"""Detects a lock that is lost between its grant and the resumption of its task or greenlet.

librukun checks a grant when its completion is taken. Other tasks can block the loop after that."""

from __future__ import annotations

import time
from typing import Any

from .. import _rukun, errors

#: librukun's margin for clock drift, which leaves little or nothing of a very short lease.
_DRIFT_MS = 200


def has_short_lease(options: dict[str, Any]) -> bool:
    return bool(0 < options.get("lease_ms", 0) <= 2 * _DRIFT_MS)


class Arrival:
    """The outcome of one acquisition with these options."""

    def __init__(self, options: dict[str, Any]):
        self._options = options
        self._exempt_until = 0.0

    def record(self, outcome: Any) -> None:
        """Runs when the completion is taken. librukun deliberately returns a very short lease, and
        a `max_hold` that the role cannot renew, even if their check fails."""
        if isinstance(outcome, BaseException):
            return
        left_ms = _rukun.lock_left_ms(outcome)
        if has_short_lease(self._options):
            left_ms = min(left_ms + _DRIFT_MS, self._options["lease_ms"])
            self._exempt_until = time.monotonic() + left_ms / 1000
        elif left_ms == 0 and "lease_ms" not in self._options:
            self._exempt_until = time.monotonic() + self._options.get("max_hold_ms", 0) / 1000

    def loss(self, handle: Any) -> errors.Error | None:
        """Returns the error to raise after releasing the lock, if it is lost."""
        try:
            if time.monotonic() >= self._exempt_until:
                _rukun.lock_check(handle)
        except errors.Error as error:
            return error
        return None
