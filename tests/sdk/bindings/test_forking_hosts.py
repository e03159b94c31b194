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
from rukun import _rukun
from rukun.locks._holding import dropped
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


def test_no_callback_runs_between_the_fork_hooks(run):
    """The hooks hold locks that a callback can need, which deadlocks Python 3.13."""
    run("hooks", """
        entered, gate, passed = threading.Event(), threading.Lock(), []
        def on_state(_):
            entered.set()
            with gate:
                passed.append(True)
        gate.acquire()
        other = rukun.Client(on_state=on_state)
        entered.wait()
        wake, use_child = gate.release, child
        def child():
            assert not passed
            use_child()
        """)


TIMED_FORK = """
import time
def fork_seconds():
    began = time.monotonic()
    if (pid := ctypes.CDLL(None).fork()) == 0:
        os._exit(0)
    seconds = time.monotonic() - began
    os.kill(pid, 9)
    os.waitpid(pid, 0)
    return seconds
"""


@pytest.mark.nightly
def test_a_blocked_callback_delays_only_one_fork(environment):
    subprocess.run([sys.executable, "-c", PRELUDE + TIMED_FORK + textwrap.dedent("""
        entered, gate = queue.Queue(), queue.Queue()
        def on_state(_):
            entered.put(True)
            gate.get()
        other = rukun.Client(on_state=on_state)
        entered.get()
        assert fork_seconds() > 3 and fork_seconds() < 3
        gate.put(True)
        time.sleep(1)
        other.close()
        entered.get()
        assert fork_seconds() > 3, "the next callback is awaited again"
        """)], env=environment, timeout=100, check=True)


@pytest.mark.nightly
def test_a_greenlet_that_has_not_started_delays_no_fork(environment):
    patch = "from gevent import monkey; monkey.patch_all()"
    subprocess.run([sys.executable, "-c", patch + PRELUDE + TIMED_FORK + textwrap.dedent("""
        import gc
        client.lock(name).acquire()
        gc.collect()
        assert dropped._pending.get()
        assert fork_seconds() < 3
        """)], env=environment, timeout=100, check=True)


def test_callbacks_run_if_gevent_leaves_threads_alone(environment):
    patch = "from gevent import monkey; monkey.patch_all(thread=False)"
    subprocess.run([sys.executable, "-c", patch + PRELUDE + textwrap.dedent("""
        lost = threading.Event()
        lock = client.lock(name, on_lost=lambda _: lost.set()).acquire()
        client.call("lock.break", resource=name)
        assert lost.wait(30)
        """)], env=environment, timeout=100, check=True)


def test_a_child_exits_silently_with_an_inherited_loop(environment):
    """The host references the modules, so Python clears them in reverse order at its exit."""
    done = subprocess.run([sys.executable, "-c", PRELUDE + textwrap.dedent("""
        import sys, types
        app = sys.modules["app"] = types.ModuleType("app")
        process = sys.modules["rukun._base.process"] = sys.modules.pop("rukun._base.process")
        for module in (app, process):
            ctypes.pythonapi.Py_IncRef(ctypes.py_object(module))
        client.queue(name).publish(1)
        app.jobs = client.queue(name).consume(wait=30)
        next(app.jobs)
        if os.fork():
            os._exit(os.wait()[1] != 0)
        """)], env=environment, timeout=100, check=True, capture_output=True, text=True)
    assert done.stderr == ""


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
