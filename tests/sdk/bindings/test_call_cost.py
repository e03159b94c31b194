"""What a blocking call costs its process, by the kernel's counters instead of the clock."""

import pathlib
import re
import subprocess
import threading
import time

import pytest
import rukun
from harness.rukun_cluster import wait_until
from test_python_lost import lost, teller, wait_for  # noqa: F401
from test_python_process import finish, run_script

CALLS = 50


def counter(task: pathlib.Path, file: str, name: str) -> int:
    return int(re.search(rf"^{name}:\s+(\d+)", (task / file).read_text(), re.MULTILINE)[1])


@pytest.fixture
def own(node):
    """A client, and the directory of its I/O thread in /proc."""
    node.answers["cache.get"] = {"found": True, "value": b"small", "version": 1}
    tasks = pathlib.Path("/proc/self/task")
    before = set(tasks.iterdir())
    with rukun.Client(node.address) as client:
        (task,) = (task for task in set(tasks.iterdir()) - before
                   if (task / "comm").read_text() == "rukun-io\n")
        yield client, task


def test_a_lone_call_does_not_wake_the_io_thread(own):
    client, task = own

    def has_quiet_run() -> bool:
        """The thread takes over a call that a busy machine delays, so one good run suffices."""
        before = counter(task, "status", "voluntary_ctxt_switches")
        for _ in range(CALLS):
            assert client.cache().get("k") == b"small"
            time.sleep(0.003)
        return counter(task, "status", "voluntary_ctxt_switches") - before < CALLS / 2
    assert any(has_quiet_run() for _ in range(5))


def test_an_idle_client_still_handles_events(teller, client):  # noqa: F811
    """The loop is lent after a lone call, and no further call runs it."""
    teller.answers |= {"lock.acquire": teller.grant, "cache.get": {"found": False}}
    told = threading.Event()
    lock = client.lock("a", on_lost=lambda _: told.set()).acquire()
    teller.wait_asked("events")
    for _ in range(3):
        client.cache().get("k")
    lost(teller, lock)
    wait_for(told.is_set)


def test_an_idle_client_keeps_its_session(node):
    node.answers |= {"lock.acquire": node.grant, "session.open": {"session": "s1", "ttl_ms": 3000}}
    with rukun.Client(node.address, session_ttl=3) as client, client.lock("a"):
        node.wait_asked("session.keepalive", 2)


def test_constant_reads_starve_no_timer_and_no_event(teller):  # noqa: F811
    """A lone read runs no turn of the loop."""
    teller.answers |= {"lock.acquire": teller.grant, "cache.get": {"found": False},
                       "session.open": {"session": "s1", "ttl_ms": 3000}}
    told = threading.Event()

    def read_until(is_done):
        wait_until(lambda: [client.cache().get("k") for _ in range(CALLS)] and is_done())

    with rukun.Client(teller.address, session_ttl=3) as client:
        lock = client.lock("a", on_lost=lambda _: told.set()).acquire()
        read_until(lambda: len(teller.asked("session.keepalive")) >= 2)
        lost(teller, lock)
        read_until(told.is_set)


def test_a_large_response_is_not_read_in_small_pieces(node, own):
    """libevent reads 4 KiB at a time with readv, which the kernel counts."""
    client, _ = own
    value = bytes(range(250)) * 4000
    node.answers["cache.get"] = {"found": True, "value": value, "version": 1}
    before = counter(pathlib.Path("/proc/self"), "io", "syscr")
    assert client.cache().get("k") == value
    assert counter(pathlib.Path("/proc/self"), "io", "syscr") - before < 50


def test_reused_buffers_do_not_mix_responses(node, own):
    client, _ = own
    sizes = [1_000_000, 70_000, 10, 900_000, 16_384, 600_000, 65_536, 1_000_000, 0, 999_999]
    values = {str(number): bytes([number]) * size for number, size in enumerate(sizes)}
    node.answers["cache.get"] = lambda fields: {
        "found": True, "value": values[fields["key"]], "version": 1}
    kept = {key: rukun._rukun.cache_get(client._handle(), "", key) for key in list(values)[::3]}
    for key, value in values.items():
        is_intact = client.cache().get(key) == value
        assert is_intact
    assert all(rukun._rukun.value_data(found) == values[key] for key, found in kept.items())


def test_a_caller_that_writes_gets_no_sigpipe(node, tmp_path, monkeypatch):
    library = tmp_path / "broken_pipe.so"
    source = pathlib.Path(__file__).with_name("broken_pipe.c")
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, source], check=True)
    monkeypatch.setenv("LD_PRELOAD", str(library))
    node.answers["cache.put"] = {"ok": True, "version": 1}
    status, out, err = finish(run_script("""
        import os, rukun, signal, time
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        cache = rukun.Client(os.environ["NODE"]).cache()
        for _ in range(50):
            cache.put("k", b"x" * 20000)
            time.sleep(0.003)
        print(signal.pthread_sigmask(signal.SIG_BLOCK, []))
        """, node), 60)
    assert (status, out) == (0, "set()\n") and "the caller writes" in err
