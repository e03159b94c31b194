"""A key's last accepted data is processed last, and nothing of one key overlaps."""

import pytest

from api.queues.debounce_histories import DAY, History
from api.redis.test_migrate_jobs import migrate, start
from harness.cold_data import FLAGS
from harness.migration import rukun, url_of
from harness.redis_server import Redis
from harness.rukun_cluster import wait_until

STEPS = 150


@pytest.mark.parametrize("has_dead_topic", [False, True])
@pytest.mark.parametrize("seed", range(3))
def test_the_last_data_wins(cluster, seed, has_dead_topic):
    history = History(cluster["n1"], seed, has_dead_topic)
    history.run(STEPS)
    history.finish()


@pytest.mark.embedded("Redis keeps messages in its memory")
def test_with_jobs_on_disk(fresh):
    node = fresh(size=1, flags=[*FLAGS[:2], "--groups", "1"]).wait_ready()["n1"]
    history = History(node, "disk")
    rpc, topic = history.rpc, history.jobs.name
    filler = {"data": {"filler": "x" * 100_000}, "delay_ms": DAY // 2}
    # The largest topic goes to disk first, and its newest messages before the others.
    rpc.call("queue.publish", topic=topic, messages=[filler | {"tenant": "filler"}] * 20)
    history.run(STEPS // 3)
    for number in range(40):
        rpc.call("queue.publish", topic=f"filler{number}", messages=[filler] * 5)
    wait_until(lambda: rpc.call("queue.find", prefix=topic)["topics"][0]["disk_messages"] > 20,
               what="jobs on disk")
    history.jobs.total("remove", tenant="filler")
    history.run(STEPS // 3)
    history.finish()


@pytest.mark.embedded("it starts its own engines")
def test_through_a_restore_and_migrations(tmp_path):
    first, second, definitions, last = (tmp_path / f"backup{number}" for number in range(4))

    def continue_on(nodes):
        for history in histories:
            history.move_to(nodes["n1"])
            history.run(STEPS // 3)
            history.await_outboxes()

    with start(tmp_path / "original") as nodes:
        histories = [History(nodes["n1"], "moves", kind) for kind in (False, True)]
        continue_on(nodes)
        rukun("snapshot", "save", first, cluster=nodes)
    with start(tmp_path / "restored", first) as nodes:
        continue_on(nodes)
        rukun("snapshot", "save", second, cluster=nodes)
    with Redis() as redis:
        migrate(second, "--to", url_of(redis), "--definitions", definitions)
        with start(tmp_path / "redis", definitions, url_of(redis)) as nodes:
            continue_on(nodes)
        migrate(url_of(redis), "--to", last, "--definitions", definitions)
    with start(tmp_path / "embedded", last) as nodes:
        continue_on(nodes)
        for history in histories:
            history.finish()
