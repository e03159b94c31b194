"""Leader election."""

from __future__ import annotations

import uuid
from collections.abc import Callable, Generator
from typing import Any, Literal, NamedTuple, overload

from .. import _rukun, errors
from .._base import values
from .._base.values import Duration
from .._connection import waits
from .._connection.base_client import BaseClient
from ._holding import losses
from ._holding.grants import Grant
from .lock import Lock

_PREFIX = "election/"  # as librukun names the locks
_VALUE_MAX = 400
_UNKNOWN_FENCE = 1 << 53  # RUKUN_LEADER_UNKNOWN


class Leader(NamedTuple):
    """The current leader: the value that it campaigned with, and its fencing token."""

    value: str
    fence: int


class Leadership(Lock):
    """The held lock that `Election.campaign` returns, with fence, check() and on_lost. A leader
    can pause at any point, so send the fencing token with its writes."""

    _value = ""

    def _request(self, wait: Duration | None, holder: int,
                 is_async: bool) -> tuple[Any, Any, dict[str, Any]]:
        client, name, options = super()._request(wait, holder, is_async)
        return client, name, {**options, "owner": f"{uuid.uuid4().hex}.1={self._value}"}

    def _adopt(self) -> Grant | None:
        return next((grant for grant in self._grants.all()
                     if grant.is_held and self._grants.adopt(grant)), None)

    def resign(self, to: str | None = None) -> None:
        """Gives up the leadership. to: the value of the candidate that leads next, or None for
        the next in line. Raises NotFound, and keeps the leadership, if no candidate has that
        value. After an error with the outcome "unknown", the leadership is lost."""
        self._resign(self._own(), to)

    def _resign(self, grant: Grant, to: str | None) -> None:
        _rukun.election_resign(grant.handle, to)
        self._grants.end(grant)

    def __enter__(self) -> Leadership:
        super().__enter__()
        return self


class Election:
    """An election, created by `Client.election`."""

    def __init__(self, client: BaseClient, name: str):
        self._client = client
        self._name = name

    @property
    def name(self) -> str:
        return self._name

    def _candidate(self, value: str, wait: Duration | None, priority: int,
                   on_lost: Callable[[Lock], object] | None) -> Leadership:
        if not isinstance(value, str) or len(value.encode()) > _VALUE_MAX:
            raise ValueError(f"value: expected str of up to {_VALUE_MAX} bytes")
        losses.check(on_lost)
        leadership = Leadership(self._client, _PREFIX + self._name, wait, values.options(
            priority=None if priority == 0 else priority,
            on_lost=None if on_lost is None else True), on_lost=on_lost)
        leadership._value = value
        return leadership

    def campaign(self, value: str = "", *, wait: Duration | None = None, priority: int = 0,
                 on_lost: Callable[[Lock], object] | None = None) -> Leadership:
        """Waits until this candidate is the leader. Candidates take over in FIFO order.

            with client.election("scheduler").campaign("10.0.0.1:80") as leadership:
                while work():
                    leadership.check()

        wait, priority, on_lost: see `Client.lock`."""
        leadership = self._candidate(value, wait, priority, on_lost)
        leadership.acquire()
        return leadership

    def leader(self) -> Leader | None:
        """Returns the current leader, or None if there is none."""
        try:
            return Leader(*_rukun.election_leader(self._client._handle(), self._name))
        except errors.NotFound:
            return None

    @overload
    def observe(self, wait: Duration | None = None, *,
                vacancies: Literal[False] = False) -> Generator[Leader, None, None]: ...

    @overload
    def observe(self, wait: Duration | None = None, *,
                vacancies: bool) -> Generator[Leader | None, None, None]: ...

    def observe(self, wait: Duration | None = None, *,
                vacancies: bool = False) -> Generator[Leader | None, None, None]:
        """Yields the current leader, then each new one. Stops after `wait` seconds without a
        change (None: never). Polls five times per second, so it can miss a shorter term.

        vacancies: also yield None when there is no leader, at the start or after one."""
        fence, wait_ms = _UNKNOWN_FENCE, values.wait_milliseconds(wait)
        self._client._handle()  # Connecting can replace the functions of _rukun: see greenlets.
        observe = _rukun.election_observe_with_vacancies if vacancies else _rukun.election_observe
        while True:
            try:
                value, fence = waits.call(wait_ms, observe, self._client._handle(), self._name,
                                          fence, wait_ms)
            except errors.LockTimeout:
                return
            yield Leader(value, fence) if fence else None

    def __repr__(self) -> str:
        return f"<rukun.Election {self._name!r}>"
