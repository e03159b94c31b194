"""A tenant's outcomes are the same alone and beside another, and a deleted one leaves nothing."""

import pytest

from api.protocols.test_api_calls import unique
from api.queues.tenant_histories import DAY, Actor, operations, unplanned_fields
from api.redis.test_migrate_jobs import migrate, start
from harness.cold_data import FLAGS
from harness.migration import rukun, url_of
from harness.redis_server import Redis
from harness.rukun_cluster import wait_until

STEPS = 60  # of one phase


class Experiment:
    """The same history in two topics. In the second, another tenant has one too."""

    def __init__(self, node, seed):
        schemas, topics = operations(node), [unique("topic"), unique("topic")]
        self.alone, self.beside = (Actor(None, topic, "acme", seed, schemas) for topic in topics)
        self.other = Actor(None, topics[1], "globex", f"other {seed}", schemas)
        self.rpc = None
        self.move_to(node)
        for topic in topics:
            self.rpc.call("queue.configure", topic=topic, keep_ms=DAY, dedup_ms=DAY)

    def move_to(self, node):
        if self.rpc:
            self.rpc.close()
        self.rpc = self.alone.rpc = self.beside.rpc = self.other.rpc = node.connect()
        for actor in self.alone, self.beside, self.other:
            actor.sleepers.clear()

    def run(self, may_take=True):
        for _ in range(STEPS):
            self.other.step(may_take=False)
            self.alone.step(may_take=may_take)
            self.beside.step(self.other, may_take)
            assert self.beside.outcomes[-1] == self.alone.outcomes[-1]

    def restrict_other(self, verb, **fields):
        self.rpc.call(f"queue.{verb}", topic=self.other.topic, tenant=self.other.tenant, **fields)

    def finish(self):
        self.restrict_other("pause")
        self.run()
        self.restrict_other("resume")
        self.restrict_other("plan", in_flight_max=1)
        self.run()
        self.other.delete()
        for actor in self.alone, self.beside:
            actor.look()
        assert self.beside.outcomes == self.alone.outcomes
        wait_until(lambda: not self.other.sets(), what="the end of keep_ms")
        assert self.other.remains() == []
        self.rpc.close()


def test_the_histories_use_every_field(cluster):
    assert not (fields := unplanned_fields(operations(cluster["n1"]))), " ".join(sorted(fields))


def test_a_neighbor_changes_no_outcome(cluster):
    succeeded = set()
    for seed in range(4):
        experiment = Experiment(cluster["n1"], seed)
        experiment.run()
        experiment.finish()
        succeeded |= experiment.beside.succeeded
    assert succeeded == set(operations(cluster["n1"]))


@pytest.mark.embedded("Redis keeps messages in its memory")
def test_with_jobs_on_disk(fresh):
    node = fresh(size=1, flags=[*FLAGS[:2], "--groups", "1"]).wait_ready()["n1"]
    experiment = Experiment(node, "disk")
    rpc, topic = experiment.rpc, experiment.beside.topic
    filler = {"data": "x" * 100_000, "tenant": "filler", "delay_ms": DAY}
    # The largest topic goes to disk first, and its newest messages before the others.
    rpc.call("queue.publish", topic=topic, messages=[filler] * 20)
    experiment.run(may_take=False)
    for number in range(40):
        rpc.call("queue.publish", topic=f"filler{number}", messages=[filler] * 5)
    wait_until(lambda: rpc.call("queue.find", prefix=topic)["topics"][0]["disk_messages"] > 20,
               what="jobs on disk")
    experiment.finish()


@pytest.mark.embedded("it starts its own engines")
def test_through_a_restore_and_migrations(tmp_path):
    first, second, definitions, last = (tmp_path / f"backup{number}" for number in range(4))
    with start(tmp_path / "original") as nodes:
        experiment = Experiment(nodes["n1"], "moves")
        experiment.run()
        rukun("snapshot", "save", first, cluster=nodes)
    with start(tmp_path / "restored", first) as nodes:
        experiment.move_to(nodes["n1"])
        experiment.run()
        rukun("snapshot", "save", second, cluster=nodes)
    with Redis() as redis:
        migrate(second, "--to", url_of(redis), "--definitions", definitions)
        with start(tmp_path / "redis", definitions, url_of(redis)) as nodes:
            experiment.move_to(nodes["n1"])
            experiment.run()
        migrate(url_of(redis), "--to", last, "--definitions", definitions)
    with start(tmp_path / "embedded", last) as nodes:
        experiment.move_to(nodes["n1"])
        experiment.finish()
