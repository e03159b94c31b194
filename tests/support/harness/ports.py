"""Ports for nodes and servers of tests, which nobody else takes before they listen, nor while
they are down for a moment.

They are below those of outgoing connections, and each test process has some of its own: a
socket with the number of that block in its name is open as long as the process lives."""

import itertools
import os
import socket

FIRST, END, BLOCK = 20000, 32000, 200

_blocks = {}  # process -> its socket, its ports; a fork has others


def _block():
    for first in range(FIRST, END, BLOCK):
        holder = socket.socket(socket.AF_UNIX)
        try:
            holder.bind(f"\0rukun-test-ports-{first}")
        except OSError:
            holder.close()
            continue
        return holder, itertools.cycle(range(first, first + BLOCK))
    raise AssertionError("more test processes than there are ports for")


def _is_free(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def reserve_block():
    """Call it before entering a network namespace, where other processes' blocks look free."""
    if os.getpid() not in _blocks:
        _blocks[os.getpid()] = _block()
    return _blocks[os.getpid()][1]


def free_ports(count):
    """Ports that nobody listens on, all different."""
    ports = reserve_block()
    found = []
    for port in itertools.islice(ports, BLOCK):
        if len(found) == count:
            break
        if _is_free(port):
            found.append(port)
    assert len(found) == count, f"{count} ports are wanted, {len(found)} are free"
    return found
