"""The timeout and the rate limit of a handler."""

from __future__ import annotations

import random
import threading
import time
from typing import Any

from .. import errors, values
from ..job import Snooze
from ..limiter import Decision, Limiter
from ..values import Duration

_OUTAGE_SNOOZE_SECONDS = 1.0
#: Denied jobs are spread over at most this time.
_SPREAD_SECONDS_MAX = 60.0


class Limits:
    """limit: a limiter of either client."""

    def __init__(self, timeout: Duration | None = None, limit: Any = None):
        self.timeout = None if timeout is None else values.seconds(timeout, "timeout")
        if self.timeout == 0:
            raise ValueError("timeout: must be above 0; pass None for no timeout")
        if self.timeout is not None and self.timeout > threading.TIMEOUT_MAX:
            self.timeout = None
        self.limiter: Limiter | None = getattr(limit, "_inner", limit)
        if self.limiter is not None and not isinstance(self.limiter, Limiter):
            raise TypeError(f"limit: expected client.limiter(...), got {type(limit).__name__}")
        self._next_turn = 0.0

    def admit(self, outcome: Decision | errors.Error) -> None:
        """Raises Snooze unless the limiter allowed the job. Only a permanent error fails it."""
        if isinstance(outcome, errors.Error):
            if errors.is_outage(outcome) or isinstance(outcome, errors.Busy):
                raise Snooze(_OUTAGE_SNOOZE_SECONDS)
            raise outcome
        if not outcome.allowed:
            raise Snooze(outcome.retry_after + self._queueing_time(outcome.retry_after))

    def _queueing_time(self, retry_after: float) -> float:
        """Gives each denied job a later turn. With the same delay for all, a backlog would
        return for every single token."""
        assert self.limiter is not None
        earliest = time.monotonic() + retry_after
        ahead = max(self._next_turn - earliest, 0.0)
        if ahead > _SPREAD_SECONDS_MAX:
            return random.uniform(_SPREAD_SECONDS_MAX / 2, _SPREAD_SECONDS_MAX)
        self._next_turn = earliest + ahead + self.limiter._interval
        return ahead
