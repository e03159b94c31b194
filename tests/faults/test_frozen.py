"""A node that freezes closes no connection: its calls go on at others all the same."""

import threading
import time

import pytest

from harness.hangs import HANG, NEVER, must_return
from harness.rukun_cluster import wait_until

rukun = pytest.importorskip("rukun", reason="the Python binding is not built")
if not hasattr(rukun, "Client"):
    pytest.skip("the Python binding is not built", allow_module_level=True)


@pytest.mark.full
def test_calls_leave_a_frozen_leader(fresh):
    """Calls under way, new ones, and waits; locks stay held."""
    cluster = fresh().wait_ready()
    with rukun.Client([node.rpc for node in cluster], deadline=NEVER) as client:
        cache, queue = client.cache(), client.queue("work")
        held = client.lock("held", wait=5).acquire()
        taken = []
        waiter = threading.Thread(target=lambda: taken.extend(queue.take(wait=NEVER)))
        waiter.start()
        time.sleep(0.3)
        cluster.leader(0).pause()

        def work(n):
            cache.put(f"k{n}", n)
            assert cache.get(f"k{n}") == n
            with client.lock(f"l{n}", wait=5):
                pass
        must_return(lambda: [work(n) for n in range(200)])
        held.check()
        queue.publish("late")
        waiter.join(HANG)
        assert [job.data for job in taken] == ["late"]


def test_a_client_begins_beside_a_frozen_node(fresh):
    cluster = fresh().wait_ready()
    cluster["n1"].pause()
    with must_return(rukun.Client, [node.rpc for node in cluster], deadline=NEVER) as client:
        for n in range(20):
            must_return(client.cache().put, f"k{n}", n)


@pytest.mark.full
@pytest.mark.embedded("a node without a quorum can still use Redis")
def test_what_nobody_can_do_is_refused_soon(fresh):
    """Also where the caller would wait for long: it can ask again, or elsewhere."""
    cluster = fresh().wait_ready()
    cluster["n1"].pause()
    cluster["n2"].pause()
    last = cluster["n3"]
    wait_until(lambda: not any(group["leader"] for group in last.map()["groups"]), 10,
               "n3 knows that it is alone")
    for path, fields in (("/lock/acquire", {"resource": "a", "owner": "o", "wait_ms": 60000}),
                         ("/cache/get", {"key": "a"})):
        answer = last.post(path, fields, headers={"Rukun-Deadline-Ms": str(NEVER * 1000)})
        assert answer.status == 503 and answer.data["outcome"] == "not_done", answer
        assert answer.data["retryable"] and "no leader that node n3" in answer.data["detail"]
