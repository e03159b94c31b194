"""Sends the progress reports of a worker that an outage has delayed."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable
from typing import Any, Protocol

from ... import _rukun, errors
from ..._base import notices, values
from ..._connection.base_client import BaseClient

log = logging.getLogger("rukun")

#: How long a report can delay its handler.
_WAIT_MS = 2000
CHECK_SECONDS = 0.05


class Job(Protocol):
    """What a report uses of its job."""

    id: str
    topic: str

    @property
    def is_settled(self) -> bool: ...

    @property
    def is_lost(self) -> bool: ...


class Report:
    """One call of `Job.progress`.

    late: the unsent reports of the job's worker, if it has one in this process."""

    def __init__(self, job: Job, client: BaseClient, late: LateReports | None, value: Any):
        self.job = job
        self.client = client
        self.fields = values.to_json({"id": job.id, "value": client._codec.to_json(value)})
        self._late = late

    def send(self, function: Callable[..., Any], handle: Any, *completions: Any) -> Any:
        """Makes or starts the handler's own attempt."""
        before = _rukun.deadline_use(0)
        _rukun.deadline_use(before if self._late is None else
                            min(before or self.client._options["deadline_ms"], _WAIT_MS))
        try:
            return function(handle, "queue.progress", self.fields, *completions)
        finally:
            _rukun.deadline_use(before)

    def defer(self, error: errors.Error | None = None) -> bool:
        """Leaves the report to the worker after an outage error, or behind an unsent one. The
        worker drops a report that does not fit."""
        if self._late is None:
            return False
        if isinstance(error, errors.Full):
            notices.warn_once("rukun: %s: dropping the progress reports that do not fit: %s",
                              self.job.topic, str(error), subject=self.job.topic)
            return True
        is_late = self.job in self._late if error is None else errors.is_outage(error)
        if is_late:
            self._late.add(self)
        return is_late


class LateReports:
    """The latest unsent report of each delivery. A thread runs while there is any."""

    def __init__(self) -> None:
        self._reports: dict[str, Report] = {}
        self._lock = threading.Lock()
        self._cancel = _rukun.cancel()
        self._is_closed = False

    def __contains__(self, job: Job) -> bool:
        return job.id in self._reports

    def add(self, report: Report) -> None:
        with self._lock:
            if not self._reports:
                threading.Thread(target=self._run, name="rukun-progress",
                                 daemon=not _rukun.in_subinterpreter()).start()
            self._reports[report.job.id] = report

    def close(self) -> None:
        self._is_closed = True
        self._cancel.set()

    def _run(self) -> None:
        _rukun.cancel_use(self._cancel)
        while True:
            with self._lock:
                reports = list(self._reports.values())
            for report in reports:
                job, is_over = report.job, self._send(report)
                with self._lock:
                    if is_over and self._reports[job.id] is report:
                        del self._reports[job.id]
                    if not self._reports:
                        return

    def _send(self, report: Report) -> bool:
        """Returns False if the report must be repeated."""
        job = report.job
        try:
            if not (self._is_closed or job.is_settled or job.is_lost):
                _rukun.call(report.client._handle(), "queue.progress", report.fields)
        except errors.Error as error:
            if errors.is_outage(error):
                time.sleep(CHECK_SECONDS)
                return False
            log.warning("rukun: %s: cannot report the progress of %s: %s", job.topic, job.id, error)
        return True
