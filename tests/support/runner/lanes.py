"""Runs lanes beside each other, and the parts of each lane one after the other."""

import contextlib
import sys
import time
from collections.abc import Callable

from runner.job import Job
from runner.plan import Part
from runner.verdicts import Verdict

POLL_SECONDS = 0.05


class Output:
    """Follows one job at a time, in the order of their starts, so that no lines mix."""

    def __init__(self) -> None:
        self.jobs: list[Job] = []
        self._has_title = False

    def show(self, is_final: bool = False) -> None:
        while self.jobs:
            if not self._has_title:
                print(f"\n== {self.jobs[0].part.name}", flush=True)
                self._has_title = True
            sys.stdout.buffer.write(self.jobs[0].new_output())
            sys.stdout.buffer.flush()
            if self.jobs[0].verdict is None and not is_final:
                return
            del self.jobs[0]
            self._has_title = False


def run(parts: list[Part], start: Callable[[Part], Job],
        finish: Callable[[Part, Verdict], None]) -> None:
    """An exception, such as KeyboardInterrupt, stops all running jobs."""
    waiting, output = list(parts), Output()
    running: dict[str, Job] = {}
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(output.show, is_final=True)

        def stop_if_running(job: Job) -> None:
            if job in running.values():
                job.stop()

        while waiting or running:
            for part in list(waiting):
                if part.lane not in running:
                    waiting.remove(part)
                    job = running[part.lane] = start(part)
                    cleanup.callback(stop_if_running, job)
                    output.jobs.append(job)
            time.sleep(POLL_SECONDS)
            for lane, job in list(running.items()):
                if (verdict := job.poll()) is not None:
                    del running[lane]
                    finish(job.part, verdict)
            output.show()
