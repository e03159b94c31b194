"""No byte reaches a protocol before the connection has the identity that its listener requires.

Each attempt sends one request that leaves a trace with the attempt's name. The traces must be
those of the attempts that the TLS mode allows.
"""

import concurrent.futures
import contextlib
import itertools
import json
import re
import socket
import ssl
import struct
import time

import msgpack
import pytest
from harness.authority import Authority
from harness.ports import free_ports
from harness.rukun_cluster import SLOW, Cluster, wait_until

LISTENERS = ["http", "rpc", "sqs", "peer"]
MANNERS = ["whole", "bytewise", "late", "halfclosed", "reset"]
# disguised: plaintext that starts like a TLS record. abandoned: plaintext after a ClientHello.
WITHOUT_HANDSHAKE = ["plaintext", "disguised", "abandoned"]
CERTIFICATES = ["anonymous", "client", "node", "foreign", "selfsigned", "expired", "early",
                "revoked", "serveronly"]
FLAGS = {"off": ["--tls", "off"], "prefer": ["--tls", "prefer"], "require": [],
         "mutual": ["--tls-client-auth", "required"]}
# Who may reach the client protocols, and who the peer protocol.
ALLOWED = {"off": ({"plaintext"}, {"plaintext", "disguised"}),
           "prefer": ({"plaintext", "anonymous", "client", "node"}, {"plaintext", "node"}),
           "require": ({"anonymous", "client", "node"}, {"node"}),
           "mutual": ({"client", "node"}, {"node"})}


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority") / "ca")


@pytest.fixture(scope="module")
def contexts(authority, tmp_path_factory):
    other = Authority(tmp_path_factory.mktemp("other") / "ca", "another CA")
    revoked = authority.node("n2")
    authority.revoke(revoked)
    signed = {"client": authority.client("ada"), "node": authority.node("n2"),
              "foreign": other.node("n2"), "expired": authority.node("n2", end=-60),
              "early": authority.node("n2", begin=3600), "revoked": revoked,
              "serveronly": authority.node("n2", usage="serverAuth")}
    files = {name: (one.cert, one.key) for name, one in signed.items()}
    files["selfsigned"] = (other.ca, other.folder / "ca.key")
    made = {}
    for name in CERTIFICATES:
        made[name] = ssl.create_default_context(cafile=str(authority.ca))
        if name in files:
            made[name].load_cert_chain(*files[name])
    return made


def peer_frame(payload):
    crc = 0xFFFFFFFF
    for byte in payload:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return struct.pack("<II", len(payload), crc ^ 0xFFFFFFFF) + payload


def greeting(sender, receiver, size=0):
    names = b"".join(bytes([len(one)]) + one.encode() for one in ("", sender, receiver, "embedded"))
    cluster_and_process = struct.pack("<QQQ", 0, 0, 7)
    return peer_frame((b"RKPL\1\0" + names + cluster_and_process).ljust(size, b"\0"))


def post(path, fields, headers="Content-Type: application/json"):
    body = json.dumps(fields)
    return (f"POST {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()


def request(listener, name, is_disguised):
    """A peer frame of 790 bytes starts with the bytes 22 and 3, as a TLS record does."""
    if listener == "peer":  # the node logs the sender of a greeting for another node
        return greeting(name, "elsewhere", 790 if is_disguised else 0)
    data = {"http": post("/queue/publish", {"topic": name, "data": 1}),
            "rpc": msgpack.packb([0, 1, "hello", [{"protocol": 1}]])
            + msgpack.packb([0, 2, "queue.publish", [{"topic": name, "data": 1}]]),
            "sqs": post("/", {"QueueName": name}, "X-Amz-Target: AmazonSQS.CreateQueue\r\n"
                        "Content-Type: application/x-amz-json-1.0")}[listener]
    return b"\x16\x03\x01\x00\x02\r\n" + data if is_disguised else data


def whole_response(read):
    """After the response to an RPC hello, that to the publish follows."""
    response = more = read()
    while more and response.startswith(b"\x94\x01\x01\xc0") and b"\x94\x01\x02" not in response:
        response += (more := read())
    return response


class Attempt:
    def __init__(self, address, manner):
        self.manner = manner
        self.link = socket.create_connection(address.split(":"), timeout=20 * SLOW)
        self.link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, data, is_last):
        if self.manner == "late":
            time.sleep(0.2)
        if self.manner == "halfclosed" and is_last:  # the data and its end arrive together
            self.link.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        step = 1 if self.manner == "bytewise" else len(data)
        for at in range(0, len(data), step):
            self.link.sendall(data[at:at + step])
            time.sleep(0.0001)
        if self.manner == "halfclosed" and is_last:
            self.link.shutdown(socket.SHUT_WR)
        if self.manner == "reset" and is_last:
            self.link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            raise ConnectionResetError

    def in_plaintext(self, data):
        self.send(data, True)
        return whole_response(lambda: self.link.recv(65536))

    def with_tls(self, data, context, is_abandoned):
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        tls = context.wrap_bio(incoming, outgoing, server_hostname="localhost")

        def complete(step):
            while True:
                with contextlib.suppress(ssl.SSLWantReadError):
                    return step()
                if outgoing.pending:
                    self.send(outgoing.read(), False)
                if not (received := self.link.recv(65536)):
                    raise ConnectionResetError
                incoming.write(received)

        if is_abandoned:
            with contextlib.suppress(ssl.SSLWantReadError):
                tls.do_handshake()
            return self.in_plaintext(outgoing.read() + data)
        complete(tls.do_handshake)
        tls.write(data)
        self.send(outgoing.read(), True)
        return whole_response(lambda: complete(lambda: tls.read(65536)))


def attempt(address, data, who, manner, contexts):
    """The first response, or nothing if the connection or TLS failed."""
    one = Attempt(address, manner)
    with one.link:
        try:
            if who in ("plaintext", "disguised"):
                return one.in_plaintext(data)
            return one.with_tls(data, contexts.get(who, contexts["anonymous"]), who == "abandoned")
        except TimeoutError:
            raise
        except OSError:
            return b""


@contextlib.contextmanager
def running_node(mode, authority, contexts):
    with Cluster(1, start=False) as cluster:
        node = cluster["n1"]
        node.sqs = f"127.0.0.1:{free_ports(1)[0]}"
        node.extra = [*authority.node("n1").flags, "--tls-crl", str(authority.crl),
                      "--sqs", node.sqs, *FLAGS[mode]]
        node.context = None if mode == "off" else contexts["client"]
        cluster.start()
        cluster.wait_ready()
        who = "plaintext" if mode == "off" else "client"
        wait_until(lambda: b" 200 " in attempt(node.sqs, request("sqs", "first", False), who,
                                               "whole", contexts), what="the SQS port")
        yield node


def traces(node):
    text = node.post("/queue/list", {}).body.decode()
    return set(re.findall(r"\b(?:http|rpc|sqs|peer)-[a-z]+-[a-z]+", text + node.log_text()))


@pytest.mark.parametrize("mode", [
    pytest.param(mode, marks=[] if mode == "require" else pytest.mark.full) for mode in FLAGS])
def test_only_allowed_identities_reach_a_protocol(mode, authority, contexts):
    # Without TLS, a handshake is only an invalid request, for which a protocol may wait.
    senders = ["plaintext"] if mode == "off" else WITHOUT_HANDSHAKE + CERTIFICATES
    rows = list(itertools.product(LISTENERS, senders, MANNERS))
    allowed = {row for row in rows if row[1] in ALLOWED[mode][row[0] == "peer"]}
    with running_node(mode, authority, contexts) as node:
        def run(row):
            listener, who, manner = row
            data = request(listener, "-".join(row), who == "disguised")
            return attempt(getattr(node, listener), data, who, manner, contexts)

        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            responses = dict(zip(rows, pool.map(run, rows)))
        found = traces(node)
    assert found - {"-".join(row) for row in allowed} == set()
    assert {"-".join(row) for row in allowed if row[2] not in ("halfclosed", "reset")} <= found
    for row in set(rows) - allowed:
        response = responses[row]
        is_tls_record = row[1] in WITHOUT_HANDSHAKE and response[:2] in (b"\x15\x03", b"\x16\x03")
        is_hint = row[0] != "peer" and row[1] == "plaintext" and b"accepts TLS only" in response
        assert response == b"" or is_tls_record or is_hint, (row, response)


@pytest.mark.embedded("the greeting names the engine")
def test_a_peer_speaks_only_under_the_name_in_its_certificate(authority, contexts):
    with running_node("require", authority, contexts) as node:
        def response(sender):
            return attempt(node.peer, greeting(sender, "n1"), "node", "whole", contexts)
        assert response("n2")[8:10] == b"\0\0", "accepted, without a text"
        assert b"does not contain the node name n3" in response("n3")
