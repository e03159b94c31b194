"""The two clients of one SDK in an outage, and what the cluster has told them."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import Any, TypeVar

from ..drivers import Command, SdkError
from ..sdk import Client, Lock, Sdk
from .outage import KEPT_PREFIX, Outage
from .plan import LONG_TTL_MS

T = TypeVar("T")


class Application:
    """It runs in its own driver process, and never creates another client."""

    def __init__(self, sdk: Sdk, outage: Outage):
        self.sdk = sdk
        self.outage = outage
        self.plan = plan = outage.plan
        process = sdk.spawn()
        self.client, self.rival = (
            sdk.connect(process=process, deadline_ms=plan.deadline_ms,
                        session_ttl_ms=plan.session_ms if sdk.has("sessions") else None,
                        **outage.client_options(sdk)) for _ in range(2))
        self._began_at = time.monotonic()
        self._grants: dict[str, list[Lock]] = {}
        self._grants_lock = threading.Lock()

    def name(self, suffix: str) -> str:
        return KEPT_PREFIX + self.sdk.name(suffix)

    def lease(self, lease_ms: int) -> dict[str, int]:
        """The option that takes the place of a session."""
        return {} if self.sdk.has("sessions") else {"lease_ms": lease_ms}

    def may_have_expired(self, timeout: str) -> bool:
        """Whether the outage may have ended a session or a delivery. On a busy machine, it can
        last far longer than planned."""
        return self.plan.outlasts(timeout) or self.plan.fault == "restore" or \
            (self.outage.ended_at - self._began_at) * 1000 > LONG_TTL_MS / 2

    def eventually(self, attempt: Callable[[], T | None], what: str) -> T:
        """Repeats an attempt until it neither fails in the SDK nor returns a false value."""
        end, error = time.monotonic() + self.sdk.process.patience, None
        while True:
            is_last = time.monotonic() > end
            try:
                if result := attempt():
                    return result
            except SdkError as raised:
                error = raised
            assert not is_last, f"timed out until {what}" + (f"; last {error}" if error else "")
            time.sleep(0.1)

    def granted(self, name: str, command: Command) -> Lock:
        """Returns the command's lock, after checking it against all other grants of the name."""
        lock = Lock(command)
        with self._grants_lock:
            others = list(self._grants.setdefault(name, []))
            self._grants[name].append(lock)
        for other in others:
            assert other.fence != lock.fence, f"two callers got the fencing token {lock.fence}"
            # The outer checks prove that the inner one happened while `lock` was held.
            assert not (lock.is_held and other.is_held and lock.is_held), \
                f"two callers hold the lock, with the fencing tokens {other.fence} and {lock.fence}"
        return lock

    def release(self, lock: Lock, op: str = "lock.release") -> None:
        def attempt() -> bool:
            try:
                lock.do(op)
            except SdkError as error:
                return not error.retryable and error.code != "unauthorized"  # it is lost
            return True
        self.eventually(attempt, "a lock is released")


class Lasting:
    """A command without a time limit, which must outlast the outage."""

    def __init__(self, app: Application, client: Client, op: str, **fields: Any):
        self._app = app
        self._start = lambda: client.start(op, **fields)
        self.command = self._start()

    def has_result(self) -> bool:
        """Starts the command again if it has failed for a permitted reason."""
        if not self.command.finished.is_set():
            return False
        try:
            self.command.result()
        except SdkError as error:
            is_locked_out = self._app.plan.has_late_token and \
                error.code in ("unauthorized", "unknown_outcome")
            # An SDK without sessions has no background work, so its caller retries. It renews a
            # grant after a wait, and the lease can expire during the outage before that succeeds.
            may_retry = error.retryable or \
                error.code in ("not_owner", "lost") and self._app.plan.outlasts("session")
            assert is_locked_out or (may_retry and not self._app.sdk.has("sessions")), \
                f"the outage ended {error}"
            self.command = self._start()
            return False
        return True

    def events(self) -> list[dict[str, Any]]:
        assert not self.has_result(), f"{self.command.op} has returned"
        return self.command.take_events()
