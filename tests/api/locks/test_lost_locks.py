"""A lost lock is known to its holder by its own clock, even with the network dead."""

import os
import signal
import subprocess
import sys
import time

import pytest

from harness.hangs import HANG
from harness.rukun_cluster import BUILD, ENGINE, wait_until

rukun = pytest.importorskip("rukun", reason="the Python binding is not built")
if not hasattr(rukun, "Client"):
    pytest.skip("the Python binding is not built", allow_module_level=True)

# Seconds. A client cannot keep its session alive during a failover of Redis.
LEASE = 15 if ENGINE == "redis-sentinel" else 3


def endpoints(nodes):
    return ",".join(node.rpc for node in nodes)


def test_the_holder_knows_without_the_network(fresh):
    cluster = fresh().wait_ready()
    with rukun.Client(endpoints(cluster), session_ttl=LEASE, deadline=60) as client:
        lock = client.lock("alone", wait=5)
        lock.acquire()
        lock.check()
        for node in cluster:
            node.pause()
        start = time.monotonic()
        wait_until(lambda: lock.state == "jeopardy", what="jeopardy", pause=0.01)
        lock.check()  # not yet
        time.sleep(max(0, start + LEASE - time.monotonic()))
        assert lock.state == "lost"
        with pytest.raises(rukun.LockLost):
            lock.check()
        for node in cluster:
            node.resume()
        cluster.wait_ready()
        time.sleep(0.5)
        assert lock.state == "lost"  # for good, although the node may have kept the session


def test_a_lease_counts_from_the_grant(cluster):
    """A lock with a lease of its own, granted after a wait longer than that lease, is held."""
    with rukun.Client(endpoints(cluster)) as first, rukun.Client(endpoints(cluster)) as second:
        held = first.lock("waited", lease=LEASE + 1, wait=0)
        held.acquire()
        waiting = second.lock("waited", lease=LEASE, wait=HANG)
        waiting.acquire()  # the first lease runs out
        waiting.check()
        assert waiting.fence > held.fence and waiting.left > 0
        waiting.release()


HOLDER = f"""
import sys, rukun
client = rukun.Client(sys.argv[1], session_ttl={LEASE}, deadline=60)
lock = client.lock("handed", wait=5)
lock.acquire()
print(lock.fence, flush=True)
sys.stdin.readline()
try:
    lock.check()
    print("held", flush=True)
except rukun.LockLost:
    print("lost", flush=True)
"""


def test_a_holder_that_stood_still_knows_at_once(fresh):
    """The process is stopped for longer than its lease, and another gets the lock: the first
    thing that the holder sees when it goes on is that it lost it, and the fence rose."""
    cluster = fresh().wait_ready()
    holder = subprocess.Popen([sys.executable, "-c", HOLDER, endpoints(cluster)], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              env=os.environ | {"PYTHONPATH": str(BUILD / "bindings" / "python")})
    try:
        fence = int(holder.stdout.readline())
        holder.send_signal(signal.SIGSTOP)
        with rukun.Client(endpoints(cluster)) as other:
            with other.lock("handed", wait=HANG) as successor:
                assert successor.fence > fence
                holder.stdin.write("go\n")
                holder.stdin.flush()
                holder.send_signal(signal.SIGCONT)
                assert holder.stdout.readline().strip() == "lost"
    finally:
        holder.kill()
        holder.wait()
