"""The SDK under uWSGI, which forks without Python's hooks and gives each app an interpreter.

This is Debian's uWSGI. Before 2.0.27 it runs without thread support unless told otherwise."""

import concurrent.futures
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


@pytest.mark.parametrize("flags", ["", "--enable-threads", "--threads 3", "--lazy-apps",
                                   "--single-interpreter"])
def test_two_applications_in_two_workers(cluster, tmp_path, flags):
    for name in ("first", "second"):
        (tmp_path / f"{name}.py").write_text(WSGI)
    log = tmp_path / "log"
    with socket.create_server(("127.0.0.1", 0)) as probe:
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    server = subprocess.Popen(
        ["uwsgi_python3", "--master", "--processes", "2", "--die-on-term", "--need-app",
         "--http-socket", address, "--manage-script-name", "--mount", "/first=first.py",
         "--mount", "/second=second.py", "--logto", log, *flags.split()],
        cwd=tmp_path, stdin=subprocess.DEVNULL,
        env={"PATH": os.defpath, "PYTHONPATH": str(BUILD / "bindings/python"),
             "PYTHONDONTWRITEBYTECODE": "1", "RUKUN_ENDPOINTS": cluster.nodes[0].rpc})

    def get(name):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{address}/{name}", timeout=60) as response:
            return name, *response.read().split()

    try:
        seen, until = set(), time.monotonic() + 120
        while not log.exists() or "spawned uWSGI worker 2" not in log.read_text():
            assert server.poll() is None and time.monotonic() < until
            time.sleep(0.05)
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            while len(seen) < 4:  # each application in each worker
                assert time.monotonic() < until
                seen.update(pool.map(get, ["first"] * 3 + ["second"] * 3))
        assert len({pid for _, pid, _ in seen}) == 2
        interpreters = {(pid, interpreter) for _, pid, interpreter in seen}
        assert len(interpreters) == (2 if flags == "--single-interpreter" else 4)
        assert not re.search("Traceback|Fatal|Segmentation|DAMN", log.read_text())
    finally:
        server.terminate()
        server.wait(120)
        print(log.read_text())
    assert "NO MERCY" not in log.read_text(), "a worker did not exit"
