"""A pytest plugin that imitates a busy machine. A test of the gate must not notice it.

With RUKUN_TEST_PAUSES=1, a second process pauses random threads and processes of the running test:
nodes, Redis, clients and pytest itself. It uses ptrace, because a parent can see a SIGSTOP."""

import contextlib
import ctypes
import os
import pathlib
import random
import select
import subprocess
import sys
import time
from collections.abc import Iterator

import pytest

PAUSE_SECONDS_MAX = 0.3
GAP_SECONDS_MAX = 0.2
#: Longer than the 1.4 s after which an SDK usually resends, and shorter than the timers of gate.py.
LONG_PAUSE_SECONDS = 2
#: The range of seconds between long pauses. Two in a row could add up to an election.
LONG_GAP_SECONDS = 2, 20
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WAIT_ALL = 0x40000000  # __WALL


def ptrace(request: int, thread: int, data: int = 0) -> bool:
    return bool(ctypes.CDLL(None).ptrace(request, thread, None, ctypes.c_void_p(data)) == 0)


def process_tree(pid: int) -> Iterator[list[int]]:
    """Yields the thread IDs of this process, and of each descendant except the caller."""
    with contextlib.suppress(OSError):  # It has exited.
        threads = list(pathlib.Path(f"/proc/{pid}/task").iterdir())
        yield [int(thread.name) for thread in threads]
        for thread in threads:
            for child in map(int, (thread / "children").read_text().split()):
                if child != os.getpid():
                    yield from process_tree(child)


def choose(root: int) -> Iterator[int]:
    """Of each process, all threads, one of them or none."""
    for threads in process_tree(root):
        yield from random.choice([threads, random.sample(threads, len(threads[:1])), [], []])


def pause(threads: list[int], seconds: float) -> None:
    traced = {thread for thread in threads if ptrace(PTRACE_SEIZE, thread)}
    for thread in traced:
        ptrace(PTRACE_INTERRUPT, thread)
    time.sleep(seconds)
    with contextlib.suppress(ChildProcessError):  # An exec has replaced the last ones.
        while traced:
            thread, status = os.waitpid(-1, WAIT_ALL)
            is_signal = os.WIFSTOPPED(status) and status >> 16 == 0
            if not os.WIFSTOPPED(status) or \
                    ptrace(PTRACE_DETACH, thread, os.WSTOPSIG(status) if is_signal else 0):
                traced.discard(thread)


def pause_tree(root: int) -> None:
    """Runs until standard input closes or the parent, `root`, exits."""
    assert root == os.getppid()
    if not ptrace(PTRACE_SEIZE, root) or not ptrace(PTRACE_INTERRUPT, root):
        sys.exit(1)
    status = os.waitpid(root, WAIT_ALL)[1]
    ptrace(PTRACE_DETACH, root, 0 if status >> 16 else os.WSTOPSIG(status))
    print(flush=True)
    long_at = time.monotonic() + random.uniform(*LONG_GAP_SECONDS)
    while not select.select([sys.stdin], [], [], random.uniform(0, GAP_SECONDS_MAX))[0] and \
            os.getppid() == root:
        if time.monotonic() < long_at:
            pause(list(choose(root)), random.uniform(0, PAUSE_SECONDS_MAX))
        else:
            pause(list(choose(root)), LONG_PAUSE_SECONDS)
            long_at = time.monotonic() + random.uniform(*LONG_GAP_SECONDS)


@pytest.fixture(scope="session", autouse=True)
def random_pauses() -> Iterator[None]:
    if os.environ.get("RUKUN_TEST_PAUSES") != "1":
        yield
        return
    with subprocess.Popen([sys.executable, __file__, str(os.getpid())], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, start_new_session=True) as pauser:
        assert pauser.stdout is not None and pauser.stdout.readline(), \
            "RUKUN_TEST_PAUSES needs the permission to use ptrace; run the tests as root"
        yield
        pauser.kill()  # The kernel resumes what it has paused.


if __name__ == "__main__":
    pause_tree(int(sys.argv[1]))
