"""nginx and HAProxy in front of real nodes, configured as in docs/clients/http.md."""

import contextlib
import http.client
import os
import re
import socket
import subprocess
import threading

import pytest

from api.protocols import test_http_clients as scenarios
from harness.rukun_cluster import ROOT, Node, free_ports, wait_until
from api.protocols.test_http_clients import (  # noqa: F401
    Curl, accepted, authority, name, node, request)

pytestmark = pytest.mark.slow

NGINX = """
{user}
daemon off;
pid {directory}/pid;
events {{}}
http {{
    access_log off;
    client_body_temp_path {directory}/body;
    proxy_temp_path {directory}/proxy;
    fastcgi_temp_path {directory}/fastcgi;
    uwsgi_temp_path {directory}/uwsgi;
    scgi_temp_path {directory}/scgi;
    {example}
}}
"""

# A busy machine must not fail health checks.
HAPROXY = """
global
    maxconn 100
    nbthread 1
{example}
    timeout check 60s
"""

# The program, and edits to its example in the guide.
VARIANTS = {
    "nginx": ("nginx", {}),
    "nginx-http-1.0": ("nginx", {r".*(keepalive|proxy_http_version|Connection).*\n": ""}),
    "nginx-unbuffered": ("nginx", {"(?=proxy_pass)": "proxy_request_buffering off;"}),
    "nginx-tls": ("nginx", {"proxy_pass http:": "proxy_ssl_verify on; proxy_ssl_name n1; "
                            "proxy_ssl_trusted_certificate {ca}; proxy_pass https:"}),
    "haproxy": ("haproxy", {}),
    "haproxy-tls": ("haproxy", {"(?m) check$": " check ssl verify required ca-file {ca}"}),
}


class Proxy:
    """A running proxy. It has the HTTP methods of a node."""

    context = None
    request, get, post = Node.request, Node.get, Node.post

    def __init__(self, variant, nodes, directory, ca="", edits=None):
        program, own_edits = VARIANTS[variant]
        self.variant = variant
        self.port, = free_ports(1)
        self.http = f"127.0.0.1:{self.port}"
        self.log = directory / "proxy.log"
        guide = (ROOT / "docs/clients/http.md").read_text()
        text = re.search(rf"^```{program}\n(.*?)^```$", guide, re.DOTALL | re.MULTILINE)[1]
        for number, member in enumerate(nodes, 1):
            text = text.replace(f"10.0.0.{number}:7400", member.http)
        text = re.sub(r".*10\.0\.0\..*\n", "", text)
        for pattern, replacement in {"127.0.0.1:8080": self.http, **own_edits,
                                     **(edits or {})}.items():
            text, count = re.subn(pattern, replacement.format(ca=ca), text)
            assert count > 0, f"the example for {program} has no {pattern}"
        config = directory / "proxy.conf"
        if program == "nginx":
            text = NGINX.format(directory=directory, example=text,
                                user="user root;" if os.getuid() == 0 else "")
            command = ["nginx", "-e", "stderr", "-p", directory, "-c", config]
        else:
            text = HAPROXY.format(example=text)
            command = ["haproxy", "-db", "-f", config]
        config.write_text(text)
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env={"PATH": os.environ["PATH"] + ":/usr/sbin"})

    def is_up(self):
        assert self.process.poll() is None, self.log.read_text()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            stack.push(self)
            wait_until(self.is_up, what=self.variant)
            stack.pop_all()
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()
        print(self.log.read_text())


@pytest.fixture(params=VARIANTS)
def proxy(request, node, authority, tmp_path):  # noqa: F811
    with Proxy(request.param, [node], tmp_path, authority.ca) as started:
        yield started


@pytest.fixture
def client(proxy, tmp_path):
    return Curl(f"http://{proxy.http}", tmp_path)


test_large_uploads_and_responses = scenarios.test_large_uploads_and_responses
test_head = scenarios.test_head
test_oversized_body = scenarios.test_oversized_body_gets_a_problem_document
test_cancelled_acquire = scenarios.test_cancelled_acquire_does_not_get_the_lock
test_cancelled_consume = scenarios.test_cancelled_consume_does_not_get_the_message
test_events = scenarios.test_events_arrive_while_the_stream_is_open
test_snapshot = scenarios.test_snapshot


@pytest.mark.parametrize("variant", VARIANTS)
def test_clients_share_an_upstream_connection(variant, node, authority, tmp_path):  # noqa: F811
    """Each request comes from a new client. Health checks are off, as they open connections."""
    edits = {r" check\b": ""} if "haproxy" in variant else {}
    with Proxy(variant, [node], tmp_path, authority.ca, edits) as proxy:
        before = accepted(proxy.get("/metrics"))
        for count in range(1, 6):
            assert proxy.post("/cache/add", {"key": variant, "delta": 1})["value"] == count
            assert proxy.get("/missing").status == 404
        opened = accepted(proxy.get("/metrics")) - before
    assert opened == (11 if variant == "nginx-http-1.0" else 0)


def test_encoded_key_is_passed_unchanged(proxy, node, name):  # noqa: F811
    assert proxy.request("PUT", f"/raw/cache/-/{name}//a%20b%2F%3F", b"1").status == 200
    assert node.post("/cache/get", {"key": f"{name}//a b/?"})["found"]


@pytest.mark.parametrize("host, status", [("rukun.test:8080", 200), ("other.test:8080", 403)])
@pytest.mark.parametrize("proxy", ["nginx", "haproxy"], indirect=True)
def test_browser_needs_an_allowed_host(proxy, host, status):
    headers = {"Host": host, "Origin": f"http://{host}", "User-Agent": "Mozilla/5.0"}
    assert proxy.post("/cache/get", {"key": "a"}, headers=headers).status == status


def test_haproxy_follows_readiness(fresh, tmp_path):
    cluster = fresh().wait_ready()
    with Proxy("haproxy", cluster, tmp_path, edits={"(?m) check$": " check inter 200ms"}) as proxy:
        cluster["n2"].kill()
        cluster["n3"].kill()
        # n1 has lost its quorum, but still accepts connections.
        wait_until(lambda: re.search("n1 is DOWN.*code: 503", proxy.log.read_text()),
                   what="HAProxy removes n1")
        wait_until(lambda: proxy.get("/livez").status == 503, what="no node is left")
        assert cluster["n1"].get("/livez").status == 200
        cluster["n2"].start()
        wait_until(lambda: "n1 is UP" in proxy.log.read_text(), what="HAProxy adds n1")
        wait_until(lambda: proxy.post("/cache/put", {"key": "a", "value": 1}).status == 200)


class Counter(threading.Thread):
    """Increments a counter, and retries as the guide recommends."""

    def __init__(self, proxy):
        super().__init__(daemon=True)
        self.proxy, self.values, self.is_over = proxy, [], False

    def run(self):
        while not self.is_over:
            headers = {"Idempotency-Key": f"{self.name}.{len(self.values)}"}
            with contextlib.suppress(OSError, http.client.HTTPException):
                response = self.proxy.post("/cache/add", {"key": self.name, "delta": 1},
                                           headers=headers)
                if response.status not in (502, 503, 504):
                    self.values.append(response["value"] if response.status == 200 else response)


@pytest.mark.parametrize("variant", ["nginx", "nginx-http-1.0", "haproxy"])
def test_graceful_stop_behind_the_proxy(fresh, tmp_path, variant):
    cluster = fresh().wait_ready()

    def make_progress():
        goals = [(counter, len(counter.values) + 10) for counter in counters]
        wait_until(lambda: all(len(counter.values) >= goal for counter, goal in goals), 60)

    with Proxy(variant, cluster, tmp_path) as proxy:
        counters = [Counter(proxy) for _ in range(4)]
        try:
            for counter in counters:
                counter.start()
            make_progress()
            assert cluster["n1"].stop() == 0
            make_progress()
        finally:
            for counter in counters:
                counter.is_over = True
                counter.join()
        # Once the node has exited, the proxy avoids it without help from the client.
        assert [proxy.get("/livez").status for _ in range(6)] == [200] * 6
    for counter in counters:
        assert counter.values == list(range(1, len(counter.values) + 1))


@pytest.mark.parametrize("variant", ["nginx", "nginx-http-1.0", "haproxy"])
@pytest.mark.embedded("rukun_calls_waiting does not count consumers that wait on Redis")
def test_long_poll_gets_a_problem_document_when_its_node_stops(fresh, tmp_path, variant):
    stopping = fresh(size=1).wait_ready()["n1"]
    with Proxy(variant, [stopping], tmp_path) as proxy:
        curl = Curl(f"http://{proxy.http}", tmp_path)
        poll = request("POST", "/queue/consume", {"topic": "idle", "wait_ms": 60000})
        with curl.start(poll) as process:
            wait_until(lambda: stopping.metric("rukun_calls_waiting"), what="the request waits")
            assert stopping.stop() == 0
            wait_until(lambda: process.poll() is not None, what="the response")
            assert re.fullmatch(r"504 \d+ application/problem\+json\n", process.stdout.read())
    assert b'"retryable":true' in curl.body()


@pytest.mark.parametrize("variant", ["nginx", "nginx-http-1.0", "haproxy"])
@pytest.mark.embedded("GET /snapshot is not supported")
def test_interrupted_snapshot_is_an_error(fresh, tmp_path, variant):
    stopping = fresh(size=1).wait_ready()["n1"]
    for index in range(32):  # more than the socket buffers hold
        assert stopping.request("PUT", f"/raw/cache/-/{index}", scenarios.VALUE).status == 200
    edits = {"(?=proxy_pass)": "proxy_buffering off;"} if "nginx" in variant else {}
    with Proxy(variant, [stopping], tmp_path, edits=edits) as proxy:
        with contextlib.closing(http.client.HTTPConnection(proxy.http, timeout=60)) as connection:
            connection.request("GET", "/snapshot")
            response = connection.getresponse()
            assert response.status == 200
            assert stopping.stop() == 0
            with pytest.raises((http.client.IncompleteRead, ConnectionError)):
                response.read()
