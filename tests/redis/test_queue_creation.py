"""Publishes that take several round trips to Redis, because they create their topic."""
import pathlib
import sys
import threading

import pytest
from redis_server import Redis, Tap

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))

from rukun_cluster import Cluster  # noqa: E402


@pytest.fixture(scope="module")
def tap():
    with Redis() as redis, Tap(redis) as tap:
        yield tap


@pytest.fixture(scope="module")
def node(tap):
    with Cluster(size=1, flags=["--engine", "redis", "--redis-url", tap.url()]) as cluster:
        yield cluster.wait_ready()["n1"]


def test_a_publish_that_redis_does_not_respond_to_is_not_acknowledged(node, tap):
    is_over = threading.Event()
    tap.before = lambda data: b"\r\nadd\r\n" in data and b"slow" in data and is_over.wait(30)
    try:
        response = node.post("/queue/publish", {"topic": "slow", "data": 1},
                             headers={"Rukun-Deadline-Ms": "500"})
    finally:
        is_over.set()
    assert response.status in (503, 504), response
