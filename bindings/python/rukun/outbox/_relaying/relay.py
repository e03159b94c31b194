"""Publishes the rows of an outbox table, and deletes them.

A relay sends a row only after every earlier row of its topic that it can see is acknowledged, and
each row has a publish ID. Order and deduplication therefore hold with any number of relays, even
if one has lost its claim. Claims only save duplicate requests."""

from __future__ import annotations

import contextlib
import logging
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from ... import errors
from ..._base import failures, termination
from ...client import Client
from . import drivers
from .publisher import BATCH_ROWS, Lane, Publisher, longer
from .table import Row, Table

log = logging.getLogger("rukun")

_ROUND_TOPICS = 32
_ROUND_SECONDS = 0.5
_STOP_CHECK_SECONDS = 0.2
_REJECTED_RETRY_MS = 60_000


class Relay:
    def __init__(self, table: Table, connect: Callable[[], Any], client: Client,
                 stop: threading.Event):
        if not isinstance(client, Client):
            raise TypeError(f"client: expected a blocking rukun.Client, got {client!r}")
        self._table = table
        self._connect = connect
        self._client = client
        self._stop = stop
        self._is_terminated = False
        self._lanes: dict[str, Lane] = {}
        self._count = 0
        # The rows published in this sweep and the previous one. Their options have a publish ID.
        self._sent: set[tuple[int, str]] = set()
        self._sent_earlier: set[tuple[int, str]] = set()

    def run(self, interval: float) -> int:
        backoff = 0.0
        with termination.on_sigterm(self._terminate):
            while not self._is_stopping:
                try:
                    with self._connection() as db:
                        while not self._is_stopping:
                            is_busy = self._sweep(db, time.monotonic())
                            backoff = 0.0
                            if not is_busy:
                                self._wait(db, interval)
                except (errors.Closed, errors.Forked, TypeError):
                    raise
                except Exception as error:  # each database library has its own classes
                    backoff = longer(backoff)
                    log.warning("rukun: outbox: cannot relay %s, retrying in %.1f s: %s",
                                self._table.name, backoff, str(error).strip())
                    self._sleep(backoff)
        if self._is_terminated:
            self._stop.set()
        return self._count

    def drain(self) -> int:
        with self._connection() as db:
            while not self._is_stopping:
                if not self._sweep(db, 0):  # a lane that has failed stays paused
                    if self._publisher.is_idle:
                        break
                    self._wait(db, _STOP_CHECK_SECONDS)
        for lane in self._lanes.values():
            if lane.error is not None:
                raise lane.error
        return self._count

    def _terminate(self) -> None:
        self._is_terminated = True

    @property
    def _is_stopping(self) -> bool:
        return self._is_terminated or self._stop.is_set()

    def _sleep(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        while not self._is_stopping and (left := until - time.monotonic()) > 0:
            self._stop.wait(min(left, _STOP_CHECK_SECONDS))

    def _wait(self, db: drivers.Driver, seconds: float) -> None:
        if self._publisher.is_idle:
            self._sleep(seconds)
        else:
            self._publisher.collect(min(seconds, _STOP_CHECK_SECONDS))
            self._record(db)

    @contextlib.contextmanager
    def _connection(self) -> Iterator[drivers.Driver]:
        """No lane survives a connection, because a restored database can reuse row IDs."""
        connection = self._connect()
        self._publisher, self._lanes = Publisher(), {}
        try:
            db = drivers.adapt(connection)
            db.use_autocommit()
            yield db
        finally:
            self._publisher.close()
            with contextlib.suppress(Exception):
                connection.close()

    def _sweep(self, db: drivers.Driver, now: float) -> bool:
        """Gives every topic one turn. Returns whether any of them may have more to publish."""
        self._publisher.collect(0)
        self._record(db)
        earlier, self._lanes = self._lanes, {}
        is_busy = False
        topics = self._table.topics(db, "", _ROUND_TOPICS)
        while topics and not self._is_stopping:
            lanes = {topic: earlier.get(topic) or Lane(topic) for topic in topics}
            self._lanes.update(lanes)
            is_busy |= self._round(db, [lane for lane in lanes.values()
                                        if not lane.batch and lane.resume_at <= now])
            is_last = len(topics) < _ROUND_TOPICS
            topics = [] if is_last else self._table.topics(db, topics[-1], _ROUND_TOPICS)
        self._sent_earlier, self._sent = self._sent, set()
        return is_busy

    def _round(self, db: drivers.Driver, lanes: list[Lane]) -> bool:
        """Publishes some rows of each lane, within one transaction."""
        if not lanes:
            return False
        handle = self._client._handle()
        self._table.begin(db)
        lanes = [lane for lane in lanes if self._table.claim(db, lane.topic)]
        for lane in lanes:
            lane.rows.extend(self._unsent(db, lane.topic, 1 if lane.error else BATCH_ROWS))
        lanes = [lane for lane in lanes if lane.rows]
        if lanes:
            self._table.check_writable(db)
        self._publisher.publish(handle, lanes, _ROUND_SECONDS)
        self._record(db)
        self._table.commit(db)
        return any(lane.error is None for lane in lanes)

    def _unsent(self, db: drivers.Driver, topic: str, count: int) -> list[Row]:
        """A delete can fail on a full disk, or have no effect under row-level security. Such rows
        are deleted again instead of being published again."""
        deleted: set[int] = set()
        while True:
            rows = self._table.oldest(db, topic, count, int(time.time() * 1000))
            sent = [row for row in rows if (row.id, row.options) in self._sent or
                    (row.id, row.options) in self._sent_earlier]
            if not sent:
                return rows
            if sent[0].id in deleted:
                raise PermissionError(f"row {sent[0].id} is published, but deleting it has no "
                                      "effect; check the table's policies, rules and triggers")
            self._table.delete(db, sent)
            deleted.update(row.id for row in sent)

    def _record(self, db: drivers.Driver) -> None:
        self._sent.update((row.id, row.options) for row in self._publisher.published)
        self._table.delete(db, self._publisher.published)
        self._count += len(self._publisher.published)
        self._publisher.published.clear()
        while self._publisher.rejected:
            self._reject(db, *self._publisher.rejected.pop())

    def _reject(self, db: drivers.Driver, topic: str, row: Row, error: Exception) -> None:
        reason = failures.reason_of(f"{type(error).__name__}: {error}") or ""
        log.error("rukun: outbox: row %d of %s was rejected by %s and stays in the table: %s",
                  row.id, self._table.name, topic, reason)
        if isinstance(error, errors.StaleFence):
            self._table.abandon(db, row, reason)
        else:
            self._table.postpone(db, row, reason, int(time.time() * 1000) + _REJECTED_RETRY_MS)
