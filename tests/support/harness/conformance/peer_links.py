"""Partitions a cluster without root, by relaying the connections between its nodes."""

from __future__ import annotations

import contextlib
import errno
import functools
import os
import pathlib
import socket
import struct

from harness.rukun_cluster import Cluster, Node

from .relay import Listener, Stream, until_first_ends

Address = tuple[str, int]

_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY, _NLM_F_REQUEST = 4, 20, 1
_ANY, _HEADER_SIZE, _INODE_OFFSET = 0xFFFFFFFF, 16, 68


def _socket_inode(local: Address, remote: Address) -> int | None:
    """See sock_diag(7). Reading /proc/net/tcp instead can stall all links for seconds, because it
    also lists the closed connections of other tests."""
    query = (struct.pack("=BBxxI", socket.AF_INET, socket.IPPROTO_TCP, _ANY)
             + struct.pack("!HH16s16s", local[1], remote[1], socket.inet_aton(local[0]),
                           socket.inet_aton(remote[0]))
             + struct.pack("=III", 0, _ANY, _ANY))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack("=IHHII", _HEADER_SIZE + len(query), _SOCK_DIAG_BY_FAMILY,
                                _NLM_F_REQUEST, 0, 0) + query)
        response = kernel.recv(4096)
    if struct.unpack_from("=H", response, 4)[0] != _SOCK_DIAG_BY_FAMILY:
        error = -struct.unpack_from("=i", response, _HEADER_SIZE)[0]
        if error != errno.ENOENT:
            raise OSError(error, f"sock_diag: {os.strerror(error)}")
        return None  # the connection is gone
    return int(struct.unpack_from("=I", response, _HEADER_SIZE + _INODE_OFFSET)[0])


def _owns_socket(node: Node, local: Address, remote: Address) -> bool:
    target = f"socket:[{_socket_inode(local, remote)}]"
    for descriptor in pathlib.Path(f"/proc/{node.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(descriptor) == target:
                return True
    return False


class PeerLinks:
    """Create it before the nodes start, because they must advertise its addresses."""

    def __init__(self, cluster: Cluster):
        self._isolated: Node | None = None
        self._direction = "both"
        self._listeners = {node: Listener(node.peer, functools.partial(self._serve, node))
                           for node in cluster}
        cluster.peers = ",".join(f"{node.name}={listener.address}"
                                 for node, listener in self._listeners.items())

    async def _serve(self, target: Node, inbound: Stream, outbound: Stream) -> None:
        dialer, dialed = map(inbound[1].get_extra_info, ("peername", "sockname"))

        @functools.cache
        def touches(node: Node) -> bool:
            return node is target or _owns_socket(node, dialer, dialed)

        def is_dropped(is_to_target: bool) -> bool:
            if self._isolated is None or not touches(self._isolated):
                return False
            is_inbound = is_to_target == (self._isolated is target)
            return self._direction in ("both", "inbound" if is_inbound else "outbound")

        async def copy(source: Stream, destination: Stream) -> None:
            has_dropped = False
            while data := await source[0].read(1 << 16):
                if is_dropped(is_to_target=source is inbound):
                    has_dropped = True
                elif has_dropped:
                    return  # the stream has a gap, so the nodes must reconnect
                else:
                    destination[1].write(data)

        await until_first_ends(copy(inbound, outbound), copy(outbound, inbound))

    def isolate(self, node: Node, direction: str = "both") -> None:
        """Silently drops the node's peer traffic: "inbound", "outbound" or "both"."""
        self._direction, self._isolated = direction, node

    def heal(self) -> None:
        self._isolated = None

    def close(self) -> None:
        for listener in self._listeners.values():
            listener.close()
