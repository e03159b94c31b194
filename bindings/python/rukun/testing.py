"""A real node for the tests of programs that use Rukun.

    # conftest.py
    pytest_plugins = ["rukun.testing"]

    def test_one_at_a_time(rukun_client):
        with rukun_client.lock("orders/42"):
            ...

The node is a single-node cluster on free ports, with a temporary data directory. It exits with
the tests, even if their process is killed. `Node` also works without pytest.

A test can import this module before it is loaded as a plugin, hence PYTEST_DONT_REWRITE."""

from __future__ import annotations

import collections
import functools
import importlib.util
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
import time
import types
from collections.abc import Generator, Iterable
from typing import Any

from . import errors
from ._base import clock, notices, values
from ._connection import base_client
from .client import Client
from .queues._attempts.attempt import Outcome
from .worker import Worker
from .worker._serving.draining import DrainingRunner, Tally

_START_SECONDS = 10.0
# Its input closes when the tests' process exits, however that happens.
_WATCHDOG = 'read -r _; kill -9 "$0"; rm -rf "$1"'


def _find_program() -> str:
    if os.environ.get("RUKUND"):
        return os.environ["RUKUND"]
    trees = pathlib.Path(__file__).resolve().parents
    candidates = [trees[3] / "server/rukund/rukund"] if len(trees) > 3 else []
    wheel = importlib.util.find_spec("rukun_server")
    if wheel is not None and wheel.origin is not None:
        candidates.append(pathlib.Path(wheel.origin).with_name("bin") / "rukund")
    found = next((str(path) for path in candidates if path.is_file()), shutil.which("rukund"))
    if found is None:
        raise FileNotFoundError("rukund not found in PATH; install the rukun-server wheel, or "
                                "set RUKUND to the path of rukund")
    return found


def _node_environment() -> dict[str, str]:
    """The shell's settings for Rukun belong to another cluster."""
    if ignored := sorted(name for name in os.environ if name.startswith("RUKUND_")):
        notices.warn_once("rukun: the test node ignores %s; to configure it, set RUKUND to a "
                          "script that runs rukund with more flags", ", ".join(ignored))
    inherited = {name: value for name, value in os.environ.items()
                 if not name.startswith(("RUKUN_", "RUKUND_")) and name != "NOTIFY_SOCKET"}
    return inherited | {"RUKUND_BOOTSTRAP_WAIT_MS": "1"}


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
                env=_node_environment())
        self._watchdog = subprocess.Popen(
            ["/bin/sh", "-c", _WATCHDOG, str(self._process.pid), self._folder],
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            start_new_session=True)
        until = clock.now() + _START_SECONDS
        while clock.now() < until and self._process.poll() is None:
            try:
                with self.client(deadline=0.5) as client:
                    client.call("lock.info", resource="-")
                    self._cluster = client.connection.cluster
                return True
            except errors.Error:
                time.sleep(0.005)
        self._end()
        return False

    def client(self, **options: Any) -> Client:
        """Returns a new client of this node, which ignores RUKUN_CA, RUKUN_CLUSTER and RUKUN_TOKEN.
        The options are those of `rukun.Client`."""
        options.setdefault("token", "")
        options.setdefault("cluster", "")
        return Client(f"tcp://{self.rpc}", **options)

    def clean(self) -> None:
        """Restarts the node without data, at the same addresses. This process's clients of the
        node start again, without their sessions and the copies in their near caches."""
        for client in base_client.clients_of(self._cluster):
            client._reset()
        self._end()
        shutil.rmtree(f"{self._folder}/data", ignore_errors=True)
        if not self._start():
            raise RuntimeError(f"cannot restart: {self.rpc} or {self.http} is in use")

    def close(self) -> None:
        self._end()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _end(self) -> None:
        with self._watchdog:
            self._watchdog.kill()
        if self._process.poll() is None:
            self._process.kill()  # nobody needs its data
        self._process.wait()

    def __enter__(self) -> Node:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: types.TracebackType | None) -> None:
        self.close()


def drain(app: Worker, *, topics: Iterable[str] | None = None, timeout: values.Duration = 60,
          raise_errors: bool = False) -> collections.Counter[Outcome]:
    """Runs the worker, with its lifespan and middleware, until none of its jobs is left. Delayed
    jobs, retries and snoozes run at once, in the order in which they are due, and a handler's
    `limit` does not apply. Dead letters and paused jobs stay.

    Returns the number of attempts for each `Job.outcome`, such as {"failed": 2, "done": 1}.
    Raises RuntimeError after 1,000 deliveries of one job, and TimeoutError after `timeout` seconds.

    topics: runs only these. Default: all that have a handler.
    raise_errors: at the end, raises the error of the first job that became a dead letter."""
    if not isinstance(app, Worker):
        raise TypeError(f"app: expected a rukun.worker.Worker, got {type(app).__name__}")
    seconds = values.positive(timeout, "timeout") / 1000
    if not isinstance(raise_errors, bool):
        raise TypeError(f"raise_errors: expected bool, got {type(raise_errors).__name__}")
    tally = Tally()
    app._run(functools.partial(DrainingRunner, seconds, tally), topics, {}, None)
    if raise_errors and tally.error is not None:
        raise tally.error
    return tally.counts


if importlib.util.find_spec("pytest") is not None:
    import pytest

    @pytest.fixture(scope="session")
    def rukun_node() -> Generator[Node, None, None]:
        """One node for all tests. While it runs, the environment leads a client without options to
        this node, and never to the shell's cluster."""
        with Node() as node, pytest.MonkeyPatch.context() as patch:
            for name in "CA", "CERT", "KEY", "CLUSTER", "TOKEN", "TOKEN_FILE":
                patch.delenv(f"RUKUN_{name}", raising=False)
            patch.setenv("RUKUN_ENDPOINTS", node.rpc)
            yield node

    @pytest.fixture
    def rukun_client(rukun_node: Node) -> Generator[Client, None, None]:
        """A client of that node. The node is emptied for each test."""
        if rukun_node.is_used:
            rukun_node.clean()
        rukun_node.is_used = True
        with rukun_node.client() as client:
            yield client
