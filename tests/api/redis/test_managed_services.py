"""The restrictions of managed Redis services, imitated with a Redis of our own."""
import re
from typing import Any

import pytest
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes

ARGUMENTS_MAX = 3999


def on(redis: Any) -> Nodes:
    return Nodes(1, ["--engine", "redis", "--redis-url", redis.url(query="check-ms=100")])


@pytest.mark.parametrize("rules", [
    ["-eval", "-evalsha"], ["-time"],
    # As a server that allows a script only the keys that it declares.
    ["resetkeys", "~rukun:meta", "~{q:topics}*", "~rukun:{*", "~cache:*", "~{cache:names}*"]])
def test_a_server_that_cannot_run_the_scripts_is_rejected(rules: list[str]) -> None:
    with Redis() as redis:
        redis("ACL", "SETUSER", "default", *rules)
        with on(redis) as nodes:
            node = nodes["n1"]
            wait_until(lambda: "Redis cannot run the scripts" in node.log_text())
            nodes.wait_version()
            reason = node.get("/readyz")["reason"]
            assert re.search("cannot run the scripts.*(permission|can't)", reason)
            rejected = node.post("/queue/publish", {"topic": "t", "data": 1})
            assert rejected.status == 503 and "cannot run the scripts" in rejected["detail"]
            redis("ACL", "SETUSER", "default", "+@all", "allkeys")
            nodes.wait_ready()
            assert node.post("/queue/publish", {"topic": "t", "data": 1}).status == 200


def test_the_diagnosis_warns_of_a_policy_that_it_cannot_read() -> None:
    with Redis() as redis:
        redis("ACL", "SETUSER", "default", "-info")
        with on(redis) as nodes:
            def warnings() -> list[str]:
                findings = nodes["n1"].get("/diagnosis?scope=node")["findings"]
                return [one["level"] for one in findings if "maxmemory-policy" in one["what"]]

            nodes.wait_ready()
            assert warnings() == ["note"]
            redis("ACL", "SETUSER", "default", "+info")
            wait_until(lambda: not warnings())


def longest_command(redis: Redis) -> int:
    """The slow log keeps 31 arguments, and says how many more there were."""
    more = [re.fullmatch(r"\.\.\. \((\d+) more arguments\)", str(entry[3][-1]))
            for entry in redis("SLOWLOG", "GET", -1)]
    return 31 + max(int(found[1]) for found in more if found)


@pytest.mark.full
def test_no_command_has_too_many_arguments() -> None:
    with Cluster(replicas=0, layout=Cluster.even_layout(1)) as cluster:
        [redis] = cluster.masters()
        redis("HSET", "cache:settings", *[word for n in range(2500) for word in (f"c{n}", 1000)])
        redis("CONFIG", "SET", "slowlog-log-slower-than", 0)
        redis("CONFIG", "SET", "slowlog-max-len", 1000000)
        redis("SLOWLOG", "RESET")
        with on(cluster) as nodes, nodes.wait_ready()["n1"].connect() as rpc:
            rpc.call("queue.subscribe", topic="t", to="copy")
            rpc.call("queue.publish", topic="t", messages=[{"data": n} for n in range(1000)])
            wait_until(lambda: not rpc.call("queue.info", topic="t").get("outbox"))
            taken = rpc.call("queue.consume", topic="copy", max=1000)["messages"]
            assert [job["message"] for job in taken] == list(range(1000))
            rpc.call("queue.ack", ids=[job["id"] for job in taken])
            for number in [rpc.send("lock.acquire", resource=f"r{n}", owner="o", lease_ms=600000)
                           for n in range(2500)]:
                rpc.wait(number)
            redis("DEL", "rukun:{lock}:meta", "rukun:{lock}:records")  # the leader rewrites all
            wait_until(lambda: redis("HLEN", "rukun:{lock}:records") >= 2500)
            [copy] = wait_until(lambda: redis("KEYS", "rukun:*:cache-settings"))
            assert redis("HLEN", copy) >= 2500
        assert 1000 < longest_command(redis) <= ARGUMENTS_MAX
