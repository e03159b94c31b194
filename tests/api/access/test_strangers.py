"""Who has not logged in: how many connections an address may have, and what one more is told.

All of it in a network namespace of its own, where some addresses are not this machine's."""

import contextlib
import ctypes
import http.client
import os
import socket
import ssl
import subprocess

import msgpack
import pytest
import rukun
from harness.authority import Authority
from harness.ports import reserve_block
from harness.rukun_cluster import Cluster, wait_until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="a namespace needs root")

NODE, GUESTS = "10.77.0.1", ("10.77.0.2", "10.77.0.3")
MOST = 4
TOKEN = "root." + "s" * 40


class Space:
    """A network of its own, with the node's address and those of its guests."""

    def __init__(self):
        self.process = subprocess.Popen(["unshare", "--net", "sleep", "600"])
        self.path = f"/proc/{self.process.pid}/ns/net"
        own = os.readlink("/proc/self/ns/net")
        wait_until(lambda: os.readlink(self.path) != own, what="the namespace")
        self.prefix = ["nsenter", f"--net={self.path}"]
        self.run("link", "set", "lo", "up")
        for address in (NODE, *GUESTS):
            self.run("address", "add", f"{address}/32", "dev", "lo")

    def run(self, *words):
        subprocess.run([*self.prefix, "ip", *words], check=True)

    @contextlib.contextmanager
    def inside(self):
        """This thread's sockets, and those of its new threads, are of the namespace."""
        reserve_block()
        setns = ctypes.CDLL(None, use_errno=True).setns
        with open("/proc/self/ns/net") as own, open(self.path) as other:
            assert setns(other.fileno(), 0) == 0
            try:
                yield
            finally:
                assert setns(own.fileno(), 0) == 0


@pytest.fixture(scope="module")
def space():
    made = Space()
    yield made
    made.process.kill()
    made.process.wait()


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority") / "ca")


@pytest.fixture(params=["plain", "tls"])
def node(request, space, authority, tmp_path):
    (tmp_path / "token").write_text(TOKEN)
    flags = ["--insecure", "--admin-token-file", str(tmp_path / "token"),
             "--max-unauthenticated-connections", str(MOST)]
    if request.param == "tls":
        flags += authority.sign("n1", f"DNS:n1,IP:{NODE}").flags
    with space.inside(), Cluster(1, flags=flags, start=False) as cluster:
        made = cluster["n1"]
        made.http, made.rpc, made.peer = (f"{NODE}:{port}" for port in (7400, 7500, 7600))
        cluster.peers = f"n1={made.peer}"
        made.context = ssl.create_default_context(cafile=str(authority.ca)) \
            if request.param == "tls" else None
        cluster.start()
        cluster.wait_ready()
        yield made


def dial(address, guest):
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout=20, source_address=(guest, 0))


def ask_http(node, guest):
    """Status and Retry-After; of TLS the alert."""
    host, port = node.http.rsplit(":", 1)
    kind = http.client.HTTPSConnection if node.context else http.client.HTTPConnection
    more = {"context": node.context} if node.context else {}
    connection = kind(host, int(port), timeout=20, source_address=(guest, 0), **more)
    try:
        connection.request("GET", "/livez")
        answer = connection.getresponse()
        answer.read()
        return answer.status, answer.headers["Retry-After"]
    except ssl.SSLError as error:
        return error.reason, None
    finally:
        connection.close()


def ask_rpc(node, guest):
    """The code of the refusal, or "ok"."""
    with dial(node.rpc, guest) as sock:
        try:
            if node.context:
                sock = node.context.wrap_socket(sock, server_hostname=NODE)
            sock.sendall(msgpack.packb([0, 1, "hello", [{"protocol": 1, "token": TOKEN}]]))
            unpacker = msgpack.Unpacker(raw=False, strict_map_key=False)
            while data := sock.recv(1 << 16):
                unpacker.feed(data)
                for message in unpacker:
                    return "ok" if message[2] is None else message[2]["code"]
            return "closed"
        except ssl.SSLError as error:
            return error.reason


def refused(node):
    answer = node.request("GET", "/metrics", headers={"Authorization": f"Bearer {TOKEN}"})
    line = next(line for line in answer.body.decode().splitlines()
                if line.startswith("rukun_strangers_refused_total"))
    return int(line.split()[-1])


def test_one_address_gets_so_many(node):
    alert = "TLSV1_ALERT_USER_CANCELLED"
    guest, other = GUESTS
    assert ask_rpc(node, guest) == "ok" and ask_http(node, guest)[0] == 200
    silent = []

    def is_refused(ask, words):
        """Who says nothing is cut off after some seconds, so there have to be new ones."""
        silent.extend(dial((node.http, node.rpc)[i % 2], guest) for i in range(MOST))
        try:
            return ask(node, guest) == words
        except ConnectionError:  # refused without a word, as too many were
            return False

    wait_until(lambda: is_refused(ask_http, (alert, None) if node.context else (429, "1")),
               what="the bound of HTTP")
    wait_until(lambda: is_refused(ask_rpc, alert if node.context else "busy"),
               what="the bound of RPC")
    # Neither others nor this machine notice, and the log does not say it each time.
    for address in other, "127.0.0.1":
        assert ask_rpc(node, address) == "ok" and ask_http(node, address)[0] == 200
    assert 0 < node.log_text().count("too many unauthenticated connections") < refused(node)
    for sock in silent:
        sock.close()
    wait_until(lambda: ask_rpc(node, guest) == "ok", what="the places of those that left")


def test_who_has_logged_in_is_not_counted(node):
    """As many as one likes, with a token; the library says why it was refused."""
    endpoint = f"{'tls' if node.context else 'tcp'}://{node.rpc}"
    more = {"ca": node.cluster.folder / "ca"} if node.context else {}
    if node.context:
        more["ca"].write_text("".join(map(ssl.DER_cert_to_PEM_cert,
                                          node.context.get_ca_certs(binary_form=True))))
    clients = [rukun.Client(endpoint, token=TOKEN, **more) for _ in range(MOST + 2)]
    # From its own address the node takes strangers as from any other.
    silent = [dial(node.rpc, NODE) for _ in range(MOST)]
    try:
        with pytest.raises(rukun.CannotConnect, match="too many unauthenticated connections"):
            rukun.Client(endpoint, token=TOKEN, deadline=0.5, **more)
        for client in clients:
            client.cache().put("k", 1)
    finally:
        for each in (*clients, *silent):
            each.close()


@pytest.mark.slow
def test_the_silent_are_ended(node):
    """Half a request is as good as none."""
    with dial(node.rpc, GUESTS[0]) as rpc, dial(node.http, GUESTS[0]) as web:
        web.sendall(b"GET /livez HTTP/1.1\r\n")
        assert rpc.recv(1) == b""
        assert b"200" not in web.recv(1000)
