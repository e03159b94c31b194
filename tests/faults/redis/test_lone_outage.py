"""Only the leader has lost Redis, so the other nodes take over its groups."""

import pytest
from harness.redis_server import Redis
from harness.rukun_cluster import Cluster, wait_until


@pytest.mark.nightly
def test_a_leader_without_redis_hands_over_all_its_groups():
    with Redis(aof=True, appendfsync="always") as redis, \
            Cluster(3, flags=["--engine", "redis"], start=False) as nodes:
        for node in nodes:
            redis("ACL", "SETUSER", node.name, "on", ">secret", "~*", "&*", "+@all")
            node.extra = ["--redis-url", f"redis://{node.name}:secret@127.0.0.1:{redis.port}"]
        nodes.start()
        former = nodes.wait_ready().leader()
        other = next(node for node in nodes if node is not former)
        request = {"resource": "r", "owner": "a", "lease_ms": 600_000}
        fence = other.post("/lock/acquire", request)["fence"]

        redis("ACL", "SETUSER", former.name, "off")
        redis("CLIENT", "KILL", "USER", former.name)
        wait_until(lambda: {group["leader"] for group in other.map()["groups"]}
                   .isdisjoint({former.name, "", None}), 60, "other leaders for all groups")
        assert other.post("/lock/acquire", request | {"resource": "s"})["fence"] > fence
        assert other.post("/lock/acquire", request | {"owner": "b"}).status == 409
