"""How the holder of a lock hears of its loss: `on_lost`."""

from __future__ import annotations

import inspect
import logging
from collections.abc import Callable
from typing import Any, Protocol, TypeVar

from ... import _rukun
from ..._connection.base_client import BaseClient
from ..._connection.watching import Watcher

log = logging.getLogger("rukun")


class Grant(Protocol):
    @property
    def state(self) -> int: ...


G = TypeVar("G", bound=Grant)


def check(on_lost: object, allows_async: bool = False) -> None:
    if on_lost is not None and not callable(on_lost):
        raise TypeError(f"on_lost: expected a function, got {type(on_lost).__name__}")
    if inspect.iscoroutinefunction(on_lost) and not allows_async:
        raise TypeError("on_lost: an async function requires a rukun.aio lock")


def watch(grant: G, client: BaseClient, report: Callable[[G], object]) -> None:
    """Calls report(grant) once if the grant is lost. `report` must not raise."""
    _watcher.add(grant, (client, report))
    if grant.state == _rukun.LOCK_LOST:  # before it was known here
        _rukun.losses_wake()


def forget(grant: Grant) -> None:
    _watcher.subjects.pop(grant, None)


def _report(grants: dict[Grant, tuple[BaseClient, Callable[[Any], object]]]) -> None:
    lost = [(grant, entry) for grant, entry in grants.copy().items()
            if grant.state == _rukun.LOCK_LOST]
    for grant, (client, report) in lost:
        grants.pop(grant, None)
        if not client._is_closed:  # otherwise the loss was requested
            report(grant)


_watcher = Watcher("rukun-lost", _report)
