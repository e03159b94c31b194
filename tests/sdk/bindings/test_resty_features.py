"""rukun.resty: with_lock, elections, cache hits over /raw, and frozen nodes."""

import contextlib
import http.client
import http.server
import json
import threading
import urllib.error

import msgpack
import pytest
import rukun
from harness.rukun_cluster import MSGPACK, wait_until
from test_resty import authority, cluster, nginx  # noqa: F401

pytestmark = pytest.mark.full


def run(server, page):
    try:
        assert server.get(page) == "done\n"
    except urllib.error.HTTPError:
        pytest.fail(server.log()[-2000:])


@pytest.mark.parametrize("page", ["with_lock", "election"])
def test_page(nginx, page):  # noqa: F811
    run(nginx, page)


def test_large_values(nginx, cluster):  # noqa: F811
    run(nginx, f"large_values?nodes={cluster['n1'].http}")


def test_a_batch_with_unreadable_messages(nginx, cluster):  # noqa: F811
    node, topic = cluster["n1"], {"topic": "unreadable"}
    node.post("/queue/configure", topic | {"deliveries_max": 1})
    values = [1, {"id": [2**53 + 1]}, 2, [b"\xff"], 3]
    node.post("/queue/publish", topic | {"messages": [{"data": v} for v in values]}, MSGPACK)
    run(nginx, "unreadable")
    wait_until(lambda: node.post("/queue/info", topic)["dead"] == 2)
    letters = node.post("/queue/peek", topic | {"dead": True})
    assert b"9007199254740993 does not fit a Lua number" in letters.body


def test_hits(nginx, cluster):  # noqa: F811
    packed = msgpack.packb({"cache": "hits", "key": "no JSON form", "value": {1: b"\xff"}})
    assert cluster["n1"].request("POST", "/cache/put", packed,
                                 {"Content-Type": MSGPACK}).status == 200
    with rukun.Client(cluster["n1"].rpc) as client:
        client.cache("hits").put_many({"from Python": {"n": [1, 2.5]}, "large integer": 2**53 + 3})
    run(nginx, "hits")


class Node(http.server.ThreadingHTTPServer):
    """Responds to everything with its number. It keeps connections open, also while frozen."""

    def __init__(self, number):
        super().__init__(("127.0.0.1", 0), Handler)
        self.number, self.paths = number, []
        self.is_running, self.is_quick = threading.Event(), threading.Event()
        self.is_running.set()
        self.is_quick.set()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def handle_error(self, *_):
        pass  # the client has closed a connection that timed out


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.paths.append(self.path)
        self.server.is_running.wait()
        if self.path == "/cache/add":
            self.server.is_quick.wait()
        body = json.dumps({"value": self.server.number}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture
def pair(nginx):  # noqa: F811
    """Two nodes, and a function that returns which of them served a number of calls."""
    nodes = [Node(0), Node(1)]
    addresses = ",".join(f"127.0.0.1:{node.server_port}" for node in nodes)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", nginx.port, 60)) as connection:
        def add(count):
            connection.request("GET", f"/add?nodes={addresses}&count={count}")
            return set(map(int, connection.getresponse().read().split()[:-1]))
        assert add(4) == {0, 1}
        yield nodes, add
    for node in nodes:
        node.is_running.set()
        node.is_quick.set()
        node.shutdown()
        node.server_close()


def test_a_frozen_node_gets_only_pings_until_it_responds(pair):
    (frozen, _), add = pair
    frozen.paths.clear()
    frozen.is_running.clear()

    def is_pinged_repeatedly():
        assert add(2) == {1}
        return frozen.paths.count("/lock/info") >= 3
    wait_until(is_pinged_repeatedly)
    assert frozen.paths.count("/cache/add") == 1
    frozen.is_running.set()
    wait_until(lambda: 0 in add(2))


def test_a_slow_node_that_responds_to_pings_keeps_its_call(pair):
    (slow, _), add = pair
    slow.paths.clear()
    slow.is_quick.clear()

    def respond_later():
        wait_until(lambda: slow.paths.count("/lock/info") >= 2)
        slow.is_quick.set()
    thread = threading.Thread(target=respond_later)
    thread.start()
    assert add(2) == {0, 1}
    thread.join()
    assert slow.paths.count("/cache/add") == 1
