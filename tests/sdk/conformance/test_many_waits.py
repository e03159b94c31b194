"""A client with more waits than one connection can carry."""

import collections
import time

import pytest
from harness.conformance.proxy import HoldInTransit, Proxy, Reject
from harness.conformance.sdk import LONG_MS, Client, Lock, Sdk

pytestmark = [pytest.mark.full, pytest.mark.needs("rpc")]


def connect(sdk: Sdk) -> tuple[Proxy, Client]:
    if sdk.driver.name not in ("asyncio", "go", "typescript"):
        pytest.skip("each wait would take a thread; asyncio covers librukun")
    sdk.connect().lock(sdk.name("held"), lease_ms=LONG_MS)
    proxy = sdk.proxy()
    return proxy, sdk.connect(proxy)


def start_waits(sdk: Sdk, client: Client, count: int) -> None:
    for _ in range(count):
        client.start("lock.acquire", name=sdk.name("held"))


def waits_sent(proxy: Proxy) -> int:
    return sum(bool(it.request.get("wait_ms")) for it in proxy.exchanges("lock.acquire"))


def most_waits_on_one_connection(proxy: Proxy) -> int:
    """Only those in flight, because a client sends its waits again after a leader change."""
    return max(collections.Counter(it.connection for it in proxy.exchanges("lock.acquire")
                                   if it.response is None).values(), default=0)


def test_waits_do_not_block_a_release_while_further_connections_fail(sdk: Sdk) -> None:
    """A node stops reading from a connection with 1,024 requests in flight."""
    proxy, client = connect(sdk)
    own = client.lock(sdk.name("own"), wait_ms=0)
    refusal = Reject("busy", times=float("inf"))
    proxy.script("hello", refusal)
    start_waits(sdk, client, 1100)
    sdk.wait(lambda: waits_sent(proxy) >= 900, "the waits use the first connection")
    attempts = len(proxy.exchanges("hello"))
    sdk.wait(lambda: len(proxy.exchanges("hello")) >= attempts + 2, "the client keeps dialing")
    own.release()
    assert most_waits_on_one_connection(proxy) < 1024
    refusal.times = 0
    sdk.wait(lambda: waits_sent(proxy) >= 1100, "the other waits use a further connection")


def test_a_node_has_time_to_read_a_burst_of_waits(sdk: Sdk) -> None:
    """Their connection stays silent meanwhile, because the ping is behind them."""
    proxy, client = connect(sdk)
    start_waits(sdk, client, 1000)
    sdk.wait(lambda: waits_sent(proxy) >= 1000, "the waits")
    silence = HoldInTransit()
    proxy.script("lock.acquire", silence)
    last = client.start("lock.acquire", name=sdk.name("free"))
    silence.wait()
    time.sleep(4)  # A silent connection with few waits is closed after 3 s.
    silence.release()
    assert Lock(last).is_held
    assert sum(sdk.name("free") in str(it.request) for it in proxy.exchanges("lock.acquire")) == 1
