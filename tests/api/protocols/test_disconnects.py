"""A client disconnects while its requests are in flight."""

import time

from harness.rukun_cluster import Cluster
from harness.slow_disk import SlowDisks


def test_a_wait_expires_while_an_earlier_request_is_dropped():
    """The race takes a millisecond, so the disconnect comes after several pauses."""
    with Cluster(1, flags=["--groups", "1"], start=False) as nodes:
        disks = SlowDisks(nodes)
        nodes.start()
        nodes.wait_ready().wait_version()
        node = nodes["n1"]
        disks.delay(node, 5)
        for attempt in range(60):
            with node.connect() as rpc:
                rpc.call("queue.publish", topic="other", data=attempt)
                rpc.send("queue.publish", topic="other", data=attempt)
                for wait_ms in 1, 2, 3:
                    rpc.send("queue.consume", topic="empty", wait_ms=wait_ms)
                    rpc.send("queue.consume", topics=["empty", "bare"], wait_ms=wait_ms)
                time.sleep(attempt % 6 / 2000)
        with node.connect() as rpc:
            assert rpc.call("queue.stats", topic="other")["ready"] >= 60
