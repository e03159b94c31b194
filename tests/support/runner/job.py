"""Runs one part of a step. Its output also goes to build/log/STEP-PART.log."""

import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import time

from runner import results
from runner.plan import Part
from runner.verdicts import EMPTY, OK, Verdict

STOP_SECONDS = 15


def run(root: pathlib.Path, part: Part, reports: pathlib.Path, may_rerun: bool) -> Verdict:
    log, began = root / f"build/log/{part.file_name}.log", time.monotonic()
    environment = os.environ | {
        "RUKUN_TEST_REPORTS": str(reports),
        "RUKUN_TEST_FLAKY": str(reports / results.FLAKY) if may_rerun else ""}
    print(f"\n== {part.name}", flush=True)
    with open(log, "wb") as output, open(log, "rb") as written:
        process = subprocess.Popen([root / "dev", "step", part.name], stdin=subprocess.DEVNULL,
                                   stdout=output, stderr=output, env=environment, process_group=0)
        try:
            pid = 0
            while pid == 0 and time.monotonic() - began < part.limit_seconds:
                time.sleep(0.05)
                pid, status, usage = os.wait4(process.pid, os.WNOHANG)
                sys.stdout.buffer.write(written.read())
                sys.stdout.buffer.flush()
            if pid == 0:
                return Verdict(f"FAILED: timed out after {part.limit_seconds} s",
                               part.limit_seconds)
            process.returncode = os.waitstatus_to_exitcode(status)
        finally:
            stop(process)
    return Verdict(judge(process.returncode, reports), time.monotonic() - began,
                   usage.ru_utime + usage.ru_stime)


def judge(status: int, reports: pathlib.Path) -> str:
    if status != 0:
        return "FAILED"
    if results.has_empty_run(reports):
        return f"FAILED: {EMPTY}" if os.environ.get("CI") else EMPTY
    return OK


def stop(process: subprocess.Popen[bytes]) -> None:
    """Ends the part's processes. SIGINT lets pytest remove its mounts and directories."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGINT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(STOP_SECONDS)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
