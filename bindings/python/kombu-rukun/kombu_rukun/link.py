"""One process's client of the cluster, and how the transport treats its errors."""

from __future__ import annotations

import contextlib
import copy
import logging
from collections.abc import Iterable, Iterator
from typing import Any

import rukun
from rukun._base import notices, values

from . import calls

log = logging.getLogger("kombu_rukun")

#: Celery reconnects after these errors. Any other error stops a worker.
CONNECTION_ERRORS = (
    rukun.CannotConnect, rukun.Unavailable, rukun.OutcomeUnknown, rukun.Closed, rukun.NotLeader,
    rukun.Dropped, rukun.SessionExpired, rukun.LockTimeout, rukun.Busy, rukun.Full,
    rukun.Unauthorized, rukun.InputOutputError, rukun.ProtocolError)

_PAGE_SIZE = 1000


def warn_forbidden(feature: str, error: rukun.Forbidden) -> None:
    notices.warn_once("continuing without %s: %s", feature, str(error), subject=feature,
                      logger=log.name)


@contextlib.contextmanager
def if_permitted(feature: str) -> Iterator[None]:
    """Skips the rest of the block if the token lacks a permission. The smallest documented roles
    lack the permissions of optional features."""
    try:
        yield
    except rukun.Forbidden as error:
        warn_forbidden(feature, error)


class Link:
    """A client, the namespace, and the locks that announce this connection to others."""

    def __init__(self, options: dict[str, Any], prefix: str) -> None:
        self.client = rukun.Client(**options)
        self.prefix = prefix
        self.deadline = values.seconds(options["deadline"], "deadline")
        #: Whether the last request timed out or could not be sent.
        self.is_down = False
        #: Whether the last request was rejected because the cluster or a topic is full.
        self.is_overloaded = False
        self._gather = calls.Gatherer()
        self._locks: dict[str, rukun.Lock] = {}
        self._unreleased: list[rukun.Lock] = []

    def observe(self, outcome: object) -> None:
        if isinstance(outcome, rukun.Forbidden):
            self._explain_denial(outcome)
        self.is_down = isinstance(
            outcome, (rukun.CannotConnect, rukun.Unavailable, rukun.OutcomeUnknown))
        self.is_overloaded = isinstance(outcome, (rukun.Full, rukun.Busy))

    def gather(self, requests: Iterable[calls.Request]) -> list[Any]:
        """Runs requests concurrently. The outcome of a failed one is its error."""
        outcomes = self._gather(requests)
        for outcome in outcomes:
            self.observe(outcome)
        return outcomes

    def run(self, request: calls.Request) -> Any:
        outcomes = self.gather([request])
        if isinstance(outcomes[0], rukun.Error):
            # An error in a variable forms a cycle with this frame, which keeps descriptors open.
            raise outcomes.pop()
        return outcomes[0]

    def call(self, operation: str, **fields: Any) -> dict[str, Any]:
        """Like `Client.call`, but a topic that does not exist gives an empty response."""
        try:
            return dict(self.run(calls.operation(self.client, operation, **fields)))
        except rukun.NotFound:
            return {}

    def read_lists(self, *queries: tuple[str, str, dict[str, Any]]) -> list[list[Any]]:
        """Reads lists concurrently. A query is (operation, response field, request fields)."""
        pages = self.gather(calls.operation(self.client, operation, limit=_PAGE_SIZE, **fields)
                            for operation, _, fields in queries)
        lists = []
        for (operation, key, fields), page in zip(queries, pages):
            if isinstance(page, rukun.NotFound):
                page = {}
            elif isinstance(page, rukun.Error):
                raise copy.copy(page)  # Avoids the same cycle as `run`.
            items = page.get(key, [])
            while page.get("after"):
                page = self.call(operation, limit=_PAGE_SIZE, after=page["after"], **fields)
                items += page.get(key, [])
            lists.append(items)
        return lists

    @contextlib.contextmanager
    def cleanup(self, what: str) -> Iterator[None]:
        """Logs the failure of work that the cluster or another process will make up for."""
        try:
            yield
        except rukun.Error as error:
            self.observe(error)
            log.warning("cannot %s: %s", what, error)

    def hold(self, name: str) -> None:
        """Holds a shared lock until `release`, or until this process dies."""
        if name in self._locks and self._locks[name].state != "lost":
            return
        self.release(name)
        lock = self.client.lock(name, shared=True, wait=self.deadline)
        try:
            self._locks[name] = lock.acquire()
        except rukun.SessionExpired:  # The next request opens a new session.
            self._locks[name] = lock.acquire()
        except rukun.Forbidden as error:
            self._explain_denial(error)
            raise

    def _explain_denial(self, error: rukun.Forbidden) -> None:
        if self.prefix and f" {self.prefix}" in str(error):
            notices.warn_once(
                "%s. Names start with %s because the path of the broker URL is a namespace; "
                "permit those names in the role, or remove the path",
                str(error), self.prefix, subject=self.prefix, logger=log.name)

    def release(self, name: str) -> None:
        lock = self._locks.get(name)
        if lock is not None:
            self.unlock(lock)
            self._locks.pop(name, None)

    def unlock(self, lock: rukun.Lock) -> None:
        """During an outage, the lock is left to end with the session."""
        if self.is_down:
            self._unreleased.append(lock)  # Dropping it would log a warning.
            return
        with self.cleanup(f"release {lock.name}"):
            with contextlib.suppress(rukun.NotOwner, rukun.LockLost, rukun.SessionExpired):
                lock.release()

    @property
    def has_lost_locks(self) -> bool:
        return any(lock.state == "lost" for lock in list(self._locks.values()))
