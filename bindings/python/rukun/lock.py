"""Locks."""

from __future__ import annotations

import functools
import inspect
import types
from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Any, TypeVar

from . import _rukun, errors, losses, process, values
from ._typing import ParamSpec
from .values import Duration

if TYPE_CHECKING:
    from .client import Client

P = ParamSpec("P")
R = TypeVar("R")

_STATES = {
    _rukun.LOCK_SAFE: "safe",
    _rukun.LOCK_JEOPARDY: "jeopardy",
    _rukun.LOCK_LOST: "lost",
    _rukun.LOCK_RELEASED: "released",
}


class Lock:
    """One way to a named lock; made by `Client.lock`, which tells the arguments.

        with client.lock("orders/42", wait=5) as lock:
            db.write(order, fence=lock.fence)
            lock.check()

    Two Lock objects of one name exclude each other, in one process, too. One object holds
    the lock once at a time, unless it is reentrant: threads make one each. As a decorator,
    each call of the function takes the lock anew."""

    def __init__(self, client: Client, name: str, wait: Duration | None,
                 options: dict[str, Any], resources: list[tuple[str, bool]] | None = None,
                 on_lost: Callable[[Lock], object] | None = None):
        self._client = client
        self._name = name
        self._wait = wait
        self._options = options
        self._resources = resources
        self._on_lost = on_lost
        self._handle: Any = None
        self._process = 0  # that acquired it
        self._outer: list[Any] = []  # of a reentrant one: handles of earlier acquires

    def _another(self) -> Lock:
        """One for the same, not yet taken."""
        return Lock(self._client, self._name, self._wait, self._options, self._resources,
                    self._on_lost)

    def acquire(self, wait: Duration | None | types.EllipsisType = ...) -> Lock:
        """Takes the lock; `wait` as in `Client.lock`, whose value is the default.

        LockHeld: held, and wait is 0. LockTimeout: not granted within the wait. Deadlock:
        to wait would close a cycle. SessionExpired: all locks of the client are gone; the
        next call begins a new session. OutcomeUnknown: no answer; the request is cancelled,
        so that a late grant cannot stay."""
        arguments = self._question(wait)
        if self._resources is None:
            return self._granted(_rukun.lock_acquire(*arguments))
        return self._granted(_rukun.lock_acquire_many(*arguments))

    @property
    def _is_held(self) -> bool:
        return self._process == process.current() and self.state not in ("released", "lost")

    @property
    def _needs_release(self) -> bool:
        """A child that leaves the `with` block of its parent has nothing to release."""
        return self._process == process.current() and self.state != "released"

    def _question(self, wait: Duration | None | types.EllipsisType) -> tuple[Any, Any, Any]:
        if self._is_held and not self._options.get("reentrant"):
            raise errors.make(_rukun.EINVAL, f"this object already holds {self._name}; create "
                                             "another one with client.lock()")
        options = {"wait_ms": values.wait_milliseconds(self._wait if wait is ... else wait),
                   **self._options}
        if isinstance(options.get("owner"), process.Owner):
            options["owner"] = str(options["owner"])
        return self._client._handle(), self._resources or self._name, options

    def _granted(self, handle: Any) -> Lock:
        if self._is_held:
            self._outer.append(self._handle)
        elif self._process != process.current():
            self._outer.clear()
        self._handle, self._process = handle, process.current()
        if self._on_lost is not None:
            losses.watch(self, self._on_lost)
        return self

    def release(self) -> None:
        """Gives the lock back. NotOwner: it was lost before."""
        handle = self._held()
        try:
            _rukun.lock_release(handle)
        finally:
            if self._outer:
                self._handle = self._outer.pop()

    def upgrade(self, wait: Duration | None = None) -> None:
        """Makes a shared lock exclusive, under a new fence, when its other holders are gone;
        nobody else has it in between. After an error, rely on the shared lock only.

        LockHeld, LockTimeout. Deadlock: another holder waits for the same. NotOwner,
        LockLost: it was lost."""
        _rukun.lock_upgrade(self._held(), values.wait_milliseconds(wait))

    def extend(self, lease: Duration | None = None) -> None:
        """Starts the lease of a lock that has one of its own anew, to last `lease` seconds;
        None: as long as before. A shorter lease counts from the start of this call, even if
        the call fails. LockLost, NotOwner: it was lost before."""
        lease_ms = 0 if lease is None else values.milliseconds(lease, "lease")
        _rukun.lock_extend(self._held(), lease_ms)

    def check(self) -> None:
        """LockLost once the lock was taken away, or its lease ran out by this client's clock.
        No I/O."""
        _rukun.lock_check(self._held())

    def _held(self) -> Any:
        if self._handle is None:
            raise errors.make(_rukun.EINVAL, f"lock {self._name} has not been acquired")
        if self._process != process.current():
            raise errors.make(_rukun.EFORK, f"lock {self._name} was acquired before a fork and "
                                            "belongs to the parent process")
        return self._handle

    @property
    def name(self) -> str:
        return self._name

    @property
    def names(self) -> list[str]:
        """Of all locks that `Client.locks` takes together."""
        return [self._name] if self._resources is None else [it[0] for it in self._resources]

    @property
    def fence(self) -> int:
        """It rises with every grant. Send it along with each write that the lock protects,
        and let the receiver refuse any fence below the highest it has seen."""
        return _rukun.lock_fence(self._held())

    @property
    def owner(self) -> str:
        """Who holds it, as the cluster knows it."""
        return _rukun.lock_owner(self._held())

    @property
    def state(self) -> str:
        """"safe", "jeopardy" (renewals fail; the lease has not run out), "lost" or
        "released", by this client's clock. No I/O."""
        if self._handle is None:
            return "released"
        return _STATES[_rukun.lock_state_now(self._held())]

    @property
    def left(self) -> float:
        """Seconds left of the lease by this client's clock; 0.0: lost or released."""
        if self._handle is None:
            return 0.0
        return _rukun.lock_left_ms(self._held()) / 1000

    def __enter__(self) -> Lock:
        return self.acquire()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: types.TracebackType | None) -> None:
        if not self._needs_release:
            return
        try:
            self.release()
        except errors.NotOwner as lost:
            if error is None:
                raise errors.make(_rukun.ELOST, str(lost)) from lost
        except errors.Error:
            # The block's own error says more than this one, and what could not be
            # released ends with the session.
            if error is None:
                raise

    def __call__(self, function: Callable[P, R]) -> Callable[P, R]:
        """Of a generator, the lock is held until it ends or is closed."""
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"lock {self._name}: an async function requires a rukun.aio lock")

        @functools.wraps(function)
        def locked(*arguments: P.args, **named: P.kwargs) -> R:
            with self._another():
                return function(*arguments, **named)

        @functools.wraps(function)
        def locked_items(*arguments: P.args, **named: P.kwargs) -> Generator[Any, Any, Any]:
            with self._another():
                return (yield from function(*arguments, **named))  # type: ignore[misc]
        if inspect.isgeneratorfunction(function):
            return locked_items  # type: ignore[return-value]
        return locked

    def __repr__(self) -> str:
        try:
            state = self.state
        except errors.Forked:
            state = "in another process"
        return f"<rukun.Lock {self._name!r} {state}>"
