"""A node that is stopped gracefully moves its leaders first: callers of the others notice nothing."""

import os
import threading
import time

import pytest
from harness.rukun_cluster import SLOW, SPREAD, RpcError, wait_until

ROUNDS = 2


class Caller(threading.Thread):
    """Calls at one node, one after the other; how long each took and how it ended."""

    def __init__(self, node, number, over):
        super().__init__()
        self.node, self.number, self.over = node, number, over
        self.calls = []

    def call(self, rpc, count):
        if self.number > 0:
            rpc.call("cache.put", key=f"{self.name}/{count}", value=count, deadline_ms=5000)
            return
        grant = rpc.call("lock.acquire", resource=self.name, owner="o", wait_ms=5000)
        rpc.call("lock.release", resource=self.name, owner="o", fence=grant["fence"])

    def run(self):
        with self.node.connect() as rpc:
            count = 0
            while not self.over.is_set():
                count += 1
                start, out = time.monotonic(), "ok"
                try:
                    self.call(rpc, count)
                except RpcError as error:
                    out = error.code
                self.calls.append((start, time.monotonic() - start, out))


def spread(cluster):
    """Until n1 leads every third group again, as all know."""
    names = [node.name for node in cluster]

    def is_spread():
        return all([line["leader"] for line in node.raft()["groups"]] ==
                   [names[number % 3] for number in range(10)] for node in cluster)

    wait_until(is_spread, 40, "leaders where they are wanted")


def stop_one(cluster, node):
    """Times of calls before and around the stop, in ms."""
    led = [line["id"] for line in node.raft()["groups"] if line["role"] == "leader"]
    assert len(led) == 4
    over = threading.Event()
    callers = [Caller(other, number, over) for other in cluster if other is not node
               for number in range(3)]
    for caller in callers:
        caller.start()
    time.sleep(1.5 * SLOW)
    said, began = len(node.log_text()), time.monotonic()
    code = node.stop()
    took = time.monotonic() - began
    time.sleep(1 * SLOW)
    over.set()
    for caller in callers:
        caller.join()
    assert code == 0
    for group in led:
        assert f"group {group}: transferring leadership to" in node.log_text()[said:]
    calls = [call for caller in callers for call in caller.calls]
    assert [call for call in calls if call[2] != "ok"] == []
    usual = sorted(ms * 1000 for start, ms, _ in calls if start + ms < began)
    around = sorted(ms * 1000 for start, ms, _ in calls if start + ms >= began)
    print(f"stopped in {took * 1000:.0f} ms; usual {len(usual)} calls, worst {usual[-1]:.0f} ms; "
          f"around it {len(around)}, worst {around[-1]:.0f} ms")
    return usual, around


@pytest.mark.full
def test_a_graceful_stop_costs_nothing(fresh):
    cluster = fresh(flags=SPREAD).wait_ready()
    worst = []
    for _ in range(int(os.environ.get("RUKUN_ROUNDS", str(ROUNDS)))):
        spread(cluster)
        usual, around = stop_one(cluster, cluster["n1"])
        worst.append(around[-1] - usual[-1])
        cluster["n1"].start()
        cluster.wait_ready()
    # Of a few tries the best: the machine has other things to do, too. An election by silence
    # would take a second.
    assert min(worst) < 100 * SLOW and max(worst) < 700 * SLOW, worst
