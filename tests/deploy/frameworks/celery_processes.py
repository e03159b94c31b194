"""Starts Celery's commands in the frameworks' environment, and signals their process groups."""

import contextlib
import os
import pathlib
import signal
import subprocess

from places import HERE


class Command:
    """A `celery` command that can be killed and started again."""

    def __init__(self, folder, environment, name, *arguments):
        self._command = [folder / "environment/bin/python", "-m", "celery", *arguments]
        self._environment = environment
        self._log = pathlib.Path(environment["NOTES"]).with_name(f"{name}.log")
        self.start()

    def start(self):
        with open(self._log, "a") as log:
            self.process = subprocess.Popen(self._command, cwd=HERE, env=self._environment,
                                            stdout=log, stderr=log, start_new_session=True)

    def log(self):
        return self._log.read_text()

    def _signal(self, number):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def pause(self):
        self._signal(signal.SIGSTOP)

    def resume(self):
        self._signal(signal.SIGCONT)

    def kill(self):
        self._signal(signal.SIGKILL)
        self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()


def read_notes(environment):
    """The words of each line that the tasks have written."""
    path = pathlib.Path(environment["NOTES"])
    text = path.read_text() if path.exists() else ""
    return [line.split() for line in text.split("\n")[:-1]]
