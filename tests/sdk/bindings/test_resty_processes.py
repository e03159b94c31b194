"""rukun.resty across nginx's forks, and with responses that never arrive."""

import concurrent.futures
import contextlib
import http.client
import http.server
import json
import os
import shutil
import signal
import threading
import urllib.error

import pytest
import rukun
from harness.rukun_cluster import Cluster, wait_until
from test_resty import MODULES, Nginx, authority  # noqa: F401

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def cluster():
    with Cluster(size=1) as nodes:
        yield nodes.wait_ready()


@pytest.fixture(scope="module")
def nginx(cluster, authority, tmp_path_factory):  # noqa: F811
    if not (MODULES / "ngx_http_lua_module.so").exists() or shutil.which("nginx") is None:
        pytest.skip("nginx with libnginx-mod-http-lua is not installed")
    started = Nginx(tmp_path_factory.mktemp("nginx"), cluster, authority)
    yield started
    started.process.terminate()
    started.process.wait(20)


def test_every_worker_of_a_preloaded_client_is_a_client_of_its_own(nginx):
    seen = []  # PID, owner, counter

    def new_worker_responds():
        with contextlib.suppress(OSError, http.client.HTTPException):
            seen.append(nginx.get("preloaded").split())
            return seen[-1][0] not in [pid for pid, _, _ in seen[:-1]]

    wait_until(new_worker_responds)
    for _ in range(2):  # the master forks replacements from its own state
        os.kill(int(seen[-1][0]), signal.SIGKILL)
        wait_until(new_worker_responds)
    nginx.process.send_signal(signal.SIGHUP)
    wait_until(lambda: "exiting" in nginx.log())
    wait_until(new_worker_responds)
    assert len({owner for _, owner, _ in seen}) == len(seen)
    assert len({count for _, _, count in seen}) == len(seen)


def test_calls_move_on_from_a_removed_leader(nginx):
    with Cluster(flags=["--groups", "1"]) as nodes:
        addresses = ",".join(node.http for node in nodes.wait_ready())
        try:
            assert nginx.get(f"removed?nodes={addresses}&removed={nodes['n3'].http}") == "done\n"
        except urllib.error.HTTPError:
            pytest.fail(nginx.log()[-2000:])


class ScriptedNode(http.server.BaseHTTPRequestHandler):
    """Grants everything, except that the lease of 20 s and releases get no response."""

    def do_POST(self):
        fields = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.requests.append((self.path, fields))
        status, body = 200, {"fence": 7, "lease_ms": fields.get("lease_ms")}
        if self.path == "/cache/put":
            if sum(path == self.path for path, _ in self.server.requests) % 2 == 1:
                return
            status, body = 409, {"code": fields["key"], "outcome": "not_done"}
        elif fields.get("lease_ms") == 20000 or self.path == "/lock/release":
            return
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_):
        pass


@pytest.mark.parametrize(
    "page", ["shorter", "shorter_by_name", "clock_set_back", "shared_owner", "retried"])
def test_without_a_response(nginx, page):
    with http.server.HTTPServer(("127.0.0.1", 0), ScriptedNode) as server:
        server.requests = []
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            assert nginx.get(f"{page}?nodes=127.0.0.1:{server.server_port}") == "done\n"
        except urllib.error.HTTPError:
            pytest.fail(nginx.log()[-2000:])
        finally:
            server.shutdown()


def test_endless_waits_end_with_their_worker(nginx, cluster):
    with rukun.Client(cluster["n1"].rpc) as client, client.election("reloaded").campaign("first"):
        def waiters():
            return client.call("lock.info", resource="election/reloaded")["waiters"]

        assert nginx.get(f"endless_waits?nodes={cluster['n1'].http}") == "done\n"
        wait_until(waiters)
        nginx.process.send_signal(signal.SIGHUP)
        for name in "observe", "campaign", "wait":
            wait_until(lambda: f"{name} ended: cancelled" in nginx.log(), what=name)
        wait_until(lambda: not waiters())


def test_a_request_waits_through_a_reload(cluster, authority, tmp_path, nginx):  # noqa: F811
    site = Nginx(tmp_path, cluster, authority)  # The shared one may still be reloading.
    with rukun.Client(cluster["n1"].rpc) as client, client.election("visited").campaign("first"), \
            concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
        stack.callback(site.process.wait, 20)
        stack.callback(site.process.terminate)
        queue = client.queue("visited")
        queue.configure(keep_ms=600_000)
        page = pool.submit(site.get, f"waiting_request?nodes={cluster['n1'].http}")
        wait_until(lambda: client.call("lock.info", resource="election/visited")["waiters"][1:])
        site.process.send_signal(signal.SIGHUP)
        wait_until(lambda: "the repeated campaign has yielded" in site.log())
        assert "has yielded: true" in site.log()
        queue.take(wait=30)[0].ack()
        assert page.result() == "done\n"
