"""What a newer program may have left or may send: refused, with a text that names it."""

import re
import socket
import struct
import subprocess

import pytest
from harness.rukun_cluster import BUILD, ROOT, SLOW, Cluster, wait_until

FORGE = BUILD / "tests/compat/golden" / "golden_forge"
MACHINE = re.search(r"RK_MACHINE_VERSION = (\d+)",
                    (ROOT / "core" / "state" / "machine.h").read_text())[1]

CASES = {
    "command-version": "group {group}: cannot apply entry {index}: "
                       "command version 99 is too new; this binary supports up to 4",
    "request-version": "group {group}: cannot apply entry {index}: "
                       "request version 99 is too new; this binary supports up to 3",
    "operation": "group {group}: cannot apply entry {index}: "
                 "operation 127 is unknown to this binary",
    "machine-version": "group {group}: cannot apply entry {index}: "
                       "machine version 99 is too new; this binary supports up to {machine}",
    "member-table": "group {group}: cannot apply entry {index}: "
                    "member table version 99 is too new; this binary supports up to 2",
    "membership": "group {group}: cannot apply entry {index}: "
                  "membership change version 99 is unknown to this binary",
    "snapshot-machine": "group {group}: cannot load a record of snapshot {index}: "
                        "machine version 99 is too new; this binary supports up to {machine}",
    "record-version": "group {group}: cannot load a record of snapshot {index}: "
                      "record version 99 is too new; this binary supports up to 1",
    "record-kind": "group {group}: cannot load a record of snapshot {index}: "
                   "record kind 63 is unknown to this binary",
    "snapshot-format": "unsupported format version 99; this binary reads version 1",
    "node-record": "node record: version 99 is too new; this binary supports up to",
    "log-version": "wal/id: unsupported format version 99; this binary reads version 1",
    "segment-version": ".wal: unsupported format version 99; this binary reads version 1",
}


@pytest.fixture(scope="module")
def stopped():
    """The data folder of a lone node that has worked and was stopped."""
    with Cluster(size=1) as nodes:
        nodes.wait_ready()
        for i in range(20):
            assert nodes["n1"].post("/cache/put", {"k": f"k{i}", "v": i}).status == 200
        assert nodes["n1"].post("/lock/acquire", {"resource": "r", "owner": "o"}).status == 200
        assert nodes["n1"].stop() == 0
        yield nodes


@pytest.mark.parametrize("what", CASES)
@pytest.mark.parametrize("group", [0, 1])
def test_a_node_stops_at_what_it_does_not_know(stopped, tmp_path, what, group):
    node = stopped["n1"]
    node.data = tmp_path / "data"
    node.log = tmp_path / "log"
    subprocess.run(["cp", "-a", stopped.folder / "n1", node.data], check=True)
    index = subprocess.run([FORGE, node.data, str(group), what], check=True,
                           capture_output=True, text=True).stdout.strip()
    node.start()
    node.wait_exit(1, 70)
    text = node.log_text()
    assert CASES[what].format(group=group, index=index, machine=MACHINE) in text, text[-2000:]


def frame(payload):
    return struct.pack("<II", len(payload), crc32c(payload)) + payload


def crc32c(data):
    value = 0xffffffff
    for byte in data:
        value ^= byte
        for _ in range(8):
            value = value >> 1 ^ (0x82f63b78 if value & 1 else 0)
    return value ^ 0xffffffff


def blob(text):
    return bytes([len(text)]) + text.encode()


def greet(node, version, has_process=True):
    """Says hello as node n2; the code and text of the answer."""
    host, port = node.peer.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=10 * SLOW) as sock:
        hello = struct.pack("<IBB", 0x4c504b52, version, 0)
        hello += blob("") + blob("n2") + blob("n1")
        if has_process:
            hello += blob(node.get("/cluster")["engine"]) + struct.pack("<QQQ", 0, 0, 7)
        sock.sendall(frame(hello))
        data = b""
        while len(data) < 8 or len(data) < 8 + struct.unpack("<I", data[:4])[0]:
            more = sock.recv(4096)
            assert more, "closed without an answer"
            data += more
        return data[8], data[10:10 + data[9]].decode()


def test_another_version_of_the_peer_protocol_is_refused(fresh):
    nodes = fresh(size=1)
    nodes.wait_ready()
    node = nodes["n1"]
    assert node.metric("rukun_peer_connections_refused_total") == 0
    code, text = greet(node, 2)
    assert code != 0
    assert text == "peer protocol version 2 is not supported; this node uses version 1"
    assert node.metric("rukun_peer_connections_refused_total") == 1
    wait_until(lambda: "peer connection rejected" in node.log_text(), what="the line in the log")
    line = next(line for line in node.log_text().splitlines() if "peer connection rejected" in line)
    assert f'peer=n2 reason="{text}"' in line
    assert greet(node, 1)[0] == 0  # the version was the reason
    assert greet(node, 1, has_process=False) == (
        1, "node n2 runs a release before 0.8.0; stop all nodes, then upgrade them together")
