"""A real node for the tests of programs that use Rukun.

    # conftest.py
    pytest_plugins = ["rukun.testing"]

    def test_one_at_a_time(rukun_client):
        with rukun_client.lock("orders/42"):
            ...

The node is a single-node cluster on free ports, with a temporary data directory. It exits with
the tests, even if their process is killed."""

from __future__ import annotations

import ctypes
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import types
from collections.abc import Generator

import pytest

from . import errors
from .client import Client

_START_SECONDS = 10.0
_PR_SET_PDEATHSIG = 1


def _find_program() -> str:
    built = pathlib.Path(__file__).resolve().parents[3] / "server/rukund/rukund"
    found = os.environ.get("RUKUND") or (str(built) if built.exists() else None) or \
        shutil.which("rukund")
    if found is None:
        raise FileNotFoundError("rukund not found in PATH; install it or set RUKUND to its path")
    return found


def _free_ports(count: int) -> list[int]:
    sockets = [socket.socket() for _ in range(count)]
    try:
        for each in sockets:
            each.bind(("127.0.0.1", 0))
        return [each.getsockname()[1] for each in sockets]
    finally:
        for each in sockets:
            each.close()


class Node:
    """A running node: `http` and `rpc` are its addresses."""

    def __init__(self, program: str | None = None):
        self._program = program or _find_program()
        self._folder = tempfile.mkdtemp(prefix="rukun-")
        self.is_used = False
        libc = ctypes.CDLL(None)
        self._prepare = lambda: libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
        for _ in range(3):  # a port may be taken between the look and the start
            self._ports = _free_ports(3)
            if self._start():
                return
        log = pathlib.Path(self._folder, "log").read_text(errors="replace")
        self.close()
        raise RuntimeError(f"{self._program} failed to start:\n{log[-2000:]}")

    def _start(self) -> bool:
        self.http, self.rpc, peer = (f"127.0.0.1:{port}" for port in self._ports)
        with open(f"{self._folder}/log", "wb") as log:
            self._process = subprocess.Popen(
                [self._program, "--data", f"{self._folder}/data", "--http", self.http, "--rpc",
                 self.rpc, "--peer", peer], stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                preexec_fn=self._prepare, env={**os.environ, "RUKUND_BOOTSTRAP_WAIT_MS": "1"})
        until = time.monotonic() + _START_SECONDS
        while time.monotonic() < until and self._process.poll() is None:
            try:
                with Client(self.rpc, deadline=0.5) as client:
                    client.call("lock.info", resource="-")
                return True
            except errors.Error:
                time.sleep(0.005)
        self._end()
        return False

    def clean(self) -> None:
        """Restarts the node without data, at the same addresses. Open clients reconnect."""
        self._end()
        shutil.rmtree(f"{self._folder}/data", ignore_errors=True)
        if not self._start():
            raise RuntimeError(f"cannot restart: {self.rpc} or {self.http} is in use")

    def close(self) -> None:
        self._end()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _end(self) -> None:
        if self._process.poll() is None:
            self._process.kill()  # nobody needs its data
        self._process.wait()

    def __enter__(self) -> Node:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: types.TracebackType | None) -> None:
        self.close()


@pytest.fixture(scope="session")
def rukun_node() -> Generator[Node, None, None]:
    """One node for all tests."""
    with Node() as node:
        yield node


@pytest.fixture
def rukun_client(rukun_node: Node) -> Generator[Client, None, None]:
    """A client of that node. The node is emptied for each test."""
    if rukun_node.is_used:
        rukun_node.clean()
    rukun_node.is_used = True
    with Client(rukun_node.rpc) as client:
        yield client
