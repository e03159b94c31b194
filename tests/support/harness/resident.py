"""A node's resident memory, and a client that fills it quickly."""

import itertools
import pathlib
import re

MIB = 1 << 20
LIMIT = 128 * MIB
LIMIT_FLAGS = ["--memory-bytes", str(LIMIT)]


def _status(node):
    text = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return {name: int(size) << 10 for name, size in re.findall(r"(\w+):\s+(\d+) kB", text)}


def peak(node):
    """In bytes. Mapped program files are left out, because the kernel can reclaim them."""
    status = _status(node)
    return status["VmHWM"] - status["RssFile"]


def resident(node):
    return _status(node)["RssAnon"]


def pipeline(rpc, calls, window=200):
    """Sends (method, fields) pairs, `window` at a time. Raises the first error."""
    calls = iter(calls)
    while batch := list(itertools.islice(calls, window)):
        for number in [rpc.send(method, **fields) for method, fields in batch]:
            rpc.wait(number)
