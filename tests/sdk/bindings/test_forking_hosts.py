"""A server that forks without Python's hooks, such as uWSGI, gets a child with a usable GIL.

The child hangs if one of the SDK's threads holds the GIL at the fork, or waits for it."""

import os
import pathlib
import subprocess
import sys
import textwrap

import pytest
from harness.paths import BUILD
from harness.rukun_cluster import Cluster

PRELUDE = """
import ctypes, os, queue, socket, threading, uuid
import rukun
from rukun import _rukun, dropped
name = uuid.uuid4().hex
host, script = socket.socketpair()
wake = _rukun.losses_wake
client = rukun.Client(connect=False)

def use_callbacks():
    states = queue.Queue()
    with rukun.Client(on_state=states.put):
        assert states.get().state == "connected"

def child():
    client.cache().put(name, "child")
    use_callbacks()

def parent():
    assert client.cache().get(name) == "child"
    use_callbacks()

def hold_gil_at_fork():
    script.recv(1)
    with_gil = ctypes.PyDLL(None)
    with_gil.write(script.fileno(), b"x", 1)
    with_gil.usleep(200_000)
"""


@pytest.fixture(scope="module")
def environment():
    with Cluster(size=1) as nodes:
        yield {"PATH": os.defpath, "PYTHONPATH": str(BUILD / "bindings/python"),
               "PYTHONDONTWRITEBYTECODE": "1", "RUKUN_ENDPOINTS": nodes.wait_ready()["n1"].rpc}


@pytest.fixture(scope="module")
def run(environment, tmp_path_factory):
    program = tmp_path_factory.mktemp("host") / "forking_host"
    flags = subprocess.check_output(
        [f"{sys.executable}-config", "--includes", "--ldflags", "--embed"], text=True).split()
    subprocess.run(["cc", pathlib.Path(__file__).with_name("forking_host.c"), "-o", program,
                    *flags], check=True)

    def run_script(gil, text):
        done = subprocess.run([program, gil, PRELUDE + textwrap.dedent(text)], env=environment,
                              text=True, capture_output=True, timeout=100, check=False)
        assert (done.returncode, done.stderr) == (0, "")

    return run_script


def test_a_callback_holds_the_gil(run):
    run("release", """
        def on_state(connection):
            if connection.state == "closed":
                hold_gil_at_fork()
        other = rukun.Client(on_state=on_state)
        other.close()
        """)


def test_the_warning_about_a_dropped_lock_holds_the_gil(run):
    run("release", """
        dropped.DELAY_SECONDS = 0
        dropped._warn = lambda *_: hold_gil_at_fork()
        client.lock(name).acquire()
        """)


def test_the_thread_of_on_lost_waits_for_the_gil(run):
    run("keep", "lock = client.lock(name, on_lost=print).acquire()")


def test_the_thread_of_on_lost_needs_no_gil_once_acquire_returns(environment):
    """This protects a fork that does not even run the C library's handlers."""
    subprocess.run([sys.executable, "-c", PRELUDE + textwrap.dedent("""
        import dis, sys
        # The main thread now keeps the GIL unless it blocks.
        sys.setswitchinterval(1000)
        lock = client.lock(name, on_lost=print).acquire()
        (thread,) = (one for one in threading.enumerate() if one.name == "rukun-lost")
        frame = sys._current_frames()[thread.ident]
        loaded = [one.argval for one in dis.get_instructions(frame.f_code)
                  if one.positions.lineno == frame.f_lineno]
        assert "losses_wait" in loaded, (frame, loaded)
        """)], env=environment, timeout=100, check=True)
