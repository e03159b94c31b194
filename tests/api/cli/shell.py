"""Runs the tool `rukun` as a shell does, and looks at the processes of its commands."""

import itertools
import json
import os
import pathlib
import pty
import re
import select
import signal
import subprocess
import termios
import time
import uuid

from harness.rukun_cluster import BUILD, RUKUND, SLOW, wait_until

TOOL = BUILD / "clients" / "cli" / "rukun"


def command_names():
    """Every entry of the CLI's command table, such as "lock run" and "top"."""
    text = subprocess.run([TOOL, "man", "--markdown"], capture_output=True, text=True, check=True)
    names = re.findall(r"^### rukun (.*)$", text.stdout, re.MULTILINE)
    assert len(names) > 50
    return names


class Shell:
    """Names made by `name` are of this test alone."""

    def __init__(self, endpoints):
        self.environment = {
            name: value for name, value in os.environ.items() if not name.startswith("RUKUN")
        }
        self.environment |= {
            "RUKUN_ENDPOINTS": endpoints,
            "LC_ALL": "C.UTF-8",
            "TERM": "xterm",
            "PATH": f"{TOOL.parent}:{RUKUND.parent}:{os.environ['PATH']}",
        }
        self.stem = uuid.uuid4().hex[:12]
        self.numbers = itertools.count(1)
        self.processes = []

    def name(self):
        return f"{self.stem}-{next(self.numbers)}"

    def run(self, *words, text="", **options):
        """To its end: returncode, stdout, stderr."""
        return subprocess.run(
            [str(word) for word in words],
            input=text,
            text=True,
            capture_output=True,
            env=self.environment,
            timeout=60 * SLOW,
            check=False,
            **options,
        )

    def start(self, *words, **options):
        """Leads a process group of its own, as a job of a shell does."""
        options = {
            "stdout": subprocess.PIPE,
            "stderr": subprocess.PIPE,
            "text": True,
            "stdin": subprocess.DEVNULL,
            "env": self.environment,
            "process_group": 0,
        } | options
        process = subprocess.Popen([str(word) for word in words], **options)
        self.processes.append(process)
        return process

    def say(self, *words):
        """What a command that has to go well printed, without the line's end."""
        done = self.run(*words)
        assert done.returncode == 0, (words, done)
        return done.stdout.removesuffix("\n")

    def call(self, operation, **fields):
        return json.loads(self.say("rukun", "call", operation, json.dumps(fields), "-o", "json"))

    def lose(self, name):
        """Ends the session behind a lock."""
        [holder] = self.call("lock.info", resource=name)["holders"]
        self.call("session.close", session=holder["session"])

    # What a command has started sleeps under a name of the test.

    def sleeper(self):
        """A number of seconds that no other test sleeps for."""
        return f"1000.{int(uuid.uuid4()) % 10**9:09}"

    def sleepers(self, seconds):
        """The processes that sleep for that time."""
        found = []
        for path in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                words = (path / "cmdline").read_bytes().split(b"\0")
            except OSError:
                continue
            if words[0].endswith(b"sleep") and seconds.encode() in words:
                found.append(int(path.name))
        return found

    def sleeping(self, seconds):
        return len(self.sleepers(seconds))

    def await_sleeping(self, seconds, count, timeout=30):
        wait_until(lambda: self.sleeping(seconds) == count, timeout, f"{count} processes sleep")

    def close(self):
        for process in self.processes:
            if process.poll() is None:
                process.send_signal(signal.SIGCONT)
                process.kill()
            process.communicate()


def finish(process, timeout=60):
    """Exit code, stdout and stderr."""
    out, err = process.communicate(timeout=timeout * SLOW)
    return process.returncode, out, err


class Terminal:
    """A command in a terminal of its own, as if a person typed."""

    def __init__(self, shell, *words, columns=0, **environment):
        """environment: None takes a variable away."""
        self.text = ""
        variables = shell.environment | environment
        variables = {name: value for name, value in variables.items() if value is not None}
        self.pid, self.descriptor = pty.fork()
        if self.pid == 0:
            termios.tcsetwinsize(0, (0, columns))
            os.execvpe(str(words[0]), [str(word) for word in words], variables)

    def type(self, keys):
        os.write(self.descriptor, keys.encode())

    def read(self, seconds):
        """What comes within that time is in `text`; false at the end."""
        end = time.monotonic() + seconds
        while select.select([self.descriptor], [], [], max(0, end - time.monotonic()))[0]:
            try:
                data = os.read(self.descriptor, 4096)
            except OSError:  # all that had it open have ended
                return False
            self.text += data.decode(errors="replace").replace("\r\n", "\n")
        return True

    def wait(self, text, count=1, timeout=60):
        """Until it was printed so often."""
        wait_until(
            lambda: self.text.count(text) >= count or not self.read(0.05),
            timeout,
            f"{text!r} in the terminal",
            pause=0,
        )
        assert self.text.count(text) >= count, self.text

    def close(self):
        """The exit code as the parent sees it, negative after a signal."""
        status, end = [], time.monotonic() + 90 * SLOW
        try:
            while self.read(0.1) and not status:
                assert time.monotonic() < end, f"the command did not exit: {self.text!r}"
                pid, code = os.waitpid(self.pid, os.WNOHANG)
                status += [code] if pid else []
            if not status:
                status.append(os.waitpid(self.pid, 0)[1])
        finally:
            os.close(self.descriptor)
        return os.waitstatus_to_exitcode(status[0])
