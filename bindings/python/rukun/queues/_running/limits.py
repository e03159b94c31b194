"""The timeout and the rate limit of a handler."""

from __future__ import annotations

import logging
import math
import threading
from typing import Any

from ... import errors
from ..._base import clock, values
from ..._base.values import Duration
from ...limiters.limiter import Decision, Limiter
from .._attempts.base_job import BaseJob

log = logging.getLogger("rukun")

#: The delay of a job whose limiter cannot be asked.
_ERROR_SECONDS = 1.0
_DELAY_SECONDS_MAX = 86_400.0
#: The longest sleep before a worker looks at a limiter or its pace again.
RECHECK_SECONDS = 1.0


class Pace:
    """Estimates a limiter's tokens, so that a worker fetches only jobs that can start. The others
    keep their place in the topic."""

    def __init__(self, limiter: Limiter):
        self._interval = limiter._interval
        self._burst = limiter._burst
        self._empty_at = -math.inf  # one token is regained in each interval after this time

    def tokens(self) -> float:
        return min((clock.now() - self._empty_at) / self._interval, self._burst)

    def seconds_until(self, tokens: int) -> float:
        return (tokens - self.tokens()) * self._interval

    def reserve(self) -> None:
        self._empty_at = clock.now() - (self.tokens() - 1) * self._interval

    def record(self, job: BaseJob, outcome: Decision | errors.Error) -> float | None:
        """Returns how long the job must wait, or None if it can start."""
        if isinstance(outcome, errors.Error):
            log.warning("rukun: %s: cannot check the rate limit, postponing %s: %s", job.topic,
                        job.id, outcome)
            outcome = Decision(False, 0, _ERROR_SECONDS)
        now = clock.now()
        if outcome.allowed:
            self._empty_at = max(self._empty_at, now - outcome.remaining * self._interval)
            return None
        delay = min(outcome.retry_after, _DELAY_SECONDS_MAX)
        self._empty_at = now + delay - self._interval
        return delay


class Limits:
    """limit: a limiter of either client."""

    def __init__(self, timeout: Duration | None = None, limit: Any = None,
                 cancel_with_job: bool = False):
        self.cancel_with_job = cancel_with_job
        self.timeout = None if timeout is None else values.seconds(timeout, "timeout")
        if self.timeout == 0:
            raise ValueError("timeout: must be above 0; pass None for no timeout")
        if self.timeout is not None and self.timeout > threading.TIMEOUT_MAX:
            self.timeout = None
        self.limiter: Limiter | None = getattr(limit, "_inner", limit)
        if self.limiter is not None and not isinstance(self.limiter, Limiter):
            raise TypeError(f"limit: expected client.limiter(...), got {type(limit).__name__}")
        self.pace = None if self.limiter is None else Pace(self.limiter)
