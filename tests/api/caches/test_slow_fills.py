"""A fill that outlasts its token passes to one waiter, and the others keep waiting."""

import asyncio
import concurrent.futures
import threading
import time

import pytest
import rukun
import rukun.aio
from harness.rukun_cluster import SLOW, wait_until

FILL_MS = 10_000  # the shortest time for which a node extends a wait


@pytest.mark.full
def test_the_nodes_keep_the_other_waiters_waiting(cluster):
    """The SDKs of 0.2.0 send these fields, and compute after a response without a value."""
    fields = {"key": "report", "fill_ms": FILL_MS, "wait_ms": FILL_MS}
    with concurrent.futures.ThreadPoolExecutor(9) as pool:
        gets = [pool.submit(node.post, "/cache/get", fields, timeout=60)
                for node in cluster.nodes * 3]
        finished = concurrent.futures.as_completed(gets)
        first, _ = (next(finished).result()["fill_token"] for _ in range(2))
        time.sleep(1)  # until every wait_ms has passed
        assert sum(get.done() for get in gets) == 2
        put = cluster["n1"].post("/cache/put", {"key": "report", "value": 42, "fill_token": first})
        assert put.status == 200
        assert [get.result()["value"] for get in finished] == [42] * 7


def test_one_request_takes_over_an_old_token(cluster):
    def get(node, **fields):
        return node.post("/cache/get", {"key": "slow", "fill_ms": 60_000, **fields}).data

    assert "fill_token" in get(cluster["n1"])
    assert "fill_token" not in get(cluster["n2"], takeover_ms=600_000)
    assert "fill_token" not in get(cluster["n2"], wait_ms=600)
    began = time.monotonic()
    tokens = [get(node, takeover_ms=500).get("fill_token") for node in cluster.nodes * 2]
    assert sum(map(bool, tokens)) <= 1 + (time.monotonic() - began) / 0.49
    put = cluster["n3"].post("/cache/put", {"key": "slow", "value": 1, "fill_token": tokens[0]})
    assert tokens[0] and put.status == 200


def memoized(endpoint, function):
    with rukun.Client(endpoint) as client:
        return client.cache("blocking").memoize(60, name="report", wait=1)(function)()


def memoized_in_asyncio(endpoint, function):
    async def report():
        return await asyncio.to_thread(function)

    async def main():
        async with await rukun.aio.connect(endpoint) as client:
            return await client.cache("asyncio").memoize(60, name="report", wait=1)(report)()
    return asyncio.run(main())


@pytest.mark.parametrize("call", [memoized, memoized_in_asyncio])
def test_memoize_runs_the_function_only_with_a_token(cluster, monkeypatch, call):
    monkeypatch.setattr("rukun.caches._filling.memoize._FILL_MS_MIN", 1000)
    starts, may_return, began = [], threading.Event(), time.monotonic()

    def report():
        starts.append(time.monotonic())
        may_return.wait(60 * SLOW)
        return 42

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        calls = [pool.submit(call, cluster["n1"].rpc, report) for _ in range(8)]
        try:
            wait_until(lambda: len(starts) >= 3 or any(each.done() for each in calls),
                       what="the token passes on twice")
        finally:
            may_return.set()
        assert [each.result() for each in calls] == [42] * 8
    # A token lasts one second, so a slow machine can only make the runs later.
    assert all(start - began > 0.9 * number for number, start in enumerate(sorted(starts)))
