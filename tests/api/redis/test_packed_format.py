"""Format 2 of the Redis layout: what it costs, and how packed and unpacked data work together."""
import contextlib
import random
import re

import pytest
from api.redis import earlier_formats
from api.redis.script_bench import Connection, RedisError, Refused, unpacked_contents
from api.redis.test_batch_script import BODY, Batched


@pytest.fixture
def topics(redis):
    with contextlib.closing(Connection(redis.port)) as connection:
        packed = Batched(connection)
        packed.configure("t")
        yield packed


def commands(topics):
    """The number of commands in scripts since the last call."""
    counts = re.findall(rb"cmdstat_([a-z]+):calls=(\d+)", topics.redis("INFO", "commandstats"))
    topics.redis("CONFIG", "RESETSTAT")
    return sum(int(count) for name, count in counts if name not in (b"evalsha", b"info"))


def cycle(topics, seq, **options):
    calls = ({"client": "a", "seq": one, "first": one} for one in range(seq, seq + 3))
    [id] = topics.publish("t", BODY, **options, **next(calls))
    assert topics.take("t", **next(calls)) == (id, 1)
    assert topics.settle("ack", "t", (id, 1), **next(calls)) == 0


@pytest.mark.parametrize("options, expected",
                         [({}, 27), ({"priority": 5}, 27), ({"ttl_ms": 99}, 28)])
def test_the_commands_of_a_cycle(topics, options, expected):
    cycle(topics, 1, **options)
    cycle(topics, 4, **options)
    commands(topics)
    cycle(topics, 7, **options)
    assert commands(topics) == expected


def test_a_waiting_message_is_a_list_entry_and_one_field(topics):
    ids = topics.publish("t", BODY, BODY)
    assert sorted(topics.redis("KEYS", "q:*")) == [
        b"q:{t}", b"q:{t}:info", b"q:{t}:msg", b"q:{t}:summary"]
    assert topics.redis("LRANGE", "q:{t}", 0, -1) == ids
    assert topics.redis("HSTRLEN", "q:{t}:msg", ids[0]) == 21 + len(BODY)


def test_records_outgrow_their_table_item_and_return_to_it(topics):
    def kind():
        return topics.redis("TYPE", "q:{t}:client:a")

    old = earlier_formats.writer(topics.redis, 1)
    ids = {1: old.publish("t", BODY, client="a", seq=1, first=1)}
    assert kind() == b"hash"
    assert topics.publish("t", BODY, client="a", seq=1, first=1) == ids[1]
    kinds = []
    for seq in range(2, 30):
        ids[seq] = topics.publish("t", BODY, client="a", seq=seq, first=2)
        kinds.append(kind())
        for one in range(2, seq + 1):
            assert topics.publish("t", BODY, client="a", seq=one, first=2) == ids[one]
        assert topics.redis("PTTL", "q:{t}:client:a") != -1
    assert kinds[0] == b"none" and kinds[-1] == b"hash"
    topics.publish("t", BODY, client="a", seq=30, first=30)
    assert kind() != b"hash"
    with pytest.raises(Refused):
        topics.publish("t", BODY, client="a", seq=29, first=2)
    assert topics.info("t")["published"] == 30


def test_a_full_redis_drains_and_rejects_publishes_whole(topics):
    topics.publish("t", BODY, BODY, client="a", seq=1, first=1)
    topics.redis("CONFIG", "SET", "maxmemory", 1)
    before = unpacked_contents(topics.redis)
    with pytest.raises(RedisError, match="OOM"):
        topics.publish("t", BODY, publish_id="p", client="a", seq=2, first=2)
    assert unpacked_contents(topics.redis) == before
    for seq in (3, 5):
        delivery = topics.take("t", client="a", seq=seq, first=seq)
        assert topics.settle("ack", "t", delivery, client="a", seq=seq + 1, first=seq + 1) == 0
    assert topics.consume("t", client="a", seq=7, first=7) == []
    assert topics.consume("t", wait=1000, client="a", seq=8, first=8) == []
    assert topics.info("t")["count"] == 0


def test_only_a_delivered_message_can_be_acked(topics):
    ids = topics.publish("t", BODY, BODY, BODY)
    first = topics.take("t")
    assert topics.settle("ack", "t", (ids[1], 1)) != 0
    assert topics.settle("ack", "t", first, (ids[2], 1))[1] != 0
    assert [line[0] for line in topics.consume("t", max=5)] == ids[1:]


@pytest.mark.full
@pytest.mark.parametrize("priorities", [[0], [0, 0, 4, 9]])
def test_pages_follow_publish_order_across_lists_and_deleted_messages(topics, priorities):
    dice, old, ids = random.Random(1), earlier_formats.writer(topics.redis, 1), []
    for _ in range(60):
        ids += dice.choice([topics, topics, old]).publish(
            "t", *[BODY] * dice.randint(1, 60), priority=dice.choice(priorities),
            delay_ms=dice.choice([0] * 9 + [5000]))
    taken = {line[0] for line in topics.consume("t", max=50)}
    gone = ids[700:1000] + dice.sample(ids[:700], 100)
    topics.settle("delete", "t", *((id, 0) for id in gone))
    left = [id for id in ids if id not in gone]
    for limit, state, expected in ((7, "", left), (1000, "", left),
                                   (9, "F", [id for id in left if id in taken])):
        found = [line[0] for line in topics.peek("t", limit=limit, state=state)]
        while topics.more:
            page = topics.peek("t", after=found[-1], limit=limit, state=state)
            found += [line[0] for line in page]
        assert found == expected


@pytest.mark.full
def test_a_page_deep_in_a_backlog_costs_no_more_than_the_first(topics):
    ids = [id for _ in range(20) for id in topics.publish("t", *[BODY] * 1000)]
    costs = []
    for at in (0, 15000):
        commands(topics)
        assert [line[0] for line in topics.peek("t", after=ids[at], limit=5)] == ids[at + 1:at + 6]
        costs.append(commands(topics))
    assert costs[1] <= costs[0] < 80
