"""Sends the progress reports of a worker that an outage has delayed."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from .. import _rukun, errors, notices

if TYPE_CHECKING:
    from ..job import BaseJob

log = logging.getLogger("rukun")

#: How long a report can delay its handler.
_WAIT_MS = 2000
CHECK_SECONDS = 0.05


def send(job: BaseJob, function: Callable[..., Any], *arguments: Any) -> Any:
    """Makes or starts the handler's own attempt."""
    if job._settler is None:
        return function(*arguments)
    before = _rukun.deadline_use(0)
    _rukun.deadline_use(min(before or job._client._options["deadline_ms"], _WAIT_MS))
    try:
        return function(*arguments)
    finally:
        _rukun.deadline_use(before)


def log_dropped(job: BaseJob, error: errors.Full) -> None:
    notices.warn_once("rukun: %s: dropping the progress reports that do not fit: %s", job.topic,
                      str(error), subject=job.topic)


class LateReports:
    """The latest unsent report of each delivery. A thread runs while there is any."""

    def __init__(self) -> None:
        self._reports: dict[str, tuple[BaseJob, str]] = {}
        self._lock = threading.Lock()
        self._cancel = _rukun.cancel()
        self._is_closed = False

    def __contains__(self, job: BaseJob) -> bool:
        return job.id in self._reports

    def add(self, job: BaseJob, fields: str) -> None:
        with self._lock:
            if not self._reports:
                threading.Thread(target=self._run, name="rukun-progress",
                                 daemon=not _rukun.in_subinterpreter()).start()
            self._reports[job.id] = job, fields

    def close(self) -> None:
        self._is_closed = True
        self._cancel.set()

    def _run(self) -> None:
        _rukun.cancel_use(self._cancel)
        while True:
            with self._lock:
                reports = list(self._reports.values())
            for report in reports:
                job, fields = report
                is_over = self._attempt(job, fields)
                with self._lock:
                    if is_over and self._reports[job.id] is report:
                        del self._reports[job.id]
                    if not self._reports:
                        return

    def _attempt(self, job: BaseJob, fields: str) -> bool:
        """Returns False if the report must be repeated."""
        try:
            if not (self._is_closed or job.is_settled or job.is_lost):
                _rukun.call(job._client._handle(), "queue.progress", fields)
        except errors.Error as error:
            if errors.is_outage(error):
                time.sleep(CHECK_SECONDS)
                return False
            log.warning("rukun: %s: cannot report the progress of %s: %s", job.topic, job.id, error)
        return True
