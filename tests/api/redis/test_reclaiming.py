"""What the queue scripts retain after a message is gone, and how a full Redis gets it back."""
import subprocess

import pytest
from harness.redis_server import Redis
from api.redis import earlier_formats
from api.redis.script_bench import (HISTORY, ROOT, Connection, RedisError, Refused, Topics,
                                    records_of, script)
from api.redis.test_batch_script import BODY, Batched, Recorder

STALE, GONE, UNKNOWN_OUTCOME = -11, -12, -20
CALL = {"client": "c", "seq": 1, "first": 1}
RESULT = b"\x03" + bytes(100_000)
MIB = 1 << 20


@pytest.fixture(scope="module")
def server():
    with Redis() as server:
        yield server


@pytest.fixture(params=[Topics, Batched])
def topics(server, request):
    connection = Connection(server.port)
    connection("FLUSHALL")
    yield request.param(connection)
    connection("CONFIG", "SET", "maxmemory", 0)
    connection.close()


def set_maxmemory(topics, size=1):
    topics.redis("CONFIG", "SET", "maxmemory", int(size))


def deliveries(topics, count, topic="t"):
    topics.configure(topic, keep_ms=3600000)
    topics.publish(topic, *[BODY] * count)
    return [line[:2] for line in topics.consume(topic, max=count)]


def finished(topics, topic="t"):
    return [line.split()[1] for line in topics.redis("ZRANGE", f"q:{{{topic}}}:ended", 0, -1)]


@pytest.mark.parametrize("flags", ["k", "dk"])
def test_a_stored_consume_response_names_its_deliveries(topics, flags):
    topics.publish("t", *[b"\x03\x64" + bytes(100)] * 4)
    first = topics.consume("t", max=4, visibility=100, flags=flags, **CALL)
    assert len(records_of(topics.redis, "c")[b"1"]) < 150
    assert topics.consume("t", max=4, flags=flags, **CALL) == first
    topics.settle("ack", "t", first[0][:2])
    topics.settle("nack", "t", first[1][:2], delay=0)
    assert topics.take("t") == (first[1][0], 2)
    topics.settle("extend", "t", first[2][:2], visibility=1000)
    topics.at(topics.now + 100)
    assert topics.consume("t", max=4, flags=flags, **CALL) == [GONE, STALE, first[2], STALE]


def released_consume(release):
    parts = ("queue", "queue_ready", "queue_jobs", "queue_outbox", "queue_tenants", "queue_moves",
             "queue_letters", "queue_answers", "queue_consume")

    def show(name):
        return subprocess.run(["git", "show", f"{release}:server/redis/lua/{name}"], cwd=ROOT,
                              capture_output=True, text=True, check=False).stdout
    if not show("queue.lua"):
        pytest.skip(f"the history does not reach back to {release}")
    return script("clock.lua") + "\n".join(show(f"{part}.lua") for part in parts)


@pytest.mark.parametrize("release", ["3c74fb4", "bb09a4f", "2f6f8116"])
def test_a_consume_response_of_an_earlier_release_is_found(topics, release):
    old = Topics(topics.redis)
    old.context = tuple
    old.texts["queue_consume.lua"] = released_consume(release)
    topics.publish("t", BODY, BODY, BODY)
    first = old.consume("t", **CALL)
    assert first and topics.consume("t", **CALL) == first


def test_results_in_a_full_redis_displace_older_ones(topics):
    taken = deliveries(topics, 100)
    for delivery in taken[:40]:
        topics.settle("ack", "t", delivery, value=RESULT)
    set_maxmemory(topics)
    for delivery in taken[40:70]:
        assert topics.settle("ack", "t", delivery, value=RESULT) == 0
        assert len(finished(topics)) < 40
    assert finished(topics) == [id for id, _ in taken[60:70]]
    assert topics.settle("ack", "t", *taken[70:], value=RESULT) == [0] * 30
    assert finished(topics) == [id for id, _ in taken[90:]]
    assert sum(topics.redis("HLEN", key) - topics.redis("HEXISTS", key, "")
               for key in topics.redis("KEYS", "q:{t}:table:job:*")) == 10


def test_one_ack_does_not_copy_its_result_far_beyond_maxmemory(topics, server):
    taken = deliveries(topics, 300)
    limit = int(server.info("used_memory")) + 4 * MIB
    set_maxmemory(topics, limit)
    assert topics.settle("ack", "t", *taken, value=RESULT) == [0] * 300
    assert int(server.info("used_memory")) < limit + 2 * MIB
    assert finished(topics)[-1] == taken[-1][0]


def test_finished_jobs_make_way_for_cache_writes(topics, server):
    small, large = deliveries(topics, 20, "small"), deliveries(topics, 100)
    topics.settle("ack", "small", *small, value=BODY)
    topics.settle("ack", "t", *large, value=RESULT)
    for share, is_evicted in (0.8, False), (0.95, True):
        limit = int(server.info("used_memory")) / share
        set_maxmemory(topics, limit)
        for topic in ("small", "t") * 2:  # the second check confirms the shortage
            topics.at(topics.now + 1000)
            topics.run("numbers", topic)
        assert (len(finished(topics)) < 100) == is_evicted
    assert 0.75 * limit < int(server.info("used_memory")) < 0.9 * limit
    assert finished(topics)[-1] == large[-1][0] and len(finished(topics, "small")) == 20


@pytest.mark.parametrize("peak", [0.87, 0.97])
def test_a_brief_shortage_evicts_no_results(topics, server, peak):
    topics.settle("ack", "t", *deliveries(topics, 100), value=RESULT)
    for share, is_evicted in (peak, False), (0.8, False), (peak, False), (peak, True):
        topics.at(topics.now + 1000)
        set_maxmemory(topics, int(server.info("used_memory")) / share)
        topics.run("numbers", "t")
        assert (len(finished(topics)) < 100) == is_evicted


def test_many_topics_do_not_each_keep_a_large_result(topics, server):
    names = [f"t{number}" for number in range(8)]
    for name in names:
        topics.settle("ack", name, *deliveries(topics, 1, name), value=RESULT * 20)
    limit = int(server.info("used_memory")) - 2 * len(RESULT) * 20
    for age_ms, is_evicted in (29_000, False), (2_000, True):
        set_maxmemory(topics, 0)
        topics.at(topics.now + age_ms)
        set_maxmemory(topics, limit)
        for name in names:
            topics.run("numbers", name)
        assert (not finished(topics, names[0])) == is_evicted
    assert int(server.info("used_memory")) < 0.9 * limit


@pytest.mark.parametrize("use", [0.95, 1.1])
def test_other_data_evicts_no_results_within_the_allowance(topics, server, use):
    def check(*allowance):
        topics.run("numbers", "t", *allowance)
        if use < 1:  # a second check must confirm the shortage
            topics.at(topics.now + 1000)
            topics.run("numbers", "t", *allowance)

    taken = deliveries(topics, 15)
    topics.settle("ack", "t", *taken[:13], value=RESULT)
    topics.at(topics.now + 60_000)
    topics.redis("SETRANGE", "another application", 60 * MIB, "x")
    set_maxmemory(topics, int(server.info("used_memory")) / use)
    topics.settle("ack", "t", taken[13], value=RESULT)
    check()
    assert len(finished(topics)) == 14
    # The node passes a smaller allowance if other topics need the reserve too.
    topics.settle("ack", "t", taken[14], value=RESULT, allowance=550_000)
    assert (len(finished(topics)) < 14) == (use > 1)
    check(550_000)
    assert finished(topics) == [id for id, _ in taken[10:]]


def test_expired_results_take_nothing_from_the_reserve(topics):
    topics.settle("ack", "t", *deliveries(topics, 2), value=RESULT)
    assert topics.info("t")["jobs_bytes"] > 2 * len(RESULT)
    topics.at(topics.now + 3600000)
    set_maxmemory(topics, 1000 * MIB)
    topics.run("numbers", "t")
    assert topics.info("t")["jobs_bytes"] == 0


def test_a_nack_in_a_full_redis_loses_its_reason(topics):
    taken = deliveries(topics, 2)
    batch = Recorder(topics.redis)
    for delivery in taken:  # the first one has written when the second one runs
        batch.settle("nack", "t", delivery, reason="why")
    set_maxmemory(topics)
    assert batch.send() == [[0], [0]]
    for id, _ in taken:
        assert topics.redis("HGET", "q:{t}:msg", id).endswith(BODY)
        assert b"why" not in topics.redis("HGET", "q:{t}:msg", id)
        assert b"why" not in topics.redis("HGET", "q:{t}:running", id)


def test_progress_in_a_full_redis_has_a_reserve(topics):
    taken = deliveries(topics, 20)
    topics.settle("progress", "t", taken[0], value=RESULT)
    set_maxmemory(topics)
    assert topics.settle("progress", "t", taken[0], value=RESULT) == 0
    assert topics.settle("progress", "t", taken[1], value=BODY) == 0
    with pytest.raises(RedisError, match="OOM"):
        topics.settle("progress", "t", taken[1], value=RESULT)
    assert BODY in topics.run("job", "t", taken[1][0], "", "0")
    topics.settle("ack", "t", *taken[5:])
    assert topics.settle("progress", "t", taken[1], value=RESULT) == 0


def test_a_full_redis_configures_only_existing_topics(topics):
    topics.configure("t", messages_max=1)
    set_maxmemory(topics)
    topics.configure("t", messages_max=2)
    assert topics.info("t")["messages_max"] == 2
    with pytest.raises(RedisError, match="OOM"):
        topics.configure("new", messages_max=2)


def test_a_drop_removes_publish_ids_in_steps(topics):
    name, other = "t[1]*", "t1"  # as a pattern, the first name matches the second
    old = earlier_formats.writer(topics.redis, 1)
    old.numbers = topics.numbers
    old.publish(other, BODY, publish_id="p")
    [id] = old.publish(name, BODY, publish_id="p", scope=3, unique="u")
    topics.redis("EVAL", "for i = 1, 12000 do redis.call('SET', KEYS[1] .. i, ARGV[1]) end", 1,
                 f"q:{{{name}}}:id:", b"%d %s" % (topics.now + 60000, id))

    topics.redis("HSET", f"q:{{{name}}}:info", "came_ms", topics.now)  # as after a migration

    def windows():
        return {*topics.redis("KEYS", "*}:id:*"), *topics.redis("KEYS", "*}:window:*")}

    topics.admin("drop", name)
    assert 2000 < len(windows()) < 12000
    [new] = topics.publish(name, BODY, publish_id="1")
    for _ in range(15):
        topics.run("numbers", name)
    assert windows() == {b"q:{t1}:id:p"}
    assert topics.publish(name, BODY, publish_id="1") == [new, 0]
    assert topics.redis("HEXISTS", f"q:{{{name}}}:info", "drop_cursor") == 0


def test_a_drop_shortens_the_watermarks_that_are_not_used_again(topics):
    topics.publish("t", BODY)
    topics.run("watermark", "t", "source", 5, HISTORY)
    topics.admin("drop", "t")
    keys = topics.redis("KEYS", "q:{t}:table:mark:*")
    assert keys and all(0 < topics.redis("PTTL", key) < 601000 for key in keys)
    topics.run("watermark", "t", "source", 6, HISTORY)
    assert all(topics.redis("PTTL", key) > 601000 for key in keys)


def test_a_drop_shrinks_the_records_of_its_node_and_repeats_no_request(topics):
    lane = {"client": "~node-0123456789abcdef.0", "seq": 1, "first": 1}
    topics.publish("t", BODY, BODY, **lane)
    topics.run("drop", "t", "t", "", HISTORY, 0, **lane | {"client": "~node-0123456789abcdef.1"})
    [bucket] = topics.redis("KEYS", "q:{t}:table:client:*")
    assert topics.redis("OBJECT", "ENCODING", bucket) != b"hashtable"
    assert topics.redis("PTTL", bucket) > 0
    with pytest.raises(Refused) as refused:
        topics.publish("t", BODY, BODY, **lane)
    assert refused.value.status == UNKNOWN_OUTCOME
