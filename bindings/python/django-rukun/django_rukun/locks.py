"""The locks of `cache.lock`, with the arguments and methods that django-redis has from redis-py."""

# Owners of Django's timed locks:
#
# Django's `cache.lock` takes the lock `CACHE/KEY`, with the key of the entry. With a `timeout`,
# the lock has no session, and any process that knows its token can extend or release it. That
# process lists the holders, and uses the owner that starts with `HASH/`.
#
# Part | Contents:
# - `HASH` | The first 32 hex digits of the token's SHA-256. A token other than `bytes` is
#   converted to text, and encoded as UTF-8.
# - `ATTEMPT` | 32 random hex digits, so that two callers with the same token still exclude each
#   other

from __future__ import annotations

import contextlib
import hashlib
import importlib
import logging
import math
import os
import threading
import time
import types
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

import rukun
from rukun import _rukun
from rukun.locks._holding import grants

_LEASE_MIN, _LEASE_MAX = 0.1, 86400.0
_WAIT_MAX = 600.0
#: A waiter gets the lock for this long, until it shows that it is still running.
_FIRST_LEASE = 2.0
_RETRY_SECONDS = 60.0

log = logging.getLogger("django_rukun")


def _redis_error(name: str) -> type:
    """Existing code catches redis-py's errors, so they are the base classes if it is installed."""
    try:
        kind: type = getattr(importlib.import_module("redis.exceptions"), name)
        return kind
    except ImportError:
        return ValueError


if TYPE_CHECKING:
    _RedisLockError = ValueError
    _RedisNotOwnedError = ValueError
else:
    _RedisLockError, _RedisNotOwnedError = map(_redis_error, ("LockError", "LockNotOwnedError"))


class LockError(rukun.Error, _RedisLockError):
    """A `with` block did not get its lock, or the caller has not acquired the lock."""


class LockNotOwnedError(LockError, _RedisNotOwnedError):
    """The lock has expired, or was taken away."""


@contextlib.contextmanager
def _owning() -> Iterator[None]:
    try:
        yield
    except (rukun.NotOwner, rukun.LockLost) as error:
        raise LockNotOwnedError(str(error)) from error


def _not_granted(name: str) -> LockError:
    return LockError(f"lock {name} is held by another owner; retry, or wait longer")


class _Alarm:
    """Acts for a lock whose timeout is longer than any lease, until the lock is released."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._cancelled: threading.Event | None = None
        #: When the lock's timeout expires, by the monotonic clock.
        self.ends = 0.0

    def set(self, ends: float, seconds: float, action: Callable[[], float | None]) -> None:
        """`action` returns the seconds until its next run, or None."""
        self.cancel()
        self.ends, self._cancelled = ends, threading.Event()
        threading.Thread(target=self._run, args=(self._cancelled, seconds, action), daemon=True,
                         name="rukun-lock-timeout").start()

    def cancel(self) -> None:
        if self._cancelled is not None:
            self._cancelled.set()
        self.ends, self._cancelled = 0.0, None

    def _run(self, cancelled: threading.Event, seconds: float | None,
             action: Callable[[], float | None]) -> None:
        while seconds is not None and not cancelled.wait(min(seconds, threading.TIMEOUT_MAX)):
            try:
                seconds = action()
            except (rukun.NotOwner, rukun.Closed):
                return
            except rukun.Error as error:
                log.warning("cannot apply the timeout of lock %s, retrying: %s", self._name, error)
                seconds = _RETRY_SECONDS


class _Waiting:
    """The arguments of `cache.lock` that `acquire` can override."""

    def __init__(self, blocking: bool | None, blocking_timeout: float | None) -> None:
        self._blocking, self._timeout = blocking, blocking_timeout

    def seconds(self, blocking: bool | None, timeout: float | None) -> float | None:
        blocking = self._blocking if blocking is None else blocking
        timeout = self._timeout if timeout is None else timeout
        if blocking is not None and not blocking:
            return 0
        return None if timeout is None else max(timeout, 0)


class SessionLock(rukun.Lock):
    """A lock that is held until it is released, its process ends, or `timeout` expires.

    It behaves like its base class until it is given one of redis-py's arguments."""

    _client: rukun.Client

    def __init__(self, lock: rukun.Lock, waiting: _Waiting | None,
                 timeout: float | None = None) -> None:
        super().__init__(lock._client, lock._name, lock._wait, lock._options, on_lost=lock._on_lost)
        self._waiting, self.timeout = waiting, timeout
        self._alarms: dict[grants.Grant, _Alarm] = {}

    def _granted(self, grant: grants.Grant,
                 report: Callable[[grants.Grant], object] | None) -> None:
        super()._granted(grant, report)
        if self.timeout:
            self._alarms[grant] = _Alarm(self.name)
            self._expire_in(grant, self.timeout)

    def _expire_in(self, grant: grants.Grant, seconds: float) -> None:
        """The cluster cannot postpone a maximum hold, so the process ends the hold itself. If the
        process cannot, its session expires."""
        client, fields = self._client, {
            "resource": self.name, "owner": _rukun.lock_owner(grant.handle),
            "fence": _rukun.lock_fence(grant.handle)}

        def release() -> None:
            client.call("lock.release", **fields)
        self._alarms[grant].set(time.monotonic() + seconds, seconds, release)

    def _end(self, grant: grants.Grant) -> Any:
        if (alarm := self._alarms.pop(grant, None)) is not None:
            alarm.cancel()
        return super()._end(grant)

    def _is_owned(self, grant: grants.Grant) -> bool:
        alarm = self._alarms.get(grant)
        return grant.is_held and (alarm is None or time.monotonic() < alarm.ends)

    def acquire(self, wait: Any = ..., blocking: bool | None = None,
                blocking_timeout: float | None = None, token: str | bytes | None = None, *,
                sleep: float | None = None) -> Any:
        """redis-py's first argument is `sleep`, which has no effect, because waiters queue."""
        if self._waiting is None:
            if (blocking, blocking_timeout, token, sleep) == (None,) * 4:
                return super().acquire(wait)
            self._waiting = _Waiting(None, None)
        seconds = self._waiting.seconds(blocking, blocking_timeout)
        if seconds is None:
            super().acquire(None)
            return True
        if self.owned() and not self._is_reentrant:
            return False
        try:
            super().acquire(seconds)
        except (rukun.LockHeld, rukun.LockTimeout, rukun.Deadlock):
            return False
        return True

    def __enter__(self) -> rukun.Lock:
        try:
            return super().__enter__()
        except (rukun.LockHeld, rukun.LockTimeout) as error:
            if self._waiting is None:
                raise
            raise _not_granted(self.name) from error

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: types.TracebackType | None) -> None:
        with contextlib.nullcontext() if self._waiting is None else _owning():
            super().__exit__(kind, error, trace)

    def release(self) -> None:
        if self._waiting is None:
            return super().release()
        if self.state == "released":
            raise LockError(f"cannot release lock {self.name}: it has not been acquired")
        with _owning():
            return super().release()

    def extend(self, lease: Any = None, replace_ttl: bool = False, *,
               additional_time: float | None = None) -> Any:
        """With a timeout, this adds to the time that is left, or replaces it."""
        lease = lease if additional_time is None else additional_time
        if self._waiting is None or "lease_ms" in self._options:
            return super().extend(lease)
        grant = self._find()
        if grant is None or grant not in self._alarms:
            raise LockError(f"cannot extend lock {self.name}: it must have a timeout, and be held")
        if not self._is_owned(grant):
            raise LockNotOwnedError(f"lock {self.name} has expired or was taken away")
        left = 0 if replace_ttl else self._alarms[grant].ends - time.monotonic()
        self._expire_in(grant, left + lease)
        return True

    def reacquire(self) -> Any:
        """Restarts the timeout."""
        return self.extend(self.timeout, replace_ttl=True)

    def locked(self) -> bool:
        """Whether anyone holds the lock."""
        return bool(self._client.holders(self.name))

    def owned(self) -> bool:
        """Whether the caller holds the lock through this object."""
        return any(map(self._is_owned, self._grants.of(self._grants.caller()[0])))


class TimedLock:
    """A lock with a `timeout`. As in Redis, it outlives its object and its process, and another
    process can release it after setting `local.token` to the token that acquired it."""

    def __init__(self, client: rukun.Client, name: str, timeout: float, waiting: _Waiting,
                 is_thread_local: bool) -> None:
        self.name, self.timeout = name, timeout
        self.local: Any = threading.local() if is_thread_local else types.SimpleNamespace()
        self.local.token = None
        self._client, self._waiting = client, waiting

    @staticmethod
    def _lease_ms(seconds: float) -> int:
        return math.ceil(min(max(seconds, _LEASE_MIN), _LEASE_MAX) * 1000)

    @staticmethod
    def _owner_prefix(token: str | bytes) -> str:
        data = token if isinstance(token, bytes) else str(token).encode(errors="surrogatepass")
        return hashlib.sha256(data).hexdigest()[:32] + "/"

    def acquire(self, sleep: float | None = None, blocking: bool | None = None,
                blocking_timeout: float | None = None, token: str | bytes | None = None) -> bool:
        """`sleep` has no effect, because waiters queue."""
        seconds = self._waiting.seconds(blocking, blocking_timeout)
        until = time.monotonic() + (math.inf if seconds is None else seconds)
        unique = os.urandom(32).hex()
        token = unique[:32] if token is None else token
        # Equal owners would share the lock, so each attempt has its own, even with equal tokens.
        owner = self._owner_prefix(token) + unique[32:]
        is_granted = self._request(owner, 0)
        while not is_granted and (left := until - time.monotonic()) > 0:
            is_granted = self._request(owner, min(left, _WAIT_MAX))
        if is_granted:
            self.local.token, self.local.acquired, self.local.alarm = token, (token, owner), None
        return is_granted

    def _request(self, owner: str, wait: float) -> bool:
        """A waiter can be paused or hang, and must not get the lock for the whole timeout then.
        A repeated acquire sets the full lease. Unlike a renewal, it needs no further permission."""
        first = min(self.timeout, _FIRST_LEASE) if wait else self.timeout
        try:
            fence = self._client.call("lock.acquire", resource=self.name, owner=owner,
                                      lease_ms=self._lease_ms(first),
                                      wait_ms=math.ceil(wait * 1000))["fence"]
            if first < self.timeout:
                self._client.call("lock.acquire", resource=self.name, owner=owner, fence=fence,
                                  lease_ms=self._lease_ms(self.timeout))
        except (rukun.LockHeld, rukun.LockTimeout, rukun.NotOwner):
            return False
        return True

    def _holder(self) -> Any:
        """Returns the holder if it has the caller's token, otherwise None."""
        token = getattr(self.local, "token", None)
        return None if token is None else next(
            (holder for holder in self._client.holders(self.name)
             if holder["owner"].startswith(self._owner_prefix(token))), None)

    def _own_holder(self) -> Any:
        if getattr(self.local, "token", None) is None:
            raise LockError(f"lock {self.name} has not been acquired by this caller")
        if (holder := self._holder()) is None:
            raise LockNotOwnedError(f"lock {self.name} has expired or was taken away")
        return holder

    def _owner(self) -> str:
        """Needs a request only for a token that came from elsewhere."""
        token, owner = getattr(self.local, "acquired", (None, ""))
        if token is not None and token == getattr(self.local, "token", None):
            return str(owner)
        return str(self._own_holder()["owner"])

    def _alarm(self) -> _Alarm:
        if getattr(self.local, "alarm", None) is None:
            self.local.alarm = _Alarm(self.name)
        alarm: _Alarm = self.local.alarm
        return alarm

    def release(self) -> None:
        owner, token = self._owner(), self.local.token
        if getattr(self.local, "alarm", None) is not None:
            self.local.alarm.cancel()
        try:
            self._client.call("lock.release", resource=self.name, owner=owner)
        except rukun.NotOwner as error:
            raise LockNotOwnedError(str(error)) from error
        if self.local.token is token:  # Another thread may have acquired it meanwhile.
            self.local.token = None

    def extend(self, additional_time: float, replace_ttl: bool = False) -> bool:
        """Adds to the time that is left, or replaces it. A lease lasts at most a day, so this
        process renews it for the rest of a longer time."""
        alarm, now = self._alarm(), time.monotonic()
        left = 0 if replace_ttl else max(self._own_holder()["lease_left_ms"] / 1000,
                                         alarm.ends - now)
        owner, ends = self._owner(), now + left + additional_time

        def renew() -> float | None:
            seconds = ends - time.monotonic()
            self._client.call("lock.renew", resource=self.name, owner=owner,
                              lease_ms=self._lease_ms(seconds))
            return _LEASE_MAX / 2 if seconds > _LEASE_MAX else None
        with _owning():
            pause = renew()
        if pause is None:
            alarm.cancel()
        else:
            alarm.set(ends, pause, renew)
        return True

    def reacquire(self) -> bool:
        """Restarts the timeout."""
        return self.extend(self.timeout, replace_ttl=True)

    def locked(self) -> bool:
        return bool(self._client.holders(self.name))

    def owned(self) -> bool:
        return self._holder() is not None

    def __enter__(self) -> TimedLock:
        if not self.acquire():
            raise _not_granted(self.name)
        return self

    def __exit__(self, *_: object) -> None:
        self.release()


def create(client: rukun.Client, name: str, timeout: float | None, sleep: float | None,
           blocking: bool | None, blocking_timeout: float | None, thread_local: bool | None,
           options: dict[str, Any]) -> SessionLock | TimedLock:
    """`options` are those of `rukun.Client.lock`."""
    if (timeout, sleep, blocking, blocking_timeout, thread_local) == (None,) * 5:
        return SessionLock(client.lock(name, **options), None)
    if options:
        raise TypeError(f"cache.lock: {', '.join(options)} cannot be combined with the arguments "
                        "of django-redis; use either lease and wait, or timeout and blocking")
    waiting = _Waiting(blocking, blocking_timeout)
    if timeout and timeout <= _LEASE_MAX:
        return TimedLock(client, name, timeout, waiting, thread_local is not False)
    return SessionLock(client.lock(name, wait=waiting.seconds(None, None)), waiting, timeout)
