"""The smoke test of the gate: acknowledged writes survive the three most common outages.

Nothing expires during a test, and no request is in flight during a fault. A stall of the machine
therefore cannot change the outcome."""

import uuid
from collections.abc import Callable
from typing import Any

import pytest

from harness.hangs import HANG, NEVER
from harness.rukun_cluster import Cluster, RpcError
from harness.waiting import wait_until

pytestmark = pytest.mark.smoke

NEVER_MS = NEVER * 1000
TRANSIENT = ("unavailable", "unknown_outcome", "dropped", "not_leader", "busy")


def call(cluster: Cluster, method: str, **fields: Any) -> Any:
    """Resends the request with the same ID until it has an outcome, as the SDKs do."""
    client = uuid.uuid4().hex

    def attempt() -> list[Any]:
        with cluster.running()[0].connect() as rpc:
            try:
                return [rpc.call(method, client=client, seq=1, **fields)]
            except RpcError as error:
                if error.code not in TRANSIENT:
                    raise
                return []
    return wait_until(attempt, HANG, f"an outcome of {method}")[0]


def kill_the_leader(cluster: Cluster) -> None:
    cluster.leader().kill()


def restart_all_nodes(cluster: Cluster) -> None:
    for node in cluster:
        node.kill()
    cluster.start()


def restart_redis(cluster: Cluster) -> None:
    cluster.redis.own.restart()


@pytest.mark.parametrize("fault", [
    kill_the_leader, restart_all_nodes,
    pytest.param(restart_redis, marks=pytest.mark.engines("redis", reason="it restarts Redis"))])
def test_acknowledged_writes_survive(fresh: Callable[[], Cluster],
                                     fault: Callable[[Cluster], None]) -> None:
    cluster = fresh().wait_ready(timeout=HANG)
    held = call(cluster, "lock.acquire", resource="report", owner="first", lease_ms=NEVER_MS)
    call(cluster, "cache.put", key="greeting", value="hello")
    for number in range(4):
        call(cluster, "queue.publish", topic="jobs", data=number)
    acked, _ = call(cluster, "queue.consume", topic="jobs", max=2,
                    visibility_ms=NEVER_MS)["messages"]
    call(cluster, "queue.ack", id=acked["id"])

    fault(cluster)
    cluster.wait_ready(timeout=HANG)

    assert call(cluster, "cache.get", key="greeting")["value"] == "hello"
    waiting = call(cluster, "queue.consume", topic="jobs", max=10)["messages"]
    assert [message["message"] for message in waiting] == [2, 3]
    with pytest.raises(RpcError) as rejected:
        call(cluster, "lock.acquire", resource="report", owner="second", wait_ms=0)
    assert rejected.value.code == "held"
    call(cluster, "lock.release", resource="report", owner="first")
    assert call(cluster, "lock.acquire", resource="report", owner="second")["fence"] > held["fence"]
