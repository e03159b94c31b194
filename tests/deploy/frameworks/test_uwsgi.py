"""The SDK under uWSGI, which forks without Python's hooks and gives each app an interpreter.

This is Debian's uWSGI. Before 2.0.27 it runs without thread support unless told otherwise."""

import concurrent.futures
import contextlib
import os
import re
import socket
import subprocess
import time
import urllib.request

import pytest
from places import BUILD

from sdk.bindings.subinterpreters import APPLICATION

pytestmark = pytest.mark.slow

# The application uses its client while it is imported, and so before the fork.
WSGI = "is_concurrent = True" + APPLICATION.replace("Client(", "Client(connect=False, ") + """
import os, sys

def application(environ, start_response):
    request()
    start_response("200 OK", [])
    return [f"{os.getpid()} {id(sys.modules)}".encode()]
"""

# The master forks its workers while a callback computes.
BUSY_CALLBACK = """
import os, threading, time
import rukun
is_running = threading.Event()

def on_state(_):
    is_running.set()
    until = time.monotonic() + 1
    while time.monotonic() < until:
        pass

watched, client = rukun.Client(on_state=on_state), rukun.Client(connect=False)
is_running.wait()

def application(environ, start_response):
    with client.lock(f"uwsgi/{os.getpid()}", on_lost=print):
        start_response("200 OK", [])
        return [str(os.getpid()).encode()]
"""


@contextlib.contextmanager
def serving(cluster, directory, applications, flags):
    """Yields a function that requests the applications until it has `count` distinct responses."""
    mounts = []
    for name, text in applications.items():
        (directory / f"{name}.py").write_text(text)
        mounts += ["--mount", f"/{name}={name}.py"]
    log, until = directory / "log", time.monotonic() + 120
    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    server = subprocess.Popen(
        ["uwsgi_python3", "--master", "--processes", "2", "--die-on-term", "--need-app",
         "--http-socket", address, "--manage-script-name", *mounts, "--logto", log, *flags.split()],
        cwd=directory, stdin=subprocess.DEVNULL,
        env={"PATH": os.defpath, "PYTHONPATH": str(BUILD / "bindings/python"),
             "PYTHONDONTWRITEBYTECODE": "1", "RUKUN_ENDPOINTS": cluster.nodes[0].rpc})

    def get(name):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{address}/{name}", timeout=60) as response:
            return name, *response.read().split()

    def responses(count):
        seen = set()
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            while len(seen) < count:
                assert time.monotonic() < until
                seen.update(pool.map(get, list(applications) * 3))
        return seen

    try:
        while not log.exists() or "spawned uWSGI worker 2" not in log.read_text():
            assert server.poll() is None and time.monotonic() < until
            time.sleep(0.05)
        yield responses
        assert not re.search("Traceback|Fatal|Segmentation|DAMN", log.read_text())
    finally:
        server.terminate()
        server.wait(120)
        print(log.read_text())
    assert "NO MERCY" not in log.read_text(), "a worker did not exit"


@pytest.mark.parametrize("flags", ["", "--enable-threads", "--threads 3", "--lazy-apps",
                                   "--single-interpreter"])
def test_two_applications_in_two_workers(cluster, tmp_path, flags):
    with serving(cluster, tmp_path, {"first": WSGI, "second": WSGI}, flags) as responses:
        seen = responses(4)  # each application in each worker
    assert len({pid for _, pid, _ in seen}) == 2
    interpreters = {(pid, interpreter) for _, pid, interpreter in seen}
    assert len(interpreters) == (2 if flags == "--single-interpreter" else 4)


@pytest.mark.parametrize("flags", ["", "--enable-threads", "--threads 3"])
def test_the_master_forks_during_a_callback(cluster, tmp_path, flags):
    with serving(cluster, tmp_path, {"busy": BUSY_CALLBACK}, flags) as responses:
        assert len({pid for _, pid in responses(2)}) == 2
