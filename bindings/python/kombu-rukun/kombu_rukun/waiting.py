"""Waits for the results of tasks."""

from __future__ import annotations

import collections
import contextlib
import itertools
import logging
import math
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any

import rukun
from celery import states  # type: ignore[import]
from celery.exceptions import TimeoutError  # type: ignore[import]

from .store import BATCH_SIZE, OUTAGES

if TYPE_CHECKING:
    from .backend import RukunBackend

Meta = dict[str, Any]

logger = logging.getLogger("kombu_rukun")

#: How often states are read for `on_message` and `then`.
_SAMPLE_SECONDS = 0.05
#: Within these limits, the deadline of a request is what remains of the caller's timeout.
_DEADLINE_MIN, _DEADLINE_MAX = 1.0, 10.0
_OUTAGE_PAUSE = 0.2


class Waiter:
    """Yields the results of tasks as they become ready.

    A node notifies the waiter of the first unfinished task, and the waiter then reads the next
    batch. All other tasks are read once per interval."""

    def __init__(self, backend: RukunBackend, task_ids: Iterable[str], timeout: float | None,
                 interval: float | None, on_message: Callable[[Meta], object] | None,
                 on_interval: Callable[[], object] | None) -> None:
        self._backend = backend
        self._pending = collections.OrderedDict.fromkeys(task_ids)
        self._until = math.inf if timeout is None else time.monotonic() + timeout
        self._interval = _SAMPLE_SECONDS if on_message else max(interval or 0.5, _SAMPLE_SECONDS)
        self._on_message = on_message
        self._on_interval = on_interval
        self._reported: dict[str, Meta] = {}
        self._next_sweep = time.monotonic() + self._interval
        self._is_behind = len(self._pending) > 1 or on_message is not None

    def __iter__(self) -> Iterator[tuple[str, Meta]]:
        while self._pending:
            now = time.monotonic()
            is_late = now >= self._until
            is_sweep = is_late or now >= self._next_sweep
            try:
                found = self._read(is_sweep)
            except OUTAGES as error:
                if self._until == math.inf:
                    raise
                if time.monotonic() >= self._until:
                    raise TimeoutError(f"The operation timed out: {error}") from error
                time.sleep(_OUTAGE_PAUSE)
                continue
            yield from self._report(found)
            if is_sweep and self._pending:
                if self._on_interval:
                    # Celery reads the parents' states here, and does so again next time.
                    with contextlib.suppress(*OUTAGES), self._deadline():
                        self._on_interval()
                if is_late:
                    raise TimeoutError("The operation timed out.")
                self._next_sweep = time.monotonic() + self._interval

    def _read(self, is_sweep: bool) -> dict[str, Meta]:
        if self._until == math.inf:
            return self._backend.ensure(lambda: self._request(is_sweep))
        with self._deadline():
            return self._request(is_sweep)

    def _deadline(self) -> contextlib.AbstractContextManager[None]:
        seconds = self._until - time.monotonic()
        return rukun.deadline(min(max(seconds, _DEADLINE_MIN), _DEADLINE_MAX))

    def _request(self, is_sweep: bool) -> dict[str, Meta]:
        first = next(iter(self._pending))
        if is_sweep or self._is_behind:
            task_ids = list(itertools.islice(self._pending, None if is_sweep else BATCH_SIZE))
            found = self._backend.read_tasks(task_ids, is_ready_only=self._on_message is None)
            # Reading ahead pays off only while the tasks finish faster than they are read.
            self._is_behind = task_ids[-1] in found and self._on_message is None
            return found
        meta = self._backend.wait_task(first, min(self._next_sweep, self._until) - time.monotonic())
        self._is_behind = meta is not None
        return {} if meta is None else {first: meta}

    def _report(self, found: dict[str, Meta]) -> Iterator[tuple[str, Meta]]:
        for task_id, meta in found.items():
            if self._on_message and repr(self._reported.get(task_id)) != repr(meta):
                self._reported[task_id] = meta
                self._on_message(meta)
            if meta["status"] in states.READY_STATES:
                del self._pending[task_id]
                yield task_id, meta


class Promises:
    """Runs the callbacks of `AsyncResult.then` in a greenlet."""

    def __init__(self, backend: RukunBackend) -> None:
        self._backend = backend
        self._results: dict[int, Any] = {}
        self._is_running = False

    def add(self, result: Any) -> None:
        self._results[id(result)] = result
        if not self._is_running:
            self._is_running = True
            threading.Thread(target=self._run, name="rukun-results", daemon=True).start()

    def remove(self, result: Any) -> None:
        self._results.pop(id(result), None)

    def _run(self) -> None:
        try:
            while self._results:
                time.sleep(_SAMPLE_SECONDS)
                try:
                    self._resolve()
                except Exception:
                    logger.exception("cannot run the callbacks of a result")
                    time.sleep(1)
        finally:
            self._is_running = False

    def _resolve(self) -> None:
        results = list(self._results.values())
        found = self._backend.read_tasks([result.id for result in results], is_ready_only=True)
        for result in results:
            if result.id in found:
                self.remove(result)
                result._maybe_set_cache(dict(found[result.id]))
