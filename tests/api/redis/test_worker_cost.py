"""A consume does not pay for its other topics, retries are safe, and idle polls write nothing."""
import dataclasses
from collections.abc import Iterator
from typing import Any

import pytest
from harness.redis_server import Cluster, Redis, wait_until
from harness.rukun_cluster import Cluster as Nodes

TOPICS = [f"topic-{number}" for number in range(50)]


@dataclasses.dataclass
class Worker:
    masters: list[Redis]
    rpc: Any
    seq: int = 0

    def consume(self, step: int = 1, **fields: Any) -> list[str]:
        self.seq += step
        source = {} if "topic" in fields else {"topics": TOPICS, "order": "round_robin"}
        response = self.rpc.call("queue.consume", client="worker", seq=self.seq, max=1,
                                 first_unanswered=self.seq, **{"wait_ms": 9000, **source, **fields})
        return [message["id"] for message in response["messages"]]

    def calls(self, command: str, minus: str | None = None) -> int:
        """Reads both counters at the same moment."""
        lines = [line for master in self.masters for line in master("INFO", "commandstats").split()]
        return sum(sign * int(line.split("=")[1].split(",")[0]) for line in lines
                   for name, sign in [(command, 1), (minus, -1)]
                   if line.startswith(f"cmdstat_{name}:"))


@pytest.fixture(params=[Redis, pytest.param(Cluster, marks=pytest.mark.full)])
def worker(request: pytest.FixtureRequest) -> Iterator[Worker]:
    with (request.param() as redis,
          Nodes(1, ["--engine", "redis", "--redis-url", redis.url()]) as nodes,
          nodes.wait_ready()["n1"].connect() as rpc):
        wait_until(lambda: nodes["n1"].post("/jobset/list", {}).status == 200)
        servers = getattr(redis, "servers", [redis])
        yield Worker([server for server in servers if server("ROLE")[0] == "master"], rpc)


def test_a_job_does_not_ask_the_other_topics(worker: Worker) -> None:
    """Every script of a topic starts with MGET. Readings expire, so the cheapest job counts."""
    costs = []
    for number in range(20):
        worker.rpc.call("queue.publish", topic=TOPICS[number % 3], data=number)
        before = worker.calls("mget")
        assert worker.consume()
        costs.append(worker.calls("mget") - before)
    assert costs[0] >= len(TOPICS) and min(costs) <= 4


@pytest.mark.parametrize("loses_seqs", [False, True])
def test_a_retry_gets_the_same_message(worker: Worker, loses_seqs: bool) -> None:
    for topic in TOPICS[:3]:
        worker.rpc.call("queue.publish", topic=topic, messages=[{"data": 1}] * 5)
    for _ in range(6):
        first = worker.consume()
        for master in worker.masters[:1] if loses_seqs else []:
            assert master("DEL", *wait_until(lambda: master("KEYS", "rukun:*consumers*")))
        assert first and worker.consume(step=0) == first


@pytest.mark.parametrize("fields", [{}, {"topic": TOPICS[0]}])
def test_idle_polls_write_nothing(worker: Worker, fields: dict[str, str]) -> None:
    def stored() -> list[Any]:
        script = "return redis.sha1hex(redis.call('DUMP', KEYS[1]) or '')"
        # Each WAIT for replicas follows a SET of a temporary key.
        return [worker.calls("set", minus="wait")] + [
            master("EVAL", script, 1, key) for master in worker.masters
            for key in sorted(master("KEYS", "q:*client*") + master("KEYS", "rukun:*consumers*"))]

    worker.rpc.call("queue.publish", topic=TOPICS[0], data=1, client="producer", seq=1)
    assert worker.consume(**fields)
    assert not worker.consume(wait_ms=300, **fields)  # this deletes the record of the delivery
    before = stored()
    for _ in range(3):
        assert not worker.consume(wait_ms=500, **fields)
    assert stored() == before


@pytest.mark.full
@pytest.mark.parametrize("worker", [Cluster], indirect=True)
def test_a_moving_slot_keeps_one_copy_of_a_seq(worker: Worker) -> None:
    source, target = worker.masters[:2]
    worker.rpc.call("queue.publish", topic=TOPICS[0], messages=[{"data": 1}] * 4)
    assert worker.consume()
    key, = wait_until(lambda: source("KEYS", "rukun:*consumers*"))
    slot = source("CLUSTER", "KEYSLOT", key)
    target("CLUSTER", "SETSLOT", slot, "IMPORTING", source("CLUSTER", "MYID"))
    source("CLUSTER", "SETSLOT", slot, "MIGRATING", target("CLUSTER", "MYID"))
    for _ in range(3):
        first = worker.consume()
        assert first and worker.consume(step=0) == first
    assert key not in target("KEYS", "rukun:*consumers*")
