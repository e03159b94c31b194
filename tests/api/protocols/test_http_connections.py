"""Requests as bytes on a connection: ways to write them, and bodies that a node does not read."""

import contextlib
import pathlib
import re
import socket

import pytest

from harness.rukun_cluster import JSON, SLOW, Cluster, wait_until


# Ways to write a request


def talk(node, data):
    """All that is answered until the node closes."""
    host, port = node.http.rsplit(":", 1)
    answer = b""
    with socket.create_connection((host, int(port)), timeout=20 * SLOW) as sock:
        sock.sendall(data)
        while part := sock.recv(1 << 16):
            answer += part
    return answer


def test_head_leaves_nothing_on_the_connection(cluster):
    """Byte for byte: status line, headers, and then the next answer."""
    cluster["n1"].request("PUT", "/raw/cache/-/bytes", b"body")
    answer = talk(
        cluster["n1"],
        b"HEAD /raw/cache/-/bytes HTTP/1.1\r\nHost: x\r\n\r\n"
        b"HEAD /nothing HTTP/1.1\r\nHost: x\r\n\r\n"
        b"GET /raw/cache/-/bytes HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
    )
    first, second, third, last = answer.split(b"\r\n\r\n")
    assert first.startswith(b"HTTP/1.1 200") and second.startswith(b"HTTP/1.1 404")
    assert third.startswith(b"HTTP/1.1 200") and last == b"body"


REQUESTS = {
    "a whole address": b"GET http://elsewhere.example:80/livez HTTP/1.1\r\nHost: x\r\n\r\n",
    "HTTP/1.0, kept": b"GET /livez HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
    "chunks": b"POST /cache/get HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n"
    b"Content-Type: application/json\r\n\r\n4\r\n{\"k\"\r\n5\r\n:\"a\"}\r\n0\r\n\r\n",
    "escapes": b"POST /cache/get HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n{\"k\":\"a\"}",
    "expected": b"POST /cache/get HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"
    b"Content-Length: 9\r\n\r\n{\"k\":\"a\"}",
}


@pytest.mark.parametrize("kind", REQUESTS)
def test_ways_to_write_a_request(cluster, kind):
    """Twice on one connection, and then a last one."""
    last = b"GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
    answer = talk(cluster["n1"], REQUESTS[kind] * 2 + last)
    assert answer.count(b" 200 OK\r\n") == 3, answer


@pytest.mark.parametrize(
    "head,status",
    [
        (b"POST /cache/get HTTP/1.1\r\nContent-Length: 9\r\nContent-Length: 2", 400),
        (b"POST /cache/get HTTP/1.1\r\nTransfer-Encoding: gzip", 400),
        (b"POST /cache/get HTTP/1.1\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: x", 400),
        (b"POST http://x/cache/get HTTP/1.1\r\nContent-Length: 9\r\nContent-Length: 2", 400),
        (b"HEAD /livez HTTP/1.1\r\nContent-Length: 9", 200),
        (b"TRACE /livez HTTP/1.1\r\nContent-Length: 9", 405),
    ],
)
def test_bodies_of_doubtful_length(cluster, head, status):
    """What follows is never taken for a request: somebody else may have written it."""
    another = b"GET /cluster HTTP/1.1\r\nHost: x\r\n\r\n"
    answer = talk(cluster["n1"], head + b"\r\nHost: x\r\n\r\n" + another * 2)
    assert answer.startswith(b"HTTP/1.1 %d " % status) and answer.count(b"HTTP/1.1 ") == 1
    assert b"Connection: close" in answer or b" http:" in head


# Bodies that are too large


@pytest.fixture(scope="module")
def small():
    """A node that takes 2 MB of a body."""
    with Cluster(
        size=1, flags=["--max-body-bytes", "2000000", "--max-value-bytes", "1000000"]
    ) as nodes:
        nodes.wait_ready()
        yield nodes["n1"]


@pytest.mark.parametrize("size", [2000001, 3000000, 60000000])
@pytest.mark.parametrize("path", ["/cache/put", "/raw/cache/-/large"])
@pytest.mark.parametrize("is_chunked", [False, True])
def test_refusal_of_a_large_body_arrives(small, path, size, is_chunked):
    """A client that sends all of it before it reads, as most do, gets the answer with the bound."""
    body = (b"x" * 100000 for _ in range(size // 100000 + 1)) if is_chunked else b"x" * size
    answer = small.request("POST", path, body, {"Content-Type": JSON})
    assert answer.status == 413 and "2000000" in answer["detail"], answer
    assert answer.headers["Connection"] == "close"


def test_large_body_is_refused_before_it_comes(small):
    host, port = small.http.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=20 * SLOW) as sock:
        sock.sendall(
            b"PUT /raw/cache/-/x HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n"
            b"Content-Length: 2000001\r\n\r\n"
        )
        assert sock.recv(1 << 16).startswith(b"HTTP/1.1 413 ")


@pytest.mark.full
def test_unread_bodies_end(small):
    """Who is refused and sends on for ever keeps no descriptor of the node."""

    def descriptors():
        """Only sockets, because a new node is still opening its files."""
        return sum(path.is_socket()
                   for path in pathlib.Path(f"/proc/{small.process.pid}/fd").iterdir())

    before, socks = descriptors(), []
    host, port = small.http.rsplit(":", 1)
    for _ in range(100):
        socks.append(socket.create_connection((host, int(port)), timeout=20 * SLOW))
        socks[-1].sendall(
            b"PUT /raw/cache/-/x HTTP/1.1\r\nHost: x\r\nContent-Length: 9999999\r\n\r\n"
        )
        assert socks[-1].recv(1 << 16).startswith(b"HTTP/1.1 413 ")
    wait_until(lambda: before < descriptors() <= before + 64, 20, "64 of them are listened to")
    wait_until(lambda: descriptors() <= before, 60, "they are closed while their clients live on")
    for sock in socks:
        sock.close()


def test_a_closed_connection_is_not_watched_any_more():
    """A connection whose unread input is being discarded has one descriptor in epoll."""
    with Cluster(1) as cluster:
        node = cluster.wait_ready()["n1"]
        process = pathlib.Path(f"/proc/{node.process.pid}")

        def watched():
            """Pairs of a descriptor and an inode."""
            found = set()
            for path in (process / "fdinfo").iterdir():
                with contextlib.suppress(OSError):
                    found |= set(re.findall(r"tfd: +(\d+) .* ino:(\w+)", path.read_text()))
            return found

        before = {inode for _, inode in watched()}
        with socket.create_connection(node.http.rsplit(":", 1), timeout=20 * SLOW) as sock:
            sock.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\nunread")
            assert sock.makefile("rb").read().startswith(b"HTTP/1.1 200")
            inodes = [inode for _, inode in watched() if inode not in before]
            assert inodes and len(inodes) == len(set(inodes))
