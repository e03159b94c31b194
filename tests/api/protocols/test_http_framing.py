"""Message framing (RFC 9112): unusual requests that work, and ambiguous ones that are rejected."""

import contextlib
import http.client
import json
import mmap
import pathlib
import socket
import time
import urllib.parse

import pytest

from harness.rukun_cluster import SLOW, Cluster, wait_until

PUT = b"PUT /raw/cache/-/framing HTTP/1.1\r\nHost: x\r\n"
CODING = b"Transfer-Encoding: chunked\r\n"
CHUNKED = PUT + CODING + b"\r\n"
UPGRADE = b"Connection: Upgrade\r\nUpgrade: h2c\r\n"
LENGTH = b"Content-Length: 5\r\n\r\nhello"
CHUNKS = b"5\r\nhello\r\n0\r\n\r\n"
GET = b"GET /raw/cache/-/framing HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"


@pytest.fixture(scope="module")
def node():
    with Cluster(size=1) as cluster:
        yield cluster.wait_ready()["n1"]


def connect(node):
    sock = socket.create_connection(node.http.rsplit(":", 1), timeout=20 * SLOW)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return sock


def read_responses(sock):
    """Status, headers and body of each response, until the node closes the connection."""
    responses = []
    with sock.makefile("rb") as file:
        while line := file.readline():
            headers = http.client.parse_headers(file)
            body = file.read(int(headers.get("Content-Length", 0)))
            responses.append((int(line.split()[1]), headers, body))
    return responses


def exchange(node, data, is_split=False):
    with connect(node) as sock:
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):
            for piece in [data[i:i + 1] for i in range(len(data))] if is_split else [data]:
                sock.sendall(piece)
                time.sleep(0.0005 * is_split)
        return read_responses(sock)


ACCEPTED = {
    "bare LF": (PUT + LENGTH).replace(b"\r\n", b"\n"),
    "empty line first": b"\r\n" + PUT + LENGTH,
    "folded header": PUT + b"X-Note: a\r\n\tb\r\n" + LENGTH,
    "control character in a value": PUT + b"X-Note: \x01\xff\r\n" + LENGTH,
    "empty value": PUT + b"X-Note:\r\n" + LENGTH,
    "padded length": PUT + b"content-length:\t005 \t\r\n\r\nhello",
    "no Host": b"PUT /raw/cache/-/framing HTTP/1.1\r\n" + LENGTH,
    "later minor version": PUT.replace(b"1.1", b"1.2") + LENGTH,
    "fragment": PUT.replace(b"framing", b"framing#\xc3\xa9") + LENGTH,
    "upgrade offer": PUT + UPGRADE + LENGTH,
    "upgrade offer, chunked": PUT + UPGRADE + b"Transfer-Encoding: Chunked\r\n\r\n" + CHUNKS,
    "chunk extensions": CHUNKED + b'2;a=b\r\nhe\r\n03 ;c="d e"\r\nllo\r\n0;f\r\n\r\n',
    "padded chunk size": CHUNKED + b"5  \r\nhello\r\n0\r\n\r\n",
    "ignored trailers": CHUNKED + b"5\r\nhello\r\n0\r\nX-Sum: 1\r\nRukun-Ttl-Ms: x\r\n\r\n",
}


@pytest.mark.parametrize("is_split", [False, True])
@pytest.mark.parametrize("name", ACCEPTED)
def test_unambiguous_request_is_served(node, name, is_split):
    node.request("DELETE", "/raw/cache/-/framing")
    put, get = exchange(node, ACCEPTED[name] + GET, is_split)
    assert (put[0], get[0], get[2]) == (200, 200, b"hello")


REJECTED = {
    "length, then coding": PUT + b"Content-Length: 5\r\n" + CODING + b"\r\n" + CHUNKS,
    "coding, then length": PUT + CODING + b"Content-Length: 5\r\n\r\n" + CHUNKS,
    "different lengths": PUT + b"Content-Length: 4\r\n" + LENGTH,
    "repeated length": PUT + b"Content-Length: 5\r\n" + LENGTH,
    "list of lengths": PUT + b"Content-Length: 5, 5\r\n\r\nhello",
    "signed length": PUT + b"Content-Length: +5\r\n\r\nhello",
    "empty length": PUT + b"Content-Length:\r\n\r\n",
    "length overflow": PUT + b"Content-Length: 18446744073709551621\r\n\r\nhello",
    "space before colon": PUT + b"Content-Length : 5\r\n\r\nhello",
    "tab before colon": PUT + b"Transfer-Encoding\t: chunked\r\n\r\n" + CHUNKS,
    "space before colon, other header": PUT + b"X-Note : a\r\n" + LENGTH,
    "empty header name": PUT + b":" + LENGTH,
    "folded length": PUT + b"Content-Length:\r\n 5\r\n\r\nhello",
    "folded coding": PUT + b"Transfer-Encoding: chunked\r\n , gzip\r\n\r\n" + CHUNKS,
    "space before first header": b"PUT /raw/cache/-/framing HTTP/1.1\r\n " + LENGTH,
    "bare CR": PUT + b"X-Note: a\r" + LENGTH,
    "NUL": PUT + b"X-Note: a\0b\r\n" + LENGTH,
    "unknown coding": PUT + b"Transfer-Encoding: identity\r\n\r\n",
    "two codings": PUT + b"Transfer-Encoding: gzip, chunked\r\n\r\n" + CHUNKS,
    "repeated coding": PUT + CODING * 2 + b"\r\n" + CHUNKS,
    "empty coding": PUT + b"Transfer-Encoding:\r\n\r\n",
    "chunks in HTTP/1.0": CHUNKED.replace(b"1.1", b"1.0\r\nConnection: keep-alive") + CHUNKS,
    "chunk size with prefix": CHUNKED + b"0x" + CHUNKS,
    "chunk size with sign": CHUNKED + b"+" + CHUNKS,
    "chunk size with garbage": CHUNKED + b"5 5\r\nhello\r\n0\r\n\r\n",
    "empty chunk size": CHUNKED + b"\r\n" + CHUNKS,
    "chunk size overflow": CHUNKED + b"1000000000000000" + CHUNKS,
    "bare LF in a chunk line": CHUNKED + b"5;a\nhello\r\n0\r\n\r\n",
    "bare CR in a chunk line": CHUNKED + b"5;a\rb\r\nhello\r\n0\r\n\r\n",
    "chunk longer than its size": CHUNKED + b"3\r\nhello\r\n0\r\n\r\n",
    "chunk without line end": CHUNKED + b"5\r\nhello0\r\n\r\n",
    "length in a trailer": CHUNKED + b"5\r\nhello\r\n0\r\nContent-Length: 5\r\n\r\n",
    "request line as a trailer": CHUNKED + b"5\r\nhello\r\n0\r\n",
}


@pytest.mark.parametrize("is_split", [False, True])
@pytest.mark.parametrize("name", REJECTED)
def test_ambiguous_request_is_rejected(node, name, is_split):
    """Neither the request nor the one behind it is served."""
    node.request("DELETE", "/raw/cache/-/framing")
    [(status, headers, body)] = exchange(node, REJECTED[name] + GET, is_split)
    assert (status, headers["Connection"], json.loads(body)["code"]) == (400, "close", "invalid")
    assert node.request("GET", "/raw/cache/-/framing").status == 404


def test_unescaped_target(node):
    exchange(node, "PUT /raw/cache/-/é b HTTP/1.0\r\n".encode() + LENGTH)
    assert node.request("GET", "/raw/cache/-/%C3%A9%20b").body == b"hello"


def test_continue_is_sent_before_the_body(node):
    with connect(node) as sock:
        sock.sendall(PUT + b"Expect: 100-continue\r\nContent-Length: 5\r\n\r\n")
        assert sock.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
        sock.sendall(b"again" + GET)
        assert read_responses(sock)[1][2] == b"again"


@pytest.mark.parametrize("size,count", [(1, 1), (1, 2000), (900_000, 20)])
def test_half_closed_client_gets_every_response_in_order(node, size, count):
    values = [b"a" * size, b"b" * size]
    for number, value in enumerate(values):
        assert node.request("PUT", f"/raw/cache/-/{number}", value).status == 200
    with connect(node) as sock:
        request = b"GET /raw/cache/-/%d HTTP/1.1\r\n\r\n"
        sock.sendall(b"".join(request % (i % 2) for i in range(count)))
        sock.shutdown(socket.SHUT_WR)
        time.sleep(0.2)
        assert [body for _, _, body in read_responses(sock)] == (values * count)[:count]


def test_reset_frees_a_half_closed_connection_with_unsent_output(node):
    def sockets():
        descriptors = pathlib.Path(f"/proc/{node.process.pid}/fd")
        return sum(path.is_socket() for path in descriptors.iterdir())

    node.request("PUT", "/raw/cache/-/large", b"x" * 900_000)
    with connect(node) as sock:
        sock.sendall(b"GET /raw/cache/-/large HTTP/1.1\r\n\r\n" * 50)
        sock.shutdown(socket.SHUT_WR)
        time.sleep(0.5)
        before = sockets()
    wait_until(lambda: sockets() < before, 10, "the node closes its socket")


def test_pipelined_long_poll_ends_when_the_client_leaves(node):
    """The client's input ends while an earlier request is still being served."""
    node.request("PUT", "/raw/cache/-/large", b"x" * 900_000)
    with connect(node) as sock:
        sock.sendall(b"GET /raw/cache/-/large HTTP/1.1\r\n\r\n" * 20
                     + b"POST /raw/consume/empty?wait_ms=60000 HTTP/1.1\r\n\r\n")
        sock.shutdown(socket.SHUT_WR)
        time.sleep(0.2)
        assert len(read_responses(sock)) == 20


@pytest.mark.parametrize("padding", [0, 4_000_000])
def test_client_that_leaves_is_not_granted_the_lock(node, padding):
    """A large body is decoded on another thread, so the client is gone before the wait begins."""
    lock = {"resource": f"left{padding}", "owner": "holder"}
    assert node.post("/lock/acquire", lock).status == 200
    body = json.dumps({**lock, "owner": "gone", "wait_ms": 20000}).encode() + b" " * padding
    with connect(node) as sock:
        sock.sendall(b"POST /lock/acquire HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s"
                     % (len(body), body))
        sock.shutdown(socket.SHUT_WR)
        assert read_responses(sock) == []
    assert node.post("/lock/release", lock).status == 200
    assert node.post("/lock/acquire", {**lock, "owner": "next"}).status == 200


def test_rejected_body_is_freed_while_its_client_stays_connected(node):
    def resident():
        pages = pathlib.Path(f"/proc/{node.process.pid}/statm").read_text().split()[1]
        return int(pages) * mmap.PAGESIZE

    if "libasan" in pathlib.Path(f"/proc/{node.process.pid}/maps").read_text() or SLOW > 1:
        pytest.skip("sanitizers keep freed memory")
    before = resident()
    with contextlib.ExitStack() as stack:
        socks = [stack.enter_context(connect(node)) for _ in range(16)]
        for count, sock in enumerate(socks, 1):
            sock.sendall(CHUNKED + b"7a1200\r\n" + b"x" * 8_000_000 + b"\r\n7a1200\r\n")
            assert read_responses(sock)[0][0] == 413
            for earlier in socks[:count]:
                earlier.sendall(b"x")
        wait_until(lambda: resident() - before < 64 << 20, 3, "the node frees the bodies")


@pytest.mark.parametrize("is_batch", [False, True])
def test_client_may_send_all_requests_before_it_reads(node, is_batch):
    """Requests and responses both exceed the socket buffers."""
    value = b"x" * 900_000
    assert node.request("PUT", "/raw/cache/-/large", value).status == 200
    read = b"GET /raw/cache/-/large HTTP/1.1\r\n\r\n"
    if is_batch:
        body = b'{"keys":["large","none"]}'
        read = (b"POST /cache/get HTTP/1.1\r\nAccept: application/msgpack\r\n"
                b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
    write = PUT + b"Content-Length: %d\r\n\r\n%s" % (len(value), value)
    with connect(node) as sock:
        sock.sendall(read * 15 + write * 15 + GET)
        responses = read_responses(sock)
    assert [status for status, _, _ in responses] == [200] * 31
    assert all(value in body for _, _, body in responses[:15] + responses[30:])


@pytest.mark.parametrize("name, status", [("größe", 200), ("order/id[0]", 200), ("a b", 400)])
def test_the_name_of_a_message_header_need_not_be_a_token(node, name, status):
    with connect(node) as sock:
        sock.sendall(f"POST /raw/queue/named HTTP/1.1\r\nRukun-Header-{name}: 1\r\n"
                     "Connection: close\r\n".encode() + LENGTH)
        assert read_responses(sock)[0][0] == status
    if status == 200:
        with connect(node) as sock:
            sock.sendall(b"POST /raw/consume/named HTTP/1.1\r\nConnection: close\r\n\r\n")
            assert urllib.parse.unquote(read_responses(sock)[0][1]["Rukun-Headers"]) == f"{name}=1"
