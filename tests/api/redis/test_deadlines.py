"""A request that misses its deadline on the node does not report an outage of Redis."""

import threading

import pytest
from harness.redis_server import Redis, Tap
from harness.rukun_cluster import Cluster


@pytest.mark.nightly  # a connection that is held for seconds counts as lost
@pytest.mark.parametrize("path", ["/queue/find", "/queue/top"])
def test_a_search_that_waits_for_statistics_names_its_deadline(redis: Redis, path: str) -> None:
    is_held, may_pass = threading.Event(), threading.Event()

    def hold_statistics(data: bytes) -> None:
        if b"\r\nnote\r\n" in data:
            is_held.set()
            may_pass.wait()

    with Tap(redis) as tap, Cluster(1, ["--engine", "redis", "--redis-url", tap.url()]) as nodes:
        node = nodes.wait_ready()["n1"]
        tap.before = hold_statistics
        try:
            assert node.post("/queue/publish", {"topic": "t", "data": 1}).status == 200
            assert is_held.wait(60)
            response = node.post(path, {"deadline_ms": 50})
        finally:
            may_pass.set()
        assert response.status == 503 and "raise deadline_ms" in response["detail"], response
        assert "Redis" not in response["detail"]
        assert node.post(path, {}).status == 200
