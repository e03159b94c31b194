"""A web page of another site can neither read nor change a cluster that requires no token."""

import contextlib
import json
import os
import socket
import subprocess
import uuid

import msgpack
import pytest
from harness.browser import CHROMIUM, Browser
from harness.pods import holder, within
from harness.rukun_cluster import JSON, Cluster, wait_until
from api.access.test_rights import guard

AGENT = {"User-Agent": "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0"}
READS = ["/cluster", "/raft/state", "/health", "/metrics", "/v1/metrics/", "/snapshot",
         "/events?cache=default", "/raw/cache/-/key", "/raw/queue/jobs", "/ui/login"]
WRITES = [("PUT", "/raw/cache/-/key"), ("DELETE", "/raw/cache/-/key"), ("POST", "/raw/queue/jobs"),
          ("POST", "/raw/consume/jobs"), ("POST", "/cache/put"), ("OPTIONS", "/cache/put")]
BODY = json.dumps({"key": "key", "value": "changed"}).encode()


@pytest.fixture(scope="module")
def node():
    hosts = "rukun.test, proxy.test:8080, *.apps.test"
    with Cluster(1, flags=["--allowed-hosts", hosts]) as cluster:
        node = cluster.wait_ready()["n1"]
        assert node.post("/cache/put", {"key": "key", "value": "private"}).status == 200
        assert node.post("/queue/publish", {"topic": "jobs", "data": 1}).status == 200
        yield node


def assert_untouched(node):
    assert node.post("/cache/get", {"key": "key"})["value"] == "private"
    stats = node.post("/queue/stats", {"topic": "jobs"})
    assert (stats["ready"], stats["in_flight"]) == (1, 0)


def get_key(node, headers):
    return node.post("/cache/get", {"key": "key"}, headers=headers).status


@pytest.mark.parametrize("headers", [
    # DNS rebinding: the page believes that it talks to its own site.
    {"Host": "other.test", "Origin": "http://other.test"},
    {"Host": "other.test:7400", "Referer": "http://other.test:7400/"},
    {"Host": "other.test", "Accept-Language": "", "User-Agent": "curl/8.0"},
    {"Host": "other.test", "Sec-Fetch-Site": "same-origin"},
    {"Host": "other.test", "Authorization": "Bearer made.up", **AGENT},
    {"Host": "other.test", "X-Forwarded-Host": "localhost", **AGENT},
    *({"Host": host, **AGENT} for host in (
        "localhost.other.test", "127.0.0.1.other.test", "notlocalhost", "rukun.test.other.test",
        "apps.test", "myapps.test", "a.b.apps.test", "a.apps.test.other.test")),
    # Cross-site requests.
    {"Sec-Fetch-Site": "cross-site"},
    {"Sec-Fetch-Site": "same-site"},
    {"Origin": "null"},
    {"Origin": "http://127.0.0.1:1", **AGENT},
    {"Referer": "http://other.test/"},
], ids=str)
def test_other_sites_are_rejected(node, headers):
    for path in READS:
        for method in ("GET", "HEAD"):
            assert node.request(method, path, headers=headers).status == 403, (method, path)
    for method, path in WRITES:
        answer = node.request(method, path, BODY, {"Content-Type": JSON, **headers})
        assert (answer.status, answer["code"]) == (403, "forbidden"), (method, path)
    assert_untouched(node)


def test_gets_of_unknown_origin_have_no_effect(node):
    """To http://0.0.0.0, a browser sends neither Sec-Fetch-Site nor, for an image, Origin."""
    for path in ("/raw/queue/jobs", "/raw/cache/-/key", "/snapshot"):
        assert node.request("GET", path, headers={"Host": "0.0.0.0", **AGENT}).status == 403
    assert_untouched(node)


def test_programs_may_use_any_host_name(node):
    for headers in ({}, {"User-Agent": "python-requests/2.32", "Accept-Encoding": "gzip, deflate"},
                    {"User-Agent": "node", "Accept-Language": "*", "Sec-Fetch-Mode": "cors"},
                    {"User-Agent": "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4.0"},
                    {"User-Agent": "Mozilla/5.0 (compatible; pycurl)"},
                    {"X-Forwarded-For": "192.0.2.1", "X-Forwarded-Proto": "https"}):
        headers = {"Host": "locks.internal", **headers}
        assert get_key(node, headers) == 200, headers
        assert node.request("GET", "/raw/cache/-/key", headers=headers).status == 200, headers


def test_the_web_ui_works_under_the_nodes_own_names(node):
    for host in (node.http, "LOCALHOST:9000", "n1.localhost", "[::1]:7400", "rukun.test:80",
                 "proxy.test", "UI.apps.test:80", socket.gethostname()):
        assert get_key(node, {"Host": host, "Origin": f"http://{host}", **AGENT}) == 200, host
    # Behind a proxy that replaces Host.
    assert get_key(node, {"Origin": "http://proxy.test:8080", **AGENT}) == 200
    assert get_key(node, {"Origin": "http://a.test", "X-Forwarded-Host": "a.test", **AGENT}) == 200
    assert node.request("GET", "/ui", headers={"Sec-Fetch-Site": "cross-site"}).status == 200
    typed = {"Sec-Fetch-Site": "none", **AGENT}
    assert node.request("GET", "/raw/cache/-/key", headers=typed).status == 200


def test_with_tokens_any_host_name_works(fresh, tmp_path):
    token = f"root.{uuid.uuid4().hex}{uuid.uuid4().hex}"
    (tmp_path / "token").write_text(token)
    (tmp_path / "token").chmod(0o600)
    flags = ["--admin-token-file", str(tmp_path / "token"), "--auth-mode", "required",
             "--public-metrics"]
    node = fresh(size=1, flags=flags).wait_ready()["n1"]
    page = {"Host": "other.test", "Origin": "http://other.test", **AGENT}
    assert get_key(node, page) == 401
    assert node.request("GET", "/metrics", headers=page).status == 403
    assert get_key(node, {**page, "Authorization": f"Bearer {token}"}) == 200
    cors = {"Sec-Fetch-Site": "cross-site", "Authorization": f"Bearer {token}"}
    assert get_key(node, cors) == 200


def test_the_login_works_behind_a_proxy_that_replaces_host(fresh):
    """Without HTTPS, browsers send no Sec-Fetch-Site."""
    cluster = fresh(size=1, flags=["--allowed-hosts", "rukun.test, proxy.test:8080"])
    node = guard(cluster.wait_ready())["n1"]
    for page in ({"Origin": "http://rukun.test"}, {"Origin": "http://proxy.test:8080"},
                 {"Origin": "http://a.test", "X-Forwarded-Host": "a.test"}):
        login = node.post("/ui/login", {"token": cluster.root}, headers=page | AGENT)
        assert login.status == 200, page
        cookie = {"Cookie": login.headers["Set-Cookie"].split(";")[0]}
        assert get_key(node, page | cookie | AGENT) == 200, page
    # A browser sends the cookie from pages on other ports too.
    for origin in "http://rukun.test:3000", "http://proxy.test", "http://a.test", "null":
        assert get_key(node, {"Origin": origin} | cookie | AGENT) == 403, origin


@pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")
@pytest.mark.embedded("the namespace cannot reach the harness's Redis")
def test_the_address_of_a_container():
    """Docker forwards a port that is published on loopback to the container's own address."""
    network = holder()
    try:
        for words in ("link set lo up", "address add 192.0.2.11/32 dev lo"):
            subprocess.run(within(network, "ip", *words.split()), check=True)
        with Cluster(1, flags=["--insecure"], start=False) as cluster:
            node = cluster["n1"]
            node.http, node.prefix = "192.0.2.11:7400", within(network)
            node.start()

            def status(*headers):
                command = ["curl", "-s", "--noproxy", "*", "-o", os.devnull, "-w", "%{http_code}",
                           *(f"-H{one}" for one in headers), f"http://{node.http}/cluster"]
                return subprocess.run(within(network, *command), capture_output=True).stdout

            wait_until(lambda: status("Host: rukun") == b"200")
            assert status("Host: other.test", "Accept-Language: en") == b"403"
            assert status("Host: 127.0.0.1:7400", "Accept-Language: en") == b"200"
    finally:
        network.kill()
        network.wait()


def test_ipv6_loopback(fresh):
    cluster = fresh(size=1, start=False)
    node = cluster["n1"]
    port = node.http.split(":")[1]
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("no IPv6 loopback")
    node.http = f"[::1]:{port}"
    node.start()
    node.http = f"::1:{port}"
    cluster.wait_ready()
    assert get_key(node, {"Host": "other.test", "Origin": "http://other.test"}) == 403
    assert get_key(node, {"Host": f"[::1]:{port}", "Origin": f"http://[::1]:{port}"}) == 200


@pytest.mark.parametrize("port", ["rpc", "peer"])
def test_http_at_the_other_ports_ends_the_connection(node, port):
    """The node must not skip the request line and the headers, and then execute the body."""
    body = (msgpack.packb([0, 1, "hello", [{"protocol": 1}]])
            + msgpack.packb([0, 2, "cache.put", [{"key": "key", "value": "changed"}]]))
    head = f"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n"
    response = b""
    with socket.create_connection(getattr(node, port).split(":"), timeout=20) as sock:
        sock.sendall(head.encode() + body)
        with contextlib.suppress(ConnectionResetError):
            while data := sock.recv(4096):
                response += data
    assert b"map_version" not in response
    assert_untouched(node)


@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="Chromium is not installed")
def test_with_a_real_browser(node):
    port = node.http.split(":")[1]
    rules = "--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
    with Browser(rules) as browser:
        browser.open(f"http://rukun.test:{port}/ui")
        page = browser.open(f"http://other.test:{port}/livez", until="body")
        page.wait("""(window.started ??= (async () => {
            const quiet = {referrerPolicy: "no-referrer",
                           headers: {"Accept-Language": "", "User-Agent": "curl"}};
            for (const host of ["127.0.0.1", "rukun.test"])
                await fetch(`http://${host}:${location.port}/raw/queue/jobs`,
                            {mode: "no-cors", ...quiet}).catch(() => null);
            window.seen = (await fetch("/raw/cache/-/key", quiet)).status;
        })()) && window.seen === 403""")
    assert_untouched(node)
