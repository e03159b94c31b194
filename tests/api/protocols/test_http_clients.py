"""curl, Python, Node.js and Go as HTTP clients of a real node, in plaintext and with TLS.

Each program in http_clients/ takes a job as JSON (see Client.start) and sends its requests in
order. It streams each response body to a file, then prints the status, Content-Length and
Content-Type. It cancels the current request when its standard input closes.
"""

import contextlib
import json
import os
import pathlib
import random
import re
import subprocess
import sys
import uuid

import pytest

from harness.authority import Authority
from harness.rukun_cluster import SLOW, Answer, Cluster, wait_until
from harness.stores import ENGINE
from api.backup.test_backup import rukun

pytestmark = pytest.mark.xdist_group("one build of the clients")

PROGRAMS = pathlib.Path(__file__).resolve().parent / "http_clients"
VALUE = random.Random(1).randbytes(1 << 20)  # the default of --max-value-bytes
BODY_MAX = 8 << 20  # the default of --max-body-bytes
UPLOADS = [{}, {"chunked": True}, {"expect": True}, {"chunked": True, "expect": True}]


def request(method, path, body=None, chunked=False, expect=False):
    if isinstance(body, dict):
        body = json.dumps(body).encode()
    return {"method": method, "path": path, "body": body, "chunked": chunked, "expect": expect}


class Client:
    """Runs one of the programs against a URL."""

    def __init__(self, command, url, directory, ca=""):
        self.command, self.url, self.directory, self.ca = command, url, directory, str(ca)

    def arguments(self, requests):
        return [json.dumps({"url": self.url, "ca": self.ca, "requests": requests})]

    def cancel(self, process):
        process.stdin.close()

    def body(self, index=0):
        """The part of a response body that has arrived."""
        path = self.directory / f"{index}.out"
        return path.read_bytes() if path.exists() else b""

    @contextlib.contextmanager
    def start(self, *requests):
        requests = [dict(item) for item in requests]
        for index, item in enumerate(requests):
            source, target = self.directory / f"{index}.in", self.directory / f"{index}.out"
            body = item.pop("body")
            source.write_bytes(body or b"")
            target.unlink(missing_ok=True)
            item.update(input=str(source) if body else "", output=str(target))
        environment = {"PATH": os.environ["PATH"], "SSL_CERT_FILE": self.ca,
                       "NODE_EXTRA_CA_CERTS": self.ca}
        with subprocess.Popen([*self.command, *self.arguments(requests)], env=environment,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    def send(self, *requests):
        """Sends the requests from one process, and returns their responses."""
        with self.start(*requests) as process:
            wait_until(lambda: process.poll() is not None, 60, "the client exits", pause=0.005)
            assert process.returncode == 0
            lines = [line.split(" ", 2) for line in process.stdout.read().splitlines()]
        assert len(lines) == len(requests)
        return [Answer(int(status), {"Content-Length": size, "Content-Type": kind}, self.body(at))
                for at, (status, size, kind) in enumerate(lines)]


class Curl(Client):
    def __init__(self, url, directory, ca="", options=()):
        super().__init__(["curl", "--disable", "--fail-early"], url, directory, ca)
        self.options = [*options, *(["--cacert", self.ca] if ca else [])]

    def arguments(self, requests):
        words = []
        for item in requests:
            words += ["--next", self.url + item["path"], "-sSN", *self.options, "-o",
                      item["output"], "--expect100-timeout", "3600", "-w",
                      "%{http_code} %header{content-length} %{content_type}\n",
                      "-H", "Expect: 100-continue" if item["expect"] else "Expect:"]
            words += ["--head"] if item["method"] == "HEAD" else ["-X", item["method"]]
            words += ["--data-binary", "@" + item["input"]] if item["input"] else []
            words += ["-H", "Transfer-Encoding: chunked"] if item["chunked"] else []
        return words[1:]

    def cancel(self, process):
        process.terminate()


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("tls") / "ca")


@pytest.fixture(scope="module")
def node(authority):
    flags = [*authority.node("n1").flags, "--tls", "prefer", "--allowed-hosts", "rukun.test"]
    with Cluster(size=1, flags=flags) as cluster:
        yield cluster.wait_ready()["n1"]


@pytest.fixture(scope="module")
def go_program(tmp_path_factory):
    directory = tmp_path_factory.mktemp("go")
    subprocess.run(["go", "build", "-o", directory / "client", PROGRAMS / "client.go"], check=True,
                   env=dict(os.environ, GO111MODULE="off", GOCACHE=str(directory / "cache")))
    return directory / "client"


@pytest.fixture(params=[
    "curl-http", "curl-https", "python-http", "node-http",
    *(pytest.param(variant, marks=pytest.mark.slow) for variant in (
        "python-https", "node-https", "fetch-http", "fetch-https", "go-http", "go-https"))])
def client(request, node, authority, tmp_path):
    program, scheme = request.param.split("-")
    url = f"{scheme}://{node.http}"
    ca = authority.ca if scheme == "https" else ""
    if program == "curl":
        return Curl(url, tmp_path, ca)
    if program == "go":
        return Client([request.getfixturevalue("go_program")], url, tmp_path, ca)
    commands = {"python": [sys.executable, "-I", PROGRAMS / "client.py"],
                "node": ["node", PROGRAMS / "client.js", "http"],
                "fetch": ["node", "--no-warnings", PROGRAMS / "client.js", "fetch"]}
    return Client(commands[program], url, tmp_path, ca)


@pytest.fixture
def name():
    return uuid.uuid4().hex


def uploads(client):
    """The ways in which a client can send a body. fetch does not implement Expect."""
    return [options for options in UPLOADS
            if "fetch" not in client.command or "expect" not in options]


def accepted(metrics):
    return int(re.search(rb"^rukun_http_connections_accepted_total (\d+)", metrics.body, re.M)[1])


def test_one_connection_serves_every_kind_of_response(client, name):
    path = f"/raw/cache/-/{name}"
    first, *responses, last = client.send(
        request("GET", "/metrics"),
        request("PUT", path, b"value"),
        request("GET", path),
        request("GET", "/missing"),
        request("POST", "/lock/acquire", {"resource": name, "owner": 7}),
        request("POST", f"/raw/consume/{name}"),
        request("POST", "/cache/add", {"key": name + "+", "delta": 3}, chunked=True),
        request("GET", "/metrics"))
    assert [response.status for response in responses] == [200, 200, 404, 400, 204, 200]
    assert (responses[1].body, responses[3]["field"]) == (b"value", "owner")
    assert responses[5]["value"] == 3
    assert accepted(last) == accepted(first)


def test_large_uploads_and_responses(client, node, name):
    requests = []
    for index, options in enumerate(uploads(client)):
        path = f"/raw/cache/{name}/{index}"
        requests += [request("PUT", path, VALUE, **options), request("GET", path)]
    text = VALUE.hex()[:900000]
    keys = ["{batch}1", "{batch}2", "{batch}3"]
    requests += [request("POST", "/cache/put", {"cache": name, "key": key, "value": text})
                 for key in keys]
    *responses, batch = client.send(
        *requests, request("POST", "/cache/get", {"cache": name, "keys": keys}))
    assert node.post("/cache/drop", {"cache": name}).status == 200  # keeps snapshots small
    assert {response.status for response in responses} == {200}
    assert all(response.body == VALUE for response in responses[1:-3:2])
    assert [item["value"] == text for item in batch["entries"]] == [True] * 3


def test_head(client, node, name):
    path = f"/raw/cache/-/{name}"
    node.request("PUT", path, b"value")
    found, missing, snapshot, last = client.send(
        request("HEAD", path), request("HEAD", path + "-missing"), request("HEAD", "/snapshot"),
        request("GET", path))
    assert (found.status, found.headers["Content-Length"]) == (200, "5")
    assert (missing.status, last.body) == (404, b"value")
    assert snapshot.status == (200 if ENGINE == "embedded" else 501)


def test_oversized_body_gets_a_problem_document(client, name):
    """The body is larger than the socket buffers, so the response arrives during the upload."""
    body = bytes(2 * BODY_MAX)
    requests = [request("PUT", f"/raw/cache/-/{name}", body, **options)
                for options in uploads(client)]
    *rejected, last = client.send(*requests, request("GET", f"/raw/cache/-/{name}"))
    for response in rejected:
        assert (response.status, response.type) == (413, "application/problem+json")
        assert response["code"] == "too_large" and "--max-body-bytes" in response["detail"]
    assert last.status == 404


def abandon(client, long_poll, is_waiting):
    with client.start(long_poll) as process:
        wait_until(is_waiting, what="the request waits", pause=0.01)
        client.cancel(process)
        wait_until(lambda: not is_waiting(), what="the wait is cancelled", pause=0.01)


def test_cancelled_acquire_does_not_get_the_lock(client, node, name):
    holder = {"resource": name, "owner": "holder"}
    assert node.post("/lock/acquire", {**holder, "lease_ms": 600000})["granted"]
    abandon(client,
            request("POST", "/lock/acquire", {"resource": name, "owner": "gone", "wait_ms": 60000}),
            lambda: node.post("/lock/info", {"resource": name})["waiters"])
    assert node.post("/lock/release", holder)["released"]
    assert node.post("/lock/info", {"resource": name})["holders"] == []


@pytest.mark.embedded("rukun_calls_waiting does not count consumers that wait on Redis")
def test_cancelled_consume_does_not_get_the_message(client, node, name):
    abandon(client, request("POST", "/queue/consume", {"topic": name, "wait_ms": 60000}),
            lambda: node.metric("rukun_calls_waiting"))
    node.post("/queue/publish", {"topic": name, "data": "job"})
    delivery = node.post("/queue/consume", {"topic": name})
    assert (delivery["message"], delivery["attempt"]) == ("job", 1)


def test_events_arrive_while_the_stream_is_open(client, node, name):
    def has_arrived():
        node.post("/cache/put", {"cache": name, "key": name, "value": 1})
        return b"event: cache.invalidated\n" in client.body()

    with client.start(request("GET", f"/events?cache={name}")):
        wait_until(has_arrived, what="the subscription")
        # This event is too small to fill a buffer on its way.
        node.post("/cache/put", {"cache": name, "key": "last", "value": 1})
        wait_until(lambda: b'"key":"last"' in client.body(), what="the last event", pause=0.01)


@pytest.mark.embedded("GET /snapshot is not supported")
def test_snapshot(client, node):
    node.request("PUT", "/raw/cache/-/snapshot", VALUE)
    snapshot, = client.send(request("GET", "/snapshot"))
    assert snapshot.status == 200 and len(snapshot.body) > len(VALUE)
    rukun("snapshot", "verify", client.directory / "0.out")


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_curl_falls_back_from_http2(node, authority, tmp_path, name, scheme):
    """curl offers HTTP/2 with `Upgrade: h2c` in plaintext, and with ALPN in TLS."""
    curl = Curl(f"{scheme}://{node.http}", tmp_path, authority.ca, ["--http2"])
    path = f"/raw/cache/-/{name}"
    for options in UPLOADS:
        first, put, got, last = curl.send(
            request("GET", "/metrics"), request("PUT", path, VALUE, **options),
            request("GET", path), request("GET", "/metrics"))
        assert put.status == 200 and got.body == VALUE
        assert accepted(last) == accepted(first)
        node.request("DELETE", path)


def test_curl_with_http2_prior_knowledge_fails_instead_of_hanging(node, tmp_path):
    curl = Curl(f"http://{node.http}", tmp_path, options=["--http2-prior-knowledge"])
    with curl.start(request("GET", "/livez")) as process:
        assert process.wait(20 * SLOW) != 0
    assert node.is_ready()
