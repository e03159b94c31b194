"""What job sets and endings need only on Redis: tasks, keys, memory and older scripts.

tests/api/sets/test_job_sets.py has the behavior that both engines share."""
import contextlib
import pathlib
import runpy
import subprocess
from typing import Any

import pytest
from harness.redis_server import wait_until
from harness.rukun_cluster import RpcError
from api.redis.script_bench import ROOT
from faults.redis.test_memory_bound import HOUR, Bounded, call, overdraw  # noqa: F401

SET = {"topic": "t", "name": "s"}
MANY = 2500  # more than two steps of a task


@pytest.fixture
def sets(call: Bounded) -> Bounded:  # noqa: F811
    wait_until(lambda: call.redis("HGET", "rukun:meta", "format") == "13")
    return call


def submit(sets: Bounded, count: int, **options: Any) -> list[str]:
    sets("jobset.open", **SET, on_complete={"topic": "next", "data": 1}, **options)
    ids = []
    for at in range(0, count, 500):
        messages = [{"data": 1}] * min(count - at, 500)
        ids += sets("queue.publish", topic="t", jobset="s", messages=messages)["ids"]
    sets("jobset.seal", **SET)
    return ids


def test_a_large_purge_counts_every_member_and_spares_newer_messages(sets: Bounded) -> None:
    sets("jobset.open", **SET, on_complete={"topic": "next", "data": 1})
    for _ in range(MANY // 500):
        sets("queue.publish", topic="t", jobset="s", messages=[{"data": 1}] * 500)
    keyed = {"topic": "t", "data": 2, "unique": {"key": "k"}}
    sets("queue.publish", jobset="s", **keyed)
    sets("jobset.seal", **SET)
    sets("queue.purge", topic="t")
    newer = sets("queue.publish", **keyed)["id"]
    step = sets("queue.consume", topic="next", wait_ms=15000)
    assert step["headers"]["rukun-jobset-removed"] == str(MANY + 1)
    assert sets("queue.publish", **keyed)["id"] == newer
    assert sets("queue.info", topic="t")["ready"] == 1
    assert not sets.redis("KEYS", "q:{t}:purged*") + sets.redis("KEYS", "q:{t}:tasks")


def test_a_cancelled_set_leaves_nothing(sets: Bounded) -> None:
    """The set is deleted while its members are still being removed."""
    submit(sets, MANY, keep_ms=100)
    plain = sets("queue.publish", topic="t", data="plain")["id"]
    assert 0 < sets("jobset.cancel", **SET)["pending"] < MANY
    wait_until(lambda: not sets.redis("KEYS", "q:{t}:sets*"))
    assert sets.redis("HKEYS", "q:{t}:msg") == [plain]
    assert sets.redis("HGET", "q:{t}:info", "sets_bytes") == "0"
    assert not sets.redis("KEYS", "q:{next}*")


def test_no_member_is_delivered_after_a_cancel(sets: Bounded) -> None:
    submit(sets, 2 * MANY)
    sets("queue.publish", topic="t", data="plain")
    assert sets.rpc.call("jobset.cancel", **SET)["pending"] > MANY
    assert sets("queue.consume", topic="t")["message"] == "plain"


def test_many_sets_share_a_few_keys(sets: Bounded) -> None:
    names = [f"{number:03}" for number in range(200)]
    sets.many("jobset.open", [{"topic": "t", "name": name} for name in names])
    sets.many("queue.publish", [{"topic": "t", "jobset": name, "data": 1} for name in names])
    assert len(sets.redis("KEYS", "q:{t}:sets*")) <= 36
    sets.redis("DEL", "{q:topics}:watched", "{q:topics}:watched:names")  # as in a failover
    wait_until(lambda: [one["name"] for one in sets("jobset.list", limit=999)["jobsets"]] == names)
    sets("queue.drop", topic="t")
    assert not sets.redis("KEYS", "q:{t}:sets*")


def test_a_page_of_the_list_asks_a_limited_number_of_topics(sets: Bounded) -> None:
    topics = [f"{number:03}" for number in range(270)]
    sets.many("jobset.open", [{"topic": topic, "name": "s"} for topic in topics])
    first = sets("jobset.list", limit=1000)
    rest = sets("jobset.list", after=first["after"])
    assert [one["topic"] for one in first["jobsets"] + rest["jobsets"]] == topics
    assert len(first["jobsets"]) == 256 and "after" not in rest


@pytest.mark.full
def test_a_set_that_fills_redis_completes(sets: Bounded) -> None:
    sets.redis("SETRANGE", "other data", (6 << 20) - sets.lua_bytes, "x")
    sets("jobset.open", **SET, on_success={"topic": "next", "data": 1})
    while sets("queue.publish", topic="t", jobset="s", messages=[{"data": 1}] * 100):
        pass
    total = sets("jobset.seal", **SET)["total"]
    rejected = 0
    for ids in sets.batches():
        if not sets("queue.ack", ids=ids, value="r" * 3000):
            rejected += 1
            assert sets("queue.ack", ids=ids, value="r" * 300)
    step = sets("queue.consume", topic="next", wait_ms=15000)
    assert rejected and step["headers"]["rukun-jobset-done"] == str(total)


def test_an_overdrawn_redis_lets_sets_end_but_not_grow(sets: Bounded) -> None:
    submit(sets, 2)
    first, _ = next(sets.batches())
    overdraw(sets, 1.08)
    assert sets("jobset.open", topic="t", name="other") is None
    assert not sets("jobset.open", **SET)["created"]
    assert sets("queue.ack", id=first, publish=[{"topic": "t", "data": 1, "jobset": "s"}]) is None
    assert sets("queue.ack", id=first, value="r" * 1000) is None
    assert sets("queue.ack", id=first, value="small")
    assert sets("jobset.cancel", **SET).items() >= {"total": 2, "done": 1, "removed": 1}.items()


def test_one_ack_cannot_multiply_a_result_beyond_maxmemory(sets: Bounded) -> None:
    submit(sets, 100)
    assert sets("queue.ack", ids=next(sets.batches()), value="r" * 200_000) is None
    assert sets("jobset.info", **SET)["pending"] == 100


def test_the_scripts_of_a_release_cannot_end_a_member(sets: Bounded,
                                                      tmp_path: pathlib.Path) -> None:
    """A node that was removed from the cluster can still send them for a while."""
    archive = subprocess.run(["git", "archive", "e5ec8546", "server/redis", "core/api", "core/base",
                              "cmake", "tests/redis"], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode != 0:
        pytest.skip("the history does not reach back to e5ec8546")
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive.stdout, check=True)
    bench = runpy.run_path(str(tmp_path / "tests/redis/script_bench.py"))
    [member] = submit(sets, 1)
    delivery = sets("queue.consume", topic="t")["id"]
    port = int(sets.redis("CONFIG", "GET", "port")[1])
    with contextlib.closing(bench["Connection"](port)) as connection:
        old = bench["Topics"](connection, has_clock=False)
        assert old.publish("other", b"\x01\x011")
        with pytest.raises(bench["RedisError"], match="arithmetic"):
            old.settle("ack", "t", (member, 1))
        with pytest.raises(bench["RedisError"], match="arithmetic"):
            old.admin("purge", "t")
    sets("queue.ack", id=delivery)
    assert sets("jobset.info", **SET)["done"] == 1


def bury(sets: Bounded, count: int) -> list[str]:
    sets("queue.configure", topic="t", dead_topic="letters")
    ids = [id for _ in range(count // 100)
           for id in sets("queue.publish", topic="t", messages=[{"data": 1}] * 100)["ids"]]
    for deliveries in sets.batches():
        sets("queue.nack", ids=deliveries, dead=True)
    wait_until(lambda: "outbox" not in sets("queue.info", topic="t"))
    return ids


def test_records_go_with_their_purged_dead_letters(sets: Bounded) -> None:
    ids = bury(sets, 1200)
    assert sets("queue.job", id=ids[-1])["state"] == "dead"
    sets("queue.purge", topic="letters")
    wait_until(lambda: not sets.redis("KEYS", "q:{t}:table:job*"))
    assert not sets.redis("EXISTS", "q:{t}:pinned")
    with pytest.raises(RpcError, match="not_found"):
        sets.rpc.call("queue.job", id=ids[-1])


def test_results_give_way_before_the_id_of_a_dead_job(sets: Bounded) -> None:
    sets("queue.configure", topic="t", keep_ms=HOUR)
    dead = bury(sets, 100)
    sets("queue.publish", topic="t", messages=[{"data": 1}] * 100)
    for deliveries in sets.batches(max=10):
        sets("queue.ack", ids=deliveries, value="r" * 20_000)
    sets.redis("CONFIG", "SET", "maxmemory", int(sets.share() * (12 << 20)))
    wait_until(lambda: sets.redis("ZCARD", "q:{t}:ended") < 90)
    assert sets.rpc.call("queue.job", id=dead[0])["state"] == "dead"
