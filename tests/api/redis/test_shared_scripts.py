"""The requests that a node sends to Redis in one script call."""
import itertools

import pytest
from harness.redis_server import Redis, Tap
from harness.rukun_cluster import Cluster, wait_until


@pytest.fixture(scope="module")
def world():
    with Redis(aof=True) as redis, Tap(redis) as tap, \
            Cluster(1, ["--engine", "redis", "--redis-url", tap.url()]) as nodes:
        sent = []
        tap.before = sent.append
        yield redis, nodes.wait_ready()["n1"], sent


def test_a_waiting_consume_shares_the_script_of_a_publish(world):
    redis, node, sent = world
    topics = (f"t{number}" for number in itertools.count())

    def is_handed_over():
        """The publish can come before Redis's response to the first consume."""
        topic = next(topics)
        rpc.call("queue.configure", topic=topic, ttl_ms=0)
        poll = rpc.send("queue.consume", topic=topic, wait_ms=30_000)
        wait_until(lambda: redis("EXISTS", f"q:{{{topic}}}:awaited"))
        sent.clear()
        published = rpc.call("queue.publish", topic=topic, data=1)
        assert rpc.wait(poll)["message_id"] == published["id"]
        return any(b"\xa7publish" in command and b"\xa7consume" in command
                   for data in sent for command in data.split(b"EVALSHA"))

    with node.connect() as rpc:
        wait_until(is_handed_over)


def test_concurrent_publishes_of_different_clients_merge(world):
    _, node, sent = world
    seqs = itertools.count(1)

    def have_merged():
        sent.clear()
        seq = next(seqs)
        fields = [{"topic": "busy", "data": f"{seq}.{number}", "client": f"c{number}", "seq": seq}
                  for number in range(40)]
        ids = [rpc.wait(one)["id"] for one in [rpc.send("queue.publish", **one) for one in fields]]
        request_count = b"".join(sent).count(b"\xa7publish")
        assert [rpc.call("queue.publish", **one)["id"] for one in fields] == ids
        taken = rpc.call("queue.consume", topic="busy", max=100)["messages"]
        assert {job["message_id"]: job["message"] for job in taken} == {
            id: one["data"] for id, one in zip(ids, fields)}
        return request_count < len(fields)

    with node.connect() as rpc:
        wait_until(have_merged)
