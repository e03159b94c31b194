"""Tracks the grants of a lock object, and which caller each of them belongs to."""

from __future__ import annotations

import contextlib
import threading
import types
import weakref
from collections.abc import Generator
from typing import Any, Protocol

from ... import _rukun
from ..._base import process
from ..._connection.base_client import BaseClient
from . import callers, losses
from .callers import Caller

_SWEEP_MIN = 64


class Lock(Protocol):
    """What the grants use of `rukun.Lock`."""

    _client: BaseClient
    _local: process.Local[Grants]

    @property
    def name(self) -> str: ...


class Grant:
    """One acquisition of a lock. `handle` is None until the cluster grants it."""

    def __init__(self, caller: Caller, generators: list[types.FrameType]):
        self.caller = caller
        self.generators = generators
        self.handle: Any = None
        self.process = process.current()
        self.is_entered = False  # by a `with` block that has not ended
        self.is_for_call = False  # of a decorated function
        self.is_ended = False
        self.is_releasing = False  # it keeps its turn until give_up()
        self.is_handed_over = False  # another caller released it
        self.has_cancelled = False  # its loss cancelled the holding task

    @property
    def state(self) -> int:
        state: int = _rukun.LOCK_RELEASED if self.is_ended else _rukun.lock_state_now(self.handle)
        return state

    @property
    def is_held(self) -> bool:
        return self.state in (_rukun.LOCK_SAFE, _rukun.LOCK_JEOPARDY)


class _Held:
    """Keeps held locks and their clients alive, because freeing a handle releases its lock. It has
    a stand-in for each lock object, so that the object notices when the program drops it."""

    def __init__(self) -> None:
        self.locks: dict[Grant, Lock] = {}
        self.by_name: dict[str, set[Grant]] = {}
        self._mutex = threading.RLock()  # a finalizer can release a lock
        self._sweep_at = _SWEEP_MIN

    def add(self, grant: Grant, lock: Lock) -> None:
        with self._mutex:
            self.locks[grant] = lock
            self.by_name.setdefault(lock.name, set()).add(grant)
        if len(self.locks) >= self._sweep_at:  # leases expire without a release
            for other in self.locks.copy():
                if not other.is_held:
                    self.remove(other)
            self._sweep_at = max(_SWEEP_MIN, 2 * len(self.locks))

    def remove(self, grant: Grant) -> None:
        with self._mutex:
            if (lock := self.locks.pop(grant, None)) is not None:
                namesakes = self.by_name.get(lock.name, set())
                namesakes.discard(grant)
                if not namesakes:
                    self.by_name.pop(lock.name, None)


_held = process.Local(_Held)


def held_through(client: BaseClient) -> list[tuple[Grant, Lock]]:
    return [item for item in _held.get().locks.copy().items() if item[1]._client is client]


def held_by_name(client: BaseClient, name: str) -> list[tuple[Grant, Lock]]:
    held = _held.get()
    return [(grant, lock) for grant in held.by_name.get(name, set()).copy()
            if (lock := held.locks.get(grant)) is not None and lock._client is client]


def keep_dropped(grant: Grant, lock: Lock) -> bool:
    """Replaces the stand-in with the dropped object. False if the grant needs no release."""
    locks = _held.get().locks
    if grant not in locks or grant.is_entered or not grant.is_held:
        return False
    locks[grant] = lock
    return True


def forget(grant: Grant) -> None:
    """Stops keeping the grant alive and watching it."""
    _held.get().remove(grant)
    losses.forget(grant)


class Grants:
    """The grants of one lock object in one process."""

    def __init__(self) -> None:
        # Reentrant, because the garbage collector can close a generator that holds a lock.
        self._mutex = threading.RLock()
        # Grants stay here until they are released and their `with` block has ended.
        self._open: dict[Grant, None] = {}
        self._by_holder: dict[int | types.FrameType, list[Grant]] = {}
        # For each caller that tried to acquire: its latest grant, or None if it never got one.
        # The key is its thread or task, so that the entry disappears with it.
        self._previous: weakref.WeakKeyDictionary[Any, tuple[Caller, Grant | None]]
        self._previous = weakref.WeakKeyDictionary()
        self._latest: Grant | None = None
        self._deputies: dict[Caller, Caller] = {}
        self._line: dict[Grant, None] = {}
        self._sweep_at = _SWEEP_MIN

    def caller(self) -> tuple[Caller, list[types.FrameType]]:
        caller, generators = callers.current()
        return self._deputies.get(caller, caller), generators

    @contextlib.contextmanager
    def acting_for(self, grant: Grant) -> Generator[None, None, None]:
        """Lets an on_lost callback use the lock object as the holder of `grant`."""
        deputy, _ = callers.current()
        self._deputies[deputy] = grant.caller
        try:
            yield
        finally:
            del self._deputies[deputy]

    def begin(self) -> Grant:
        """Starts an acquisition by the caller."""
        grant = Grant(*self.caller())
        with self._mutex:
            if self._recall(grant.caller) is None:
                self._remember(grant.caller, None)
        return grant

    def of(self, caller: Caller) -> list[Grant]:
        return list(self._by_holder.get(caller.number, ()))

    def since(self, grant: Grant) -> list[Grant]:
        """Returns the grant, and any that its holder acquired afterwards outside of a block."""
        own = self.of(grant.caller)
        later = own[own.index(grant) + 1:] if grant in own else []
        return [grant, *(other for other in later if not other.is_entered and not grant.is_held)]

    def all(self) -> list[Grant]:
        return list(self._open.copy())

    def add(self, grant: Grant, lock: Lock) -> None:
        with self._mutex:
            self._open[grant] = None
            self._index(grant)
            self._latest = grant
            if len(self._open) >= self._sweep_at:  # leases expire without a release
                for other in self.all()[:-1]:
                    if not (other.is_held or other.is_entered or other.generators):
                        self._drop(other)
                self._sweep_at = max(_SWEEP_MIN, 2 * len(self._open))
        _held.get().add(grant, lock)

    def adopt(self, grant: Grant) -> bool:
        """Makes the caller the holder of a grant that no `with` block has entered."""
        caller, generators = self.caller()
        with self._mutex:
            if grant not in self._open or (grant.is_entered and grant.caller is not caller):
                return False
            self._unindex(grant)
            grant.caller, grant.generators = caller, generators
            grant.is_entered = True
            self._index(grant)
            return True

    def end(self, grant: Grant) -> None:
        """Records that the grant is being released."""
        grant.is_ended = True
        forget(grant)
        with self._mutex:
            if not grant.is_releasing:
                self._line.pop(grant, None)
            if not grant.is_entered:
                self._drop(grant)

    def leave(self, grant: Grant) -> None:
        """Records the end of the grant's `with` block."""
        grant.is_entered = False
        if grant.is_ended:
            self.end(grant)

    def own(self, is_exit: bool = False) -> list[Grant]:
        """Returns the grants that the caller refers to, the innermost last."""
        caller, generators = self.caller()
        with self._mutex:
            for generator in generators:
                if generator in self._by_holder:
                    return list(self._by_holder[generator])
            if own := self.of(caller):
                return [grant for grant in own if not grant.generators] or own
            others = [grant for grant in self.all() if not grant.is_ended]
            # A task such as wait_for() may have acquired the lock on the caller's behalf.
            own = [] if is_exit else [grant for grant in others if _is_abandoned(grant)
                                      and grant.caller.acts_for(caller)]
            if own:
                return own
            if (entry := self._recall(caller)) is not None:
                previous = entry[1]
                if previous is None:
                    return []
                if is_exit or not previous.is_handed_over or not all(map(_is_abandoned, others)):
                    return [previous]
            # A caller that never acquired helps a holder: its parent, or else the oldest. A late
            # holder is older than its successor, so the successor keeps its lock.
            own = [grant for grant in others if grant.caller.number == caller.parent]
            return own or others[:1] or ([] if self._latest is None else [self._latest])

    def has_turn(self, grant: Grant) -> bool:
        """Queues the acquisition locally. True if no other caller is ahead of it."""
        with self._mutex:
            self._line[grant] = None
            while (first := next(iter(self._line))).handle is not None \
                    and not first.is_held and not first.is_releasing:
                self._line.pop(first, None)
        return first.caller is grant.caller

    def give_up(self, grant: Grant) -> None:
        with self._mutex:
            self._line.pop(grant, None)

    def _drop(self, grant: Grant) -> None:
        if grant in self._open:
            del self._open[grant]
            self._unindex(grant)
            grant.generators = []

    def _remember(self, caller: Caller, grant: Grant | None) -> None:
        if (unit := caller.unit()) is not None:
            self._previous[unit] = caller, grant

    def _recall(self, caller: Caller) -> tuple[Caller, Grant | None] | None:
        unit = caller.unit()
        entry = None if unit is None else self._previous.get(unit)
        return entry if entry is not None and entry[0] is caller else None

    def _index(self, grant: Grant) -> None:
        self._remember(grant.caller, grant)
        for holder in _holders(grant):
            self._by_holder.setdefault(holder, []).append(grant)

    def _unindex(self, grant: Grant) -> None:
        for holder in _holders(grant):
            self._by_holder[holder].remove(grant)
            if not self._by_holder[holder]:
                del self._by_holder[holder]


def _holders(grant: Grant) -> list[int | types.FrameType]:
    return [grant.caller.number, *grant.generators]


def _is_abandoned(grant: Grant) -> bool:
    return not grant.generators and grant.caller.is_finished
