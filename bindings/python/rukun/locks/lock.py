"""Locks."""

from __future__ import annotations

import contextlib
import copy
import functools
import inspect
import math
import sys
import time
import types
import weakref
from collections.abc import Callable, Generator
from typing import Any, TypeVar

from .. import _rukun, errors
from .._base import process, values
from .._base.compat import ParamSpec
from .._base.values import Duration
from .._connection import arrivals, greenlets, waits
from .._connection.base_client import BaseClient
from ._holding import dropped, grants, losses
from ._holding.grants import Grant

P = ParamSpec("P")
R = TypeVar("R")

#: How often a caller checks whether it has its turn at a lock with an explicit owner.
_TURN_SECONDS = 0.01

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

    Threads and greenlets exclude each other, whether they share one object or create one each.
    fence, check() and release() refer to the caller's own grant. As a decorator, the object
    acquires the lock for each call. A lock whose object is dropped stays held, with a warning."""

    _is_watched = False  # it has been acquired, and is not a stand-in

    def __init__(self, client: BaseClient, name: str, wait: Duration | None,
                 options: dict[str, Any], resources: list[tuple[str, bool]] | None = None,
                 on_lost: Callable[[Lock], object] | None = None):
        self._client = client
        self._name = name
        self._wait = wait
        self._options = options
        self._resources = resources
        self._on_lost = on_lost
        self._is_reentrant = bool(options.get("reentrant"))
        self._local = process.Local(grants.Grants)
        self._process = 0  # that last acquired it

    @property
    def _grants(self) -> grants.Grants:
        return self._local.get()

    def acquire(self, wait: Duration | None | types.EllipsisType = ...) -> Lock:
        """Takes the lock; `wait` as in `Client.lock`, whose value is the default.

        LockHeld: held, and wait is 0. LockTimeout: not granted within the wait. Deadlock:
        to wait would close a cycle. SessionExpired: all locks of the client are gone; the
        next call begins a new session. OutcomeUnknown: no answer; the request is cancelled,
        so that a late grant cannot stay."""
        self._acquire(wait)
        return self

    def _acquire(self, wait: Duration | None | types.EllipsisType = ...,
                 may_nest: bool = False) -> Grant:
        grant = self._begin(may_nest)
        self._check_tasks(grant)
        try:
            wait = self._wait if wait is ... else wait
            for pause, wait in self._turns(grant, wait):
                waits.check()
                time.sleep(pause)
            arguments = self._request(wait, grant.caller.thread_number, greenlets.adapt())
            acquire = _rukun.lock_acquire if self._resources is None else _rukun.lock_acquire_many
            grant.handle = waits.call(values.wait_milliseconds(wait), acquire, *arguments)
        except BaseException:
            self._grants.give_up(grant)
            raise
        self._granted(grant, None if self._on_lost is None else self._reporter())
        return grant

    def _stand_in(self) -> Lock:
        """Returns an object with the same grants, which does not keep this one alive."""
        stand_in = copy.copy(self)
        stand_in._is_watched = False
        return stand_in

    def _reporter(self) -> Callable[[Grant], None]:
        original, stand_in = weakref.ref(self), self._stand_in()
        return lambda grant: (original() or stand_in)._report(grant)

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        own = self._local.peek() if self._is_watched and not is_finalizing() else None
        for grant in [] if own is None else own.all():
            if grants.keep_dropped(grant, self):
                dropped.report(grant, self._name, "lease_ms" in self._options)

    def _begin(self, may_nest: bool) -> Grant:
        grant = self._grants.begin()
        grant.is_for_call = may_nest
        is_shared = self._options.get("shared") or "limit" in self._options
        if not (may_nest or self._is_reentrant) and any(
                own.is_held and not (own.is_for_call and is_shared)
                for own in self._grants.of(grant.caller)):
            raise errors.make(_rukun.EINVAL, f"this object already holds {self._name}; create "
                                             "another one with client.lock()")
        return grant

    def _check_tasks(self, grant: Grant) -> None:
        """Tasks of one thread cannot exclude each other with blocking calls: the second one
        would either reenter or block the holder forever."""
        caller = grant.caller
        if not caller.is_task or self._options.get("shared") or "limit" in self._options:
            return
        for other, lock in grants.held_by_name(self._client, self._name):
            is_same = lock._local is self._local or self._is_reentrant
            if is_same and other.is_held and other.caller is not caller and other.caller.is_task \
                    and other.caller.thread() is caller.thread() and not other.caller.is_finished:
                raise errors.make(_rukun.EINVAL, f"another task of this thread holds {self._name}; "
                                                 "use a rukun.aio lock in asyncio tasks")

    def _turns(self, grant: Grant, wait: Duration | None
               ) -> Generator[tuple[float, Duration | None], None, None]:
        """The cluster treats callers with the same explicit owner as one, so they take turns
        here. Yields how long to sleep, and how much of the wait is left afterwards."""
        if "owner" not in self._options or self._is_reentrant:
            return
        seconds = math.inf if wait is None else values.seconds(wait, "wait")
        until = time.monotonic() + seconds
        while not self._grants.has_turn(grant):
            left = until - time.monotonic()
            if left <= 0:
                raise errors.make(
                    _rukun.ETIMEOUT if seconds else _rukun.EHELD,
                    f"lock {self._name} is held through this object by another thread or task "
                    f"(waited {seconds} s); retry or wait longer")
            pause = min(left, _TURN_SECONDS)
            yield pause, left - pause

    def _request(self, wait: Duration | None, holder: int,
                 is_async: bool) -> tuple[Any, Any, dict[str, Any]]:
        options = {"wait_ms": values.wait_milliseconds(wait), **self._options}
        # A task or greenlet does not wait for its leases in the search for deadlocks.
        if self._is_reentrant or not (is_async and "lease_ms" in options):
            options["holder"] = holder
        return self._client._handle(), self._resources or self._name, options

    def _granted(self, grant: Grant, report: Callable[[Grant], object] | None) -> None:
        for own in self._grants.of(grant.caller):
            if not own.is_held and not own.is_entered:  # lost, and replaced by this grant
                self._grants.end(own)
        self._process = process.current()
        self._grants.add(grant, self._stand_in())
        self._is_watched = True
        if report is not None:
            losses.watch(grant, self._client, report)

    def _report(self, grant: Grant) -> None:
        with self._grants.acting_for(grant):
            try:
                if self._on_lost is not None:
                    self._on_lost(self)
            except Exception:
                losses.log.exception("rukun: on_lost callback of %r failed", self)

    def release(self) -> None:
        """Gives the lock back. NotOwner: it was lost before."""
        with self._releasing(self._own()) as handle:
            _rukun.lock_release(handle)

    @contextlib.contextmanager
    def _releasing(self, grant: Grant) -> Generator[Any, None, None]:
        """Yields the handle to release. The next caller with the same explicit owner waits until
        the release is done, because the cluster would give it the grant that is being released."""
        grant.is_releasing = True
        try:
            yield self._end(grant)
        finally:
            self._grants.give_up(grant)

    def _end(self, grant: Grant) -> Any:
        """Returns the handle to release."""
        if not grant.is_ended:
            grant.is_handed_over = grant.caller is not self._grants.caller()[0]
            self._grants.end(grant)
        return grant.handle

    def upgrade(self, wait: Duration | None = None) -> None:
        """Makes a shared lock exclusive, under a new fence, when its other holders are gone;
        nobody else has it in between. After an error, rely on the shared lock only.

        LockHeld, LockTimeout. Deadlock: another holder waits for the same. NotOwner,
        LockLost: it was lost."""
        handle = self._held()
        wait_ms = values.wait_milliseconds(wait)
        waits.call(wait_ms, _rukun.lock_upgrade, handle, wait_ms)
        self._check_upgraded(handle)

    def _check_upgraded(self, handle: Any) -> None:
        """A task or greenlet can resume long after the response."""
        if not arrivals.has_short_lease(self._options):
            _rukun.lock_check(handle)

    def extend(self, lease: Duration | None = None) -> None:
        """Starts the lease of a lock that has one of its own anew, to last `lease` seconds;
        None: as long as before. A shorter lease counts from the start of this call, even if
        the call fails. LockLost, NotOwner: it was lost before."""
        lease_ms = values.optional(lease, "lease") or 0
        _rukun.lock_extend(self._held(), lease_ms)

    def check(self) -> None:
        """LockLost once the lock was taken away, or its lease ran out by this client's clock.
        No I/O."""
        _rukun.lock_check(self._held())

    def _find(self) -> Grant | None:
        """Returns the caller's innermost grant, preferring one that is not released."""
        if self._process not in (0, process.current()):
            raise errors.make(_rukun.EFORK, f"lock {self._name} was acquired before a fork and "
                                            "belongs to the parent process")
        own = self._grants.own()
        own = [grant for grant in own if not grant.is_ended] or own
        return own[-1] if own else None

    def _own(self) -> Grant:
        grant = self._find()
        if grant is None:
            raise errors.make(_rukun.EINVAL, f"lock {self._name} has not been acquired")
        return grant

    def _held(self) -> Any:
        return self._own().handle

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
        grant = self._find()
        return "released" if grant is None else _STATES[grant.state]

    @property
    def left(self) -> float:
        """Seconds left of the lease by this client's clock; 0.0: lost or released."""
        grant = self._find()
        return 0.0 if grant is None else _rukun.lock_left_ms(grant.handle) / 1000

    def _adopt(self) -> Grant | None:
        """Returns a grant that a `with` block can take over instead of acquiring."""
        return None

    def __enter__(self) -> Lock:
        (self._adopt() or self._acquire()).is_entered = True
        return self

    def _leave(self, own: list[Grant]) -> Grant | None:
        """Ends the innermost `with` block, and returns the grant to release. The block may have
        released its grant and acquired another. A forked child has nothing to release."""
        entered = [grant for grant in own if grant.is_entered]
        if entered:
            own = own[own.index(entered[-1]):]
            if not self._is_reentrant and any(not grant.is_ended for grant in own[1:]):
                self._grants.end(own[0])  # it was lost, and the block acquired the lock again
            self._grants.leave(own[0])
        return next((grant for grant in reversed(own) if not grant.is_ended), None)

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: types.TracebackType | None) -> None:
        self._finish(self._leave(self._grants.own(is_exit=True)), error)

    def _finish(self, grant: Grant | None, error: BaseException | None) -> None:
        if grant is not None:
            with _ending_block(error), self._releasing(grant) as handle:
                _rukun.lock_release(handle)

    def __call__(self, function: Callable[P, R]) -> Callable[P, R]:
        """Of a generator, the lock is held until it ends or is closed."""
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"lock {self._name}: an async function requires a rukun.aio lock")
        original = inspect.unwrap(function)
        wraps_generator = inspect.isgeneratorfunction(original) or \
            inspect.isasyncgenfunction(original)

        def items(create: Callable[[], Any]) -> Generator[Any, Any, Any]:
            with _Call(self):
                return (yield from create())

        @functools.wraps(function)
        def locked(*arguments: P.args, **named: P.kwargs) -> Any:
            with _Call(self):
                result = function(*arguments, **named)
                self._check_result(result, wraps_generator)
            return items(lambda: result) if wraps_generator and inspect.isgenerator(result) \
                else result

        @functools.wraps(function)
        def locked_items(*arguments: P.args, **named: P.kwargs) -> Generator[Any, Any, Any]:
            return (yield from items(lambda: function(*arguments, **named)))
        if inspect.isgeneratorfunction(function):
            return locked_items  # type: ignore[return-value]
        return locked

    def _check_result(self, result: Any, wraps_generator: bool) -> None:
        """Rejects a decorated function whose body would run after the lock is released."""
        if inspect.iscoroutine(result) or inspect.isasyncgen(result):
            if inspect.iscoroutine(result):
                result.close()
            raise TypeError(f"lock {self._name}: an async function requires a rukun.aio lock")
        if wraps_generator and isinstance(result, (contextlib.AbstractContextManager,
                                                   contextlib.AbstractAsyncContextManager)):
            raise TypeError(f"lock {self._name}: put the lock decorator below the decorator "
                            "that makes the generator a context manager")

    def __repr__(self) -> str:
        try:
            state = self.state
        except errors.Forked:
            state = "in another process"
        return f"<rukun.Lock {self._name!r} {state}>"


@contextlib.contextmanager
def _ending_block(error: BaseException | None) -> Generator[None, None, None]:
    """Reports a failed release, unless the block's own `error` says more."""
    try:
        yield
    except errors.NotOwner as lost:
        if error is None:
            raise errors.make(_rukun.ELOST, str(lost)) from lost
    except errors.Error:
        if error is None:
            raise


class _Call:
    """Holds the lock for one call of a decorated function, which may be recursive."""

    def __init__(self, lock: Lock):
        self._lock = lock

    def __enter__(self) -> None:
        self._grant = self._lock._adopt() or self._lock._acquire(may_nest=True)
        self._grant.is_entered = True

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: types.TracebackType | None) -> None:
        if self._grant.process == process.current():
            self._lock._finish(self._lock._leave(self._lock._grants.since(self._grant)), error)
