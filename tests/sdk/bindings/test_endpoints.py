"""How a client finds its nodes: forms of addresses, names with several, slow name servers."""

import concurrent.futures
import contextlib
import http.server
import json
import os
import subprocess
import sys
import threading
import time

import pytest
import rukun
from harness.hangs import NEVER, must_return
from harness.paths import BUILD
from harness.rukun_cluster import free_ports

HERE = os.path.dirname(__file__)


@pytest.fixture(scope="module")
def names(tmp_path_factory):
    """The environment of a process that has the names of names.c."""
    library = tmp_path_factory.mktemp("names") / "names.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, f"{HERE}/names.c"], check=True)
    return dict(os.environ, LD_PRELOAD=str(library), PYTHONPATH=str(BUILD / "bindings/python"))


def run(environment, program, *arguments):
    return subprocess.run(
        [sys.executable, "-B", "-c", program, *arguments],
        env=environment,
        capture_output=True,
        text=True,
        timeout=30,
    )


@contextlib.contextmanager
def http_port(node, port=0):
    """An HTTP port of the node, which knows /cluster; its address."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = json.dumps(node.answer("cluster.info", {})).encode()
            self.send_response(200 if self.path == "/cluster" else 404)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield "127.0.0.1:%d" % server.server_port
        server.shutdown()


@pytest.fixture
def page(node):
    with http_port(node) as address:
        yield address


def test_what_is_no_address_is_refused_at_once():
    for typed in ("ftp://a.b", "a.b:x", "a.b:1,${NODE}:7500", "http://a.b/cluster", " , "):
        with pytest.raises(rukun.Invalid) as caught:
            must_return(rukun.Client, typed, deadline=NEVER)
        assert typed.split(",")[-1].strip() in str(caught.value)


def test_a_list_from_a_file(node, monkeypatch):
    monkeypatch.setenv("RUKUN_ENDPOINTS", f"\ufeff\"{node.address}\"\r\n127.0.0.1:1\r\n")
    rukun.Client(deadline=5).close()


@pytest.mark.parametrize("form", ["http://{}/", "{}"])
def test_either_port_will_do(page, form):
    rukun.Client(form.format(page), deadline=60).close()


def test_a_node_that_comes_later(node):
    """Where it is asked over HTTP, too."""
    (port,) = free_ports(1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        opened = pool.submit(rukun.Client, f"http://127.0.0.1:{port}", deadline=8)
        time.sleep(0.5)
        with http_port(node, port):
            opened.result().close()


def test_every_address_of_a_name_is_tried(node, page, names):
    program = "import rukun, sys; rukun.Client(sys.argv[1], deadline=3).close()"
    for typed in (node.address, f"http://{page}/"):
        done = run(names, program, typed.replace("127.0.0.1", "two.test"))
        assert done.returncode == 0, f"{typed}: {done.stderr}"


@pytest.mark.full
def test_a_slow_name_server_holds_nothing_up(node, names):
    node.answers["lock.info"] = {"resource": "a", "holders": [], "waiters": []}
    done = run(
        names,
        """
import rukun, sys
client = rukun.Client(["slow.test:7500", "http://slow.test", sys.argv[1]], deadline=600)
for _ in range(20):
    client.call("lock.info", resource="a")
client.close()
""",
        node.address,
    )
    assert done.returncode == 0, done.stderr


def test_an_unknown_name_is_named(names):
    done = run(names, "import rukun; rukun.Client('gone.test:1', deadline=0.3)")
    assert "CannotConnect" in done.stderr and "gone.test:1: Name or service" in done.stderr
