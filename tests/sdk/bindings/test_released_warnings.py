"""Where two releases contradict each other, the older use gets a warning with the remedy."""

import asyncio
import gc
import queue
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import rukun
import rukun.aio
import rukun.testing
from harness.rukun_cluster import Cluster, wait_until
from rukun._base import notices
from rukun.locks._holding import dropped
from test_lua_layer import ENVIRONMENT as LUA_ENVIRONMENT

Log = pytest.LogCaptureFixture


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    with Cluster(1) as cluster:
        yield cluster.wait_ready().nodes[0].rpc


@pytest.fixture
def client(address: str) -> Iterator[rukun.Client]:
    with rukun.Client(address, deadline=60) as made:
        yield made


@pytest.fixture(autouse=True)
def no_earlier_warnings(monkeypatch: pytest.MonkeyPatch) -> None:
    gc.collect()
    wait_until(lambda: not dropped._pending.get(), what="the warnings of earlier tests")
    monkeypatch.setattr(notices, "_logged", {})
    monkeypatch.setattr(dropped, "DELAY_SECONDS", 0)


@pytest.mark.parametrize("is_in_cycle", [False, True])
def test_a_dropped_lock_stays_held(client: rukun.Client, caplog: Log, is_in_cycle: bool) -> None:
    lost: queue.Queue[str] = queue.Queue()
    box: list[Any] = [client.lock("a", on_lost=lambda lock: lost.put(lock.state)).acquire()]
    box.append(box if is_in_cycle else None)
    del box
    gc.collect()
    wait_until(lambda: "lock a was dropped" in caplog.text)
    assert client.holders("a")
    client.call("lock.break", resource="a")
    assert lost.get(timeout=60) == "lost"


def test_a_dropped_asyncio_leadership(client: rukun.Client, caplog: Log) -> None:
    async def main() -> None:
        lost = asyncio.Event()
        await rukun.aio.Client(client).election("a").campaign(on_lost=lambda _: lost.set())
        wait_until(lambda: "lock election/a was dropped" in caplog.text)
        assert client.holders("election/a")
        client.call("lock.break", resource="election/a")
        await asyncio.wait_for(lost.wait(), 60)
    asyncio.run(main())


def test_correct_uses_of_locks_log_nothing(client: rukun.Client, caplog: Log) -> None:
    with client.lock("a", reentrant=True, on_lost=print), client.lock("a", reentrant=True):
        gc.collect()
        with ThreadPoolExecutor(1) as pool, pytest.raises(rukun.LockHeld):
            pool.submit(client.lock("a", reentrant=True, wait=0).acquire).result()
    client.lock("a").acquire().release()
    kept = client.lock("a").acquire()
    client.close()
    del kept
    wait_until(lambda: not dropped._pending.get())
    assert not caplog.text


def test_exit_in_a_handler(client: rukun.Client, caplog: Log) -> None:
    stop = threading.Event()
    client.queue("exit").publish(1)
    client.queue("exit").run(lambda _: sys.exit(stop.set()), stop=stop)
    assert "pass stop= to run" in caplog.text


def test_settings_for_the_test_node(monkeypatch: pytest.MonkeyPatch, caplog: Log) -> None:
    monkeypatch.setenv("RUKUND_MAX_VALUE_BYTES", "2097152")
    rukun.testing.Node().close()
    assert "RUKUND_MAX_VALUE_BYTES" in caplog.text and "2097152" not in caplog.text


def test_lua(address: str) -> None:
    done = subprocess.run(["lua5.4", "-", address], env=LUA_ENVIRONMENT, timeout=60, text=True,
                          capture_output=True, input="""
        local client, is_lost = require("rukun").connect({ endpoints = ... }), false
        KEPT = assert(client:lock("kept", { reentrant = true }))
        assert(client:lock("released"):release())
        assert(client:lock("dropped", { on_lost = function() is_lost = true end }))
        collectgarbage(); collectgarbage()
        assert(#client:call("lock.info", { resource = "dropped" }).holders == 1)
        repeat client:call("lock.break", { resource = "dropped" }) until is_lost
        """)
    assert done.returncode == 0, done.stderr
    (dropped,) = done.stderr.splitlines()
    assert "lock dropped was dropped" in dropped
