"""A Redis at maxmemory keeps serving locks, and recovers when its data is consumed or deleted."""

import itertools

import pytest

from harness.conformance.deployment import Certificates, Deployment
from harness.engine_markers import REDIS
from harness.redis_server import Cluster as RedisCluster
from harness.rukun_cluster import RpcError, wait_until
from harness.stores import ENGINE, Store

pytestmark = pytest.mark.engines(*REDIS, reason="needs the Redis engine")

PAYLOAD = "x" * 100_000
STAGES = ("parse", "audit", "store")
MIB = 1 << 20
keys = itertools.count()


def is_accepted(call, method, **fields):
    try:
        call(method, **fields)
    except RpcError as error:
        assert (error.code, error.problem["outcome"]) == ("full", "not_done")
        return False
    return True


class Pipeline:
    """`in` fans out to `parse` and `audit`, and `parse` feeds `store`. All keep job results."""

    def __init__(self, nodes, rpc, name):
        self.nodes, self.rpc, self.name = nodes, rpc, name
        self.published, self.held = 0, {stage: [] for stage in STAGES}
        self.done = dict.fromkeys(STAGES, 0)
        for stage in STAGES:
            nodes.call("queue.configure", topic=name + stage, keep_ms=3600000, messages_max=10,
                       visibility_ms=3600000)
        for stage in "parse", "audit":
            nodes.call("queue.subscribe", topic=name + "in", to=name + stage)

    def call(self, method, **fields):
        """Like a request with an Idempotency-Key: no later one confirms its response. An overdrawn
        Redis rejects the key, except from a consumer."""
        try:
            return self.rpc.call(method, client=f"key{next(keys)}", seq=1, **fields)
        except RpcError as error:
            if "without an Idempotency-Key" not in str(error) or \
                    method in ("queue.consume", "queue.ack"):
                raise
        return self.rpc.call(method, **fields)

    def publish(self):
        is_stored = is_accepted(self.call, "queue.publish", topic=self.name + "in", data=PAYLOAD,
                                publish_id=str(self.published))
        self.published += is_stored
        return is_stored

    def work(self):
        """One batch of each stage. True: all messages have passed all stages."""
        for stage, held in self.held.items():
            held += self.call("queue.consume", topic=self.name + stage, max=10)["messages"]
            more = {"publish": [{"topic": self.name + "store", "data": PAYLOAD}]}
            while held:
                self.call("queue.progress", id=held[0]["id"], value="half")
                if not is_accepted(self.call, "queue.ack", id=held[0]["id"], value=PAYLOAD,
                                   **(more if stage == "parse" else {})):
                    break
                held.pop(0)
                self.done[stage] += 1
        return set(self.done.values()) == {self.published}


@pytest.fixture
def nodes(tmp_path):
    with Deployment(Certificates(tmp_path / "ca"), size=1) as deployment:
        yield deployment


@pytest.fixture
def masters(nodes):
    """Each master of Redis, under the name of a pipeline whose source it stores."""
    redis = nodes.cluster.redis.own or Store.shared
    if isinstance(redis, RedisCluster):
        owners = {redis.owner(redis.slot(f"p{i}.in")): f"p{i}." for i in range(30)}
        found = {name: master for master, name in owners.items()}
    else:
        found = {"p.": redis.master() if ENGINE == "redis-sentinel" else redis}
    yield found
    for master in found.values():
        master("CONFIG", "SET", "maxmemory", 0)


def fill(pipelines, masters):
    for pipeline in pipelines:
        for _ in range(5):
            assert pipeline.publish()
        wait_until(pipeline.work, 60, "the first results")
    for master in masters.values():
        master("CONFIG", "SET", "maxmemory", 2 * int(master.info("used_memory")) + 2 * MIB)
    for pipeline in pipelines:
        while pipeline.publish():
            pass
    # Neither buffers that Redis frees nor evicted results must end the shortage.
    for master in masters.values():
        master("CONFIG", "SET", "maxmemory", int(master.info("maxmemory")) - 3 * MIB)
    assert not any(pipeline.publish() for pipeline in pipelines)


def use_locks(rpc):
    session = rpc.call("session.open", ttl_ms=60000)["session"]
    assert rpc.call("lock.acquire", resource="r", owner="o", session=session)["granted"]
    rpc.call("lock.release", resource="r", owner="o", session=session)
    rpc.call("session.close", session=session)


@pytest.mark.parametrize("how", ["consume", "purge", "drop"])
def test_service_returns(nodes, masters, how):
    with nodes.nodes[0].connect(token=nodes.token) as rpc:
        pipelines = [Pipeline(nodes, rpc, name) for name in masters]
        rpc.call("cache.put", cache="pages", k="k", v=1)
        fill(pipelines, masters)
        for _ in range(2):  # the response to the first round reports the shortage
            use_locks(rpc)
        nodes.call("cache.configure", cache="pages", ttl_ms=60000, policy="none")
        for pipeline in pipelines:
            pipeline.call("queue.configure", topic=pipeline.name + "store", messages_max=20)

        def work():
            use_locks(rpc)
            return all([pipeline.work() for pipeline in pipelines])

        if how == "consume":
            wait_until(work, 60, "the pipelines drain")
        else:
            for pipeline, stage in itertools.product(pipelines, STAGES):
                pipeline.call(f"queue.{how}", topic=pipeline.name + stage)
                use_locks(rpc)

        def has_full_service():
            return all(is_accepted(rpc.call, "cache.put", k=str(i), v="new") and
                       is_accepted(rpc.call, "queue.publish", topic=f"new{i}", data=1)
                       for i in range(10))

        wait_until(has_full_service, 30, "every write is accepted")
        # Results can leave less than a payload free, until the next check of their topic.
        for pipeline in pipelines:
            wait_until(pipeline.publish, 30, "a large publish is accepted")
