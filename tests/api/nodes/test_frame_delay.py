"""A busy leader sends fewer and larger frames."""

import itertools

import pytest
from harness.rukun_cluster import wait_until

DELAYS = "rukun_peer_frame_delays_total"


@pytest.mark.nightly
@pytest.mark.embedded("the Redis engine writes no log entries for locks")
def test_permission_checks_do_not_suspend_the_delay(fresh):
    nodes = fresh(flags=["--leader-placement", "together"]).wait_ready()
    leader, numbers = nodes.leader(), itertools.count()
    for node in nodes:
        wait_until(lambda node=node: node.post("/lock/info", {"resource": "r"}).status == 200)
    before = leader.metric(DELAYS)
    with leader.connect() as rpc:
        def has_delayed():
            for _ in range(200):
                rpc.call("lock.acquire", resource=f"r{next(numbers)}", owner="o", lease_ms=1000)
            return leader.metric(DELAYS) > before + 100
        wait_until(has_delayed, what="delayed frames")
