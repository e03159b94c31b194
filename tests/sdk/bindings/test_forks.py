"""A child shares nothing with its parent, also after a fork that runs no hooks."""

import os
import subprocess
import sys
import textwrap

import pytest
from harness.paths import BUILD
from harness.rukun_cluster import Cluster
from test_lua_layer import ENVIRONMENT, HERE

#: The C library's fork skips Python's hooks, as in uWSGI. _Fork skips those of C too.
FORKS = {"os": "os.fork", "libc": "ctypes.PyDLL(None).fork", "raw": "ctypes.PyDLL(None)._Fork"}

PRELUDE = """
import asyncio, ctypes, os, signal, threading, time, traceback
import rukun, rukun.aio
name = f"{{os.getpid()}}-{{time.time_ns()}}"
client = rukun.Client(connect=False)

def is_asleep(thread):
    try:
        with open(f"/proc/self/task/{{thread}}/stat") as stat:
            return stat.read().rpartition(")")[2].split()[0] == "S"
    except OSError:  # It has exited.
        return True

def fork():
    # _Fork copies the locks of malloc as they are, so no other thread may be inside malloc.
    while "{fork}".endswith("_Fork") and not all(
            is_asleep(one) for one in os.listdir("/proc/self/task") if int(one) != os.getpid()):
        os.sched_yield()
    pid = {fork}()
    signal.alarm(50)
    return pid

def join(pid):
    assert os.waitpid(pid, 0)[1] == 0

def in_child(function):
    pid = fork()
    if pid == 0:
        try:
            function()
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
    join(pid)

def raises(error, function):
    try:
        function()
    except error:
        return True
    return False
"""


@pytest.fixture(scope="module")
def cluster():
    with Cluster(size=1) as nodes:
        yield nodes.wait_ready()


@pytest.fixture(params=FORKS)
def run(request, cluster):
    def run_script(text, first=""):
        script = first + PRELUDE.format(fork=FORKS[request.param]) + textwrap.dedent(text)
        done = subprocess.run(
            [sys.executable, "-B", "-c", script + "print('done')"],
            env=os.environ | {"PYTHONPATH": str(BUILD / "bindings/python"),
                              "RUKUN_ENDPOINTS": cluster["n1"].rpc},
            text=True, capture_output=True, timeout=100, check=False)
        assert (done.returncode, done.stdout, done.stderr) == (0, "done\n", "")

    return run_script


def test_a_lazy_client_starts_over(run):
    run("""
        near = client.cache(name, near=rukun.Near(stale=60))
        near.put("k", "old")
        while not near.near_stats()["live"]:
            time.sleep(0.01)
        assert near.get("k") == near.get("k") == "old"
        lock = client.lock(name, wait=0, reentrant=True, on_lost=print).acquire()
        def child():
            with rukun.Client() as other:
                other.cache(name).put("k", "new")
            assert near.get("k") == "new"
            for use in (lock.check, lock.release, lambda: lock.state, lambda: lock.left):
                assert raises(rukun.Forked, use)
            assert raises(rukun.LockHeld, lock.acquire)
            lost = threading.Event()
            own = client.lock(name + "/2", lease=3, on_lost=lambda _: lost.set()).acquire()
            assert lost.wait(30) and own.state == "lost"
            client.queue(name).publish("child")
            client.close()
        in_child(child)
        client.queue(name).publish("parent")
        assert [job.data for job in client.queue(name).take(max=9)] == ["child", "parent"]
        lock.release()
        """)


def test_a_child_leaves_its_parents_blocks_without_effect(run):
    run("""
        queue = client.queue(name)
        queue.publish_many([1, 2, 3])
        jobs = queue.consume(max=3, visibility=600, wait=0)
        with client.lock(name), next(jobs):
            pid = fork()
            if pid != 0:
                join(pid)
                assert queue.info()["in_flight"] == 3
                assert client.call("lock.info", resource=name)["holders"]
        if pid == 0:
            jobs.close()
            os._exit(0)
        """)


def test_a_child_holds_no_connection_of_its_parent(run):
    run("""
        def sockets():
            paths = [f"/proc/self/fd/{fd}" for fd in range(3, 100)]
            return {os.readlink(path) for path in paths if os.path.exists(path)
                    and os.readlink(path).startswith("socket:")}
        client.cache().put(name, 1)
        parents = sockets()
        assert parents
        def child():
            client.cache().put(name, 2)
            assert sockets() and not sockets() & parents
        in_child(child)
        assert os.system("! ls -l /proc/self/fd/ | grep -qF '%s'" % min(parents)) == 0
        """)


@pytest.mark.full
def test_asyncio_owners_differ(run):
    run("""
        async def main():
            global shared, lock
            shared = await rukun.aio.connect(connect=False)
            lock = shared.lock(name, reentrant=True, lease=60, wait=0)
            await lock.acquire()
        async def child():
            await shared.cache().put(name, 1)
            await lock.acquire()
        asyncio.run(main())
        in_child(lambda: raises(rukun.LockHeld, lambda: asyncio.run(child())) or 1 / 0)
        asyncio.run(lock.release())
        """)


@pytest.mark.full
def test_gevent_owners_differ(run):
    pytest.importorskip("gevent")
    run("""
        import gevent
        def acquire():
            return client.lock(name, reentrant=True, lease=60, wait=0).acquire()
        lock = acquire()
        def child():
            gevent.reinit()
            assert raises(rukun.LockHeld, acquire)
        in_child(child)
        lock.release()
        """, first="from gevent import monkey; monkey.patch_all()\n")


def test_lua(cluster, tmp_path):
    module = tmp_path / "fork.so"
    subprocess.run(["cc", "-shared", "-fPIC", HERE / "lua_fork.c", "-o", module], check=True)
    done = subprocess.run(
        ["lua5.4", HERE / "forks.lua"], text=True, capture_output=True, timeout=60, check=False,
        env=ENVIRONMENT | {"LUA_CPATH": f"{tmp_path}/?.so;{ENVIRONMENT['LUA_CPATH']}",
                           "RUKUN_ENDPOINTS": cluster["n1"].rpc})
    assert (done.returncode, done.stdout, done.stderr) == (0, "done\n", "")
