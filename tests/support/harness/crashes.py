"""A pytest plugin that fails a test if a node exits unexpectedly or a sanitizer reports an error.

Every node is checked after the setup, call and teardown of each test. A crash is therefore found
even if the test has restarted the node, dropped its process or caught the exception."""

from __future__ import annotations

import os
import pathlib
import re
import signal
import subprocess
import tempfile
import threading

import pytest

SANITIZER = re.compile(r"(ERROR|WARNING|FATAL|SUMMARY): \w+Sanitizer|\w+Sanitizer:DEADLYSIGNAL"
                       r"|:\d+: runtime error: ")
# A node that is killed right after it wrote one of these lines has the exit status of the kill.
FATAL = re.compile(r"assertion failed|fatal error; the node is exiting")
REPORTS = pytest.StashKey[pathlib.Path]()

_lock = threading.RLock()
_watched: list[NodeProcess] = []
_failures: list[str] = []


class NodeProcess(subprocess.Popen):
    """A node that may exit only after a signal from this object, or as `allow_exit` permits."""

    def __init__(self, command, log: pathlib.Path, **options):
        self._name = log.stem
        self._allowed: set[int] = set()
        self._may_fail = False
        with open(log, "ab") as output:
            start = output.tell()
            super().__init__(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                             **options)
        self._log = open(log, "rb")  # stays readable after the test has deleted its directory
        self._log.seek(start)
        self._tail = ""
        with _lock:
            _watched.append(self)

    def allow_exit(self, *codes: int) -> None:
        """The test has caused a failure that may end the node with one of these statuses."""
        self._allowed.update(codes)
        self._may_fail = True

    def send_signal(self, sig: int) -> None:
        if self.poll() is None:
            if sig == signal.SIGKILL:
                self._allowed.add(-sig)
            elif sig in (signal.SIGTERM, signal.SIGINT):
                self._allowed.update((0, -sig))  # it may not have installed its handler yet
        super().send_signal(sig)

    def verify(self) -> None:
        """Raises if the node has failed."""
        failure = self.record_failure()
        if failure:
            raise AssertionError(failure)

    def record_failure(self) -> str | None:
        """Returns the node's failure, at most once, and keeps it for `take_failures`."""
        with _lock:
            if self not in _watched:
                return None
            code = self.poll()
            failure = self._find_failure(code)
            if failure:
                _failures.append(failure)
            if failure or code is not None:
                _watched.remove(self)
                self._log.close()
            return failure

    def _find_failure(self, code: int | None) -> str | None:
        text = self._tail + self._log.read().decode(errors="replace")
        self._tail = text[-3000:]
        if report := SANITIZER.search(text):
            start = text.rfind("\n", 0, report.start()) + 1
            return f"{self._name} has a sanitizer report:\n{text[start:start + 6000]}"
        if code is not None and code not in self._allowed:
            return f"{self._name} exited unexpectedly with status {code}:\n{self._tail}"
        if not self._may_fail and FATAL.search(text):
            return f"{self._name} logged a fatal error:\n{self._tail}"
        return None


def take_failures() -> list[str]:
    """Returns the failures of all nodes since the last call."""
    with _lock:
        for process in list(_watched):
            process.record_failure()
        failures, _failures[:] = list(_failures), []
    return failures


def take_reports(directory: pathlib.Path) -> list[str]:
    """Returns the new sanitizer reports of any program that the tests have started."""
    reports = []
    for path in directory.iterdir():
        text = path.read_text(errors="replace")
        if SANITIZER.search(text):
            reports.append(f"process {path.suffix[1:]} has a sanitizer report:\n{text[:6000]}")
            path.unlink()
    return reports


def pytest_configure(config: pytest.Config) -> None:
    # A test that expects the CLI to fail would not notice a report on its standard error.
    directory = tempfile.TemporaryDirectory(prefix="rukun-sanitizers-")
    config.add_cleanup(directory.cleanup)
    os.chmod(directory.name, 0o1777)  # some tests run a node as another user
    config.stash[REPORTS] = pathlib.Path(directory.name)
    for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"):
        os.environ[name] = f"{os.environ.get(name, '')}:log_path={directory.name}/report"


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item):
    report = (yield).get_result()
    text = "\n\n".join(take_failures() + take_reports(item.config.stash[REPORTS]))
    if text:
        report.may_rerun = False
    if text and report.failed:
        report.sections.append(("crashes", text))
    elif text:
        report.outcome, report.longrepr = "failed", f"E   {text}"
        vars(report).pop("wasxfail", None)
