"""The distributed rate limiter."""

from __future__ import annotations

import math
import random
import time
from collections.abc import Mapping
from typing import Any, NamedTuple

from .. import errors
from .._base import values
from .._base.values import Duration
from .._connection import pauses
from .._connection.base_client import BaseClient


class Decision(NamedTuple):
    """The result of `Limiter.take`. It is true if the request is allowed.

    remaining: how many more units are available at once.
    retry_after: after a denial, the seconds until the same cost can be allowed."""

    allowed: bool
    remaining: int
    retry_after: float

    def __bool__(self) -> bool:
        return self.allowed


class Limiter:
    """A rate limit that all clients share, created by `Client.limiter`."""

    def __init__(self, client: BaseClient, name: str, rate: int, per: Duration, burst: int | None):
        self._client = client
        self._name = name
        self._fields = values.options(name=name, rate=values.number(rate, "rate"),
                                      per_ms=values.milliseconds(per, "per"),
                                      burst=values.number(burst, "burst"))

    @property
    def _interval(self) -> float:
        """The seconds between two tokens."""
        return float(max(self._fields["per_ms"], 1) / max(self._fields["rate"], 1) / 1000)

    @property
    def _burst(self) -> int:
        return int(max(self._fields.get("burst") or self._fields["rate"], 1))

    @property
    def name(self) -> str:
        return self._name

    def take(self, cost: int = 1) -> Decision:
        """Takes `cost` units if they are available. A denial takes nothing, and is no error."""
        return self._decision(self._client.call("limit.take", cost=cost, **self._fields))

    def acquire(self, cost: int = 1, *, wait: Duration | None = None) -> Decision:
        """Waits until it can take `cost` units. Waiters are served in no particular order.

        wait: None waits forever. Raises RateLimited as soon as the wait cannot be enough."""
        until = self._until(wait)
        while True:
            try:
                if decision := self.take(cost):
                    return decision
                pause = self._pause(decision, until)
            except errors.Error as error:
                pause = self._pause_after(error, until)
            for seconds in pauses.slices(self._client, pause):
                time.sleep(seconds)

    @staticmethod
    def _decision(response: Mapping[str, Any]) -> Decision:
        return Decision(response["allowed"], response["remaining"],
                        response["retry_after_ms"] / 1000)

    @staticmethod
    def _until(wait: Duration | None) -> float:
        return math.inf if wait is None else time.monotonic() + values.seconds(wait, "wait")

    def _pause(self, denial: Decision, until: float) -> float:
        """The jitter keeps the waiter with the lowest latency from winning every time."""
        left = until - time.monotonic()
        if denial.retry_after > left:
            error = errors.RateLimited(f"rate limit {self._name!r} is reached; retry in "
                                       f"{denial.retry_after:g} s or wait longer")
            error.retry_after = denial.retry_after
            raise error
        return min(denial.retry_after + random.uniform(0.001, 0.01), left)

    def _pause_after(self, error: errors.Error, until: float) -> float:
        """Raises the error unless it is an outage of a cluster that the client has reached."""
        if errors.is_outage(error) and time.monotonic() < until and self._client.connection.cluster:
            return 0.1
        raise error

    def __repr__(self) -> str:
        return f"<rukun.Limiter {self._name!r}>"
