"""No byte reaches a protocol before the connection has the identity that its listener requires."""

import signal
import socket
import struct

from harness.authority import Authority
from harness.rukun_cluster import Cluster


def peer_frame(payload):
    crc = 0xFFFFFFFF
    for byte in payload:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return struct.pack("<II", len(payload), crc ^ 0xFFFFFFFF) + payload


def test_a_half_closed_plaintext_greeting_is_not_read(tmp_path):
    """With 790 bytes, the frame's length field starts like a TLS record."""
    greeting = b"RKPL\1\0" + b"\0" + b"\2n2" + b"\2n1" + b"\x08embedded"
    with Cluster(1, start=False) as cluster:
        node = cluster["n1"]
        node.extra = [*Authority(tmp_path / "ca").node("n1").flags]
        cluster.start()
        node.process.send_signal(signal.SIGSTOP)
        with socket.create_connection(node.peer.split(":"), timeout=10) as link:
            link.sendall(peer_frame(greeting.ljust(790, b"\0")))
            link.shutdown(socket.SHUT_WR)
            node.process.send_signal(signal.SIGCONT)
            try:
                assert link.recv(100) == b""
            except ConnectionResetError:
                pass
