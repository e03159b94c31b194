"""Runs steps in two lanes. The background lane gets the CPU time that the other leaves over."""

import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import time

from runner import results
from runner.plan import Step
from runner.verdicts import EMPTY, OK, Store, Verdict

STOP_SECONDS = 15


class Job:
    """A running step. Its output goes to build/log/STEP.log."""

    def __init__(self, root: pathlib.Path, step: Step, reports: pathlib.Path):
        self.step = step
        self._reports = reports
        self._began = self._polled = time.monotonic()
        self._seconds_left: float = step.limit_seconds
        log = root / f"build/log/{step.name}.log"
        # A process group, but no session: with autogroup scheduling, each session gets an equal
        # share of the CPU whatever its nice value is.
        with open(log, "wb") as output:
            self._process = subprocess.Popen(
                ["nice", "-n", "19" if step.is_background else "0", root / "dev", "step",
                 step.name], stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                env=os.environ | {"RUKUN_TEST_REPORTS": str(reports)}, process_group=0)
        self._output = open(log, "rb")
        self._heading = f"\n== {step.name}\n".encode()

    def print_output(self) -> None:
        sys.stdout.buffer.write(self._heading + self._output.read())
        sys.stdout.buffer.flush()
        self._heading = b""

    def poll(self, is_charged: bool) -> Verdict | None:
        """is_charged: whether the time since the last call counts against the step's limit."""
        now = time.monotonic()
        if is_charged:
            self._seconds_left -= now - self._polled
        self._polled = now
        pid, status, usage = os.wait4(self._process.pid, os.WNOHANG)
        if pid != 0:
            self._process.returncode = os.waitstatus_to_exitcode(status)
            text = self._judge()
        elif self._seconds_left < 0:
            text = f"FAILED: timed out after {self.step.limit_seconds} s"
        else:
            return None
        self.stop()
        return Verdict(text, now - self._began, usage.ru_utime + usage.ru_stime if pid else 0)

    def _judge(self) -> str:
        if self._process.returncode != 0:
            return "FAILED"
        if results.has_empty_run(self._reports):
            return f"FAILED: {EMPTY}" if os.environ.get("CI") else EMPTY
        return OK

    def stop(self) -> None:
        """Ends the step's processes. SIGINT lets pytest remove its mounts and directories."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGINT)
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(STOP_SECONDS)
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()


class Lanes:
    def __init__(self, root: pathlib.Path, steps: list[Step], store: Store):
        self.verdicts: dict[str, Verdict] = {}
        self._root, self._store = root, store
        self._waiting = list(steps)
        self._running: list[Job] = []
        self._unprinted: list[Job] = []

    def run(self) -> None:
        try:
            while self._waiting or self._running:
                self._start_ready()
                time.sleep(0.05)
                self._collect()
                self._print()
        finally:
            for job in self._running:
                job.stop()

    def _start_ready(self) -> None:
        for step in list(self._waiting):
            if any(job.step.is_background == step.is_background for job in self._running) or \
                    any(name not in self.verdicts for name in step.needs):
                continue
            self._waiting.remove(step)
            reports = self._store.begin(step.name)
            if failed := [name for name in step.needs if self.verdicts[name].has_failed]:
                self.verdicts[step.name] = Verdict(f"FAILED: needs {failed[0]}")
            else:
                self._running.append(Job(self._root, step, reports))
                if not step.is_background:
                    self._unprinted.append(self._running[-1])

    def _collect(self) -> None:
        for job in list(self._running):
            verdict = job.poll(is_charged=not job.step.is_background or len(self._running) == 1)
            if verdict is not None:
                self._running.remove(job)
                self.verdicts[job.step.name] = verdict
                self._store.save(job.step.name, verdict)
                if job.step.is_background:
                    self._unprinted.append(job)

    def _print(self) -> None:
        """Prints one step at a time. A background step is printed after it has ended."""
        while self._unprinted:
            self._unprinted[0].print_output()
            if self._unprinted[0] in self._running:
                return
            self._unprinted.pop(0)
