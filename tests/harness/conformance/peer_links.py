"""Partitions a cluster without root, by relaying the connections between its nodes."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib

from harness.rukun_cluster import Cluster, Node

from .relay import Listener, Stream, until_first_ends


def _has_local_port(node: Node, port: int) -> bool:
    """Whether a TCP socket of the node's process is bound to the port."""
    process = pathlib.Path(f"/proc/{node.process.pid}")
    rows = (line.split() for line in (process / "net/tcp").read_text().splitlines()[1:])
    sockets = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(descriptor) in sockets:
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
        source_port = inbound[1].get_extra_info("peername")[1]

        @functools.cache
        def touches(node: Node) -> bool:
            return node is target or _has_local_port(node, source_port)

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
