"""Callers of a lazy client share one connection, and each has its own deadline."""

import asyncio
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import rukun
import rukun.aio


@pytest.fixture
def down():
    """An address at which nothing listens."""
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{unused.getsockname()[1]}"


class Attempts:
    """Counts connection attempts, and holds them back until `go` is set."""

    def __init__(self, monkeypatch):
        self.count, self.started, self.go = 0, threading.Event(), threading.Event()
        self.open = rukun._rukun.client_open
        monkeypatch.setattr(rukun._rukun, "client_open", self)

    def __call__(self, options):
        self.count += 1
        self.started.set()
        assert self.go.wait(30)
        return self.open(options)


@pytest.fixture
def attempts(monkeypatch):
    return Attempts(monkeypatch)


def test_threads_share_a_connection(down, attempts):
    client = rukun.Client(down, connect=False, deadline=0.05)
    with ThreadPoolExecutor(6) as pool:
        futures = [pool.submit(client.cluster) for _ in range(6)]
        attempts.go.set()
    assert [type(future.exception()) for future in futures] == [rukun.CannotConnect] * 6
    pytest.raises(rukun.CannotConnect, client.cluster)
    assert attempts.count == 1
    client.close()


def test_tasks_share_a_failure_even_if_the_first_is_cancelled(down, attempts):
    async def main():
        async with await rukun.aio.connect(down, connect=False, deadline=0.05) as client:
            first, *tasks = [asyncio.ensure_future(client.cluster()) for _ in range(100)]
            await asyncio.sleep(0)
            first.cancel()
            attempts.go.set()
            return await asyncio.gather(*tasks, return_exceptions=True)
    assert {type(error) for error in asyncio.run(main())} == {rukun.CannotConnect}
    assert attempts.count == 1


def test_a_thread_deadline_limits_connecting(down):
    with rukun.deadline(0.05), pytest.raises(rukun.CannotConnect, match="within 50 ms"):
        rukun.Client(down, connect=False, deadline=60).cluster()


def test_close_ends_the_attempt(node, attempts):
    client = rukun.Client(node.address, connect=False)
    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(client.cluster)
        assert attempts.started.wait(30)
        client.close()
        attempts.go.set()
    assert isinstance(future.exception(), rukun.Closed)
