"""Runs the Python package's commands in child processes."""

import contextlib
import os
import subprocess
import sys
import tempfile

from harness.paths import BUILD
from harness.rukun_cluster import wait_until


class Command:
    def __init__(self, endpoint, module, *arguments, cwd=None):
        self._log = tempfile.NamedTemporaryFile("a")
        self.process = subprocess.Popen(
            [sys.executable, "-B", "-m", module, *arguments], cwd=cwd, stdout=self._log,
            stderr=self._log, env=os.environ | {"PYTHONPATH": str(BUILD / "bindings/python"),
                                                "PYTHONUNBUFFERED": "1",
                                                "RUKUN_ENDPOINTS": endpoint})

    @property
    def output(self):
        with open(self._log.name) as file:
            return file.read()

    def wait_for(self, text):
        wait_until(lambda: self.process.poll() is not None or text in self.output, 60, text)
        assert text in self.output, self.output

    def wait(self):
        return self.process.wait(60)

    def end(self, number):
        self.process.send_signal(number)
        return self.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.closing(self._log):
            self.process.kill()
            self.process.wait()
            print(self.output)  # pytest shows it after a failure
