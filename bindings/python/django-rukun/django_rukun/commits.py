"""Records the commit of the transactions in which tasks were published.

A task that starts earlier can fail merely because it cannot see its rows. Only such a failure
becomes a dead letter by default, because a redrive repeats whatever the task has done."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import rukun
from django.db import connections  # type: ignore[import]

from .records import log


class _Hook:
    """The one commit hook of a transaction, so that an outage delays its caller only once."""

    def __init__(self, alias: str):
        self._alias = alias
        self.tasks: list[tuple[set[str], Callable[[], None]]] = []

    def __call__(self) -> None:
        try:
            for uncommitted, record_commit in self.tasks:
                uncommitted.discard(self._alias)
                if not uncommitted:
                    record_commit()
        except rukun.Error as error:  # the transaction has committed, so its caller must not fail
            log.warning("cannot record the commit of a transaction, so its tasks become dead "
                        "letters if they fail: %s", error)


def _hook_of(connection: Any) -> _Hook:
    hooks = connection.run_on_commit
    if not (hooks and isinstance(hooks[0][1], _Hook)):
        connection.on_commit(_Hook(connection.alias))
        # It runs first, because another hook can be slow, or can raise and skip the rest.
        hooks.insert(0, hooks.pop())
    hook: _Hook = hooks[0][1]
    return hook


def after_commit(aliases: set[str], record_commit: Callable[[], None]) -> None:
    """Calls the function when the open transactions of all these databases have committed."""
    uncommitted = set(aliases)
    for connection in map(connections.__getitem__, aliases):
        # A TestCase never commits, and its captureOnCommitCallbacks must see only its own hooks.
        blocks = getattr(connection, "atomic_blocks", ())
        if not any(getattr(block, "_from_testcase", False) for block in blocks):
            _hook_of(connection).tasks.append((uncommitted, record_commit))
