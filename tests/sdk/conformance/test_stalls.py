"""The gate's tests count requests, so a stall of the machine must not make an SDK resend one."""

from harness.conformance.proxy import HoldInTransit, HoldRequest
from harness.conformance.sdk import Sdk

#: Outside the gate, an SDK leaves a node that has not responded to a ping after 1 s.
STALL_SECONDS = 1.4


def test_the_gate_stretches_the_timeout_of_a_ping(sdk: Sdk) -> None:
    proxy, ping, response = sdk.proxy(), HoldRequest(), HoldInTransit()
    client = sdk.connect(proxy)
    proxy.script("lock.info", ping)
    proxy.script("cache.put", response)
    put = client.start("cache.put", cache=sdk.name("cache"), key="k", value=1)
    response.wait()
    ping.wait()
    sent = len(proxy.exchanges("cache.put"))  # with those that a follower has redirected
    assert not put.finished.wait(STALL_SECONDS)
    ping.release()
    response.release()
    put.result()
    assert len(proxy.exchanges("cache.put")) == sent
