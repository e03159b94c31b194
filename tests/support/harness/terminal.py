"""An interactive Bash on a pseudo-terminal, which replays a transcript from the docs.

In a transcript, `$ ` starts a command, `<Enter>` and `<Ctrl-C>` are keys, and other lines are
output. `...` matches any text within a line, or on its own any number of lines."""

import contextlib
import os
import pathlib
import pty
import re
import select
import signal
import subprocess
import termios

from harness.waiting import SLOW

#: The prompt is a line of its own, so that it is read like any other output.
PROMPT = "<prompt>"
HANG_SECONDS = 120 * SLOW


class Terminal:
    """Types a command only at the prompt, and a key only after the output that precedes it."""

    def __init__(self, directory: pathlib.Path, environment: dict[str, str]) -> None:
        self._fd, device = pty.openpty()
        modes = termios.tcgetattr(device)
        modes[3] &= ~termios.ECHO
        termios.tcsetattr(device, termios.TCSANOW, modes)
        settings = {"PS1": rf"\n{PROMPT}\n", "TERM": "dumb", "LC_ALL": "C", "HISTFILE": ""}
        self._shell = subprocess.Popen(
            ["setsid", "--ctty", "bash", "--norc", "--noediting", "-i"], cwd=directory,
            env=environment | settings, stdin=device, stdout=device, stderr=device)
        os.close(device)
        self._unread = b""
        self._screen: list[str] = []
        self._may_skip = False
        self._is_at_prompt = False

    def replay(self, line: str) -> None:
        if line.startswith("$ "):
            self.await_prompt()
            self._type(line[2:] + "\n")
            self._is_at_prompt = False
        elif line == "<Enter>":
            self._type("\n")
        elif line == "<Ctrl-C>":
            self._type("\x03")
            self._may_skip = True  # a traceback
            self.await_prompt()
        elif line == "...":
            self._may_skip = True
        elif line:
            self._expect(line)

    def enter(self, command: str) -> None:
        """Runs a command that starts a root shell on another terminal, and sets that up alike."""
        self.replay(f"$ {command}")
        while not self._unread.endswith(b"# "):
            self._read("the prompt of a root shell")
        self._type(f"stty -echo; PS1='\\n{PROMPT}\\n' TERM=dumb exec bash --norc --noediting\n")
        self._may_skip = True
        self.await_prompt()

    def await_prompt(self) -> None:
        if not self._is_at_prompt:
            self._expect(PROMPT)
            self._is_at_prompt = True

    def close(self) -> None:
        """Also ends the command that is running."""
        with contextlib.suppress(OSError):
            if (group := os.tcgetpgrp(self._fd)) > 0:
                os.killpg(group, signal.SIGKILL)
        self._shell.kill()
        self._shell.wait()
        os.close(self._fd)

    def _type(self, text: str) -> None:
        self._screen.append(f"(typed {text!r})")
        os.write(self._fd, text.encode())

    def _expect(self, expected: str) -> None:
        pattern = re.escape(" ".join(expected.split())).replace(re.escape("..."), ".*")
        while not re.fullmatch(pattern, line := self._read_line(expected)):
            if line and (line == PROMPT or not self._may_skip):
                raise self._mismatch(expected)
        self._may_skip = False

    def _read(self, expected: str) -> None:
        if not select.select([self._fd], [], [], HANG_SECONDS)[0]:
            raise self._mismatch(expected)
        self._unread += os.read(self._fd, 4096)

    def _read_line(self, expected: str) -> str:
        """Collapses spaces, because the width of a table's columns varies."""
        while b"\n" not in self._unread:
            self._read(expected)
        line, self._unread = self._unread.split(b"\n", 1)
        self._screen.append(line.decode().rstrip())
        return " ".join(line.decode().split())

    def _mismatch(self, expected: str) -> AssertionError:
        screen = "\n".join(filter(None, self._screen[-40:]))
        return AssertionError(f"expected {expected!r}, but the terminal shows:\n{screen}")
