"""The process of one part of a step. Its output goes to build/log/STEP-PART.log."""

import contextlib
import os
import pathlib
import signal
import subprocess
import time

from runner import results
from runner.plan import Part
from runner.verdicts import EMPTY, OK, Verdict

STOP_SECONDS = 15


class Job:
    def __init__(self, root: pathlib.Path, part: Part, reports: pathlib.Path, may_rerun: bool):
        self.part = part
        self.verdict: Verdict | None = None  # until it has ended
        self._reports = reports
        self._log = root / f"build/log/{part.file_name}.log"
        self._read_bytes = 0
        self._began = time.monotonic()
        environment = os.environ | {
            "RUKUN_TEST_REPORTS": str(reports),
            "RUKUN_TEST_FLAKY": str(reports / results.FLAKY) if may_rerun else ""}
        with open(self._log, "wb") as output:
            self._process = subprocess.Popen(
                [root / "dev", "step", part.name], stdin=subprocess.DEVNULL, stdout=output,
                stderr=output, env=environment, process_group=0)

    def new_output(self) -> bytes:
        with open(self._log, "rb") as log:
            log.seek(self._read_bytes)
            output = log.read()
        self._read_bytes += len(output)
        return output

    def poll(self) -> Verdict | None:
        """Returns the verdict once the part has ended, or has exceeded its time limit."""
        assert self.verdict is None
        seconds = time.monotonic() - self._began
        pid, status, usage = os.wait4(self._process.pid, os.WNOHANG)
        if pid != 0:
            self._process.returncode = os.waitstatus_to_exitcode(status)
            self.verdict = Verdict(self._judge(), seconds, usage.ru_utime + usage.ru_stime)
        elif seconds >= self.part.limit_seconds:
            self.verdict = Verdict(f"FAILED: timed out after {self.part.limit_seconds} s",
                                   self.part.limit_seconds)
        if self.verdict is not None:
            self.stop()
        return self.verdict

    def _judge(self) -> str:
        if self._process.returncode != 0:
            return "FAILED"
        if results.has_empty_run(self._reports):
            return f"FAILED: {EMPTY}" if os.environ.get("CI") else EMPTY
        return OK

    def stop(self) -> None:
        """Ends the part's processes. SIGINT lets pytest remove its mounts and directories."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGINT)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(STOP_SECONDS)
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
