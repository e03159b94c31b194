"""The locks of `cache.lock`, with the arguments and methods that django-redis has from redis-py."""

from __future__ import annotations

import contextlib
import hashlib
import importlib
import math
import threading
import time
import types
import uuid
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import rukun

_LEASE_MIN, _LEASE_MAX = 0.1, 86400.0
_HOLD_MAX = 7 * 86400.0
_WAIT_MAX = 600.0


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
    """A lock that is held until it is released or its process ends.

    It behaves like its base class until it is given one of redis-py's arguments."""

    def __init__(self, lock: rukun.Lock, waiting: _Waiting | None) -> None:
        super().__init__(lock._client, lock._name, lock._wait, lock._options, on_lost=lock._on_lost)
        self._waiting = waiting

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

    def extend(self, lease: Any = None) -> None:
        if self._waiting is not None and "lease_ms" not in self._options:
            raise LockError(f"cannot extend lock {self.name}: it needs a timeout of at most a day")
        super().extend(lease)

    def locked(self) -> bool:
        """Whether anyone holds the lock."""
        return bool(self._client.holders(self.name))

    def owned(self) -> bool:
        """Whether the caller holds the lock through this object."""
        return any(grant.is_held for grant in self._grants.of(self._grants.caller()[0]))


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
        return math.ceil(max(seconds, _LEASE_MIN) * 1000)

    @staticmethod
    def _owner_prefix(token: str | bytes) -> str:
        data = token if isinstance(token, bytes) else str(token).encode(errors="surrogatepass")
        return hashlib.sha256(data).hexdigest()[:32] + "/"

    def acquire(self, sleep: float | None = None, blocking: bool | None = None,
                blocking_timeout: float | None = None, token: str | bytes | None = None) -> bool:
        """`sleep` has no effect, because waiters queue."""
        seconds = self._waiting.seconds(blocking, blocking_timeout)
        until = time.monotonic() + (math.inf if seconds is None else seconds)
        token = uuid.uuid4().hex if token is None else token
        # Equal owners would share the lock, so each attempt has its own, even with equal tokens.
        owner = self._owner_prefix(token) + uuid.uuid4().hex
        while True:
            wait = min(max(until - time.monotonic(), 0), _WAIT_MAX)
            try:
                self._client.call("lock.acquire", resource=self.name, owner=owner,
                                  lease_ms=self._lease_ms(self.timeout),
                                  wait_ms=math.ceil(wait * 1000))
            except (rukun.LockHeld, rukun.LockTimeout):
                if time.monotonic() >= until:
                    return False
            else:
                self.local.token, self.local.owner = token, owner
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
        token, owner = getattr(self.local, "token", None), getattr(self.local, "owner", "")
        if token is not None and owner.startswith(self._owner_prefix(token)):
            return owner
        return str(self._own_holder()["owner"])

    def release(self) -> None:
        owner, token = self._owner(), self.local.token
        with _owning():
            self._client.call("lock.release", resource=self.name, owner=owner)
        if self.local.token is token:  # Another thread may have acquired it meanwhile.
            self.local.token = None

    def extend(self, additional_time: float, replace_ttl: bool = False) -> bool:
        """Adds to the time that is left, or replaces it."""
        left = 0 if replace_ttl else self._own_holder()["lease_left_ms"] / 1000
        with _owning():
            self._client.call("lock.renew", resource=self.name, owner=self._owner(),
                              lease_ms=self._lease_ms(left + additional_time))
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
    max_hold = timeout if timeout and timeout <= _HOLD_MAX else None
    return SessionLock(client.lock(name, wait=waiting.seconds(None, None), max_hold=max_hold),
                       waiting)
